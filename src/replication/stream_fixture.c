#include "replication/stream_fixture.h"

#include "codec/stored/record.h"

#include <stdio.h>
#include <stdlib.h>

enum { BODY_BYTES = 900, EXCHANGE_MS = 100, CLEAN_INTERVAL_MS = 50 };

/* --- what a broker would do --- */

static bool admit_follower(void *ctx, const struct replica_link *link)
{
    (void)link;
    return !((struct node *)ctx)->refuses_followers;
}

static void confirm_reports(void *ctx)
{
    struct node *node = ctx;
    int64_t best = 0, durable = store_log_durable(node->store);
    size_t at = 0;
    for (const struct replica_link *link; (link = sender_next(node->sender, &at));)
        if (best < link->offset) best = link->offset;
    store_confirm(node->store, best < durable ? best : durable);
    sender_set_confirmed(node->sender, store_log_confirmed(node->store));
}

static void free_receiver(struct node *node)
{
    receiver_free(node->receiver);
    node->receiver = NULL;
}

static void on_streaming(void *ctx)
{
    ((struct node *)ctx)->is_streaming = true;
}

static void on_must_truncate(void *ctx, int64_t offset)
{
    struct node *node = ctx;
    node->truncate_at = offset;
    free_receiver(node);
}

static void on_ended(void *ctx, err_t e)
{
    struct node *node = ctx;
    node->ended = err_code(e);
    err_free(e);
    free_receiver(node);
}

static void on_answer(void *ctx, err_t e)
{
    struct node *node = ctx;
    node->acknowledged += !e;
    node->unacknowledged += e != NULL;
    err_free(e);
}

/* --- nodes --- */

static void open_store(void *ctx)
{
    struct node *node = ctx;
    sim_fs_warm(node->disk);
    EXPECT_OK(store_open(&node->store_options, sim_fs_disk(node->disk), &node->loop->tasks,
                         &node->store));
}

static void stop_stream(void *ctx)
{
    struct node *node = ctx;
    free_receiver(node);
    sender_free(node->sender);
    node->sender = NULL;
}

static void close_store(void *ctx)
{
    struct node *node = ctx;
    stop_stream(node);
    err_drop(store_close(node->store), "some tests leave the disk broken");
    node->store = NULL;
}

static void close_node(struct node *node)
{
    sim_call(node->loop, close_store, node);
    sim_run_for(node->fixture->sim, SETTLE_MS);
}

void node_stop(struct node *node)
{
    sim_call(node->loop, stop_stream, node);
}

void node_reopen(struct node *node, bool is_replica)
{
    close_node(node);
    node->store_options.is_replica = is_replica;
    sim_call(node->loop, open_store, node);
}

void node_truncate(struct node *node, int64_t offset)
{
    close_node(node);
    EXPECT_OK(store_truncate(&node->store_options, sim_fs_disk(node->disk), offset));
    sim_call(node->loop, open_store, node);
}

void node_cut_power(struct node *node)
{
    sim_fs_cut_power(node->disk);
    close_node(node);
    sim_fs_restart(node->disk);
    epochs_done(&node->epochs);
    EXPECT_OK(epochs_load(sim_fs_disk(node->disk), EPOCHS_PATH, &node->epochs));
    sim_call(node->loop, open_store, node);
}

void node_begin_epoch(struct node *node, int32_t epoch)
{
    epochs_begin(&node->epochs, epoch, store_log_max(node->store));
    EXPECT_OK(epochs_save(sim_fs_disk(node->disk), EPOCHS_PATH, &node->epochs));
}

struct append_call {
    struct node *node;
    int count;
};

static void append_records(void *ctx)
{
    const struct append_call *call = ctx;
    uint8_t body[BODY_BYTES];
    for (int i = 0; i < call->count; i++) {
        memset(body, 'a' + (int)random_below(sim_random(call->node->fixture->sim), 26),
               sizeof body);
        struct message m = {.topic = SLICE("T"), .body = slice_of(body, sizeof body)};
        struct appended at;
        EXPECT_OK(store_append(call->node->store, &m, 1, STORE_WAIT_REPLICAS, on_answer, call->node,
                               &at));
    }
}

