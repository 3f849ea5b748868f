#include "broker/delay/timed_state.h"

#include "base/log.h"
#include "broker/breaks/breaks.h"
#include "broker/delay/wheel.h"
#include "broker/disk/tier_reads.h"
#include "broker/intake/due.h"
#include "broker/intake/late.h"
#include "broker/replicated/replicated.h"
#include "broker/write_gate.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/stored/timer_order.h"
#include "store/try_read.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { RETRY_MS = 100, TAKE_AGAIN_MS = 1000, READS_MAX = 3 };

/* --- slots --- */

void timed_slot_free(struct timed_slot *s)
{
    buf_done(&s->units);
    map_done_with(&s->deleted, free);
    free(s);
}

static struct timer_unit unit_at(const struct timed_slot *s, size_t i)
{
    struct timer_unit u;
    memcpy(&u, s->units.p + i * sizeof u, sizeof u);
    return u;
}

static size_t unit_count(const struct timed_slot *s) { return s->units.n / sizeof(struct timer_unit); }

static void recount_deletes(struct timed *t, struct timed_slot *s);

static void slot_may_end(struct timed_slot *s)
{
    struct timed *t = s->timed;
    if (!s->all_sent || s->outstanding) return;
    recount_deletes(t, s);
    timers_clear(t->timers, s->slot_ms, false);
    list_remove(&s->node);
    timed_slot_free(s);
    timed_changed(t);
}

/* --- on their way --- */

static void tell_refused(struct timed *t, err_t e)
{
    if (t->refused_mono_ms < 0) {
        t->refused_mono_ms = tasks_mono_ms(t->broker->tasks);
        log_warn("timer.refused error=\"%s\" text=\"delivery of timer messages is paused until the "
                 "store accepts writes\"", err_text(e));
    }
    err_free(e);
}

static void tell_taken(struct timed *t)
{
    if (t->refused_mono_ms < 0) return;
    log_info("timer.resumed after_ms=%" PRId64, tasks_mono_ms(t->broker->tasks) - t->refused_mono_ms);
    t->refused_mono_ms = -1;
}

static void wait_to_retry(struct timed *t, struct timed_delivery *d)
{
    list_add(&t->retries, &d->node);
    t->retry_mono_ms = tasks_mono_ms(t->broker->tasks) + RETRY_MS;
    timed_wake(t, RETRY_MS);
}

/* The message is where it belongs, or never will be. */
static void delivery_end(struct timed_delivery *d)
{
    struct timed_slot *s = d->slot;
    if (!s) {
        list_remove(&d->in_order);
        timed_changed(d->timed);
    } else {
        s->outstanding--;
        slot_may_end(s);
    }
    free(d);
}

static void delivered(void *ctx, err_t e)
{
    struct timed_delivery *d = ctx;
    struct timed *t = d->timed;
    t->on_their_way--;
    if (err_code(e) == ERR_FLUSH_DISK_TIMEOUT) {   /* stored; flush() waits for the disk */
        err_free(e);
        e = NULL;
    }
    if (e) {
        tell_refused(t, e);
        t->rolled_to = 0;   /* its offset is given to another one; it will have a new one */
        wait_to_retry(t, d);
        return;
    }
    if (d->log_end > t->delivered_log) t->delivered_log = d->log_end;
    delivery_end(d);
    if (!t->go.armed) timed_wake(t, 0);
}

/* --- one message --- */

static bool is_wheel_time(struct slice name)
{
    return slice_eq(name, SLICE("TIMER_ENQUEUE_MS")) || slice_eq(name, SLICE("TIMER_DEQUEUE_MS"));
}

static bool is_replaced_by_roll(struct slice name)
{
    return is_wheel_time(name) || slice_eq(name, SLICE("TIMER_ROLL_TIMES"));
}

/* When it was enqueued, and when it left; what an earlier roll said of that is replaced. Without room for them it goes as it is. */
static struct slice with_times(struct timed *t, struct slice properties, const struct timer_unit *u)
{
    struct buf *text = &t->broker->scratch;
    int32_t rolls = 0;
    bool counts = u->flags & TIMER_ROLLS;
    buf_clear(text);
    properties_put_except(text, properties, counts ? is_replaced_by_roll : is_wheel_time);
    if (counts) slice_to_i32(properties_get(properties, SLICE("TIMER_ROLL_TIMES")), &rolls);
    if (counts) properties_put_number(text, SLICE("TIMER_ROLL_TIMES"), rolls < INT32_MAX ? rolls + 1 : rolls);
    properties_put_number(text, SLICE("TIMER_ENQUEUE_MS"), u->added_ms);
    properties_put_number(text, SLICE("TIMER_DEQUEUE_MS"), tasks_wall_ms(t->broker->tasks));
    return record_property_bytes(buf_slice(text)) <= RECORD_PROPERTIES_MAX ? buf_slice(text) : properties;
}

