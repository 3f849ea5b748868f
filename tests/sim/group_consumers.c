#include "sim/group_consumers.h"

#include "codec/handle/popped.h"
#include "codec/stored/properties.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    POLL_MS = 2000,
    COMMIT_MS = 1000,
    INVISIBLE_MS = 2000,
    POP_PAUSE_MS = 100,
    BATCH = 32,
    PULL_MAY_WAIT = 2,
    PULL_HAS_SUBSCRIPTION = 4,
};

/* --- pulling --- */

static void pull(struct pulled_queue *q);

struct pull_header group_pull_header(int32_t queue, int64_t offset)
{
    return (struct pull_header){
        .consumer_group = SLICE(PULLER_GROUP),
        .topic = SLICE(LEDGER_TOPIC),
        .queue_id = queue,
        .queue_offset = offset,
        .max_msg_nums = BATCH,
        .sys_flag = PULL_HAS_SUBSCRIPTION,
        .subscription = SLICE("*"),
        .expression_type = SLICE("TAG"),
    };
}

bool group_pull_has_result(int32_t code)
{
    return code == RESPONSE_SUCCESS || code == RESPONSE_PULL_NOT_FOUND ||
           code == RESPONSE_PULL_RETRY_IMMEDIATELY;
}

/* A message that the broker skips is missed by the ledger later. */
static void take_pulled(struct pulled_queue *q, const struct frame *frame)
{
    struct group_client *c = &q->puller->client;
    struct pull_reply_header header;
    if (!group_client_decode(c, &pull_reply_kind, frame, &header)) return;
    struct message m;
    for (struct slice body = frame->body; group_client_next_record(c, &body, &m);) {
        if (m.queue_id != q->id || m.queue_offset < q->next_offset)
            ledger_fail(c->ledger, "wrong: a pull of queue %d at %" PRId64 " returned %" PRId64,
                        q->id, q->next_offset, m.queue_offset);
        q->next_offset = m.queue_offset + 1;
        ledger_pulled(c->ledger, &m);
    }
    q->next_offset = header.next_begin_offset;
}

/* A deposed leader may not know the offset yet, so that answer is retried like any failure. */
static void on_pulled(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct pulled_queue *q = ctx;
    struct group_client *c = &q->puller->client;
    int32_t code = group_client_code(c, e, reply);
    if (c->closed) return;
    if (group_pull_has_result(code)) take_pulled(q, reply->frame);
    if (code == RESPONSE_SUCCESS || code == RESPONSE_PULL_NOT_FOUND)
        pull(q);
    else
        timer_start(c->tasks, &q->retry, CLIENT_RETRY_MS);
}

static void pull(struct pulled_queue *q)
{
    struct pull_header header = group_pull_header(q->id, q->next_offset);
    header.sys_flag |= PULL_MAY_WAIT;
    header.suspend_timeout_millis = POLL_MS;
    struct rpc_request r = {.code = REQUEST_PULL_MESSAGE,
                            .kind = &pull_kind,
                            .header = &header,
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = on_pulled,
                            .ctx = q,
                            .binary = true};
    group_client_request(&q->puller->client, &r);
}

static void on_offset(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct pulled_queue *q = ctx;
    struct group_client *c = &q->puller->client;
    struct query_offset_reply_header header;
    int32_t code = group_client_code(c, e, reply);
    if (c->closed) return;
    if (code == RESPONSE_SUCCESS &&
        group_client_decode(c, &query_offset_reply_kind, reply->frame, &header)) {
        ledger_check_offset(c->ledger, q->id, header.offset);
        q->next_offset = header.offset;
    }
    pull(q);
}

static void resume_queue(void *ctx)
{
    struct pulled_queue *q = ctx;
    if (group_client_draw(&q->puller->client, 4)) {
        pull(q);
        return;
    }
    struct query_offset_header header = {
        .consumer_group = SLICE(PULLER_GROUP), .topic = SLICE(LEDGER_TOPIC), .queue_id = q->id};
    struct rpc_request r = {.code = REQUEST_QUERY_CONSUMER_OFFSET,
                            .kind = &query_offset_kind,
                            .header = &header,
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = on_offset,
                            .ctx = q};
    group_client_request(&q->puller->client, &r);
}

static void commit_offsets(void *ctx)
{
    struct group_puller *p = ctx;
    for (int32_t id = 0; id < LEDGER_QUEUES; id++) {
        struct update_offset_header header = {.consumer_group = SLICE(PULLER_GROUP),
                                              .topic = SLICE(LEDGER_TOPIC),
                                              .queue_id = id,
                                              .commit_offset = p->queues[id].next_offset};
        struct rpc_request r = {.code = REQUEST_UPDATE_CONSUMER_OFFSET,
                                .kind = &update_offset_kind,
                                .header = &header,
                                .binary = true};
        int64_t *highest = &p->client.ledger->highest_commit[id];
        if (header.commit_offset > *highest) *highest = header.commit_offset;
        log_info("sim.commit queue=%d offset=%" PRId64 " host=%s", id, header.commit_offset,
                 p->client.target->ip);
        group_client_request(&p->client, &r);
    }
    timer_start(p->client.tasks, &p->commit, COMMIT_MS);
}

