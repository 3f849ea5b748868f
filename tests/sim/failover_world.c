#include "sim/failover_world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    POLL_MS = 10,
    COMMAND_TIMEOUT_MS = 15000,
    /* For a long poll, a commit, and its way into the log. A new leader may ignore a consumer's
     * commits until it has answered a pull (TB1 in src/broker/breaks/README.md). */
    OFFSETS_SETTLE_MS = 3500,
};

void world_init(struct world *w, struct ledger *ledger, const struct replica_group_options *options,
                int min_copies)
{
    *w = (struct world){.sim = ledger->sim, .ledger = ledger};
    w->group = replica_group_new(w->ledger, options);
    replica_monitor_init(&w->monitor, w->group, min_copies);
    group_client_init(&w->admin, w->group, 1, NULL);
    group_client_pin(&w->admin, &w->group->hosts[0]);
}

struct world *world_new(uint64_t seed, const struct replica_group_options *options, int min_copies)
{
    struct world *w = must_alloc(sizeof *w);
    struct sim_options network = sim_options_default(seed);
    world_init(w, ledger_new(sim_new(&network)), options, min_copies);
    return w;
}

void world_done(struct world *w)
{
    if (w->has_clients) {
        for (int i = 0; i < WORLD_PRODUCERS; i++)
            group_producer_done(&w->producers[i]);
        group_puller_done(&w->puller);
        group_popper_done(&w->popper);
    }
    group_client_done(&w->admin);
    replica_monitor_done(&w->monitor);
}

void world_free(struct world *w)
{
    world_done(w);
    replica_group_free(w->group);
    ledger_free(w->ledger);
    sim_free(w->sim);
    free(w);
}

void world_start_clients(struct world *w, struct host *h)
{
    struct create_topic_header header = {.topic = SLICE(LEDGER_TOPIC),
                                         .default_topic = SLICE("TBW102"),
                                         .read_queue_nums = LEDGER_QUEUES,
                                         .write_queue_nums = LEDGER_QUEUES,
                                         .perm = 6,
                                         .topic_filter_type = SLICE("SINGLE_TAG")};
    struct rpc_request r = {
        .code = REQUEST_UPDATE_AND_CREATE_TOPIC, .kind = &create_topic_kind, .header = &header};
    int32_t code = group_client_call(&w->admin, h, &r);
    if (code != RESPONSE_SUCCESS) ledger_fail(w->ledger, "stuck: no topic: code %d", code);
    sim_run_for(w->sim, CLIENT_RETRY_MS);
    for (int i = 0; i < WORLD_PRODUCERS; i++)
        group_producer_init(&w->producers[i], &w->monitor, 2 + i);
    group_puller_init(&w->puller, w->group, 2 + WORLD_PRODUCERS);
    group_popper_init(&w->popper, w->group, 3 + WORLD_PRODUCERS);
    w->has_clients = true;
    sim_run_for(w->sim, CLIENT_RETRY_MS);
}

void world_start(struct world *w)
{
    EACH_HOST(w->group, h)
    {
        host_start(h);
    }
    struct host *leader = world_wait_whole(w);
    world_start_clients(w, leader ? leader : &w->group->hosts[0]);
}

/* --- waiting --- */

struct wait {
    struct world *world;
    bool (*condition)(void *ctx);
    void *ctx;
    int64_t next_ms;
};

static bool wait_is_over(void *ctx)
{
    struct wait *wait = ctx;
    int64_t now_ms = sim_now_ms(wait->world->sim);
    if (now_ms < wait->next_ms) return false;
    wait->next_ms = now_ms + POLL_MS;
    return ledger_violation(wait->world->ledger) || wait->condition(wait->ctx);
}

bool world_wait(struct world *w, bool (*condition)(void *ctx), void *ctx, int64_t limit_ms)
{
    sim_run_until(w->sim, wait_is_over, &(struct wait){w, condition, ctx}, limit_ms);
    return condition(ctx);
}

static bool follows_in_sync(struct host *h, struct host *leader)
{
    struct replication_status own = host_status(h);
    if (own.role != REPLICA_FOLLOWER || !own.connected) return false;
    struct replication_status status = host_status(leader);
    const struct replica_status *member = replication_status_find(&status, own.id);
    return own.epoch == status.epoch && member && member->in_sync && member->connected;
}