void node_append(struct node *node, int count)
{
    sim_call(node->loop, append_records, &(struct append_call){node, count});
}

static void confirm_all(void *ctx)
{
    struct node *node = ctx;
    store_confirm(node->store, store_log_max(node->store));
}

void node_confirm_all(struct node *node)
{
    sim_call(node->loop, confirm_all, node);
    sim_run_for(node->fixture->sim, EXCHANGE_MS);
}

static void clean_store(void *ctx)
{
    struct node *node = ctx;
    struct clean_options rules = node->store_options.clean;
    rules.reserved_ms = 1;
    store_set_clean_rules(node->store, &rules);
    store_clean_now(node->store);
}

static bool has_one_file(struct node *node)
{
    return store_log_max(node->store) - store_log_min(node->store) <= FILE_BYTES;
}

static void restore_clean_rules(void *ctx)
{
    struct node *node = ctx;
    store_set_clean_rules(node->store, &node->store_options.clean);
}

void node_delete_old_files(struct node *node)
{
    node_confirm_all(node);
    /* A file goes only once a checkpoint lies beyond it. */
    for (int round = 0; round < 120 && !has_one_file(node); round++) {
        sim_call(node->loop, clean_store, node);
        sim_run_for(node->fixture->sim, SETTLE_MS);
    }
    EXPECT(has_one_file(node));
    sim_call(node->loop, restore_clean_rules, node);
}

static void start_sender(void *ctx)
{
    struct node *node = ctx;
    stop_stream(node);
    node->sender_options.store = node->store;
    EXPECT_OK(sender_new(&node->sender_options, &node->sender));
}

void node_start_sender(struct node *node)
{
    sim_call(node->loop, start_sender, node);
}

static void start_receiver(void *ctx)
{
    struct node *node = ctx;
    stop_stream(node);
    node->is_streaming = false;
    node->ended = ERR_NONE;
    node->truncate_at = -1;
    node->receiver_options.store = node->store;
    node->receiver = receiver_new(&node->receiver_options);
}

void node_start_receiver(struct node *node)
{
    sim_call(node->loop, start_receiver, node);
}

const struct replica_link *node_link(const struct node *node)
{
    size_t at = 0;
    return sender_next(node->sender, &at);
}

struct read_call {
    struct node *node;
    int64_t from, to;
    struct buf *out;
};

static void read_log(void *ctx)
{
    struct read_call *call = ctx;
    while (call->from < call->to) {
        struct pinned part;
        EXPECT(
            store_read_log(call->node->store, call->from, (size_t)(call->to - call->from), &part));
        buf_put_slice(call->out, part.bytes);
        call->from += (int64_t)part.bytes.n;
        pin_release(&part);
    }
}

void node_read_log(struct node *node, int64_t from, int64_t to, struct buf *out)
{
    sim_fs_warm(node->disk);
    sim_call(node->loop, read_log, &(struct read_call){node, from, to, out});
}

static void set_stream_options(struct node *node, bool has_epochs)
{
    node->sender_options = (struct sender_options){
        .loop = node->loop,
        .listen = {.port = STREAM_PORT},
        .epochs = has_epochs ? &node->epochs : NULL,
        .secret = SECRET,
        .heartbeat_ms = HEARTBEAT_MS,
        .silence_ms = SILENCE_MS,
        .batch_bytes = 32768,
        .counters = &node->counters,
        .admit = admit_follower,
        .changed = confirm_reports,
        .ctx = node,
    };
    node->receiver_options = (struct receiver_options){
        .loop = node->loop,
        .fs = sim_fs_disk(node->disk),
        .address = SLICE(LEADER_IP ":10912"),
        .heartbeat_ms = HEARTBEAT_MS,
        .silence_ms = SILENCE_MS,
        .counters = &node->counters,
        .epochs = has_epochs ? &node->epochs : NULL,
        .epochs_path = EPOCHS_PATH,
        .id = 2,
        .epoch = 1,
        .secret = SECRET,
        .streaming = on_streaming,
        .must_truncate = on_must_truncate,
        .ended = on_ended,
        .ctx = node,
    };
}

