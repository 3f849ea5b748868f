/* A simple consumer looks at its brokers without waiting, and then waits for any of them. gRPC has only a poll that waits at
 * least 5 s, and leases for at least 10 s. So a look begins such a poll, and what that brings lies in an inbox for the next look.
 * A lease that has aged there, or has another length than the user wants, is renewed before the message is handed over. What
 * nobody takes is given back. */
#include "client/v2/internal.h"

#include "client/options.h"

#include <stdlib.h>

enum { FRESH_MS = 200, KEEP_MAX_MS = 30000, ERROR_KEEP_MS = 5000 };

/* Of one topic at one broker. */
struct inbox {
    struct member *member;
    bool polling;
    int64_t version; /* of the subscription that it polls with */
    int64_t lease_ms, arrived_ms;
    struct sky_messages *messages; /* NULL: none */
    size_t taken;
    struct sky_error *error; /* of the last poll, until somebody is told */
    struct timer stale;
    pop_done *watcher;
    void *watcher_ctx;
};

static struct tasks *tasks_of(const struct inbox *b) { return b->member->client->tasks; }

static struct sky_error *take_error(struct inbox *b)
{
    struct sky_error *e = b->error;
    b->error = NULL;
    return e;
}

void inbox_empty(void *inbox)
{
    struct inbox *b = inbox;
    timer_stop(tasks_of(b), &b->stale);
    for (size_t i = b->taken; i < sky_messages_count(b->messages); i++)
        pop_delay(b->member, sky_messages_at(b->messages, i), POP_RETURN_MS, true);
    sky_messages_free(b->messages);
    sky_error_free(take_error(b));
    b->messages = NULL;
    b->taken = 0;
}

void inbox_free(void *inbox)
{
    inbox_empty(inbox);
    free(inbox);
}

static struct inbox *inbox_of(struct member *m, const struct pop_query *q)
{
    struct buf key = BUF_EMPTY;
    buf_put_counted(&key, q->subscription->topic);
    buf_put_text(&key, q->broker);
    struct inbox *b = map_get(&party_of(m)->inboxes, buf_slice(&key));
    if (!b) {
        b = must_zero(sizeof *b);
        b->member = m;
        timer_init(&b->stale, inbox_empty, b);
        map_put(&m->party->inboxes, buf_slice(&key), b);
    }
    buf_done(&key);
    return b;
}

/* --- filling --- */

static void wake(struct inbox *b)
{
    pop_done *watcher = b->watcher;
    b->watcher = NULL;
    if (watcher) watcher(b->watcher_ctx, take_error(b), NULL);
}

static void on_polled(void *ctx, struct sky_error *e, struct sky_messages *messages)
{
    struct inbox *b = ctx;
    b->polling = false;
    b->error = e;
    b->arrived_ms = tasks_mono_ms(tasks_of(b));
    if (sky_messages_count(messages)) b->messages = messages;
    else sky_messages_free(messages);
    timer_start(tasks_of(b), &b->stale, e ? ERROR_KEEP_MS : b->lease_ms / 2 < KEEP_MAX_MS ? b->lease_ms / 2 : KEEP_MAX_MS);
    wake(b);
}

static void begin_poll(struct inbox *b, struct pop_query q)
{
    q.wait_ms = V2_POLL_MIN_MS;
    b->lease_ms = q.invisible_ms > V2_INVISIBLE_MIN_MS ? q.invisible_ms : V2_INVISIBLE_MIN_MS;
    b->version = q.subscription->version;
    b->polling = true;
    polls_begin(b->member, &q, on_polled, b);
}

void inbox_wait(struct member *m, const struct pop_query *q, pop_done *done, void *ctx)
{
    struct inbox *b = inbox_of(m, q);
    wake(b); /* one of an earlier route or subscription */
    b->watcher = done;
    b->watcher_ctx = ctx;
    if (!b->polling) wake(b);
}

/* --- handing over --- */

struct renewal {
    struct handover *handover;
    struct sky_message *message;
    bool failed;
};

struct handover {
    pop_received *done;
    void *ctx;
    size_t pending, count;
    struct renewal items[];
};

/* A message whose lease could not be renewed comes again when that ends; so do those behind it, which keeps their order. */
static void handover_settle(struct handover *h)
{
    if (--h->pending) return;
    struct sky_messages *messages = messages_new();
    size_t i = 0;
    for (; i < h->count && !h->items[i].failed; i++) messages_add(messages, h->items[i].message);
    for (; i < h->count; i++) sky_message_free(h->items[i].message);
    h->done(h->ctx, NULL, messages);
    free(h);
}

static void on_renewed(void *ctx, struct sky_error *e, const char *handle)
{
    struct renewal *r = ctx;
    r->failed = e;
    if (e) log_warn("pop.not_renewed id=%s why=\"%s\"", sky_message_id(r->message), sky_error_text(e));
    else option_text(handle, &r->message->arrival->handle);
    sky_error_free(e);
    handover_settle(r->handover);
}

static void hand_over(struct inbox *b, const struct pop_query *q, pop_received *done, void *ctx)
{
    size_t left = sky_messages_count(b->messages) - b->taken,
           count = left < (size_t)q->max_messages ? left : (size_t)q->max_messages;
    bool renew = q->invisible_ms != b->lease_ms || tasks_mono_ms(tasks_of(b)) - b->arrived_ms > FRESH_MS;
    struct handover *h = must_alloc(sizeof *h + count * sizeof *h->items);
    *h = (struct handover){done, ctx, renew ? count + 1 : 1, count};
    for (size_t i = 0; i < count; i++) {
        h->items[i] = (struct renewal){h, sky_messages_take(b->messages, b->taken++), false};
        struct pop_lease lease = pop_lease_of(b->member, h->items[i].message);
        if (renew) pop_v2.change_invisible(b->member, &lease, q->invisible_ms, false, on_renewed, &h->items[i]);
    }
    /* The rest of an ordered batch must wait until these are acknowledged, as it does at the broker. */
    if (count == left || party_of(b->member)->is_fifo) inbox_empty(b);
    handover_settle(h);
}

void inbox_receive(struct member *m, const struct pop_query *q, pop_received *done, void *ctx)
{
    struct inbox *b = inbox_of(m, q);
    if (b->messages) {
        hand_over(b, q, done, ctx);
        return;
    }
    if (b->polling && b->version != q->subscription->version) polls_cancel(m->party, b);
    if (!b->polling && !b->error) begin_poll(b, *q);
    struct sky_error *e = take_error(b);
    done(ctx, e, e ? NULL : messages_new());
}
