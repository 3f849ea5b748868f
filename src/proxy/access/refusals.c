/* Records the gRPC calls that the proxy refuses, and reports the record to name servers. */
#include "auth/guard.h"
#include "codec/remoting/requests.h"
#include "proxy/state.h"
#include "refusals/refusals.h"
#include "rpc/reply.h"

/* A rule passes its request to the visitor, so the draft travels behind a copy of it. */
struct refused_request {
    struct request request;
    struct refusal_draft draft;
};

static err_t add_need(void *refused, const struct need *need)
{
    return refusal_draft_add_need(&((struct refused_request *)refused)->draft, need);
}

static bool is_ordinary(int32_t code)
{
    switch (code) {
    case V2_CODE_MULTIPLE_RESULTS:
    case V2_CODE_MESSAGE_NOT_FOUND:
    case V2_CODE_OFFSET_NOT_FOUND:
    case V2_CODE_HA_NOT_AVAILABLE: /* With these three, the message is stored. */
    case V2_CODE_MASTER_PERSISTENCE_TIMEOUT:
    case V2_CODE_SLAVE_PERSISTENCE_TIMEOUT: return true;
    default: return false;
    }
}

static enum refusal_alarm choose_alarm(const struct refusal *refusal)
{
    if (slice_eq(refusal->client_id, SLICE(REFUSALS_TOOL_CLIENT_ID))) return ALARM_NEVER;
    switch (refusal->code) {
    case V2_CODE_TOPIC_NOT_FOUND:
        return refusal_topic_is_optional(refusal->topic) ? ALARM_NEVER : ALARM_AT_ONCE;
    case V2_CODE_UNRECOGNIZED_CLIENT_TYPE: /* The client's settings are still on their way. */
    case V2_CODE_INVALID_RECEIPT_HANDLE: return ALARM_IF_LASTING;
    default: return ALARM_AT_ONCE;
    }
}

/* After a move to this proxy, some SDKs send their settings again only every five minutes. */
static bool is_served_anyway(const struct request *r, int32_t code)
{
    if (code != V2_CODE_UNRECOGNIZED_CLIENT_TYPE || !r->client_id.n) return false;
    const struct client *client = clients_find(&r->proxy->clients, r->client_id);
    return client && client->untold;
}

static void record_call(const struct request *r, const struct grpc_call *call, int32_t code,
                        struct slice reason)
{
    struct refused_request refused = {*r};
    struct refusal *refusal = &refused.draft.refusal;
    *refusal = (struct refusal){SLICE("gRPC"), r->rpc->name, .code = code,
                                .source = grpc_call_origin(call).source,
                                .client_id = grpc_call_header(call, "x-mq-client-id")};
    slice_split(&reason, '\n', &refusal->reason);
    if (r->rpc->handle == serve_send_message) refusal->action = REFUSED_SEND;
    if (r->rpc->handle == serve_receive_message) refusal->action = REFUSED_CONSUME;
    if (r->rpc->handle == serve_query_route && code == V2_CODE_TOPIC_NOT_FOUND)
        refusal->action = REFUSED_LOOKUP;
    refused.request.client = NULL; /* It may have gone while the request waited. */
    if (r->in) err_drop(r->rpc->rule(&refused.request, add_need), "the names are optional");
    refusal->alarm = is_served_anyway(r, code) ? ALARM_NEVER : choose_alarm(refusal);
    struct grpc_credentials credentials = {.authorization = grpc_call_header(call, "authorization"),
                                           .date_time = grpc_call_header(call, "x-mq-date-time")};
    refusal_set_user(refusal, r->proxy->access.guard, &r->principal,
                     guard_claimed_grpc_user(&credentials));
    refusal_log_add(r->proxy->tasks, refusal);
}

void proxy_note_refusal(struct request *r, const struct grpc_call *call, int32_t code,
                        struct slice reason)
{
    if (!call || r->is_refusal_noted || is_ordinary(code)) return;
    r->is_refusal_noted = true;
    record_call(r, call, code, reason);
}

static void count_producers(const struct proxy *proxy, const struct get_refusals_header *query,
                            struct refusal_report *report)
{
    if (!query->topic.n || query->view == REFUSAL_VIEW_OWNER) return;
    const struct producers *producers = map_get(&proxy->clients.producers, query->topic);
    report->producers = producers ? (int32_t)producers->count : 0;
    report->max_body_bytes = proxy->cfg->max_message_bytes;
}

void proxy_answer_name_server(void *proxy, struct call *call)
{
    struct get_refusals_header query = {0};
    err_t e = call->code == REQUEST_GET_REFUSALS
                  ? header_decode(&get_refusals_kind, call->frame, &query)
                  : err_new(ERR_NOT_SUPPORTED, " request type %d not supported", call->code);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    struct refusal_report report =
        refusals_report(((struct proxy *)proxy)->tasks, &query, NULL, NULL, &arena);
    count_producers(proxy, &query, &report);
    reply_bean(call, NULL, NULL, &refusal_report_bean, &report);
    arena_done(&arena);
}
