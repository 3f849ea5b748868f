#include "broker/replicated/topic_policies.h"

#include "base/log.h"
#include "base/map.h"
#include "base/cursor.h"

struct policy {
    struct slice topic;
    int64_t reserved_ms;
    bool compacted;
};

void topic_policies_encode(const struct topics *topics, struct buf *out)
{
    const struct topic *topic;
    for (size_t at = 0; (topic = topics_next(topics, &at));) {
        int64_t reserved_ms = topic_reserved_ms(topic);
        if (reserved_ms < 0 && !topic->compacted) continue;
        buf_put_counted(out, topic->config.name);
        buf_put_be64(out, (uint64_t)reserved_ms);
        buf_put_u8(out, topic->compacted);
    }
}

static bool read_policy(struct cursor *c, struct policy *out)
{
    out->topic = cursor_counted(c);
    out->reserved_ms = cursor_i64(c);
    out->compacted = cursor_u8(c);
    return !c->failed && out->topic.n;
}

static void set_policy(struct store *store, const struct policy *policy, bool at_start)
{
    store_reserve(store, policy->topic, policy->reserved_ms);
    err_t e = store_set_compacted(store, policy->topic, policy->compacted, !at_start);
    if (!e) return;
    log_error("state.compaction_failed topic=\"%.*s\" error=\"%s\" text=\"cannot open the topic's "
              "compaction log on this follower; check the disk\"",
              SLICE_ARG(policy->topic), err_text(e));
    err_free(e);
}

void topic_policies_apply(struct store *store, struct slice before, struct slice after,
                          bool at_start)
{
    struct map listed = MAP_EMPTY;
    struct policy policy;
    for (struct cursor c = {after}; read_policy(&c, &policy);) {
        set_policy(store, &policy, at_start);
        map_put(&listed, policy.topic, store);
    }
    for (struct cursor c = {before}; read_policy(&c, &policy);) {
        if (map_get(&listed, policy.topic)) continue;
        set_policy(store, &(struct policy){policy.topic, -1, false}, at_start);
    }
    map_done(&listed);
}

void topic_policies_list_compacted(struct slice text, struct map *out)
{
    struct policy policy;
    for (struct cursor c = {text}; read_policy(&c, &policy);) {
        if (policy.compacted) map_put(out, policy.topic, out);
    }
}
