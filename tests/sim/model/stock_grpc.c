/* stock_grpc.c: two consumers that work as those of the official gRPC SDKs do, and libskylark's do
 * not. A push consumer has the proxy renew its messages; a simple one asks for its topics in turn.
 * They reconnect, and are killed. */
#include "auth/signer.h"
#include "codec/proto/rocketmq_v2.h"
#include "grpc/channel.h"
#include "sim/group_proxy.h"
#include "sim/model/model.h"

#include <stdio.h>
#include <stdlib.h>

#define GROUP "stock-grpc"
#define SERVICE "/apache.rocketmq.v2.MessagingService/"

enum { MEMBERS = 2, TOPICS_MAX = 2, CACHE_MAX = 256, BATCH = 32, THREADS = 20, JOB_MAX_MS = 300 };
enum { RETRY_MS = 1000, HEARTBEAT_MS = 10000, CALL_MS = 3000, WAIT_S = 5, RETURN_MS = 10000 };

struct job {
    struct send *send;
    struct position at;
    const char *topic;
    char *body, *handle;
    int64_t done_ms; /* 0: it waits for a thread. */
};

/* A call that the consumer repeats. */
struct slot {
    struct member *member;
    bool is_open;
    int64_t next_ms;
    int attempt; /* of a receive; it is repeated after a timeout */
};

struct ack {
    struct member *member;
    struct job job;
    bool has_failed;
};

struct member {
    struct stock_group *group;
    struct loop *loop;
    struct channel *channel; /* NULL while it has no connection. */
    char id[32];
    struct slot telemetry, receives[TOPICS_MAX];
    int turn, acks_open, attempts;
    int64_t beat_ms;
    bool is_paused; /* It begins no receive, and finishes no job. */
    size_t job_count;
    struct job jobs[CACHE_MAX + TOPICS_MAX * BATCH];
};

struct stock_group {
    struct model *model;
    int reader, topic_count, started;
    const char *topics[TOPICS_MAX];
    bool is_simple, is_ordered;
    int64_t skipped_ms;
    struct member members[MEMBERS];
};

static int64_t mono_ms(const struct member *c)
{
    return sim_now_ms(c->group->model->sim);
}

/* --- calls --- */

static void call(struct member *c, const char *path, const struct pb_message *kind,
                 const void *request, const struct channel_events *events, void *ctx)
{
    bool is_stream = kind == &v2_telemetry_command_pb;
    bool signs = c->group->model->signer;
    struct call_signature signature;
    signer_sign_call(signs ? APPLICATION_USER : NULL, USER_PASSWORD, tasks_wall_ms(&c->loop->tasks),
                     &signature);
    const char *headers[] = {"x-mq-client-id",
                             c->id,
                             "x-mq-date-time",
                             signature.date,
                             signs ? "authorization" : NULL,
                             signature.authorization,
                             NULL};
    int64_t timeout_ms = CALL_MS + (kind == &v2_receive_message_request_pb ? WAIT_S * 1000 : 0);
    struct pb_out out = PB_OUT_EMPTY;
    pb_encode(kind, request, &out);
    channel_send(channel_begin(c->channel, path, headers, is_stream ? 0 : timeout_ms, events, ctx),
                 pb_out_slice(&out), !is_stream);
    pb_out_done(&out);
}

static void ignore_message(void *ctx, struct slice bytes)
{
    (void)ctx, (void)bytes;
}

static void ignore_end(void *ctx, enum grpc_status status, const char *text)
{
    (void)ctx, (void)status, (void)text;
}

static void on_slot_end(void *ctx, enum grpc_status status, const char *text)
{
    struct slot *slot = ctx;
    (void)text;
    slot->is_open = false;
    if (status != GRPC_DEADLINE_EXCEEDED) slot->attempt = 0;
    if (status || slot == &slot->member->telemetry)
        slot->next_ms = mono_ms(slot->member) + RETRY_MS;
}

