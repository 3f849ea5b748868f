/* EndTransaction: a prepared message is committed or rolled back. Facts: docs/internals/protocol/grpc.md 9.4 */
#include "proxy/access/inner.h"
#include "proxy/checks.h"

#include "codec/message.h"
#include "codec/remoting/requests.h"

enum { END_MS = 2000 };

struct ending {
    struct open_ends *transaction;
    struct transaction_end end;
};

static int32_t commit_or_rollback(int32_t resolution)
{
    switch (resolution) {
    case V2_TRANSACTION_RESOLUTION_COMMIT: return SYS_FLAG_TRANSACTION_COMMIT;
    case V2_TRANSACTION_RESOLUTION_ROLLBACK: return SYS_FLAG_TRANSACTION_ROLLBACK;
    default: return SYS_FLAG_TRANSACTION_NONE;
    }
}

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct request *r = ctx;
    const struct v2_end_transaction_request *q = r->in;
    struct ending *ending = r->state;
    bool ended = !e && reply->frame->code == RESPONSE_SUCCESS;
    transactions_finish_end(&r->proxy->transactions, ending->transaction, &ending->end,
                            ended ? q->resolution : 0);
    if (e) request_fail(r, e);
    else if (ended) request_ok(r);
    else request_fail_reply(r, reply->frame);
}

static void send(struct request *r, struct open_ends *transaction)
{
    const struct v2_end_transaction_request *q = r->in;
    struct ending *ending = request_take(r, sizeof *ending);
    *ending = (struct ending){transaction, transactions_begin_end(transaction, r->principal.user_id)};
    const struct transaction_end *end = &ending->end;
    r->state = ending;
    struct end_transaction_header h = {
        .topic = q->topic->name, .producer_group = q->topic->name, .commit_or_rollback = commit_or_rollback(q->resolution),
        .from_transaction_check = q->source == V2_TRANSACTION_SOURCE_SOURCE_SERVER_CHECK,
        .msg_id = q->message_id.n ? q->message_id : q->transaction_id,   /* brokers require one */
        .transaction_id = q->transaction_id, .tran_state_table_offset = end->queue_offset, .commit_log_offset = end->log_offset,
        .bname = slice_text(end->broker->name),
    };
    header_set(&h, end_transaction, from_transaction_check);
    struct rpc_request request = {
        .code = REQUEST_END_TRANSACTION, .kind = &end_transaction_kind, .header = &h,
        .timeout_ms = END_MS, .done = on_reply, .ctx = r,
    };
    inner_request_for(r, end->broker, &request);
}

static void end_in_turn(struct request *r)
{
    const struct v2_end_transaction_request *q = r->in;
    struct open_ends *transaction =
        transactions_find(&r->proxy->transactions, q->topic->name, q->transaction_id);
    if (!transaction) {
        request_refuse(r, V2_CODE_INVALID_TRANSACTION_ID,
                       "the transaction is unknown to this proxy, or has expired here; if it is "
                       "still open, the broker will check back with a producer");
        return;
    }
    if (transactions_wait(transaction, r, end_in_turn)) return;
    int32_t outcome = transactions_outcome(transaction);
    /* Without a resolution the transaction stays as it is; brokers do not answer such an end. */
    bool undecided = commit_or_rollback(q->resolution) == SYS_FLAG_TRANSACTION_NONE;
    if (undecided || outcome == q->resolution) {
        request_ok(r);
    } else if (outcome) {
        request_refuse(r, V2_CODE_BAD_REQUEST, "the transaction was already %s",
                       outcome == V2_TRANSACTION_RESOLUTION_COMMIT ? "committed" : "rolled back");
    } else {
        send(r, transaction);
    }
}

void serve_end_transaction(struct request *r)
{
    const struct v2_end_transaction_request *q = r->in;
    if (!check_topic(r, q->topic)) return;
    if (is_blank(q->transaction_id)) {
        request_refuse(r, V2_CODE_INVALID_TRANSACTION_ID, "transaction id cannot be empty");
    } else {
        end_in_turn(r);
    }
}
