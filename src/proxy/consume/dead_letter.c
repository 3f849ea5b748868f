/* ForwardMessageToDeadLetterQueue: a client has given a message up. Facts: docs/internals/protocol/grpc.md 9.3 */
#include "proxy/checks.h"
#include "proxy/consume/consumption.h"
#include "proxy/status.h"

#include "codec/lmq.h"
#include "codec/remoting/requests.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"

struct forwarding {
    struct held_message message;
    struct held *borrowed;
    struct broker_peer *broker;
};

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct request *r = ctx;
    struct forwarding *f = r->state;
    handles_return(f->borrowed, !e && reply->frame->code == RESPONSE_SUCCESS);
    if (e) request_fail(r, e);
    else if (reply->frame->code == RESPONSE_SUCCESS) request_ok(r);
    else request_fail_reply(r, reply->frame);
}

static void bury(struct request *r)
{
    const struct v2_forward_message_to_dead_letter_queue_request *q = r->in;
    struct forwarding *f = r->state;
    bool is_used_up = q->max_delivery_attempts > 0 && q->delivery_attempt >= q->max_delivery_attempts;
    consumption_bury(f->borrowed ? NULL : r, f->broker, &f->message, q->message_id, is_used_up, BURIAL_STORED, on_reply, r);
}

/* --- the record behind a client's handle --- */

/* Returns whether the group receives the record when it subscribes to the message's topic. */
static bool is_of_topic(const struct message *record, const struct held_message *m)
{
    struct slice names = properties_get(record->properties, LMQ_NAMES), name;
    if (slice_eq(record->topic, m->topic)) return true;
    if (slice_eq(pop_origin_topic(record->topic, m->group), m->topic)) return true;
    while (name_is_lmq(m->topic) && slice_split(&names, ',', &name))
        if (slice_eq(name, m->topic)) return true;
    return false;
}

static void judge_record(struct request *r, const struct message *record)
{
    const struct forwarding *f = r->state;
    err_t e = is_of_topic(record, &f->message) ? NULL : access_require_sub(r, f->message.group, record->topic);
    /* The text of the error would show the name of that topic. */
    if (e) request_refuse(r, access_status_code(e), "the receipt handle names a message of another topic");
    else bury(r);
    err_free(e);
}

static void on_record(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct request *r = ctx;
    struct message record;
    if (!e && reply->frame->code == RESPONSE_SUCCESS && record_read(reply->frame->body, &record) == RECORD_WHOLE) {
        judge_record(r, &record);
    } else if (!r->proxy->access.is_enforced) {
        err_drop(e, "refusals are only reported");
        bury(r);
    } else if (e) {
        request_fail(r, e);
    } else if (reply->frame->code != RESPONSE_SUCCESS) {
        request_fail_reply(r, reply->frame);
    } else {
        request_refuse(r, V2_CODE_INVALID_RECEIPT_HANDLE, "the receipt handle names no message");
    }
}

/* A broker copies the record at the handle's log offset, and Apache RocketMQ does not look at its
 * topic. The proxy therefore reads the record first. */
static void fetch_record(struct request *r)
{
    struct forwarding *f = r->state;
    /* With a topic, Apache RocketMQ 5.5.1 would refuse the record of a retry. */
    struct view_message_header h = {.offset = f->message.handle.log_offset, .topic = SLICE("")};
    struct rpc_request request = {
        .code = REQUEST_VIEW_MESSAGE_BY_ID, .kind = &view_message_kind, .header = &h,
        .timeout_ms = CONSUMPTION_MS, .done = on_record, .ctx = r,
    };
    broker_request(f->broker, &request);
}

/* --- the request --- */

static void with_facts(struct request *r)
{
    struct forwarding *f = r->state;
    struct held_message *m = &f->message;
    if (handles_wait(&r->proxy->handles, r, m, with_facts)) return;
    f->borrowed = handles_borrow(&r->proxy->handles, r, m);
    struct broker_peer *b = f->broker = request_broker(r, m->handle.broker);
    if (m->handle.log_offset < 0 || !b) handles_return(f->borrowed, true);
    if (m->handle.log_offset < 0) request_refuse(r, V2_CODE_INVALID_RECEIPT_HANDLE, "commit log offset is empty");
    else if (!b) request_refuse(r, V2_CODE_INVALID_RECEIPT_HANDLE, "cannot find broker %.*s", SLICE_ARG(m->handle.broker));
    else if (!f->borrowed && access_authorizes(r->proxy, r->rpc)) fetch_record(r);
    else bury(r);
}

void serve_forward_to_dead_letters(struct request *r)
{
    const struct v2_forward_message_to_dead_letter_queue_request *q = r->in;
    if (!check_topic(r, q->topic) || !check_group(r, q->group)) return;
    struct forwarding *f = request_take(r, sizeof *f);
    struct held_message *m = &f->message;
    *m = (struct held_message){.group = q->group->name, .topic = q->topic->name, .text = q->receipt_handle, .lite_topic = q->lite_topic};
    if (!receipt_handle_parse(q->receipt_handle, &m->handle)) {
        request_refuse(r, V2_CODE_INVALID_RECEIPT_HANDLE, "the receipt handle is malformed");
        return;
    }
    r->state = f;
    request_want(r, WANT_ROUTE, q->topic->name, (struct slice){NULL, 0}, with_facts);
}
