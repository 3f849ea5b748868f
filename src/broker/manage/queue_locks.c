#include "broker/classes/classes.h"
#include "broker/exclusions.h"
#include "broker/handlers.h"
#include "broker/locks/lock_shares.h"
#include "broker/manage/kinds/kinds.h"
#include "broker/quota/holdings.h"
#include "broker/quota/tenant.h"
#include "broker/replicated/replicated.h"
#include "broker/write_gate.h"
#include "rpc/reply.h"

#include "codec/body/body_queue.h"

/* A new broker group would move the keys of a topic that is consumed in order. */
static void pin_topics(struct broker *b, const struct lock_reply *locked)
{
    struct map seen = MAP_EMPTY;
    for (size_t i = 0; i < locked->queues.count; i++) {
        struct slice topic = locked->queues.items[i].topic;
        if (topic.n && !map_put(&seen, topic, b)) topic_pin(b, topic);
    }
    map_done(&seen);
}

/* A leader that lacks replicas may have been replaced, so it grants and extends no lock. But its
 * successor keeps each lock for LOCK_LIVES_MS, and a client trusts a reply for only 30 s. */
static void repeat_grants(struct broker *b, struct call *call, struct slice stored_as, const struct lock_request *r)
{
    enum { GRANT_AGE_MAX_MS = 25000 };
    for (size_t i = 0; i < r->queues.count; i++) {
        int64_t age_ms;
        const char *holder = stored_as.p ? locks_holder(&b->locks, stored_as, &r->queues.items[i], &age_ms) : NULL;
        if (holder && age_ms <= GRANT_AGE_MAX_MS && slice_eq(slice_text(holder), r->client_id)) continue;
        call_fail(call, err_new(ERR_NOT_AVAILABLE, "%s", write_gate_refusal(b)));
        return;
    }
    reply_bean(call, NULL, NULL, &lock_reply_bean, &(struct lock_reply){.queues = {r->queues.items, r->queues.count}});
}

/* An orderly consumer asks for its queues; it gets those that nobody else holds. Facts: docs/internals/protocol/remoting.md A10 */
void handle_lock(struct broker *b, struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct lock_request r;
    err_t e = lock_request_decode(call->body, &arena, &r);
    if (!e) e = members_check_name("client id", r.client_id);
    if (!e) e = members_check_name("group name", r.group);
    if (!e) e = classes_check_name(b, r.group);
    if (e) {
        call_fail(call, e);
        arena_done(&arena);
        return;
    }
    struct lock_reply reply = {.queues = {NULL, 0}};
    struct class_request sender = {.conn = call->conn, .group = r.group, .client_id = r.client_id};
    struct slice stored_as = classes_resolve(b, &sender);
    /* A hung consumer would renew its locks for ever. They run out, and are not taken from it. */
    if (exclusions_name_client(b, r.group, r.client_id)) r.queues.count = 0;
    if (replicated_is_on(b) && write_gate_refusal(b)) {
        repeat_grants(b, call, stored_as, &r);
        arena_done(&arena);
        return;
    }
    struct tenant tenant = tenant_of_call(b, call);
    struct lock_holder holder = {r.client_id, tenant.is_super ? SLICE("") : tenant.user, holdings_lock_pool(b)};
    for (size_t i = 0; stored_as.p && i < r.queues.count; i++) {
        if (!locks_take_as(&b->locks, stored_as, &r.queues.items[i], &holder)) continue;
        struct message_queue *q = arena_list_add(&arena, (void **)&reply.queues.items, &reply.queues.count, sizeof *q);
        if (q) *q = r.queues.items[i];
    }
    pin_topics(b, &reply);
    /* Clients give a renewal 1 s, so it must not wait for other state, such as offsets. */
    if (replicated_has_confirmed_locks(b)) reply_bean(call, NULL, NULL, &lock_reply_bean, &reply);
    else replicated_reply_bean(b, call, &lock_reply_bean, &reply);
    arena_done(&arena);
}

void handle_unlock(struct broker *b, struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct lock_request r;
    err_t e = lock_request_decode(call->body, &arena, &r);
    if (!e) e = members_check_name("client id", r.client_id);
    if (!e) e = members_check_name("group name", r.group);
    if (!e) e = classes_check_name(b, r.group);
    /* A client may unlock after it has unregistered, when its class is not known any more. */
    struct slice stored_as, any_topic = {NULL, 0};
    for (size_t at = 0; !e && classes_next_name(b, r.group, any_topic, &at, &stored_as);) {
        for (size_t i = 0; i < r.queues.count; i++)
            locks_release(&b->locks, stored_as, &r.queues.items[i], r.client_id);
    }
    if (e) call_fail(call, e);
    else replicated_wait(b, reply_when_saved(call));
    arena_done(&arena);
}
