/* The way of a request from a port to its handler, and what follows an answer or a close. */
#include "auth/guard.h"
#include "broker/accounts/access.h"
#include "broker/broker.h"
#include "broker/classes/classes.h"
#include "broker/connections/connections.h"
#include "broker/definitions/gate.h"
#include "broker/exclusions.h"
#include "broker/feature_table.h"
#include "broker/handlers.h"
#include "broker/master_slave/master_slave.h"
#include "broker/quota/tenant.h"
#include "broker/quota/holdings.h"
#include "broker/replicated/replicated.h"
#include "broker/static/static.h"
#include "broker/table_growth.h"
#include "refusals/refusals.h"
#include "rpc/watch.h"

void broker_dispatch(void *broker, struct call *call)
{
    struct broker *b = broker;
    enum { EVERY_PORT, MAIN_PORT };
    bool is_fast = rpc_conn_tag(call->conn) == PORT_FAST;
    /* No request waits for the object store because of an earlier one of this iteration. */
    if (store_needs_tier(b->store)) store_forget_cold(b->store);
    switch (call->code) {
#define BROKER_REQUEST(name, code, handler, port, ...)                                             \
    case code:                                                                                     \
        if (is_fast && port == MAIN_PORT) break;                                                   \
        handle_##handler(b, call);                                                                 \
        return;
#include "catalog/requests.def"
    }
    call_fail(call, err_new(ERR_NOT_SUPPORTED, " request type %d not supported", call->code));
}

void broker_serve_admitted(void *broker, struct call *call)
{
    struct broker *b = broker;
    if (rarely(pair_is_slave(b)) && pair_slave_refuses(b, call)) return;
    if (rarely(pair_is_slave(b))) pair_note_client_request(b, call);
    err_t e = classes_check_header(b, call->frame);
    if (!e && replicated_is_on(b)) e = replicated_check_request(b, call->code);
    if (!e && replicated_is_on(b)) e = replicated_check_read(b, call->frame);
    if (!e) e = table_growth_check(b, call);
    if (!e) e = exclusions_check_request(b, call);
    if (e)
        call_fail(call, e);
    else if (!b->mappings.topics.count || !static_take(b, call))
        broker_dispatch(b, call);
}

static void on_call(void *ctx, struct call *call)
{
    struct broker *b = ctx;
    if (b->options.definitions && definitions_hold(b, call, on_call)) return;
    err_t e = b->guard ? access_admit(b, call) : NULL;
    if (!e) tenant_admit(b, call);
    if (!e) connections_note_request(b, call);
    if (e)
        call_fail(call, e);
    else if (!call->principal.user_id || holdings_admit_call(b, call))
        broker_serve_admitted(ctx, call);
}

static void on_closed(void *ctx, struct rpc_conn *conn)
{
    struct broker *b = ctx;
    struct list *waiting = rpc_conn_waiting(conn);
    while (!list_empty(waiting))
        hold_wake(LIST_OWNER(list_first(waiting), struct waiter, in_conn), WAKE_DROPPED);
    if (b->guard) guard_note_closed(b->guard, rpc_conn_id(conn));
    members_closed(&b->members, conn);
    guests_closed(&b->guests, conn);
    FEATURES_CALL(b->features, conn_closed, b, conn);
}

static void on_answered(void *ctx, const struct call *call, int32_t code)
{
    struct broker *b = ctx;
    int64_t took_ms = tasks_mono_ms(b->tasks) - call->begun_ms;
    const struct slice status = code == RESPONSE_SUCCESS ? SLICE("success") : SLICE("failure");
    rpc_watch_answered(b->watch, call, code);
    if (rarely(call->principal.audit_id) && b->guard)
        guard_note_outcome(b->guard, &call->principal, code);
    if (code == RESPONSE_FLUSH_SLAVE_TIMEOUT) metric_add(&b->metrics, METRIC_SENDS_UNCONFIRMED, 1);
    if (call->code == REQUEST_GET_ALL_DELAY_OFFSET || call->code == REQUEST_GET_TIMER_CHECK_POINT ||
        call->code == REQUEST_EXCHANGE_BROKER_HA_INFO)
        pair_note_slave_request(b, call);
    if (call->code == REQUEST_UPDATE_AND_CREATE_TOPIC)
        metric_observe(&b->metrics, METRIC_TOPIC_CREATE_TIME, took_ms,
                       LABELS(status, metric_bool(false)));
    if (call->code == REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP)
        metric_observe(&b->metrics, METRIC_GROUP_CREATE_TIME, took_ms, &status);
}

static void on_refused(void *ctx, const struct call_refusal *refusal)
{
    const struct broker *b = ctx;
    refusals_note_reply(b->guard, refusal);
}

struct rpc_service broker_service(struct broker *b)
{
    return (struct rpc_service){
        .handle = on_call,
        .closed = on_closed,
        .answered = on_answered,
        .refused = on_refused,
        .ctx = b,
    };
}