bool world_is_whole(void *world)
{
    struct world *w = world;
    struct host *leader = replica_group_leader(w->group);
    if (!leader || host_status(leader).problem.n) return false;
    EACH_HOST(w->group, h)
    {
        if (h->stopping || (h != leader && !follows_in_sync(h, leader))) return false;
    }
    return true;
}

static void report_stuck(struct world *w, const char *what)
{
    struct buf text = BUF_EMPTY;
    EACH_HOST(w->group, h)
    {
        struct replication_status status = host_status(h);
        buf_printf(&text, "; %s %s in epoch %d \"%.*s\"", h->ip,
                   h->failover ? replica_role_names[status.role] : "down", status.epoch,
                   status.problem.n < 80 ? (int)status.problem.n : 80,
                   status.problem.n ? (const char *)status.problem.p : "");
    }
    ledger_fail(w->ledger, "stuck: %s%.*s", what, SLICE_ARG(buf_slice(&text)));
    buf_done(&text);
}

struct host *world_wait_whole(struct world *w)
{
    if (!world_wait(w, world_is_whole, w, WORLD_RECOVERY_MS))
        report_stuck(w, "the group does not become whole");
    return ledger_violation(w->ledger) ? NULL : replica_group_leader(w->group);
}

static bool is_idle(void *producer)
{
    return !((struct group_producer *)producer)->in_flight;
}

int32_t world_send(struct world *w, enum message_kind kind)
{
    struct group_producer *p = &w->producers[0];
    group_producer_send(p, kind);
    return world_wait(w, is_idle, p, 2 * CLIENT_TIMEOUT_MS) ? p->last_code : NO_REPLY;
}

int32_t world_command(struct world *w, struct host *h, const char *action, int64_t replica_id)
{
    struct replica_command_header header = {.action = slice_text(action), .replica_id = replica_id};
    struct rpc_request r = {.code = REQUEST_REPLICA_COMMAND,
                            .kind = &replica_command_kind,
                            .header = &header,
                            .timeout_ms = COMMAND_TIMEOUT_MS};
    return group_client_call(&w->admin, h, &r);
}

/* --- the end of a run --- */

static void heal_host(struct host *h)
{
    h->down_ms = 0;
    h->crash_in_truncation = h->crash_in_start = 0;
    host_crash_at(h, 0);
    sim_fs_heal(h->disk);
    sim_fs_set_space(h->disk, -1);
    sim_fs_set_used(h->disk, 0);
    host_set_clock(h, 0);
    host_freeze(h, false);
    if (h->process) sim_process_delay_work(h->process, 0);
    host_start(h);
}

void world_heal(struct world *w)
{
    log_info("sim.heal");
    sim_heal(w->sim);
    sim_flip_next_write(w->sim, 0);
    *fake_etcd_faults(w->group->etcd) = (struct fake_etcd_faults){0};
    fake_etcd_start(w->group->etcd);
    EACH_HOST(w->group, h)
    {
        heal_host(h);
    }
    for (int i = 0; i < WORLD_PRODUCERS; i++) {
        group_producer_run(&w->producers[i], 0);
        group_client_pin(&w->producers[i].client, NULL);
    }
    group_client_pin(&w->puller.client, NULL);
    group_client_pin(&w->popper.client, NULL);
}

static void check_sending(struct world *w)
{
    int64_t deadline_ms = sim_now_ms(w->sim) + WORLD_RECOVERY_MS;
    while (!ledger_violation(w->ledger) && world_send(w, MESSAGE_PLAIN) != RESPONSE_SUCCESS) {
        if (sim_now_ms(w->sim) > deadline_ms) report_stuck(w, "no send succeeds");
        sim_run_for(w->sim, CLIENT_RETRY_MS);
    }
}

static bool is_all_delivered(void *world)
{
    struct world *w = world;
    for (int i = 0; i < WORLD_PRODUCERS; i++)
        if (w->producers[i].in_flight) return false;
    return !ledger_undelivered(w->ledger);
}

static void check_delivery(struct world *w)
{
    if (world_wait(w, is_all_delivered, w, WORLD_RECOVERY_MS)) return;
    int32_t id = ledger_undelivered(w->ledger);
    const struct ledger_message *message = &w->ledger->messages[id];
    ledger_fail(w->ledger, "lost: message %d of kind %d is not delivered (pulled %d, popped %d)",
                id, message->kind, message->pulled, message->pops);
}

struct queue_reader {
    struct world *world;
    int64_t next_offset;
};

