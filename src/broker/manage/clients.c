#include "broker/classes/share.h"
#include "broker/filters/filters.h"
#include "broker/handlers.h"
#include "broker/members/lost_pulls.h"
#include "broker/intake/incidents.h"
#include "broker/members/growth.h"
#include "broker/quota/creation.h"
#include "broker/quota/table_shares.h"
#include "rpc/call_refusal.h"
#include "rpc/reply.h"

#include "codec/body/body_check_client.h"
#include "codec/body/body_queue.h"
#include "meta/names.h"

#include <stdlib.h>

static bool subscribes_to_ordered(struct broker *b, const struct heartbeat_consumer *h)
{
    for (size_t i = 0; i < h->subscriptions.count; i++) {
        const struct topic *t = topics_find(b->topics, h->subscriptions.items[i].topic);
        if (t && t->config.order) return true;
    }
    return false;
}

/* A group that consumes has a topic for what is to be tried again. */
static void ensure_retry_topic(struct broker *b, const struct heartbeat_consumer *h, const struct group *group)
{
    struct buf name = BUF_EMPTY;
    retry_topic_name(h->group, &name);
    topics_ensure(b->topics, buf_slice(&name), group->config.retry_queues, PERM_READ | PERM_WRITE, subscribes_to_ordered(b, h),
                  h->unit_mode ? TOPIC_SYS_UNIT_SUB : 0);
    buf_done(&name);
}

/* *must_tell: the client must send its subscriptions again. */
static err_t take_consumer(struct broker *b, struct call *call, struct client *c, const struct heartbeat *hb,
                           const struct heartbeat_consumer *h, bool *must_tell)
{
    if (b->cfg->broker.reject_pull_consumer && h->type == CONSUME_ACTIVELY) return NULL;
    err_t e = classes_check_name(b, h->group);
    if (!e && call->principal.user_id) e = table_shares_check_client(b, call, members_consumer_growth(&b->members, c, h));
    if (e) return e;
    const struct group *group = NULL;
    err_t refused = creation_find_group(b, call, h->group, &group);
    if (refused) {
        refused = err_in(refused, "group %.*s", SLICE_ARG(h->group));
        call_note_refusal(call, refused);
    }
    err_drop(refused, "a quota never fails a heartbeat");
    if (!group) return NULL;
    ensure_retry_topic(b, h, group);
    bool tells_little = false;
    e = members_consumer(&b->members, c, h, hb->fingerprint, hb->fingerprint && hb->without_sub,
                         &tells_little);
    *must_tell |= tells_little;
    return e ? e : classes_admit_member(b, c->conn, h->group);
}

static err_t take_producer(struct broker *b, const struct call *call, struct client *c, struct slice group)
{
    if (!group.n) return NULL;
    err_t e = call->principal.user_id ? table_shares_check_client(b, call, members_producer_growth(&b->members, c, group)) : NULL;
    if (!e) members_producer(&b->members, c, group);
    return e;
}

/* All groups of a heartbeat, also behind one that is refused; the first error counts. */
static err_t take_groups(struct broker *b, struct call *call, struct client *c, const struct heartbeat *hb, bool *must_tell)
{
    err_t first = NULL;
    for (size_t i = 0; i < hb->consumers.count + hb->producers.count; i++) {
        err_t e = i < hb->consumers.count ? take_consumer(b, call, c, hb, &hb->consumers.items[i], must_tell)
                                          : take_producer(b, call, c, hb->producers.items[i - hb->consumers.count].group);
        if (first) err_drop(e, "only the first error is reported");
        else first = e;
    }
    return first;
}

static void put_heartbeat_fields(void *ctx, struct frame_writer *w)
{
    const bool *must_tell = ctx;
    frame_put(w, SLICE("IS_SUPPORT_HEART_BEAT_V2"), SLICE("true"));
    frame_put(w, SLICE("IS_SUB_CHANGE"), *must_tell ? SLICE("true") : SLICE("false"));
}

static void reply_heartbeat(struct call *call, bool must_tell)
{
    call_reply_more(call, RESPONSE_SUCCESS, NULL, NULL, NULL, put_heartbeat_fields, &must_tell,
                    (struct slice){NULL, 0});
}

struct waiting_heartbeat {
    struct saver_waiter waiter;
    struct call *call;
    bool must_tell;
};

static void on_classes_saved(struct saver_waiter *w, err_t e)
{
    struct waiting_heartbeat *heartbeat = LIST_OWNER(w, struct waiting_heartbeat, waiter);
    err_drop(e, "consumers are served even if their classes cannot be saved");
    reply_heartbeat(heartbeat->call, heartbeat->must_tell);
    free(heartbeat);
}

/* A consumer whose heartbeat was answered keeps its subscription class over a crash. */
static void reply_when_classes_saved(struct broker *b, struct call *call,
                                     const struct heartbeat *hb, bool must_tell)
{
    for (size_t i = 0; i < hb->consumers.count; i++) {
        if (classes_are_saved(b, hb->consumers.items[i].group)) continue;
        struct waiting_heartbeat *heartbeat = must_alloc(sizeof *heartbeat);
        *heartbeat = (struct waiting_heartbeat){{.done = on_classes_saved}, call, must_tell};
        classes_when_saved(b, &heartbeat->waiter);
        return;
    }
    reply_heartbeat(call, must_tell);
}

