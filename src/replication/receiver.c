/* receiver.c: opens and watches the connection to the leader, and delivers the owner's events. */
#include "replication/receiver_state.h"

#include "net/tls.h"
#include "replication/autoswitch_frame.h"
#include "replication/backfill.h"
#include "replication/classic_frame.h"
#include "store/tier/upload.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { FRUITLESS_FETCHES_MAX = 3 };

/* --- ending, and the owner's events --- */

static void disconnect(struct receiver *r)
{
    r->state = RECEIVER_ENDED;
    store_on_progress(r->options.store, NULL, NULL);
    store_replicate_reset(r->options.store);
    store_fetch_cancel(&r->fetch);
    if (r->connect) connect_cancel(r->connect);
    if (r->conn) conn_close(r->conn);
    r->connect = NULL;
    r->conn = NULL;
    timer_stop(r->tasks, &r->start_timer);
    timer_stop(r->tasks, &r->tick_timer);
    timer_stop(r->tasks, &r->backfill_timer);
}

void receiver_end(struct receiver *r, err_t e)
{
    /* A write of the epoch file can fail after the connection has ended. */
    if (r->state == RECEIVER_ENDED) {
        err_drop(e, "the replication connection has ended already");
        return;
    }
    r->error = e;
    disconnect(r);
    timer_start(r->tasks, &r->event_timer, 0);
}

void receiver_fail(struct receiver *r, enum stream_fault fault, err_t e)
{
    if (r->state != RECEIVER_ENDED)
        stream_fault_record(fault, r->options.counters, r->address, err_text(e));
    receiver_end(r, e);
}

void receiver_end_for_truncation(struct receiver *r, int64_t offset)
{
    r->truncate_at = offset;
    receiver_end(r, NULL);
}

void receiver_reject_frame(struct receiver *r, err_t e)
{
    bool is_stranger = err_code(e) == ERR_FRAME && r->state == RECEIVER_AWAITS_CHALLENGE;
    receiver_fail(r, is_stranger ? FAULT_STRANGER : FAULT_CORRUPT_FRAME,
                  err_new(is_stranger ? ERR_REFUSED : ERR_CORRUPT, "%s", err_text(e)));
    err_free(e);
}

void receiver_announce_streaming(struct receiver *r)
{
    if (!r->options.streaming) return;
    r->owes_streaming_event = true;
    timer_start(r->tasks, &r->event_timer, 0);
}

/* Delivers one event, as the last thing that it does: the owner may free the receiver. */
static void deliver_event(void *ctx)
{
    struct receiver *r = ctx;
    if (r->owes_streaming_event) {
        r->owes_streaming_event = false;
        if (r->state == RECEIVER_ENDED) timer_start(r->tasks, &r->event_timer, 0);
        r->options.streaming(r->options.ctx);
    } else if (r->error) {
        err_t e = r->error;
        r->error = NULL;
        r->options.ended(r->options.ctx, e);
    } else {
        r->options.must_truncate(r->options.ctx, r->truncate_at);
    }
}

/* --- the connection --- */

void receiver_send_frame(struct receiver *r, const struct epoch_frame *frame)
{
    if (r->options.is_autoswitch)
        autoswitch_frame_encode_header(&(struct autoswitch_frame){*frame}, conn_out(r->conn));
    else
        epoch_frame_encode_header(frame, conn_out(r->conn));
    conn_sent(r->conn);
}

static void on_classic_frame(void *ctx, uint8_t *p, size_t n)
{
    (void)n;
    struct classic_frame frame = classic_frame_decode(p);
    receiver_take_classic_frame(ctx, frame.offset, frame.body);
}

static void request_backfill(void *ctx)
{
    struct receiver *r = ctx;
    if (r->state == RECEIVER_STREAMING && backfill_request(r->conn, r->options.store))
        timer_start(r->tasks, &r->backfill_timer, BACKFILL_PAUSE_MS);
}

/* Any transfer may bring the state that shows a gap. */
static void take_transfer(struct receiver *r, const struct epoch_frame *frame)
{
    if (!r->backfill_timer.armed) timer_start(r->tasks, &r->backfill_timer, BACKFILL_PAUSE_MS);
    receiver_take_transfer(r, frame);
}

static void take_backfill(struct receiver *r, const struct epoch_frame *frame)
{
    err_t e = backfill_take(r->options.store, frame);
    if (e) receiver_reject_frame(r, e);
}

static void take_fetch(struct receiver *r, const struct epoch_frame *fetch)
{
    if (fetch->start != FETCH_PROBE)
        refetch_answer(r->conn, r->options.store, fetch, false);
    else if (r->options.probe)
        r->options.probe(r->options.ctx, fetch->offset);
}