/* What a unit names may be another record: the log may have lost its end since. */
static const char *check_time(const struct timed *t, const struct timer_unit *u, const struct message *m)
{
    int64_t out_ms;
    if (!slice_to_i64(properties_get(m->properties, SLICE("TIMER_OUT_MS")), &out_ms) || out_ms < 0)
        return "the message has no valid TIMER_OUT_MS property";
    if (u->added_ms == INT64_MAX || u->flags & TIMER_ROLLS) return NULL;
    return timed_full_tick(t, out_ms) <= timer_unit_time_ms(u) ? NULL
        : "the message's delivery time does not match its timer log entry";
}

/* The message that goes out; why there is none. */
static const char *make_message(struct timed *t, const struct timer_unit *u, struct slice record, struct message *out)
{
    const char *why = intake_due(t->broker, record, SLICE(TIMER_TOPIC), DUE_ANY_OFFSET, out);
    if (!why) why = check_time(t, u, out);
    if (why) return why;
    out->properties = with_times(t, out->properties, u);
    if (u->flags & TIMER_ROLLS) {
        struct message stored;
        if (record_read(record, &stored) == RECORD_WHOLE) out->prepared_offset = timer_order(&stored);
        out->topic = SLICE(TIMER_TOPIC);
        out->queue_id = 0;
        out->batch_topic = false;
    }
    return NULL;
}

static void count_out(struct timed_delivery *d, struct slice topic)
{
    if (d->unit.added_ms != INT64_MAX && !d->counted)
        timer_metrics_add(feature_wheel(d->timed->broker)->metrics, topic, -1);
    d->counted = true;
}

static void tell_lost(const struct timer_unit *u, const char *why)
{
    log_error("timer.not_delivered log_offset=%" PRId64 " text=\"%s\"", u->log_offset, why);
}

/* An earlier run rolled a skipped message if it was not due yet. */
static bool has_rolled_as_skipped(struct timed *t, const struct timed_delivery *d, struct slice record)
{
    struct timer_unit u = d->unit;
    struct message m;
    if (d->slot || u.flags & TIMER_ROLLS || !skipped_has_any(&t->skipped)) return false;
    u.flags |= TIMER_ROLLS;
    return !make_message(t, &u, record, &m) && came_take(t->came, &m, u.log_offset);
}

/* Hands d over to the store. Takes d. */
static void send(struct timed *t, struct timed_delivery *d, struct slice record)
{
    struct broker *b = t->broker;
    struct message m;
    struct appended appended;
    if (timed_has_moved(b, record) || has_rolled_as_skipped(t, d, record)) {
        t->messages++;
        delivery_end(d);
        return;
    }
    const char *why = make_message(t, &d->unit, record, &m);
    struct slice topic = why ? (struct slice){NULL, 0} : properties_get(m.properties, SLICE("REAL_TOPIC"));
    if (!why && (came_take(t->came, &m, d->unit.log_offset) || breaks_drop_delayed(b, record))) {
        t->messages++;
        count_out(d, topic);
        delivery_end(d);
        return;
    }
    err_t e = why ? NULL : intake_append_late(b, &m, delivered, d, &appended);
    if (why || err_code(e) == ERR_MESSAGE_ILLEGAL) {
        tell_lost(&d->unit, why ? why : err_text(e));
        err_free(e);
        delivery_end(d);
        return;
    }
    if (e) {
        tell_refused(t, e);
        wait_to_retry(t, d);
        return;
    }
    tell_taken(t);
    d->log_end = appended.log_offset + appended.size;
    t->on_their_way++;
    t->messages++;
    stats_add(&b->stats, STATS_TIMERS_OUT, b->cluster, 1);
    metric_count(&b->metrics, METRIC_TIMER_DEQUEUES, 1, LABELS(topic, SLICE("local"), SLICE("disk")));
    t->bytes += (size_t)appended.size;
    if (d->unit.flags & TIMER_ROLLS) t->rolled_to = appended.queue_offset + 1;
    count_out(d, topic);
}

/* False: not in memory. Gone for good: record->bytes is empty. */
static MUST_CHECK bool get_record(struct timed *t, const struct timer_unit *u, struct pinned *record)
{
    return store_try_record_at(t->broker->store, u->log_offset, record);
}

