#include "sim/group_producer.h"

#include "codec/handle/message_id.h"

#include <stdio.h>
#include <stdlib.h>

#define PRODUCER_GROUP "producers"

enum { HEARTBEAT_MS = 2000, KEY_BYTES = 33 };

struct pending_send {
    struct group_producer *producer;
    int32_t id;
};

static struct slice unique_key(int32_t id, char out[static KEY_BYTES])
{
    snprintf(out, KEY_BYTES, "%032X", (unsigned)id);
    return slice_text(out);
}

static bool is_transactional(enum message_kind kind)
{
    return kind == MESSAGE_COMMITTED || kind == MESSAGE_ROLLED_BACK;
}

static void end_transaction(struct group_producer *p, int32_t id, int64_t queue_offset,
                            int64_t log_offset, bool was_asked)
{
    char key[KEY_BYTES];
    bool commits = p->client.ledger->messages[id].kind == MESSAGE_COMMITTED;
    struct end_transaction_header header = {
        .producer_group = SLICE(PRODUCER_GROUP),
        .tran_state_table_offset = queue_offset,
        .commit_log_offset = log_offset,
        .commit_or_rollback = commits ? SYS_FLAG_TRANSACTION_COMMIT : SYS_FLAG_TRANSACTION_ROLLBACK,
        .msg_id = unique_key(id, key),
        .from_transaction_check = was_asked,
    };
    header_set(&header, end_transaction, from_transaction_check);
    struct rpc_request r = {
        .code = REQUEST_END_TRANSACTION, .kind = &end_transaction_kind, .header = &header};
    group_client_request(&p->client, &r);
}

static void on_check_back(void *ctx, struct call *call)
{
    struct group_producer *p = ctx;
    struct check_transaction_header header;
    struct slice body = call->body;
    struct message half;
    if (call->code == REQUEST_CHECK_TRANSACTION_STATE &&
        group_client_decode(&p->client, &check_transaction_kind, call->frame, &header) &&
        group_client_next_record(&p->client, &body, &half)) {
        int32_t id = ledger_identify(p->client.ledger, half.body);
        if (id)
            end_transaction(p, id, header.tran_state_table_offset, header.commit_log_offset, true);
    }
    call_drop(call);
}

static void take_acknowledgement(struct group_producer *p, int32_t id, const struct frame *frame)
{
    struct ledger *ledger = p->client.ledger;
    struct send_reply_header header;
    if (!group_client_decode(&p->client, &send_reply_kind, frame, &header)) return;
    struct message stored = {.queue_id = header.queue_id, .queue_offset = header.queue_offset};
    err_t e = offset_id_parse(header.msg_id, &stored.store_host, &stored.log_offset);
    if (e) {
        ledger_fail(ledger, "wrong: the id of message %d: %s", id, err_text(e));
        err_free(e);
        return;
    }
    ledger_acknowledge(ledger, id, &stored);
    replica_monitor_check_copies(p->monitor, id);
    bool ends_now = !p->leaves_open && group_client_draw(&p->client, 4);
    if (is_transactional(ledger->messages[id].kind) && ends_now)
        end_transaction(p, id, stored.queue_offset, stored.log_offset, false);
}

static void on_sent(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct pending_send send = *(struct pending_send *)ctx;
    struct group_producer *p = send.producer;
    free(ctx);
    p->in_flight--;
    p->last_code = group_client_code(&p->client, e, reply);
    if (p->last_code == RESPONSE_SUCCESS) {
        take_acknowledgement(p, send.id, reply->frame);
    } else if (!p->client.closed) {
        log_info("sim.send_failed id=%d code=%d", send.id, p->last_code);
    }
}

static const char *properties_of(enum message_kind kind)
{
    if (is_transactional(kind)) return "TRAN_MSG\1true\2PGROUP\1" PRODUCER_GROUP "\2";
    if (kind == MESSAGE_DELAY_LEVEL) return "DELAY\0011\2";
    return kind == MESSAGE_TIMER ? "TIMER_DELAY_MS\0012500\2" : "";
}

int32_t group_producer_send(struct group_producer *p, enum message_kind kind)
{
    int32_t id = ledger_add(p->client.ledger, kind);
    if (!id) return 0;
    char key[KEY_BYTES], properties[128];
    unique_key(id, key);
    snprintf(properties, sizeof properties, "%sUNIQ_KEY\1%s\2", properties_of(kind), key);
    struct send_header header = {
        .producer_group = SLICE(PRODUCER_GROUP),
        .topic = SLICE(LEDGER_TOPIC),
        .default_topic = SLICE("TBW102"),
        .default_topic_queue_nums = LEDGER_QUEUES,
        .queue_id = (int32_t)group_client_draw(&p->client, LEDGER_QUEUES),
        .sys_flag = is_transactional(kind) ? SYS_FLAG_TRANSACTION_PREPARED : 0,
        .born_timestamp = tasks_wall_ms(p->client.tasks),
        .properties = slice_text(properties),
    };
    struct pending_send *send = must_alloc(sizeof *send);
    *send = (struct pending_send){p, id};
    struct rpc_request r = {.code = REQUEST_SEND_MESSAGE_V2,
                            .kind = &send_v2_kind,
                            .header = &header,
                            .body = ledger_body(p->client.ledger, id),
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = on_sent,
                            .ctx = send,
                            .binary = true};
    p->in_flight++;
    group_client_request(&p->client, &r);
    return id;
}

void group_producer_send_any(struct group_producer *p)
{
    uint32_t draw = group_client_draw(&p->client, 12);
    group_producer_send(p, draw <= MESSAGE_ROLLED_BACK ? (enum message_kind)draw : MESSAGE_PLAIN);
}

void group_producer_run(struct group_producer *p, uint32_t pause_ms)
{
    p->pause_ms = pause_ms;
    if (!pause_ms)
        timer_stop(p->client.tasks, &p->next_send);
    else
        timer_start(p->client.tasks, &p->next_send, group_client_draw(&p->client, 2 * pause_ms));
}

static void send_next(void *ctx)
{
    struct group_producer *p = ctx;
    group_producer_send_any(p);
    group_producer_run(p, p->pause_ms);
}

static void on_heartbeat(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct group_producer *p = ctx;
    group_client_code(&p->client, e, reply);
}

static void send_heartbeat(void *ctx)
{
    struct group_producer *p = ctx;
    char body[160];
    snprintf(body, sizeof body,
             "{\"clientID\":\"%s@1\",\"consumerDataSet\":[],"
             "\"producerDataSet\":[{\"groupName\":\"" PRODUCER_GROUP "\"}]}",
             p->client.ip);
    struct rpc_request r = {.code = REQUEST_HEART_BEAT,
                            .body = slice_text(body),
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = on_heartbeat,
                            .ctx = p};
    group_client_request(&p->client, &r);
    timer_start(p->client.tasks, &p->heartbeat, HEARTBEAT_MS);
}

void group_producer_init(struct group_producer *p, struct replica_monitor *monitor, int number)
{
    *p = (struct group_producer){.monitor = monitor};
    struct rpc_service service = {.handle = on_check_back, .ctx = p};
    group_client_init(&p->client, monitor->group, number, &service);
    timer_init(&p->next_send, send_next, p);
    timer_init(&p->heartbeat, send_heartbeat, p);
    timer_start(p->client.tasks, &p->heartbeat, CLIENT_RETRY_MS);
}

void group_producer_done(struct group_producer *p)
{
    timer_stop(p->client.tasks, &p->next_send);
    timer_stop(p->client.tasks, &p->heartbeat);
    group_client_done(&p->client);
}