static void init_node(struct stream_fixture *f, struct node *node, const char *ip,
                      enum store_replication mode)
{
    node->fixture = f;
    node->process = sim_process_new(f->sim, ip);
    node->loop = sim_loop_new(node->process);
    node->disk = sim_fs_new(random_u64(sim_random(f->sim)));
    node->store_options = (struct store_options){
        .root = "/store",
        .log_file_bytes = FILE_BYTES,
        .queue_file_entries = 1000,
        .sync_flush = true,
        .sync_timeout_ms = 5000,
        .flush_interval_ms = 500,
        .queue_flush_interval_ms = 100,
        .max_message_bytes = 16 << 10,
        .recent_percent = 40,
        .store_host = {.ip = {10, 0, 0, node == &f->leader ? 1 : 2}, .port = 10911},
        .clean = {CLEAN_INTERVAL_MS, .reserved_ms = INT64_MAX / 2, .used_percent = 75,
                  .force_percent = 85, .full_percent = 90, .batch = 100},
        .replication = mode,
        .is_replica = node == &f->follower,
        .replica_timeout_ms = REPLICA_TIMEOUT_MS,
    };
    set_stream_options(node, mode == STORE_FAILOVER);
    sim_call(node->loop, open_store, node);
}

/* --- scripts --- */

static void script_data(void *ctx, uint8_t *p, size_t n)
{
    buf_put(&((struct script *)ctx)->received, p, n);
}

static void script_end(void *ctx, err_t e)
{
    ((struct script *)ctx)->closed = true;
    err_free(e);
}

static void script_written(void *ctx)
{
    (void)ctx;
}

static void script_connected(void *ctx, err_t e, struct stream *stream)
{
    static const struct stream_events events = {script_data, script_end, script_written};
    struct script *script = ctx;
    EXPECT_OK(e);
    script->stream = stream;
    stream_start(stream, &events, script);
}

static void script_accepted(void *ctx, struct stream *stream, const struct addr *remote)
{
    (void)remote;
    struct script *script = ctx;
    listener_close(script->listener);
    script_connected(script, NULL, stream);
}

static bool script_is_connected(void *ctx)
{
    return ((struct script *)ctx)->stream;
}

static struct script *script_new(struct stream_fixture *f, void (*open)(void *script))
{
    EXPECT(f->script_count < SCRIPTS_MAX);
    struct script *script = &f->scripts[f->script_count++];
    script->fixture = f;
    sim_call(f->script_loop, open, script);
    return script;
}

static void open_connection(void *ctx)
{
    struct script *script = ctx;
    struct connect *connect;
    EXPECT_OK(loop_connect(script->fixture->script_loop, SLICE(LEADER_IP), STREAM_PORT, 1000,
                           script_connected, script, &connect));
}

struct script *script_connect(struct stream_fixture *f)
{
    struct script *script = script_new(f, open_connection);
    EXPECT(sim_run_until(f->sim, script_is_connected, script, 1000));
    return script;
}

static void open_listener(void *ctx)
{
    struct script *script = ctx;
    EXPECT_OK(loop_listen(script->fixture->script_loop, &(struct addr){.port = STREAM_PORT},
                          &(struct listener_events){script_accepted, script}, &script->listener));
}

struct script *script_accept_follower(struct stream_fixture *f)
{
    struct script *script = script_new(f, open_listener);
    f->follower.receiver_options.address = SLICE(SCRIPT_IP ":10912");
    node_start_receiver(&f->follower);
    EXPECT(sim_run_until(f->sim, script_is_connected, script, 1000));
    sim_run_for(f->sim, EXCHANGE_MS);
    return script;
}

static void write_unsent(void *ctx)
{
    struct script *script = ctx;
    stream_write(script->stream, &(struct iovec){script->unsent.p, script->unsent.n}, 1);
}

