#include "loadgen/run.h"

#include <stdlib.h>

enum { LOOK_MS = 100, DEFAULT_QUEUES = 8, PENDING_MAX = 1000000 };

/* One request under way. */
struct flight {
    struct run *run;
    int64_t first, count, due_us;
};

err_t sender_open(struct run *r)
{
    struct sky_producer_options *o = sky_producer_options_new("skylark_bench");
    struct sky_error *e = sky_producer_options_set_max_pending(o, PENDING_MAX, (int64_t)1 << 40); /* --window limits */
    if (!e) e = sky_producer_options_set_compress_from_bytes(o, 0);
    if (!e) e = sky_producer_options_set_send_timeout_ms(o, r->options.patience_s * 1000);
    if (!e) e = sky_producer_options_set_new_topic_queues(o, (int32_t)r->options.queues ?: DEFAULT_QUEUES);
    if (!e) e = sky_producer_open(r->client, o, &r->producer);
    if (!e) e = sky_producer_preload(r->producer, r->options.topic);
    sky_producer_options_free(o);
    r->streams[STREAM_SENT].run = r;
    return bench_error(e);
}

static void stamp(const struct run *r, uint8_t *body, int64_t sequence, int64_t due_us)
{
    put_be64(body + BODY_RUN_AT, r->id);
    put_be64(body + BODY_SEQUENCE_AT, (uint64_t)sequence);
    put_be64(body + BODY_DUE_AT, (uint64_t)due_us);
}

struct probing {
    size_t next, queues;
};

static size_t next_queue(void *user, const struct sky_queue *queues, size_t count, const struct sky_message *m)
{
    struct probing *p = user;
    (void)queues, (void)m;
    p->queues = count;
    return p->next % count;
}

err_t sender_probe(struct run *r, int64_t *out)
{
    uint8_t body[BODY_MIN_BYTES];
    struct probing p = {.queues = 1};
    stamp(r, body, -1, 0);
    struct sky_message *m = sky_message_new(r->options.topic, body, sizeof body);
    struct sky_send_options *o = sky_send_options_new();
    struct sky_error *e = NULL;
    sky_send_options_set_selector(o, next_queue, &p);
    for (; !e && p.next < p.queues; p.next++) e = sky_producer_send(r->producer, m, o, NULL);
    sky_send_options_free(o);
    sky_message_free(m);
    *out = (int64_t)p.next;
    return bench_error(e);
}

static void on_sent(void *user, const struct sky_error *error, const struct sky_receipt *receipt)
{
    struct flight *f = user;
    struct run *r = f->run;
    struct stream_count *s = &r->streams[STREAM_SENT];
    lock_take(&s->monitor.lock);
    s->last_us = process_mono_us();
    if (error || sky_receipt_stored(receipt) != SKY_STORED) {
        s->failed += f->count;
        if (!r->first_failure)
            r->first_failure = err_new(ERR_REFUSED, "%s", error ? sky_error_text(error) : "not durable in time");
    } else {
        s->messages += f->count;
        s->bytes += f->count * r->options.size;
        histogram_add(&s->latency, s->last_us - f->due_us);
        for (int64_t i = 0; r->options.mode != BENCH_PRODUCE && i < f->count; i++) stream_mark(s, f->first + i);
    }
    bool room = --r->in_flight == r->options.window / 2;
    lock_give(&s->monitor.lock);
    if (room) monitor_wake(&s->monitor);
    free(f);
}

/* Until the time has come and there is room; false: the run is ending. A full window drains by half, to save wake-ups. */
static bool take_turn(struct run *r, int64_t due_ms)
{
    struct monitor *m = &r->streams[STREAM_SENT].monitor;
    lock_take(&m->lock);
    for (int64_t now_ms; due_ms && !r->stopping && (now_ms = process_mono_us() / 1000) < due_ms;)
        monitor_wait(m, due_ms < now_ms + LOOK_MS ? due_ms : now_ms + LOOK_MS);
    if (r->in_flight == r->options.window)
        while (r->in_flight > r->options.window / 2) monitor_wait(m, INT64_MAX);
    bool go = !r->stopping;
    r->in_flight += go;
    lock_give(&m->lock);
    return go;
}

static void send_next(struct run *r, uint8_t *body, int64_t count, int64_t due_us)
{
    struct sky_message *messages[BATCH_MAX];
    struct flight *f = must_alloc(sizeof *f);
    *f = (struct flight){r, atomic_fetch_add(&r->issued, count), count, due_us};
    for (int64_t i = 0; i < count; i++) {
        stamp(r, body, f->first + i, due_us);
        messages[i] = sky_message_new(r->options.topic, body, (size_t)r->options.size);
    }
    const struct sky_message *const *all = (const struct sky_message *const *)messages;
    struct sky_error *e = count == 1 ? sky_producer_send_async(r->producer, all[0], NULL, on_sent, f)
                                     : sky_producer_send_batch_async(r->producer, all, (size_t)count, NULL, on_sent, f);
    if (e) on_sent(f, e, NULL);
    sky_error_free(e);
    for (int64_t i = 0; i < count; i++) sky_message_free(messages[i]);
}

void sender_run(void *run)
{
    struct run *r = run;
    const struct bench_options *o = &r->options;
    uint8_t *body = must_zero((size_t)o->size);
    for (int64_t left = o->count ? o->count : INT64_MAX; left > 0; left -= o->batch) {
        int64_t due_ms = o->rate ? r->begun_us / 1000 + 1 + r->issued * 1000 / o->rate : 0;
        if (!take_turn(r, due_ms)) break;
        send_next(r, body, left < o->batch ? left : o->batch, due_ms ? due_ms * 1000 : process_mono_us()); /* BE1 */
    }
    free(body);
    sky_producer_free(r->producer); /* waits for the answers */
    r->producer = NULL;
    r->sender_done = true;
}