static void on_acknowledged(void *ctx, struct slice bytes)
{
    struct ack *ack = ctx;
    struct arena arena = ARENA_EMPTY;
    struct v2_ack_message_response response = {0};
    err_t e = pb_decode(&v2_ack_message_response_pb, bytes, &arena, &response);
    ack->has_failed = e || (response.status->code != V2_CODE_OK &&
                            response.status->code != V2_CODE_INVALID_RECEIPT_HANDLE);
    err_free(e);
    arena_done(&arena);
}

static void job_done(struct job *job)
{
    free(job->body);
    free(job->handle);
}

/* A push consumer repeats a failed acknowledgement. */
static void on_ack_end(void *ctx, enum grpc_status status, const char *text)
{
    struct ack *ack = ctx;
    struct member *c = ack->member;
    (void)text;
    c->acks_open--;
    ack->job.send = NULL;
    ack->job.done_ms = mono_ms(c) + RETRY_MS;
    if ((status || ack->has_failed) && !c->group->is_simple)
        c->jobs[c->job_count++] = ack->job;
    else
        job_done(&ack->job);
    free(ack);
}

static bool open_slot(struct member *c, struct slot *slot)
{
    if (slot->is_open || mono_ms(c) < slot->next_ms) return false;
    *slot = (struct slot){c, true, .attempt = slot->attempt ?: ++c->attempts};
    return true;
}

static void tell_settings(struct member *c)
{
    static const struct channel_events events = {ignore_message, on_slot_end};
    const struct stock_group *g = c->group;
    struct v2_resource topics[TOPICS_MAX];
    struct v2_subscription_entry entries[TOPICS_MAX];
    for (int i = 0; i < g->topic_count; i++) {
        topics[i] = (struct v2_resource){.name = slice_text(g->topics[i])};
        entries[i] = (struct v2_subscription_entry){.topic = &topics[i]};
    }
    struct v2_subscription subscription = {.group = &(struct v2_resource){.name = SLICE(GROUP)},
                                           .subscriptions = {entries, (size_t)g->topic_count}};
    struct v2_settings settings = {
        .has_client_type = true,
        .client_type = g->is_simple ? V2_CLIENT_TYPE_SIMPLE_CONSUMER : V2_CLIENT_TYPE_PUSH_CONSUMER,
        .pub_sub_case = V2_SETTINGS_SUBSCRIPTION,
        .subscription = &subscription,
    };
    struct v2_telemetry_command command = {.command_case = V2_TELEMETRY_COMMAND_SETTINGS,
                                           .settings = &settings};
    call(c, SERVICE "Telemetry", &v2_telemetry_command_pb, &command, &events, &c->telemetry);
}

static void send_heartbeat(struct member *c)
{
    static const struct channel_events events = {ignore_message, ignore_end};
    struct v2_heartbeat_request request = {.group = &(struct v2_resource){.name = SLICE(GROUP)}};
    c->beat_ms = mono_ms(c) + HEARTBEAT_MS;
    call(c, SERVICE "Heartbeat", &v2_heartbeat_request_pb, &request, &events, c);
}

static void cache_message(struct member *c, const struct v2_message *message)
{
    const struct v2_system_properties *p = message->system_properties;
    struct stock_group *g = c->group;
    char *handle = must_dup(p->receipt_handle);
    int group = strstr(handle, "broker-")[strlen("broker-")] - 'a';
    c->jobs[c->job_count++] = (struct job){
        .send = history_find(&g->model->history, message->body),
        .at = {1 + group + GROUPS * p->queue_id, p->queue_offset, group},
        .topic = g->topics[!slice_eq(message->topic->name, slice_text(g->topics[0]))],
        .body = must_dup(message->body),
        .handle = handle,
    };
}

static void on_received(void *ctx, struct slice bytes)
{
    struct slot *slot = ctx;
    struct arena arena = ARENA_EMPTY;
    struct v2_receive_message_response response = {0};
    err_t e = pb_decode(&v2_receive_message_response_pb, bytes, &arena, &response);
    if (e) ledger_fail(slot->member->group->model->ledger, "wrong: %s", err_text(e));
    if (!e && response.message) cache_message(slot->member, response.message);
    int32_t code = !e && response.status ? response.status->code : V2_CODE_OK;
    if (code != V2_CODE_OK && code != V2_CODE_MESSAGE_NOT_FOUND)
        slot->next_ms = mono_ms(slot->member) + RETRY_MS;
    err_free(e);
    arena_done(&arena);
}

