#include "broker/intake/dead_letter.h"

#include "broker/classes/classes.h"
#include "broker/intake/traffic.h"

#include "base/log.h"
#include "broker/quota/creation.h"
#include "broker/stats/group_outcomes.h"
#include "codec/lite_topic.h"
#include "codec/stored/properties.h"
#include "meta/names.h"

enum { DEAD_LETTER_QUEUES = 1, DEAD_LETTER_COPIES_MAX = 3 };

struct slice dead_letter_reason_text(enum dead_letter_reason why)
{
    switch (why) {
    case DEAD_TRIED_OFTEN: return SLICE("tried as often as the group may");
    case DEAD_AS_ASKED: return SLICE("the consumer asked for it");
    case DEAD_IN_ORDER: return SLICE("consumed in order, given up by the consumer");
    case DEAD_TOO_LARGE: return SLICE("its properties leave no room for those of a retry");
    case DEAD_NO_RETRY_QUEUE: return SLICE("the group has retryQueueNums=0");
    case DEAD_NO_TOPIC: return SLICE("the group pops, and its topic is not on this broker");
    case DEAD_OTHER_TAG: return SLICE("the group pops, and subscribes to other tags");
    case DEAD_NOT: break;
    }
    return (struct slice){NULL, 0};
}

bool intake_is_of_one_try(struct slice name)
{
    return slice_eq(name, SLICE("DELAY")) || slice_eq(name, SLICE("DLQ_REASON")) ||
           slice_eq(name, CLASS_PROPERTY) || slice_eq(name, DEAD_LETTER_POPPED) ||
           slice_eq(name, DEAD_LETTER_RECEIVER);
}

struct slice dead_letter_unwrap_lite(struct message *record)
{
    struct slice parent, lite_topic;
    if (!lite_queue_parse(record->topic, &parent, &lite_topic)) return (struct slice){0};
    struct slice group = properties_get(record->properties, DEAD_LETTER_RECEIVER);
    if (group.n) record->topic = parent;
    return group;
}

int32_t intake_max_retries(const struct call *call, const struct group *group, const int32_t *said)
{
    return said && call->version >= VERSION_3_4_9 ? *said : group->config.retry_max_times;
}

const struct topic *intake_dead_letter_topic(struct broker *b, struct slice group)
{
    struct buf name = BUF_EMPTY;
    dead_letter_topic_name(group, &name);
    const struct topic *topic = topics_ensure(b->topics, buf_slice(&name), DEAD_LETTER_QUEUES, PERM_READ | PERM_WRITE, false, 0);
    buf_done(&name);
    return topic;
}

void intake_tell_dead_letter(struct broker *b, struct slice group, struct slice topic, struct slice unique_key, enum dead_letter_reason why)
{
    metric_count(&b->metrics, METRIC_DEAD_LETTERS, 1, LABELS(topic, group, metric_bool(traffic_is_system(topic, group))));
    group_outcomes_add(b, group, topic, DELIVERY_DEAD, 1);
    log_often("dead_letter.stored group=\"%.*s\" topic=\"%.*s\" unique_key=\"%.*s\" why=\"%.*s\"", SLICE_ARG(group), SLICE_ARG(topic),
              SLICE_ARG(unique_key), SLICE_ARG(dead_letter_reason_text(why)));
}

bool intake_admit_dead_letter(struct slice group, struct slice source, struct slice properties,
                              struct buf *out)
{
    if (!topic_name_is_dead_letter(source)) return true;
    struct buf groups = BUF_EMPTY;
    buf_put_slice(&groups, properties_get(properties, DEAD_LETTER_GROUPS));
    if (groups.n) buf_put_u8(&groups, ',');
    buf_put_slice(&groups, topic_name_group(source));
    bool is_admitted = true;
    size_t count = 0;
    for (struct slice rest = buf_slice(&groups), name; is_admitted && slice_split(&rest, ',', &name);)
        is_admitted = ++count < DEAD_LETTER_COPIES_MAX && !slice_eq(name, group);
    properties_put(out, DEAD_LETTER_GROUPS, buf_slice(&groups));
    buf_done(&groups);
    if (!is_admitted)
        log_often("dead_letter.kept group=\"%.*s\" topic=\"%.*s\" unique_key=\"%.*s\" text=\"the group "
                  "has failed a dead letter, which stays in that topic and is not stored again\"",
                  SLICE_ARG(group), SLICE_ARG(source), SLICE_ARG(properties_get(properties, SLICE("UNIQ_KEY"))));
    return is_admitted;
}

static enum dead_letter_reason why_dead(struct broker *b, const struct call *call, const struct send_header *h, const struct group *group)
{
    int32_t max = intake_max_retries(call, group, header_has(h, send, max_reconsume_times) ? &h->max_reconsume_times : NULL);
    if (h->reconsume_times > max) return DEAD_TRIED_OFTEN;
    struct class_request sender = {.conn = call->conn, .group = group->config.name};
    struct slice stored_as = classes_resolve(b, &sender);
    bool in_order = stored_as.p && locks_any(&b->locks, stored_as);
    return in_order ? DEAD_IN_ORDER : DEAD_NOT;   /* in order nothing is tried again later */
}

/* The client copies the properties of the failed message, with the mark of an earlier try. */
static void mark_class(struct broker *b, const struct call *call, struct send_header *h,
                       struct buf *text)
{
    bool was_marked = properties_get(h->properties, CLASS_PROPERTY).n;
    properties_put_without(text, h->properties, CLASS_PROPERTY);
    size_t unmarked_bytes = text->n;
    classes_mark_retry(b, call->conn, topic_name_group(h->topic), text);
    if (was_marked || text->n > unmarked_bytes) h->properties = buf_slice(text);
}

err_t intake_retried(struct broker *b, const struct call *call, struct send_header *h, const struct topic **topic, struct buf *text)
{
    struct slice name = topic_name_group(h->topic);
    err_t e = classes_check_name(b, name);
    const struct group *group;
    if (!e) e = creation_find_group(b, call, name, &group);
    if (e) return e;
    if (!group) return err_new(ERR_GROUP_NOT_FOUND, "subscription group not exist, %.*s" SEE_FAQ, SLICE_ARG(name));
    enum dead_letter_reason why = why_dead(b, call, h, group);
    if (why == DEAD_NOT) {
        mark_class(b, call, h, text);
        return NULL;
    }
    struct slice rest = h->properties, key, value, source = properties_get(rest, SLICE("RETRY_TOPIC"));
    while (properties_next(&rest, &key, &value))
        if (!intake_is_of_one_try(key) && !slice_eq(key, DEAD_LETTER_GROUPS)) properties_put(text, key, value);
    if (!intake_admit_dead_letter(name, source, h->properties, text)) {
        *topic = NULL;
        return NULL;
    }
    const struct topic *dead = intake_dead_letter_topic(b, name);
    if (!dead) return err_new(ERR_REFUSED, "topic[%%DLQ%%%.*s] not exist", SLICE_ARG(name));
    if (topics_is_saved(b->topics, dead)) { /* Otherwise the request begins again. */
        intake_tell_dead_letter(b, name, source, properties_get(h->properties, SLICE("UNIQ_KEY")), why);
        group_outcomes_discount(b, name, source, 1);
    }
    classes_mark_retry(b, call->conn, name, text);
    properties_put(text, SLICE("DELAY"), SLICE("-1"));
    properties_put(text, SLICE("DLQ_REASON"), dead_letter_reason_text(why));
    h->properties = buf_slice(text);
    h->topic = dead->config.name;
    h->queue_id = 0;
    *topic = dead;
    return NULL;
}