static void on_epoch_frame(void *ctx, uint8_t *p, size_t n)
{
    (void)n;
    struct receiver *r = ctx;
    struct epoch_frame frame;
    err_t e = epoch_frame_decode(FROM_LEADER, p, &frame);
    if (e)
        receiver_reject_frame(r, e);
    else if (frame.kind == FRAME_TRANSFER && r->state >= RECEIVER_COMPARING)
        take_transfer(r, &frame);
    else if (frame.kind == FRAME_BACKFILL && r->state == RECEIVER_STREAMING)
        take_backfill(r, &frame);
    else if (frame.kind == FRAME_FETCH && r->state == RECEIVER_STREAMING)
        take_fetch(r, &frame);
    else if (frame.kind == FRAME_COPY && r->state == RECEIVER_STREAMING)
        refetch_deliver(&frame, 0, r->options.copy, r->options.ctx);
    else
        receiver_take_handshake_frame(r, &frame);
}

static void on_end(void *ctx, err_t e)
{
    struct receiver *r = ctx;
    if (err_code(e) == ERR_FRAME || err_code(e) == ERR_CORRUPT)
        receiver_reject_frame(r, e);
    else if (e)
        receiver_end(r, err_in(e, "replicate from %s", r->address));
    else
        receiver_end(r, err_new(ERR_CLOSED, "%s closed the replication connection", r->address));
}

static err_t leader_frame_size(const uint8_t *p, size_t n, size_t *out)
{
    return epoch_frame_size(FROM_LEADER, p, n, out);
}

static err_t autoswitch_master_frame_size(const uint8_t *p, size_t n, size_t *out)
{
    return autoswitch_frame_size(FROM_LEADER, p, n, out);
}

/* A slave asks in GET_SLAVE_CHANGES instead. */
static void request_tiering(struct receiver *r)
{
    if (r->state != RECEIVER_STREAMING || !r->options.epochs || r->options.is_autoswitch) return;
    int64_t end = store_log_wanted_end(r->options.store);
    if (end <= r->wanted_tier_end || conn_is_behind(r->conn)) return;
    r->wanted_tier_end = end;
    receiver_send_frame(r, &(struct epoch_frame){FRAME_REPORT, .offset = r->reported,
                                                 .start = REPORT_WANTS_TIER + end});
}

static void on_tick(void *ctx)
{
    struct receiver *r = ctx;
    timer_start(r->tasks, &r->tick_timer, r->liveness.tick_ms);
    uint64_t received = r->conn ? conn_received_bytes(r->conn) : 0;
    if (received != r->ticked_bytes || r->state == RECEIVER_SAVING) r->liveness.heard = true;
    r->ticked_bytes = received;
    bool is_alive = liveness_tick(&r->liveness);
    if (!r->conn) return; /* The attempt to connect has a timeout of its own. */
    if (!is_alive)
        receiver_end(r, err_new(ERR_TIMEOUT, "%s has been silent for %" PRId64 " ms", r->address,
                                r->liveness.quiet_ms));
    else if (r->state >= RECEIVER_COMPARING && liveness_needs_heartbeat(&r->liveness))
        receiver_send_report(r);
    request_tiering(r);
}

static void connect_to_leader(struct receiver *r);

static void on_connected(void *ctx, err_t e, struct stream *stream)
{
    static const struct conn_events classic_events = {classic_frame_size, on_classic_frame, on_end,
                                                      receiver_follow_store};
    static const struct conn_events epoch_events = {leader_frame_size, on_epoch_frame, on_end,
                                                    receiver_follow_store};
    static const struct conn_events autoswitch_events = {autoswitch_master_frame_size,
                                                         receiver_take_autoswitch_frame, on_end,
                                                         receiver_follow_store};
    /* No report is added while one is unsent, so this limit is not reached. */
    static const struct conn_limits limits = {1 << 20, 60000};
    struct receiver *r = ctx;
    r->connect = NULL;
    /* A timeout after hardly any ticks means that this process was paused. */
    bool was_paused = r->liveness.quiet_ms < r->options.silence_ms / 2;
    if (err_code(e) == ERR_TIMEOUT && was_paused) {
        err_drop(e, "this process was paused while it connected");
        connect_to_leader(r);
    } else if (e) {
        receiver_end(r, err_in(e, "reach the replication port %s", r->address));
    } else {
        struct addr local = stream_local(stream);
        const struct conn_events *events = r->options.epochs ? &epoch_events : &classic_events;
        if (r->options.is_autoswitch) events = &autoswitch_events;
        const struct tls *tls = r->options.tls ? r->options.tls->client : NULL;
        if (tls) stream = tls_stream_connect_to(tls, stream, r->address);
        r->conn = conn_new(&r->conns, stream, events, &limits, r);
        r->liveness.heard = true;
        receiver_greet(r, &local);
    }
}