void group_puller_init(struct group_puller *p, struct replica_group *g, int number)
{
    group_client_init(&p->client, g, number, NULL);
    for (int32_t id = 0; id < LEDGER_QUEUES; id++) {
        struct pulled_queue *q = &p->queues[id];
        *q = (struct pulled_queue){.puller = p, .id = id};
        timer_init(&q->retry, resume_queue, q);
        timer_start(p->client.tasks, &q->retry, CLIENT_RETRY_MS);
    }
    timer_init(&p->commit, commit_offsets, p);
    timer_start(p->client.tasks, &p->commit, COMMIT_MS);
}

void group_puller_done(struct group_puller *p)
{
    for (int id = 0; id < LEDGER_QUEUES; id++)
        timer_stop(p->client.tasks, &p->queues[id].retry);
    timer_stop(p->client.tasks, &p->commit);
    group_client_done(&p->client);
}

/* --- popping --- */

struct pending_ack {
    struct group_popper *popper;
    int32_t id;
    int64_t deadline_ms; /* A success before this time is binding. */
};

static void on_acknowledged(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct pending_ack *ack = ctx;
    struct group_client *c = &ack->popper->client;
    if (group_client_code(c, e, reply) == RESPONSE_SUCCESS &&
        sim_now_ms(c->group->sim) < ack->deadline_ms)
        c->ledger->messages[ack->id].pop_ack_confirmed = true;
    free(ack);
}

static void acknowledge(struct group_popper *p, int32_t id, const struct receipt_handle *handle)
{
    struct ledger_message *message = &p->client.ledger->messages[id];
    struct buf topic = BUF_EMPTY, handle_text = BUF_EMPTY;
    pop_topic_name(handle->kind, SLICE(POPPER_GROUP), SLICE(LEDGER_TOPIC), &topic);
    receipt_handle_write_short(handle, &handle_text);
    struct ack_header header = {.consumer_group = SLICE(POPPER_GROUP),
                                .topic = buf_slice(&topic),
                                .queue_id = handle->queue_id,
                                .offset = handle->offset,
                                .extra_info = buf_slice(&handle_text)};
    bool is_first = message->pops == 1 && handle->kind == POP_NORMAL;
    struct pending_ack *ack = must_alloc(sizeof *ack);
    *ack = (struct pending_ack){p, id, is_first ? p->asked_ms + INVISIBLE_MS : 0};
    struct rpc_request r = {.code = REQUEST_ACK_MESSAGE,
                            .kind = &ack_kind,
                            .header = &header,
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = on_acknowledged,
                            .ctx = ack};
    message->pop_ack_sent = true;
    group_client_request(&p->client, &r);
    buf_done(&topic);
    buf_done(&handle_text);
}

static void take_popped(struct group_popper *p, const struct frame *frame)
{
    struct group_client *c = &p->client;
    struct pop_reply_header header;
    if (!group_client_decode(c, &pop_reply_kind, frame, &header)) return;
    struct message m;
    for (struct slice body = frame->body; group_client_next_record(c, &body, &m);) {
        struct receipt_handle handle;
        struct slice own_handle = properties_get(m.properties, SLICE("POP_CK"));
        bool has_handle = own_handle.n ? receipt_handle_parse(own_handle, &handle)
                                       : popped_handle(&header, SLICE(GROUP_BROKER_NAME), &m,
                                                       pop_kind_of(m.topic), &handle);
        if (!has_handle) ledger_fail(c->ledger, "wrong: a popped message has no handle");
        int32_t id = has_handle ? ledger_popped(c->ledger, &m, handle.kind != POP_NORMAL) : 0;
        if (id && (c->ledger->messages[id].pops > 1 || group_client_draw(c, 8)))
            acknowledge(p, id, &handle);
    }
}

static void on_popped(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct group_popper *p = ctx;
    int32_t code = group_client_code(&p->client, e, reply);
    if (p->client.closed) return;
    if (code == RESPONSE_SUCCESS) take_popped(p, reply->frame);
    timer_start(p->client.tasks, &p->next_pop,
                code == RESPONSE_SUCCESS ? group_client_draw(&p->client, POP_PAUSE_MS)
                                         : CLIENT_RETRY_MS);
}

static void pop(void *ctx)
{
    struct group_popper *p = ctx;
    struct pop_header header = {
        .consumer_group = SLICE(POPPER_GROUP),
        .topic = SLICE(LEDGER_TOPIC),
        .queue_id = -1,
        .max_msg_nums = BATCH,
        .invisible_time = INVISIBLE_MS,
        .poll_time = POLL_MS,
        .born_time = tasks_wall_ms(p->client.tasks),
        .exp_type = SLICE("TAG"),
        .exp = SLICE("*"),
    };
    struct rpc_request r = {.code = REQUEST_POP_MESSAGE,
                            .kind = &pop_kind,
                            .header = &header,
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = on_popped,
                            .ctx = p};
    p->asked_ms = sim_now_ms(p->client.group->sim);
    group_client_request(&p->client, &r);
}

void group_popper_init(struct group_popper *p, struct replica_group *g, int number)
{
    group_client_init(&p->client, g, number, NULL);
    timer_init(&p->next_pop, pop, p);
    timer_start(p->client.tasks, &p->next_pop, CLIENT_RETRY_MS);
}

void group_popper_done(struct group_popper *p)
{
    timer_stop(p->client.tasks, &p->next_pop);
    group_client_done(&p->client);
}