/* A client tells its groups and what they subscribe to. Facts: docs/internals/protocol/remoting.md A2 */
void handle_heartbeat(struct broker *b, struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct heartbeat hb;
    err_t e = heartbeat_decode(call->body, &arena, &hb);
    if (!e && !hb.client_id.n) e = err_new(ERR_BODY, "the heartbeat has no clientID");
    if (!e) e = members_check_heartbeat(&b->members, call->conn, &hb);
    if (e) {
        call_fail(call, e);
        arena_done(&arena);
        return;
    }
    struct client *c = members_client(&b->members, call, hb.client_id);
    c->principal = call->principal;
    bool must_tell = hb.fingerprint == 0;   /* a heartbeat of the first kind always gets "true" */
    e = take_groups(b, call, c, &hb, &must_tell);
    table_shares_count_client(b, call);
    if (e) call_fail(call, e);
    else reply_when_classes_saved(b, call, &hb, must_tell);
    arena_done(&arena);
}

void handle_unregister_client(struct broker *b, struct call *call)
{
    struct unregister_client_header h;
    err_t e = header_decode(&unregister_client_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    if (h.producer_group.n && !slice_eq(h.producer_group, SLICE("CLIENT_INNER_PRODUCER")))
        incidents_note(b, INCIDENT_PRODUCER_SHUTDOWN, SLICE(""));
    if (h.consumer_group.n) classes_note_unregister(b, call->conn, h.consumer_group);
    members_leave(&b->members, call->conn, h.producer_group, h.consumer_group);
    /* After a proxy's restart, it may still be a member by its former connection. */
    struct client *former = h.consumer_group.n ? members_consumer_by_id(&b->members, h.consumer_group, h.client_id) : NULL;
    if (former && !rpc_conn_open(former->conn)) members_leave(&b->members, former->conn, (struct slice){NULL, 0}, h.consumer_group);
    table_shares_count_client(b, call);
    call_reply_ok(call);
}

/* Before it starts, a consumer asks whether its expression will be understood. */
void handle_check_client(struct broker *b, struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct check_client check;
    err_t e = bean_decode(&check_client_bean, call->body, &arena, "CHECK_CLIENT_CONFIG body",
                          &check);
    if (!e && check.subscription && !subscription_is_tag(check.subscription->type)) {
        struct filter *filter = NULL;
        e = filters_compile(check.subscription->type, check.subscription->expression, b->cfg->broker.property_filter, &filter);
        filter_free(filter);
    }
    reply_outcome(call, e);
    arena_done(&arena);
}

/* The ids of a group's consumers that take queues; a client that is connected twice for a moment counts once.
 * A member that asks gets those of its subscription class, and a collector only its own. */
static void list_consumers(struct member_group *g, const struct member *asker, bool is_alone,
                           struct arena *arena, struct consumer_list *out)
{
    struct map seen = MAP_EMPTY;
    MEMBERS_EACH(g, node) {
        struct slice id = slice_text(MEMBER_OF(node)->client->id);
        if (asker && MEMBER_OF(node)->class_id != asker->class_id) continue;
        if (is_alone && MEMBER_OF(node) != asker) continue;
        if (!member_takes_queues(MEMBER_OF(node)) || map_put(&seen, id, g)) continue;
        struct slice *item = arena_list_add(arena, (void **)&out->client_ids.items, &out->client_ids.count, sizeof *item);
        if (item) *item = id;
    }
    map_done(&seen);
}

/* A heartbeat succeeds even if its consumer is ignored, and the reply to the client's next request
 * must keep RocketMQ's text. So only the record of refusals can have the cause. */
static void note_ignored_consumer(struct broker *b, struct call *call, struct slice group)
{
    const char *cause = NULL;
    if (!b->cfg->broker.auto_create_group && !groups_find(b->groups, group))
        cause = "the group does not exist, and autoCreateSubscriptionGroup=false: create it with "
                "'skylark admin group create GROUP'";
    else if (b->cfg->broker.reject_pull_consumer)
        cause = "the group has no consumer, and rejectPullConsumerEnable=true ignores pull consumers";
    if (!cause) return;
    err_t e = err_new(ERR_REFUSED, "%s", cause);
    call_note_refusal(call, e);
    err_free(e);
}

void handle_consumer_list(struct broker *b, struct call *call)
{
    struct consumer_list_header h;
    err_t e = header_decode(&consumer_list_kind, call->frame, &h);
    if (!e && lost_pulls_hides_members(b, call->conn)) {
        struct slice other = SLICE("(reconnecting)"); /* Java keeps its queues if the list is empty. */
        reply_bean(call, NULL, NULL, &consumer_list_bean, &(struct consumer_list){.client_ids = {&other, 1}});
        return;
    }
    struct member_group *g = e ? NULL : members_consumers(&b->members, h.consumer_group);
    if (!e && !g) note_ignored_consumer(b, call, h.consumer_group);
    if (!e && !g) e = err_new(ERR_REFUSED, "no consumer for this group, %.*s", SLICE_ARG(h.consumer_group));
    if (e) {
        call_fail(call, e);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    struct consumer_list list = {.client_ids = {NULL, 0}};
    struct class_request sender = {.conn = call->conn, .group = h.consumer_group, .may_guess = true};
    const struct member *asker = classes_find_member(b, &sender);
    /* On the VIP channel, the asker may be another member on that host. */
    bool is_alone = asker && asker->client->conn == call->conn && share_elects_collector(b, asker);
    list_consumers(g, asker, is_alone, &arena, &list);
    reply_bean(call, NULL, NULL, &consumer_list_bean, &list);
    arena_done(&arena);
}