void script_send(struct script *script, struct slice bytes)
{
    buf_clear(&script->unsent);
    buf_put_slice(&script->unsent, bytes);
    sim_call(script->fixture->script_loop, write_unsent, script);
    sim_run_for(script->fixture->sim, EXCHANGE_MS);
}

static void pause_script(void *ctx)
{
    stream_pause(((struct script *)ctx)->stream, true);
}

void script_stop_reading(struct script *script)
{
    sim_call(script->fixture->script_loop, pause_script, script);
}

/* --- the whole --- */

static void keep_log_line(void *ctx, enum log_level level, const char *text)
{
    (void)level;
    buf_printf(ctx, "%s\n", text);
}

struct stream_fixture *stream_fixture_new(enum store_replication mode, uint64_t seed)
{
    struct stream_fixture *f = must_zero(sizeof *f);
    struct sim_options options = sim_options_default(seed);
    options.spike_permille = 0;
    options.delay_max_us = options.delay_min_us + 500;
    options.window_min_bytes = 16 << 10;
    options.window_max_bytes = 256 << 10;
    f->sim = sim_new(&options);
    f->sink = (struct log_sink){LOG_INFO, keep_log_line, &f->log};
    log_set_sink(&f->sink);
    f->script_loop = sim_loop_new(sim_process_new(f->sim, SCRIPT_IP));
    init_node(f, &f->leader, LEADER_IP, mode);
    init_node(f, &f->follower, FOLLOWER_IP, mode);
    if (mode == STORE_FAILOVER) node_begin_epoch(&f->leader, 1);
    return f;
}

void stream_fixture_free(struct stream_fixture *f)
{
    struct node *nodes[] = {&f->follower, &f->leader};
    for (size_t i = 0; i < 2; i++) {
        sim_process_delay_work(nodes[i]->process, 0);
        sim_call(nodes[i]->loop, close_store, nodes[i]);
    }
    sim_run_for(f->sim, 60000);
    sim_free(f->sim);
    for (size_t i = 0; i < 2; i++) {
        epochs_done(&nodes[i]->epochs);
        sim_fs_free(nodes[i]->disk);
    }
    for (size_t i = 0; i < f->script_count; i++) {
        buf_done(&f->scripts[i].received);
        buf_done(&f->scripts[i].unsent);
    }
    log_set_sink(NULL);
    buf_done(&f->log);
    free(f);
}

void stream_fixture_connect(struct stream_fixture *f)
{
    if (!f->leader.sender) node_start_sender(&f->leader);
    node_start_receiver(&f->follower);
    sim_run_for(f->sim, SETTLE_MS);
}

void stream_fixture_expect_log(struct stream_fixture *f, const char *text)
{
    bool found = f->log.n && memmem(f->log.p, f->log.n, text, strlen(text));
    if (!found) printf("no line has \"%s\":\n%.*s", text, SLICE_ARG(buf_slice(&f->log)));
    EXPECT(found);
}

void stream_fixture_expect_copy(struct stream_fixture *f)
{
    int64_t first = store_log_min(f->leader.store), end = store_log_max(f->leader.store);
    struct buf original = BUF_EMPTY, copy = BUF_EMPTY;
    EXPECT_EQ(store_log_min(f->follower.store), first);
    EXPECT_EQ(store_log_max(f->follower.store), end);
    node_read_log(&f->leader, first, end, &original);
    node_read_log(&f->follower, first, end, &copy);
    /* Only the marker of a blank is copied, and not the padding after it. */
    for (size_t at = 0; at < original.n; at += record_total_size(original.p + at)) {
        bool is_blank = record_magic(original.p + at) == RECORD_MAGIC_BLANK;
        size_t size = is_blank ? RECORD_BLANK_BYTES : record_total_size(original.p + at);
        EXPECT(memcmp(original.p + at, copy.p + at, size) == 0);
    }
    buf_done(&original);
    buf_done(&copy);
}
