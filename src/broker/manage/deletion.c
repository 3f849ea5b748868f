#include "broker/manage/deletion.h"

#include "base/log.h"
#include "broker/breaks/breaks.h"
#include "broker/classes/classes.h"
#include "broker/feature.h"
#include "broker/registration.h"
#include "broker/replicated/replicated.h"
#include "broker/retention/retention.h"
#include "codec/handle/pop_info.h"
#include "meta/topics_retry.h"

static void forget_topic(struct broker *b, struct slice name)
{
    replicated_delete_queues(b, name);
    breaks_note_deletion(b, name);
    mappings_remove(&b->mappings, name);
    offsets_remove_topic(b->offsets, name);
    stats_forget_topic(&b->stats, name);
    broker_topic_deleted(b, name);
    hold_drop_topic(&b->hold, name);
    registration_topic_deleted(feature_registration(b), name);
}

/* With the older naming, the name may be that of another topic of another group. */
static bool is_retry_of(const struct broker *b, enum pop_kind kind, struct slice name,
                        struct slice group, struct slice topic)
{
    if (!topics_find(b->topics, name)) return false;
    return kind == POP_RETRY_V2 || offsets_find(b->offsets, topic, group) ||
           offsets_find(b->offsets, name, group);
}

static void delete_retry_topic(struct broker *b, enum pop_kind kind, struct slice group,
                               struct slice topic)
{
    struct buf name = BUF_EMPTY;
    pop_topic_name(kind, group, topic, &name);
    if (is_retry_of(b, kind, buf_slice(&name), group, topic)) {
        retention_note_deletion(b, buf_slice(&name));
        topics_remove(b->topics, buf_slice(&name));
        forget_topic(b, buf_slice(&name));
    }
    buf_done(&name);
}

/* Deletes the pop retry topics of all groups. */
static void delete_retry_topics(struct broker *b, struct slice topic)
{
    if (!topics_may_have_retries(b->topics, topic)) return;
    const struct group *group;
    for (size_t at = 0; (group = groups_next(b->groups, &at));) {
        delete_retry_topic(b, POP_RETRY_V1, group->config.name, topic);
        delete_retry_topic(b, POP_RETRY_V2, group->config.name, topic);
        struct slice stored_as;
        for (size_t k = 0; classes_next_name(b, group->config.name, topic, &k, &stored_as);) {
            if (slice_eq(stored_as, group->config.name)) continue;
            delete_retry_topic(b, POP_RETRY_V1, stored_as, topic);
            delete_retry_topic(b, POP_RETRY_V2, stored_as, topic);
        }
    }
}

void delete_local_topic(struct broker *b, struct slice name)
{
    retention_note_deletion(b, name);
    topics_remove(b->topics, name);
    if (b->cfg->broker.clear_retry_topics) delete_retry_topics(b, name);
    forget_topic(b, name);
}

void delete_local_group(struct broker *b, struct slice name, bool clean_offsets)
{
    const struct group *group = groups_find(b->groups, name);
    bool lite = group && group_config_attribute(&group->config, SLICE("lite.bind.topic")).n;
    classes_group_deleted(b, name);
    broker_group_deleted(b, name);
    if (groups_delete(b->groups, name)) log_info("group.deleted group=\"%.*s\"", SLICE_ARG(name));
    stats_forget_group(&b->stats, name);
    if (clean_offsets || lite) offsets_remove_group(b->offsets, name);
}
