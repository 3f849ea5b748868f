#include "flow/sending/dedup_kit.h"

#include "codec/handle/message_id.h"

struct flow *start_with_window(const char *setting)
{
    struct flow *f = flow_start((const char *[]){"recallMessageEnable=true", "enableLmq=true",
                                                 "enableMultiDispatch=true", "maxHashSlotNum=1000",
                                                 "maxIndexNum=100000", setting, NULL});
    flow_make_topic_with(f, "T", 2, WINDOW);
    return f;
}

void recreate_topic(struct flow *f)
{
    struct delete_topic_header h = {.topic = SLICE("T")};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, NULL, NULL), 0);
    flow_make_topic_with(f, "T", 2, WINDOW);
}

int32_t begin_send(struct flow *f, int32_t queue_id, const char *properties, const char *body)
{
    struct send_header h = flow_send_fields("T", queue_id);
    h.properties = flow_properties(properties);
    return caller_request(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, slice_text(body));
}

struct sent send_as_java(struct flow *f, int64_t age_ms, const char *properties, const char *body)
{
    enum { CLOCK_SKEW_MS = 777000 };
    struct send_header h = flow_send_fields("T", 0);
    sim_run_for(f->sim, 1);
    h.properties = flow_properties(properties);
    h.born_timestamp = tasks_wall_ms(rpc_tasks(f->loop)) + CLOCK_SKEW_MS - age_ms;
    caller_act_as_java(f->caller);
    return flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, slice_text(body));
}

void reconnect(struct flow *f)
{
    enum { USUAL_DELAY_MAX_MS = 20 };
    caller_close(f->caller);
    /* A spike can delay the close, and the broker stores a prompt retry that overtakes it. */
    sim_run_for(f->sim, USUAL_DELAY_MAX_MS + sim_tune(f->sim)->spike_max_us / 1000);
    f->caller = flow_caller(f);
}

int32_t reply_code(struct flow *f, int32_t opaque, int64_t limit_ms)
{
    struct answer *answer = caller_reply(f->caller, opaque, limit_ms);
    if (!answer) return -1;
    int32_t code = answer->frame.code;
    answer_free(answer);
    return code;
}

static struct end_transaction_header end_fields(const struct sent *half, int32_t outcome,
                                                bool is_from_check)
{
    struct addr host;
    struct end_transaction_header h = {.producer_group = SLICE("P"),
                                       .tran_state_table_offset = half->queue_offset,
                                       .commit_or_rollback = outcome,
                                       .from_transaction_check = is_from_check,
                                       .msg_id = slice_text(half->transaction_id),
                                       .transaction_id = slice_text(half->transaction_id)};
    header_set(&h, end_transaction, from_transaction_check);
    EXPECT_OK(offset_id_parse(slice_text(half->msg_id), &host, &h.commit_log_offset));
    return h;
}

static int32_t send_end(struct flow *f, struct sent half, int32_t outcome, bool is_from_check)
{
    struct end_transaction_header h = end_fields(&half, outcome, is_from_check);
    return flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &h, NULL, NULL);
}

void commit_one_way(struct flow *f, struct sent half)
{
    struct end_transaction_header h = end_fields(&half, COMMIT, false);
    caller_oneway(f->caller, REQUEST_END_TRANSACTION, &end_transaction_kind, &h, SLICE(""));
}

int32_t end_transaction(struct flow *f, struct sent half, int32_t outcome)
{
    return send_end(f, half, outcome, false);
}

int32_t answer_check(struct flow *f, struct sent half, int32_t outcome)
{
    return send_end(f, half, outcome, true);
}
