/* Why does a group not consume as expected? (90014; docs/protocol/why.md) */
#include "broker/handlers.h"
#include "broker/why/answer.h"
#include "rpc/reply.h"

struct backlog {
    int64_t lag;
    int64_t most; /* in one queue, which is: */
    struct slice topic;
    int32_t queue_id;
};

static void add_topic(struct broker *b, struct slice group, struct slice name, struct backlog *all, struct answer_text *a)
{
    const struct topic *topic = topics_find(b->topics, name);
    if (!topic) return;
    if (!(topic->config.perm & PERM_READ) || groups_is_read_forbidden(b->groups, group, name))
        answer_say(a, "group %.*s may not read topic %.*s", SLICE_ARG(group), SLICE_ARG(name));
    for (int32_t id = 0; id < topic->config.read_queues; id++) {
        int64_t committed = offsets_query(b->offsets, name, group, id), min = store_min_offset(b->store, name, id);
        int64_t lag = store_max_offset(b->store, name, id) - (committed > min ? committed : min);
        if (lag > all->most) *all = (struct backlog){all->lag, lag, name, id};
        if (lag > 0) all->lag += lag;
    }
}

/* In the topics it subscribes to; without members, in those it has consumed. */
static struct backlog backlog_of(struct broker *b, struct slice group, const struct member_group *members, struct answer_text *a)
{
    struct backlog all = {0};
    const struct group_offsets *o;
    const struct map_entry *e;
    for (size_t at = 0; members && (e = map_next(&members->view, &at));) add_topic(b, group, e->key, &all, a);
    for (size_t at = 0; !members && (o = offsets_next(b->offsets, &at));)
        if (slice_eq(o->group, group)) add_topic(b, group, o->topic, &all, a);
    return all;
}

static void explain(struct broker *b, struct slice name, struct answer_text *a)
{
    const struct group *group = groups_find(b->groups, name);
    struct member_group *members = members_consumers(&b->members, name);
    size_t online = members ? members->count : 0;
    for (size_t at = 0; guests_next(&b->guests, name, &at);) online++;
    answer_fact(a, "members", "%zu", online);
    if (!(b->cfg->broker.permission & PERM_READ)) answer_say(a, "brokerPermission=%d forbids reading", b->cfg->broker.permission);
    if (!group) answer_say(a, "group %.*s is not known to this broker", SLICE_ARG(name));
    else if (!group->config.consume_enable) answer_say(a, "group %.*s may not consume: consumeEnable=false", SLICE_ARG(name));
    err_t differs = members ? members_disagreement(members) : NULL;
    if (differs) answer_say(a, "the clients disagree, so messages are skipped or left waiting; %s", err_text(differs));
    err_free(differs);
    struct backlog behind = backlog_of(b, name, members, a);
    if (members && members->model == MODEL_BROADCASTING) {
        answer_say(a, "the group broadcasts: each client keeps its own offsets");
        return;
    }
    answer_fact(a, "lag", "%lld", (long long)behind.lag);
    if (!online) answer_say(a, "no consumer of group %.*s is connected to this broker", SLICE_ARG(name));
    if (!behind.lag) answer_say(a, "the clients agree, and everything is consumed");
    else
        answer_say(a, "the clients agree and are %lld messages behind, %lld of them in one queue: see 'why queue %.*s %.*s %d'",
                   (long long)behind.lag, (long long)behind.most, SLICE_ARG(name), SLICE_ARG(behind.topic), behind.queue_id);
}

void handle_why_group(struct broker *b, struct call *call)
{
    struct why_group_header h;
    struct answer_text a = ANSWER_EMPTY;
    err_t e = header_decode(&why_group_kind, call->frame, &h);
    if (!e) explain(b, h.consumer_group, &a);
    if (e) call_fail(call, e);
    else if (!disk_again(b, call)) reply_bean(call, NULL, NULL, &why_bean, &a.why);
    answer_done(&a);
}