static struct timed_delivery *delivery_new(struct timed *t, struct timed_slot *s, const struct timer_unit *u)
{
    struct timed_delivery *d = must_zero(sizeof *d);
    d->timed = t;
    d->slot = s;
    d->unit = *u;
    if (s) s->outstanding++;
    return d;
}

void timed_deliver_now(struct timed *t, const struct timer_unit *u, int64_t queue_offset)
{
    struct pinned record;
    struct timed_delivery *d = delivery_new(t, NULL, u);
    d->queue_offset = queue_offset;
    d->log_from = timed_log_from(t);
    list_add(&t->immediate, &d->in_order);
    if (!get_record(t, u, &record)) {   /* it was there a moment ago */
        wait_to_retry(t, d);
        return;
    }
    send(t, d, record.bytes);
    if (record.bytes.n) pin_release(&record);
}

static void wait_for_disk(struct timed *t)
{
    t->dequeue_fetches = FETCH_RUNS;
    t->dequeue_losses = skipped_count_losses(t->broker);
    t->dequeue_fetch.tier_timeout_ms = TIER_WAIT_REQUEST_MS;
    disk_wait(t->broker, &t->dequeue_fetch);
}

void timed_dequeue_fetched(struct disk_wait *w, bool stopping)
{
    struct timed *t = LIST_OWNER(w, struct timed, dequeue_fetch);
    t->dequeue_fetches = FETCH_NONE;
    if (!stopping && tier_read_has_failed(t->broker)) t->tier_fails = true;
    if (!stopping && skipped_met_loss(t->broker, t->dequeue_losses)) {
        t->has_lost_object = true;
        log_error("delay.object_lost topic=" TIMER_TOPIC " text=\"timers wait for the object that "
                  "tier.object_corrupt names, and later ones go on; put it back\"");
    }
    if (!stopping) timed_wake(t, 0);
}

void timed_retry(struct timed *t)
{
    if (list_empty(&t->retries) || t->dequeue_fetches == FETCH_RUNS || tasks_mono_ms(t->broker->tasks) < t->retry_mono_ms) return;
    struct list waiting;
    list_move(&t->retries, &waiting);
    bool goes_on = true;
    LIST_EACH(&waiting, node) {
        struct timed_delivery *d = LIST_OWNER(node, struct timed_delivery, node);
        struct pinned record;
        list_remove(node);
        goes_on = goes_on && list_empty(&t->retries) && !timed_slice_is_used_up(t);
        bool there = goes_on && get_record(t, &d->unit, &record);
        if (there) send(t, d, record.bytes);
        else list_add(&t->retries, &d->node);
        if (there && record.bytes.n) pin_release(&record);
        if (goes_on && !there) wait_for_disk(t);
    }
}

/* --- a slot --- */

/* What one of the messages that take others back says. */
struct deletion {
    int64_t order;   /* the highest timer_order() of the recalls with this key */
    bool used;
    char topic[];
};

static struct deletion *deletion_new(struct slice topic)
{
    struct deletion *d = must_zero(sizeof *d + topic.n + 1);
    if (topic.n) memcpy(d->topic, topic.p, topic.n);
    return d;
}

/* A key counts only within its topic. No topic's name contains a zero byte. */
static struct buf deletion_key(struct slice topic, struct slice key)
{
    struct buf text = BUF_EMPTY;
    buf_put_slice(&text, topic);
    buf_put_u8(&text, 0);
    buf_put_slice(&text, key);
    return text;
}

static void note_recall(struct timed_slot *s, const struct message *m)
{
    struct slice topic = properties_get(m->properties, SLICE("REAL_TOPIC"));
    struct buf key = deletion_key(topic, properties_get(m->properties, SLICE("TIMER_DEL_UNIQKEY")));
    struct deletion *d = map_get(&s->deleted, buf_slice(&key));
    if (!d) {
        d = deletion_new(topic);
        map_put(&s->deleted, buf_slice(&key), d);
    }
    if (timer_order(m) > d->order) d->order = timer_order(m);
    buf_done(&key);
}

/* Messages that take others back. False: one is not in memory. */
static MUST_CHECK bool collect_deletes(struct timed *t, struct timed_slot *s)
{
    for (; s->deletes_done < unit_count(s); s->deletes_done++) {
        struct timer_unit u = unit_at(s, s->deletes_done);
        struct pinned record;
        struct message m;
        if (!(u.flags & TIMER_DELETES) || u.flags & TIMER_ROLLS) continue;
        if (!get_record(t, &u, &record)) return false;
        bool is_read = record.bytes.n && record_read(record.bytes, &m) == RECORD_WHOLE;
        if (is_read && slice_eq(m.topic, SLICE(TIMER_TOPIC)) && copy_is_recall(&m)) note_recall(s, &m);
        if (record.bytes.n) pin_release(&record);
    }
    return true;
}