static void receive(struct member *c, struct slot *slot, const char *topic)
{
    static const struct channel_events events = {on_received, on_slot_end};
    struct v2_message_queue queue = {.topic = &(struct v2_resource){.name = slice_text(topic)}};
    char attempt_id[64];
    snprintf(attempt_id, sizeof attempt_id, "%s-%d", c->id, slot->attempt);
    struct v2_receive_message_request request = {
        .group = &(struct v2_resource){.name = SLICE(GROUP)},
        .message_queue = &queue,
        .batch_size = BATCH,
        .invisible_duration = &(struct v2_duration){.seconds = 10},
        .auto_renew = !c->group->is_simple,
        .attempt_id = slice_text(c->group->is_simple ? NULL : attempt_id),
        .long_polling_timeout = &(struct v2_duration){.seconds = WAIT_S},
    };
    call(c, SERVICE "ReceiveMessage", &v2_receive_message_request_pb, &request, &events, slot);
}

/* Takes the job. */
static void acknowledge(struct member *c, const struct job *job)
{
    static const struct channel_events events = {on_acknowledged, on_ack_end};
    struct v2_ack_message_entry entry = {.receipt_handle = slice_text(job->handle)};
    struct v2_ack_message_request request = {
        .group = &(struct v2_resource){.name = SLICE(GROUP)},
        .topic = &(struct v2_resource){.name = slice_text(job->topic)},
        .entries = {&entry, 1},
    };
    struct ack *ack = must_alloc(sizeof *ack);
    *ack = (struct ack){c, *job};
    c->acks_open++;
    call(c, SERVICE "AckMessage", &v2_ack_message_request_pb, &request, &events, ack);
}

/* --- work --- */

static void start_job(struct member *c, struct job *job)
{
    struct model *m = c->group->model;
    struct send *s = history_receive(&m->history, c->group->reader, slice_text(job->body), job->at,
                                     tasks_wall_ms(&c->loop->tasks));
    if (s) model_use(m, "grpc-receive", s);
    job->done_ms = mono_ms(c) + (c->group->is_ordered ? 0 : model_draw(m, JOB_MAX_MS));
}

static void work(struct member *c)
{
    struct stock_group *g = c->group;
    size_t kept = 0;
    for (struct job *job = c->jobs; job < c->jobs + c->job_count; job++) {
        if (!job->done_ms && kept < THREADS) start_job(c, job);
        if (!job->done_ms || job->done_ms > mono_ms(c)) {
            c->jobs[kept++] = *job;
            continue;
        }
        if (job->send) history_consume(&g->model->history, g->reader, job->send);
        acknowledge(c, job);
    }
    c->job_count = kept;
}

static void step_member(struct member *c)
{
    const struct stock_group *g = c->group;
    if (open_slot(c, &c->telemetry)) tell_settings(c);
    if (mono_ms(c) >= c->beat_ms) send_heartbeat(c);
    if (c->is_paused) return;
    work(c);
    if (g->is_simple ? c->job_count > 0 : c->job_count + (size_t)c->acks_open >= CACHE_MAX) return;
    for (int i = 0; i < (g->is_simple ? 1 : g->topic_count); i++)
        if (open_slot(c, &c->receives[i]))
            receive(c, &c->receives[i], g->topics[g->is_simple ? c->turn++ % g->topic_count : i]);
}

/* --- life --- */

static void connect_member(struct member *c)
{
    struct channel_options options = {SLICE(GROUP_PROXY), NULL, 64 << 20, CALL_MS};
    c->channel = channel_new(c->loop, &options);
    c->is_paused = false;
}

static void disconnect_member(struct member *c)
{
    channel_close(c->channel);
    c->channel = NULL;
}

