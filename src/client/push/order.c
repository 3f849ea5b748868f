#include "client/push/push.h"

#include "codec/body/body_queue.h"
#include "codec/remoting/requests.h"

#include <stdlib.h>

enum { LOCK_TIMEOUT_MS = 1000, LOCK_LIVES_MS = 30000, DEAD_LETTER = -1 };

/* --- locks --- */

static bool holds_lock(const struct work_queue *q) { return q->locked && tasks_mono_ms(tasks_of(q->consumer)) - q->locked_ms < LOCK_LIVES_MS; }

static void request(struct sky_push_consumer *p, int32_t code, const struct message_queue *queues, size_t count, rpc_done *done,
                    void *ctx)
{
    struct slice broker = routes_broker_of(client_of(p), &queues[0]);
    struct lock_request l = {.client_id = slice_text(client_of(p)->id), .group = slice_text(p->options.group),
                             .queues = {(struct message_queue *)queues, count}};
    struct lock_header h = {.present = 0};
    struct buf body = BUF_EMPTY;
    bean_encode(&lock_request_bean, &l, JSON_STRICT, &body);
    struct rpc_request r = {.code = code, .kind = &lock_kind, .header = &h, .body = buf_slice(&body), .timeout_ms = LOCK_TIMEOUT_MS, .done = done, .ctx = ctx};
    routes_request(client_of(p), broker, &r);
    buf_done(&body);
}

/* The queues of one broker whose locks are asked for. */
struct locking {
    struct sky_push_consumer *consumer;
    struct work_queue **queues;
    size_t count;
};

static bool is_granted(const struct lock_reply *reply, const struct work_queue *q)
{
    struct message_queue own = queue_name(q);
    for (size_t i = 0; i < reply->queues.count; i++)
        if (message_queue_eq(&reply->queues.items[i], &own)) return true;
    return false;
}

static void take_lock(struct work_queue *q, bool granted)
{
    struct sky_push_consumer *p = q->consumer;
    if (q->dropped) return;
    if (granted != q->locked)
        log_info("queue.%s topic=\"%s\" broker=\"%s\" queue=%d", granted ? "locked" : "not_locked", q->topic, q->broker, q->id);
    q->locked = granted;
    if (granted) q->locked_ms = tasks_mono_ms(tasks_of(p));
    if (!granted && q->next_offset < 0) {   /* somebody else is still at it: it is asked for again when queues are shared next */
        queue_drop(q);
        rebalance_later(p, 1000);
    } else if (granted && q->next_offset < 0) pull_now(q);
    else if (granted) order_kick(q);
}

static void on_locked(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct locking *x = ctx;
    struct sky_push_consumer *p = x->consumer;
    struct arena arena = ARENA_EMPTY;
    struct lock_reply granted = {.queues = {NULL, 0}};
    if (!e && reply->frame->code == RESPONSE_SUCCESS) e = bean_decode(&lock_reply_bean, reply->frame->body, &arena, "locks", &granted);
    if (e) log_warn("lock.failed why=\"%s\"", err_text(e));
    for (size_t i = 0; i < x->count; i++) {
        /* No answer changes nothing: the lock is the server's to take away, and it ends by itself. */
        bool fresh = x->queues[i]->next_offset < 0;
        if (!e || fresh || !holds_lock(x->queues[i])) take_lock(x->queues[i], !e && is_granted(&granted, x->queues[i]));
        work_unref(x->queues[i]);
    }
    err_free(e);
    arena_done(&arena);
    free(x->queues);
    free(x);
    push_settle(p);
}

/* Takes the list; its queues are of one broker. */
static void ask(struct work_queue **queues, size_t count)
{
    struct sky_push_consumer *p = queues[0]->consumer;
    struct locking *x = must_zero(sizeof *x);
    struct message_queue *names = must_alloc(count * sizeof *names);
    *x = (struct locking){p, queues, count};
    for (size_t i = 0; i < count; i++) names[i] = queue_name(work_ref(queues[i]));
    push_busy(p);
    request(p, REQUEST_LOCK_BATCH_MQ, names, count, on_locked, x);
    free(names);
}

void order_lock(struct work_queue *q)
{
    struct work_queue **one = must_alloc(sizeof(struct work_queue *));
    *one = q;
    ask(one, 1);
}

/* A dropped queue keeps its lock while a callback is at work on it. */
static void sort_by_broker(struct list *queues, struct map *brokers)
{
    LIST_EACH(queues, node) {
        struct work_queue *q = LIST_OWNER(node, struct work_queue, node);
        if (q->dropped && !q->running) continue;
        struct slice broker = queue_server(q);
        if (!map_get(brokers, broker)) map_put(brokers, broker, must_zero(sizeof(struct buf)));
        buf_put(map_get(brokers, broker), &q, sizeof(struct work_queue *));
    }
}

void order_relock(struct sky_push_consumer *p)
{
    struct map brokers = MAP_EMPTY;
    struct map_entry *e;
    sort_by_broker(&p->queues, &brokers);
    sort_by_broker(&p->parting, &brokers);
    for (size_t at = 0; (e = map_next(&brokers, &at));) {
        struct buf *pointers = e->value;
        ask((void *)pointers->p, pointers->n / sizeof(struct work_queue *));
    }
    map_done_with(&brokers, free);
}

void order_unlock(struct work_queue *q, rpc_done *done)
{
    struct message_queue name = queue_name(q);
    request(q->consumer, REQUEST_UNLOCK_BATCH_MQ, &name, 1, done, q);
}

/* --- one message after the other --- */

/* A dead letter that no server took: the queue goes on with it. */
static void keep(struct work_queue *q, struct held *h)
{
    if (h->message->arrival->reconsume_times < INT32_MAX) h->message->arrival->reconsume_times++;
    timer_start(tasks_of(q->consumer), &q->resume, 1000);
}

static void count_failure(struct work_queue *q, struct held *h)
{
    struct arrival *a = h->message->arrival;
    if (a->reconsume_times < push_max_reconsume_times(q->consumer)) a->reconsume_times++;
    else if (q->consumer->options.broadcast) queue_finish(q, h);
    else send_back(q, h, DEAD_LETTER, keep);
}

static void take_result(struct job *j)
{
    struct work_queue *q = j->queue;
    for (size_t i = 0; i < j->count; i++) (j->result == SKY_CONSUMED ? queue_finish : count_failure)(q, j->items[i]);
    if (j->result != SKY_CONSUMED) timer_start(tasks_of(q->consumer), &q->resume, j->suspend_ms);
}

static void on_ended(struct job *j)
{
    struct work_queue *q = j->queue;
    q->running = false;
    if (!j->skipped && !q->dropped) take_result(j);
    if (q->dropped) queue_release(q);
    else if (q->releasing) queue_drop(q);
    else order_kick(q);
    job_free(j);
}

void order_kick(struct work_queue *q)
{
    struct held *items[1024];
    size_t count = 0, batch = (size_t)q->consumer->options.batch;
    if (q->dropped || q->running || q->resume.armed || q->consumer->stopping) return;
    if (needs_locks(q->consumer) && !holds_lock(q)) return;
    for (struct held *h; count < batch && (h = held_at(&q->held, count));) {
        if (h->going_back) return; /* goes on when the broker has answered */
        items[count++] = h;
    }
    if (!count) return;
    q->running = true;
    job_run(q, items, count, on_ended);
}