static void take_read_back(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct queue_reader *reader = ctx;
    struct world *w = reader->world;
    struct pull_reply_header header;
    struct message m;
    err_free(e);
    if (!group_pull_has_result(reply->frame->code) ||
        !group_client_decode(&w->admin, &pull_reply_kind, reply->frame, &header))
        return;
    for (struct slice body = reply->frame->body; group_client_next_record(&w->admin, &body, &m);)
        ledger_read_back(w->ledger, &m);
    reader->next_offset = header.next_begin_offset;
}

static void read_queue(struct world *w, struct host *leader, int32_t queue)
{
    struct queue_reader reader = {.world = w};
    int32_t code = NO_REPLY;
    for (int64_t offset = -1; offset < reader.next_offset;) {
        offset = reader.next_offset;
        struct pull_header header = group_pull_header(queue, reader.next_offset);
        struct rpc_request r = {.code = REQUEST_PULL_MESSAGE,
                                .kind = &pull_kind,
                                .header = &header,
                                .done = take_read_back,
                                .ctx = &reader};
        code = group_client_call(&w->admin, leader, &r);
    }
    if (code != RESPONSE_PULL_NOT_FOUND)
        ledger_fail(w->ledger, "stuck: a pull of queue %d at %" PRId64 " fails with code %d", queue,
                    reader.next_offset, code);
}

static void take_offset(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct queue_reader *reader = ctx;
    struct query_offset_reply_header header;
    err_free(e);
    if (reply->frame->code == RESPONSE_SUCCESS &&
        group_client_decode(&reader->world->admin, &query_offset_reply_kind, reply->frame, &header))
        reader->next_offset = header.offset;
}

static void check_offset(struct world *w, struct host *leader, int32_t queue, int64_t committed)
{
    struct queue_reader reader = {.world = w};
    struct query_offset_header header = {
        .consumer_group = SLICE(PULLER_GROUP), .topic = SLICE(LEDGER_TOPIC), .queue_id = queue};
    struct rpc_request r = {.code = REQUEST_QUERY_CONSUMER_OFFSET,
                            .kind = &query_offset_kind,
                            .header = &header,
                            .done = take_offset,
                            .ctx = &reader};
    group_client_call(&w->admin, leader, &r);
    ledger_check_offset(w->ledger, queue, reader.next_offset);
    if (reader.next_offset < committed)
        ledger_fail(w->ledger, "lost: the offset of queue %d is %" PRId64 ", not %" PRId64, queue,
                    reader.next_offset, committed);
}

static bool puller_is_at_end(void *world)
{
    struct world *w = world;
    for (int queue = 0; queue < LEDGER_QUEUES; queue++)
        if (w->puller.queues[queue].next_offset < w->ledger->known_end[queue]) return false;
    return true;
}

/* Gives one leader the time for a commit. An etcd write from before the end of the faults can still
 * change the leader once, and a commit of the old leader's last 100 ms may be lost. */
static void settle_offsets(struct world *w)
{
    struct host *leader = world_wait_whole(w);
    if (!leader) return;
    int32_t epoch = host_status(leader).epoch;
    sim_run_for(w->sim, OFFSETS_SETTLE_MS);
    leader = world_wait_whole(w);
    if (leader && host_status(leader).epoch != epoch) sim_run_for(w->sim, OFFSETS_SETTLE_MS);
}

/* The pulling consumer stops committing, so the offsets can only come from the old leader. */
static void check_next_leader(struct world *w)
{
    int64_t committed[LEDGER_QUEUES];
    if (!world_wait(w, puller_is_at_end, w, WORLD_RECOVERY_MS))
        report_stuck(w, "the pulling consumer does not reach the end");
    memcpy(committed, w->ledger->known_end, sizeof committed);
    settle_offsets(w);
    timer_stop(w->puller.client.tasks, &w->puller.commit);
    struct host *leader = world_wait_whole(w);
    if (!leader) return;
    host_kill(leader, CLIENT_RETRY_MS);
    leader = world_wait_whole(w);
    if (!leader) return;
    for (int32_t queue = 0; queue < LEDGER_QUEUES; queue++) {
        read_queue(w, leader, queue);
        check_offset(w, leader, queue, committed[queue]);
    }
    ledger_check_read_back(w->ledger);
    replica_monitor_check_all(&w->monitor, leader);
}

void world_verify(struct world *w)
{
    world_heal(w);
    if (world_wait_whole(w)) check_sending(w);
    if (!ledger_violation(w->ledger)) check_delivery(w);
    if (!ledger_violation(w->ledger)) check_next_leader(w);
}