static void kill_member(struct member *c)
{
    disconnect_member(c);
    for (; c->job_count; c->job_count--)
        job_done(&c->jobs[c->job_count - 1]);
}

static void start_member(struct member *c)
{
    snprintf(c->id, sizeof c->id, GROUP "-%d", ++c->group->started);
    connect_member(c);
}

/* A jump of the clocks ends the invisible time of all that a consumer holds. */
static void allow_repeats(const struct member *c)
{
    for (const struct job *job = c->jobs; job < c->jobs + c->job_count; job++)
        if (job->send) job->send->may_repeat |= 1U << c->group->reader;
}

static void step(struct model *m, void *state)
{
    struct stock_group *g = state;
    for (struct member *c = g->members; c < g->members + MEMBERS; c++) {
        if (g->skipped_ms != m->skipped_ms) allow_repeats(c);
        if (c->channel) step_member(c);
    }
    g->skipped_ms = m->skipped_ms;
}

static bool has_no_calls(void *member)
{
    const struct member *c = member;
    return !c->acks_open && !c->receives[0].is_open && !c->receives[1].is_open;
}

/* Returns a member that may hold messages. None is in transit, where a cut would lose it. */
static struct member *pause_any_member(struct model *m, struct stock_group *g)
{
    struct member *c = &g->members[model_draw(m, MEMBERS)];
    m->busy_until_ms = sim_now_ms(m->sim) + 2 * RETRY_MS;
    model_run_for(m, RETRY_MS);
    c->is_paused = true;
    model_wait(m, has_no_calls, c);
    return c;
}

static void reconnect_consumer(struct model *m, void *state)
{
    struct member *c = pause_any_member(m, state);
    disconnect_member(c);
    model_run_for(m, RETRY_MS);
    connect_member(c);
    if (c->group->is_simple) allow_repeats(c);
    c->is_paused = !c->group->is_simple;
    model_run_for(m, RETURN_MS);
    c->is_paused = false;
}

static void kill_consumer(struct model *m, void *state)
{
    struct stock_group *g = state;
    struct member *c = pause_any_member(m, g);
    const struct send *held = c->job_count ? c->jobs[0].send : NULL;
    kill_member(c);
    start_member(c);
    model_run_for(m, RETURN_MS);
    if (!held || g->is_simple || m->has_faults) return;
    if (!held->is_consumed[g->reader])
        ledger_fail(m->ledger, "stuck: message %s of a killed consumer has not returned", held->id);
}

static void start(struct model *m, void *state)
{
    struct stock_group *g = state;
    int kind = model_draw(m, 3);
    *g = (struct stock_group){m, .is_simple = kind == 0, .is_ordered = kind == 1};
    struct reader_group reader = {GROUP, g->is_ordered ? 1 << TOPIC_FIFO : PLAIN_TOPICS,
                                  .pops = true, .is_ordered = g->is_ordered, .is_external = true};
    g->reader = history_add_reader(&m->history, &reader);
    for (int topic = 0; topic < m->history.topic_count; topic++)
        if (reader.topics >> topic & 1) g->topics[g->topic_count++] = m->history.topics[topic].name;
    command_run(m, "group create " GROUP " --consume-message-orderly %s",
                g->is_ordered ? "true" : "false");
    for (struct member *c = g->members; c < g->members + MEMBERS; c++) {
        c->group = g;
        c->loop = sim_loop_new(m->client_process);
        start_member(c);
    }
}

static void stop(struct model *m, void *state)
{
    struct stock_group *g = state;
    (void)m;
    for (struct member *c = g->members; c < g->members + MEMBERS; c++)
        kill_member(c);
}

const struct workload stock_grpc_workload = {
    .name = "stock-grpc",
    .state_bytes = sizeof(struct stock_group),
    .start = start,
    .step = step,
    .stop = stop,
    .operations = (const struct operation[]){{"kill-consumer", kill_consumer},
                                             {"reconnect-consumer", reconnect_consumer},
                                             {0}},
};
