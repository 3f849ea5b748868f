#include "broker/hold/hold.h"

#include "base/buf.h"

#include <assert.h>
#include <stdlib.h>

enum { TOPIC_MAX = 256 };

struct hold_queue {
    struct list waiters;
    struct list_node in_idle;
    size_t key_bytes;
    char key[];
};

struct hold_topic {
    struct map *table;           /* hold.topics or hold.watched_queues */
    struct slice name;           /* its key there; behind it */
    struct list watches;
};

/* topic | 0 | queue id: on the stack, as arrivals look one up for every queue that got messages. */
static struct slice make_key(char key[static TOPIC_MAX + 5], struct slice topic, int32_t queue_id)
{
    assert(topic.n <= TOPIC_MAX);
    memcpy(key, topic.p, topic.n);
    key[topic.n] = 0;
    memcpy(key + topic.n + 1, &queue_id, sizeof queue_id);
    return slice_of(key, topic.n + 1 + sizeof queue_id);
}

void hold_init(struct hold *h, struct tasks *tasks)
{
    *h = (struct hold){.tasks = tasks, .queues = MAP_EMPTY, .topics = MAP_EMPTY};
    list_init(&h->parked);
    list_init(&h->idle);
}

static void end_idling(struct hold *h, struct hold_queue *q)
{
    list_remove(&q->in_idle);
    h->idle_count--;
}

static void trim_idle(struct hold *h, size_t most)
{
    while (h->idle_count > most) {
        struct hold_queue *q = LIST_OWNER(list_first(&h->idle), struct hold_queue, in_idle);
        end_idling(h, q);
        free(map_remove(&h->queues, slice_of(q->key, q->key_bytes)));
    }
}

static void leave(struct waiter *w)
{
    struct hold *h = w->hold;
    struct hold_queue *q = w->queue;
    list_remove(&w->node);
    timer_stop(h->tasks, &w->timer);
    w->hold = NULL;
    w->queue = NULL;
    if (!q) return;
    h->waiting--;
    if (!list_empty(&q->waiters)) return;
    list_add(&h->idle, &q->in_idle);
    h->idle_count++;
    trim_idle(h, HOLD_IDLE_QUEUES_MAX);
}

void hold_wake(struct waiter *w, enum wake_reason reason)
{
    leave(w);
    w->wake(w, reason);
}

static void on_timeout(void *ctx) { hold_wake(ctx, WAKE_TIMEOUT); }

static void begin(struct hold *h, struct waiter *w, struct hold_queue *q, int64_t deadline_ms)
{
    if (h->holds_nothing) deadline_ms = tasks_mono_ms(h->tasks);
    w->hold = h;
    w->queue = q;
    w->deadline_ms = deadline_ms;
    list_add(q ? &q->waiters : &h->parked, &w->node);
    timer_init(&w->timer, on_timeout, w);
    timer_start(h->tasks, &w->timer, deadline_ms - tasks_mono_ms(h->tasks));
}

void hold_park(struct hold *h, struct waiter *w, int64_t deadline_ms) { begin(h, w, NULL, deadline_ms); }

void hold_wait(struct hold *h, struct waiter *w, struct slice topic, int32_t queue_id, int64_t past, int64_t deadline_ms)
{
    char key[TOPIC_MAX + 5];
    struct slice k = make_key(key, topic, queue_id);
    struct hold_queue *q = map_get(&h->queues, k);
    if (!q) {
        q = must_zero(sizeof *q + k.n);
        list_init(&q->waiters);
        list_node_init(&q->in_idle);
        memcpy(q->key, k.p, k.n);
        q->key_bytes = k.n;
        map_put(&h->queues, k, q);
    } else if (list_empty(&q->waiters)) {
        end_idling(h, q);
    }
    w->past = past;
    begin(h, w, q, deadline_ms);
    h->waiting++;
}

void hold_cancel(struct waiter *w)
{
    if (w->hold) leave(w);
}

/* Waking may put the same request to wait again, and may end the queue's entry; so the waiters to wake are taken out first. */
static void wake_all(struct hold_queue *q, int64_t end, enum wake_reason reason)
{
    size_t count = 0;
    LIST_EACH(&q->waiters, node) count += LIST_OWNER(node, struct waiter, node)->past < end;
    if (!count) return;
    struct waiter *few[16];
    struct waiter **woken = count <= 16 ? few : must_alloc(count * sizeof(struct waiter *));
    size_t n = 0;
    struct list_node *node = q->waiters.head.next;
    while (n < count) {
        struct waiter *w = LIST_OWNER(node, struct waiter, node);
        node = node->next;
        if (w->past < end) woken[n++] = w;
    }
    for (size_t i = 0; i < n; i++) leave(woken[i]);
    for (size_t i = 0; i < n; i++) woken[i]->wake(woken[i], reason);
    if (woken != few) free(woken);
}