/* Returns whether a later recall has this key, and marks it as used. */
static bool takes_back(struct timed_slot *s, struct slice key, struct slice topic, const struct message *m)
{
    struct buf of_topic = deletion_key(topic, key);
    struct deletion *d = map_get(&s->deleted, buf_slice(&of_topic));
    buf_done(&of_topic);
    if (!d || d->order <= timer_order(m)) return false;
    d->used = true;
    return true;
}

/* By its unique key, or by topic and unique key: which of them is configured where it was recalled. */
static bool is_deleted(struct timed_slot *s, struct slice record)
{
    struct message m;
    if (!s->deleted.count || !record.n || record_read(record, &m) != RECORD_WHOLE) return false;
    struct slice topic = properties_get(m.properties, SLICE("REAL_TOPIC")), unique = properties_get(m.properties, SLICE("UNIQ_KEY"));
    if (!unique.n) return false;
    struct buf key = BUF_EMPTY;
    buf_put_slice(&key, topic);
    buf_put_u8(&key, '+');
    buf_put_slice(&key, unique);
    bool deleted = takes_back(s, unique, topic, &m) || takes_back(s, buf_slice(&key), topic, &m);
    buf_done(&key);
    return deleted;
}

/* One that took nothing back was counted for a message that there is not. */
static void recount_deletes(struct timed *t, struct timed_slot *s)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->deleted, &at));) {
        const struct deletion *d = e->value;
        if (!d->used) timer_metrics_add(feature_wheel(t->broker)->metrics, slice_text(d->topic), 1);
    }
}

/* Returns whether the last read needs a failing tier, and need not be waited for. */
static bool skips_tier(struct timed *t)
{
    if (!t->tier_fails || t->parked_count >= TIMED_PARKED_MAX || !store_miss_is_in_tier(t->broker->store)) return false;
    store_forget_cold(t->broker->store);
    return true;
}

/* One lost object must not keep the messages of the others, so a failed one goes to the end. */
static void parked_fetched(struct disk_wait *w, bool stopping)
{
    struct timed *t = LIST_OWNER(w, struct timed, parked_fetch);
    t->parked_fetches = FETCH_NONE;
    if (stopping) return;
    if (tier_read_has_failed(t->broker)) {
        struct list_node *first = list_first(&t->parked);
        list_remove(first);
        list_add(&t->parked, first);
    }
    timed_wake(t, 0);
}

void timed_retry_parked(struct timed *t)
{
    while (t->parked_count && t->parked_fetches == FETCH_NONE && list_empty(&t->retries) && !timed_slice_is_used_up(t)) {
        struct timed_delivery *d = LIST_OWNER(list_first(&t->parked), struct timed_delivery, node);
        struct pinned record;
        if (!collect_deletes(t, d->slot) || !get_record(t, &d->unit, &record)) {
            t->parked_fetches = FETCH_RUNS;
            t->parked_fetch.go_on = parked_fetched;
            disk_wait(t->broker, &t->parked_fetch);
            return;
        }
        list_remove(&d->node);
        t->tier_fails = --t->parked_count > 0;
        t->has_lost_object &= t->tier_fails;
        if (d->unit.flags & TIMER_ROLLS || !is_deleted(d->slot, record.bytes)) send(t, d, record.bytes);
        else delivery_end(d);
        if (record.bytes.n) pin_release(&record);
    }
}

/* False: it cannot go on now. */
static bool send_slot(struct timed *t, struct timed_slot *s)
{
    if (!collect_deletes(t, s) && !skips_tier(t)) {
        wait_for_disk(t);
        return false;
    }
    for (; s->sent < unit_count(s); s->sent++) {
        struct timer_unit u = unit_at(s, unit_count(s) - 1 - s->sent);
        struct pinned record;
        if (u.flags & TIMER_DELETES && !(u.flags & TIMER_ROLLS)) continue;
        if (timed_slice_is_used_up(t) || !list_empty(&t->retries)) return false;
        if (!collect_deletes(t, s) || !get_record(t, &u, &record)) {
            /* A message and its recall meet in their last slot, so only a lost object lets them roll late. */
            if ((!(u.flags & TIMER_ROLLS) || t->has_lost_object) && skips_tier(t)) {
                list_add(&t->parked, &delivery_new(t, s, &u)->node);
                t->parked_count++;
                t->messages++;
                continue;
            }
            wait_for_disk(t);
            return false;
        }
        if (u.flags & TIMER_ROLLS || !is_deleted(s, record.bytes)) send(t, delivery_new(t, s, &u), record.bytes);
        if (record.bytes.n) pin_release(&record);
    }
    s->all_sent = true;
    slot_may_end(s);
    return true;
}

