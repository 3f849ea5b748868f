/* names.c: from the names of a group and a topic to needs. */
#include "auth/rules/rules.h"

#include "codec/delay_levels.h"
#include "codec/lite_topic.h"

bool rule_topic_is_internal(struct slice topic)
{
    if (slice_starts(topic, SLICE("rmq_sys_")))
        return !slice_starts(topic, SLICE("rmq_sys_TRACE_DATA_"));
    return slice_starts(topic, SLICE("RMQ_SYS_TRANS_")) ||
           slice_starts(topic, SLICE("RMQ_SYS_ROCKSDB_TRANS_")) ||
           slice_eq(topic, SLICE(DELAY_LEVELS_TOPIC)) ||
           slice_eq(topic, SLICE("TRANS_CHECK_MAX_TIME_TOPIC"));
}

err_t rule_visit_names(struct slice group, struct slice topic, uint32_t actions,
                       need_visitor *visit, void *ctx)
{
    bool accepts_sub = actions & RULE_ELSE_SUB;
    actions &= ~(uint32_t)RULE_ELSE_SUB;
    struct need need = {RESOURCE_GROUP, group, actions, .accepts_sub = accepts_sub};
    err_t e = group.p ? visit(ctx, &need) : NULL;
    if (e || !topic.p) return e;
    struct slice parent;
    struct slice lite_topic;
    if (lite_queue_parse(topic, &parent, &lite_topic)) topic = parent;
    need = (struct need){RESOURCE_TOPIC, topic, actions, group, .accepts_sub = accepts_sub};
    e = visit(ctx, &need);
    /* Topic:* must not open a way around a Deny for the topic that such a record belongs to. */
    bool reaches_messages = actions == ACTION_PUB || actions == ACTION_SUB;
    if (e || !reaches_messages || !rule_topic_is_internal(topic)) return e;
    return visit(ctx, &(struct need){.type = RESOURCE_CLUSTER, .actions = ACTION_UPDATE});
}