/* --- watching --- */

static void add_watch(struct map *table, struct watch *w, struct slice key)
{
    struct hold_topic *t = map_get(table, key);
    if (!t) {
        t = must_zero(sizeof *t + key.n);
        memcpy(t + 1, key.p, key.n);
        t->table = table;
        t->name = slice_of(t + 1, key.n);
        list_init(&t->watches);
        map_put(table, key, t);
    }
    w->topic = t;
    list_add(&t->watches, &w->node);
}

void hold_watch(struct hold *h, struct watch *w, struct slice topic) { add_watch(&h->topics, w, topic); }

void hold_watch_queue(struct hold *h, struct watch *w, struct slice topic, int32_t queue_id)
{
    char key[TOPIC_MAX + 5];
    add_watch(&h->watched_queues, w, make_key(key, topic, queue_id));
}

void hold_unwatch(struct hold *h, struct watch *w)
{
    struct hold_topic *t = w->topic;
    if (!t) return;
    assert(t->table == &h->topics || t->table == &h->watched_queues);
    w->topic = NULL;
    list_remove(&w->node);
    if (!list_empty(&t->watches)) return;
    map_remove(t->table, t->name);
    free(t);
}

static void tell_arrived(struct hold_topic *t, int32_t queue_id, int64_t end)
{
    if (!t) return;
    LIST_EACH(&t->watches, node) {
        struct watch *w = LIST_OWNER(node, struct watch, node);
        w->arrived(w, queue_id, end);
    }
}

static void tell_gone(struct hold_topic *t)
{
    if (!t) return;
    LIST_EACH(&t->watches, node) {
        struct watch *w = LIST_OWNER(node, struct watch, node);
        w->gone(w);
    }
}

static void wake_queue(struct hold *h, struct slice topic, int32_t queue_id, int64_t end)
{
    if (!h->waiting) return;
    char key[TOPIC_MAX + 5];
    struct hold_queue *q = map_get(&h->queues, make_key(key, topic, queue_id));
    if (q) wake_all(q, end, WAKE_ARRIVED);
}

void hold_arrived(struct hold *h, struct slice topic, int32_t queue_id, int64_t end)
{
    char key[TOPIC_MAX + 5];
    wake_queue(h, topic, queue_id, end);
    if (h->watched_queues.count)
        tell_arrived(map_get(&h->watched_queues, make_key(key, topic, queue_id)), queue_id, end);
    if (h->topics.count) tell_arrived(map_get(&h->topics, topic), queue_id, end);
}

static bool is_key_of(struct slice key, struct slice topic)
{
    return key.n == topic.n + 1 + sizeof(int32_t) && slice_starts(key, topic);
}

/* Walks a table that the woken may add to, and starts again only if its entries have moved. */
static struct map_entry *next_entry(const struct map *table, size_t *at, size_t *moves)
{
    if (*moves != table->moves) *at = 0;
    *moves = table->moves;
    return map_next(table, at);
}

void hold_drop_topic(struct hold *h, struct slice topic)
{
    struct map_entry *e;
    tell_gone(map_get(&h->topics, topic));
    for (size_t at = 0, moves = 0; (e = next_entry(&h->watched_queues, &at, &moves));)
        if (is_key_of(e->key, topic)) tell_gone(e->value);
    for (size_t at = 0, moves = 0; (e = next_entry(&h->queues, &at, &moves));)
        if (is_key_of(e->key, topic)) wake_all(e->value, INT64_MAX, WAKE_DROPPED);
}

static void end_waits(struct hold *h, struct list *waiters, hold_selector *ends, void *ctx)
{
    LIST_EACH(waiters, node) {
        struct waiter *w = LIST_OWNER(node, struct waiter, node);
        if (!ends || (w->principal && ends(ctx, w->principal))) timer_start(h->tasks, &w->timer, 0);
    }
}

void hold_end_waits_if(struct hold *h, hold_selector *ends, void *ctx)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&h->queues, &at));)
        end_waits(h, &((struct hold_queue *)e->value)->waiters, ends, ctx);
    end_waits(h, &h->parked, ends, ctx);
}

void hold_end_waits(struct hold *h) { hold_end_waits_if(h, NULL, NULL); }

void hold_done(struct hold *h)
{
    struct map_entry *e;
    for (size_t at = 0, moves = 0; (e = next_entry(&h->queues, &at, &moves));)
        wake_all(e->value, INT64_MAX, WAKE_DROPPED);
    while (!list_empty(&h->parked)) hold_wake(LIST_OWNER(list_first(&h->parked), struct waiter, node), WAKE_DROPPED);
    trim_idle(h, 0);
    map_done(&h->queues);
    map_done(&h->topics);
    map_done(&h->watched_queues);
}