/* --- taking slots --- */

/* The wheel becomes the earlier one of its own rebuild, unless it was still being rebuilt. */
static void restart_from_ranges(struct timed *t)
{
    if (!timed_is_rebuilding(t)) {
        timer_ranges_done(&t->inherited);
        t->inherited = t->waiting;
        t->waiting = (struct timer_ranges){0};
        t->rebuild_until = t->next;
        t->lost_before_ms = t->read_ms;
    }
    timer_ranges_done(&t->waiting);
}

void timed_begin_again(struct timed *t, err_t why)
{
    log_error("timer.wheel_lost error=\"%s\" text=\"rebuilding the timer wheel from the timer "
              "topic; check the disk\"", err_text(why));
    err_free(why);
    timers_reset(t->timers);
    if (!t->flushing) t->prepared_log = -1;
    if (replicated_is_on(t->broker)) restart_from_ranges(t);
    else t->lost_before_ms = t->read_ms;
    t->next = 0;
    skipped_clear(&t->skipped);
    rolled_done(&t->rolled);
    t->known_until = store_max_offset(t->broker->store, SLICE(TIMER_TOPIC), 0);
    t->lost = !replicated_is_on(t->broker);
    timed_changed(t);
}

void timed_taken(struct timers_take *take, err_t e)
{
    struct timed *t = LIST_OWNER(take, struct timed, take);
    struct timed_slot *s = t->taking;
    t->taking = NULL;
    if (!e) {
        s->units = take->units;
        take->units = BUF_EMPTY;
        t->reads_failed = 0;
        t->take_again_mono_ms = -1;
    } else {
        buf_done(&take->units);
        list_remove(&s->node);
        timers_clear(t->timers, s->slot_ms, true);
        if (s->slot_ms < t->read_ms) t->read_ms = s->slot_ms;
        timed_slot_free(s);
        if (err_code(e) != ERR_CORRUPT && ++t->reads_failed < READS_MAX) {
            err_drop(e, "the read of the timer wheel slot is retried");
            t->take_again_mono_ms = tasks_mono_ms(t->broker->tasks) + TAKE_AGAIN_MS;
        } else {
            t->reads_failed = 0;
            t->take_again_mono_ms = -1;
            timed_begin_again(t, e);
        }
    }
    timed_wake(t, 0);
}

static void take_slot(struct timed *t, int64_t slot_ms)
{
    struct timed_slot *s = must_zero(sizeof *s);
    s->timed = t;
    s->slot_ms = slot_ms;
    s->log_from = timed_log_from(t);
    s->deleted = MAP_EMPTY;
    list_add(&t->slots, &s->node);
    t->taking = s;
    t->take.units = BUF_EMPTY;
    t->read_ms = slot_ms + t->tick_ms;
    timers_take(t->timers, slot_ms, &t->take);
}

/* What an earlier run left, and what comes by again, may take back what is due: it is in the wheel first. */
static bool may_take(const struct timed *t)
{
    if (t->taking || t->dequeue_fetches == FETCH_RUNS || !list_empty(&t->retries) || timed_slice_is_used_up(t)) return false;
    if (t->take_again_mono_ms >= 0 && tasks_mono_ms(t->broker->tasks) < t->take_again_mono_ms) return false;
    return !timed_is_behind(t) && !t->is_moving;
}

void timed_dequeue(struct timed *t)
{
    while (may_take(t)) {
        struct timed_slot *last = list_empty(&t->slots) ? NULL : LIST_OWNER(t->slots.head.prev, struct timed_slot, node);
        if (last && !last->all_sent) {
            if (!send_slot(t, last)) return;
            continue;
        }
        int64_t now_tick = timed_full_tick(t, tasks_wall_ms(t->broker->tasks));
        int64_t slot_ms = timers_next(t->timers, t->read_ms, now_tick);
        if (slot_ms < 0) {
            if (now_tick > t->read_ms) t->read_ms = now_tick;
            return;
        }
        take_slot(t, slot_ms);
    }
}