static void connect_to_leader(struct receiver *r)
{
    struct slice host;
    uint16_t port;
    err_t e = addr_split(slice_text(r->address), &host, &port);
    if (!e)
        e = loop_connect(r->options.loop, host, port, r->options.silence_ms, on_connected, r,
                         &r->connect);
    if (e)
        receiver_end(r, e);
    else
        timer_start(r->tasks, &r->tick_timer, r->liveness.tick_ms);
}

/* --- life --- */

static void load_overlap(struct store_fetch *fetch)
{
    struct receiver *r = LIST_OWNER(fetch, struct receiver, fetch);
    size_t loaded_bytes = r->overlap.record.n;
    if (overlap_load(&r->overlap, r->options.store)) {
        connect_to_leader(r);
        return;
    }
    r->fruitless_fetches = r->overlap.record.n > loaded_bytes ? 0 : r->fruitless_fetches + 1;
    if (r->fruitless_fetches <= FRUITLESS_FETCHES_MAX) {
        store_fetch(r->options.store, fetch);
        return;
    }
    store_forget_cold(r->options.store);
    receiver_fail(r, FAULT_STORE_FAILED,
                  err_new(ERR_IO, "this replica's last record, at %" PRId64 ", cannot be read",
                          r->overlap.record_offset));
}

static void start(void *ctx)
{
    struct receiver *r = ctx;
    store_replicate_reset(r->options.store);
    if (!receiver_check_store(r)) return;
    store_on_progress(r->options.store, receiver_follow_store, r);
    r->overlap = overlap_start(r->options.store);
    load_overlap(&r->fetch);
}

struct receiver *receiver_new(const struct receiver_options *options)
{
    assert(options->counters && options->ended);
    assert(!options->epochs || (options->id > 0 && options->epochs_path && options->must_truncate));
    struct receiver *r = must_zero(sizeof *r);
    r->options = *options;
    r->address = must_dup(options->address);
    r->options.address = slice_text(r->address);
    buf_put_slice(&r->secret, options->secret);
    r->options.secret = buf_slice(&r->secret);
    r->tasks = &options->loop->tasks;
    r->liveness = liveness_start(options->heartbeat_ms, options->silence_ms);
    r->fetch.done = load_overlap;
    r->fetch.for_replica = true;
    r->reported = -1;
    r->options.epochs_path = options->epochs ? must_strdup(options->epochs_path) : NULL;
    conn_group_init(&r->conns, options->loop);
    timer_init(&r->start_timer, start, r);
    timer_init(&r->tick_timer, on_tick, r);
    timer_init(&r->event_timer, deliver_event, r);
    timer_init(&r->backfill_timer, request_backfill, r);
    timer_start(r->tasks, &r->start_timer, 0);
    return r;
}

void receiver_free(struct receiver *r)
{
    if (!r) return;
    if (r->state != RECEIVER_ENDED) disconnect(r);
    err_drop(saver_done(&r->saver), "nothing was stored that needs the leader's epochs");
    timer_stop(r->tasks, &r->event_timer);
    conn_group_done(&r->conns);
    overlap_done(&r->overlap);
    epochs_done(&r->leader_epochs);
    buf_done(&r->held_bytes);
    buf_done(&r->secret);
    err_free(r->error);
    free((char *)r->options.epochs_path);
    free(r->address);
    free(r);
}

bool receiver_request_copy(struct receiver *r, int64_t record_offset, int64_t log_offset)
{
    if (r->state != RECEIVER_STREAMING) return false;
    refetch_request(r->conn, record_offset, log_offset);
    return true;
}

int64_t receiver_leader_offset(const struct receiver *r)
{
    return r->leader_end;
}

void receiver_set_timing(struct receiver *r, int64_t heartbeat_ms, int64_t silence_ms)
{
    if (r->options.heartbeat_ms == heartbeat_ms && r->options.silence_ms == silence_ms) return;
    r->options.heartbeat_ms = heartbeat_ms;
    r->options.silence_ms = silence_ms;
    r->liveness = liveness_start(heartbeat_ms, silence_ms);
    if (r->tick_timer.armed) timer_start(r->tasks, &r->tick_timer, r->liveness.tick_ms);
}
