#include "broker/delay/timed_state.h"
#include "broker/delay/wheel.h"
#include "broker/replicated/replicated.h"

#include "base/clamped.h"
#include "base/log.h"
#include "codec/bytes/java_hash.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "store/tiered_waiting.h"
#include "store/try_read.h"

#include <inttypes.h>

enum { ENTRIES_AT_ONCE = 64 };

/* What a message of the timer topic says of itself. */
struct timed_message {
    struct slice real_topic;
    int64_t out_ms, born_ms, store_ms;
    bool deletes;
};

static const char *read_message(struct slice record, int64_t queue_offset, struct timed_message *out)
{
    struct message m;
    if (record_read(record, &m) != RECORD_WHOLE)
        return "the message's commit log record is corrupt";
    if (!slice_eq(m.topic, SLICE(TIMER_TOPIC)) || m.queue_offset != queue_offset)
        return "the message's queue entry points to a different commit log record";
    out->real_topic = properties_get(m.properties, SLICE("REAL_TOPIC"));
    out->deletes = properties_get(m.properties, SLICE("TIMER_DEL_UNIQKEY")).n;
    out->born_ms = m.born_ms;
    out->store_ms = m.store_ms;
    if (!slice_to_i64(properties_get(m.properties, SLICE("TIMER_OUT_MS")), &out->out_ms)
        || out->out_ms < 0)
        return "the message has no valid TIMER_OUT_MS property";
    return NULL;
}

/* Far ahead is where the wheel does not reach: there it comes by again. Facts: docs/internals/protocol/store.md 9, roll. */
static int64_t slot_for(const struct timed *t, int64_t out_ms, int64_t now_tick, int32_t *flags)
{
    int64_t window_ms = t->roll_ticks * t->tick_ms, over_ms = out_ms - now_tick - window_ms;
    if (over_ms < 0) return timed_full_tick(t, out_ms);
    *flags |= TIMER_ROLLS;
    return now_tick + (over_ms < t->roll_ticks / 3 * t->tick_ms ? t->roll_ticks / 2 * t->tick_ms : window_ms);
}

static void put_in_wheel(struct timed *t, const struct timed_message *m, const struct store_entry *entry, int64_t now_tick)
{
    int32_t flags = TIMER_NORMAL | (m->deletes ? TIMER_DELETES : 0);
    int64_t slot_ms = slot_for(t, m->out_ms, now_tick, &flags), added_ms = slot_ms < now_tick ? slot_ms : now_tick;
    struct timer_unit u = {
        .flags = flags, .added_ms = added_ms, .delay_ms = (int32_t)(slot_ms - added_ms), .log_offset = entry->log_offset, .size = entry->size,
        .topic_hash = java_hash(m->real_topic),
    };
    while (!timers_add(t->timers, &u)) u.delay_ms += (int32_t)t->tick_ms;   /* the slot is taken, or holds what is long due: a tick later, then */
    /* The next leader expects the message in slot_ms, so no progress is replicated before the later slot is done. */
    int64_t done_ms = timer_unit_time_ms(&u) + t->tick_ms;
    if (slot_ms < t->set_back_from_ms && t->set_back_from_ms < done_ms) t->set_back_from_ms = done_ms;
    if (replicated_is_on(t->broker))
        timer_ranges_add(&t->waiting, entry->queue_offset, entry->queue_offset + 1,
                         timer_unit_time_ms(&u));
    timer_metrics_add(feature_wheel(t->broker)->metrics, m->real_topic, m->deletes ? -1 : 1);
    stats_add(&t->broker->stats, STATS_TIMERS_IN, t->broker->cluster, 1);
    metric_count(&t->broker->metrics, METRIC_TIMER_ENQUEUES, 1, LABELS(m->real_topic, SLICE("local"), SLICE("disk")));
}

/* Returns the message's slot as of its store time, which is the same on every broker. */
static int64_t stored_slot(const struct timed *t, const struct timed_message *m, int32_t *flags)
{
    return slot_for(t, m->out_ms, timed_full_tick(t, m->store_ms), flags);
}

/* Outside a failover group a message rolls at a time that only its wheel knew. */
static bool knows_slots(const struct timed *t)
{
    return replicated_is_on(t->broker) && !timer_ranges_are_foreign(&t->inherited);
}

/* It was delivered before wheel and log were lost. */
static bool was_delivered(const struct timed *t, const struct timed_message *m,
                          int64_t queue_offset)
{
    int32_t flags = 0;
    int64_t done_ms = knows_slots(t) ? stored_slot(t, m, &flags) : m->out_ms;
    if (queue_offset < t->rebuild_until) return done_ms < t->lost_before_ms;
    return t->lost && timed_full_tick(t, m->out_ms) < t->lost_before_ms;
}

static void count_wait(struct broker *b, const struct timed_message *m)
{
    int64_t seconds = clamped_minus(m->out_ms, m->born_ms) / 1000;   /* whole ones, as the original counts */
    if (seconds < 0 || seconds > INT32_MAX) seconds = seconds < 0 ? 0 : INT32_MAX;   /* what a client says when it was born may be anything */
    metric_observe(&b->metrics, METRIC_DELAY_LATENCY, seconds * 1000000, LABELS(m->real_topic, SLICE("local"), SLICE("disk")));
}

/* As long as its slot was not taken it goes there, also when it is due already: what takes it back may be there, too. */
static void place(struct timed *t, const struct timed_message *m, const struct store_entry *entry)
{
    int64_t now_tick = timed_full_tick(t, tasks_wall_ms(t->broker->tasks));
    if (entry->queue_offset < t->known_until &&
        (timers_has(t->timers, entry->log_offset) || was_delivered(t, m, entry->queue_offset)))
        return;
    count_wait(t->broker, m);
    bool set_back = now_tick < t->read_ms && m->out_ms >= now_tick && m->out_ms < t->read_ms;   /* the clock */
    if (set_back && t->read_ms > t->set_back_from_ms) t->set_back_from_ms = t->read_ms;
    if (set_back) t->read_ms = timed_full_tick(t, m->out_ms);
    /* The next leader must come to the same slot, to know whether the message has rolled. */
    bool shared = replicated_is_on(t->broker);
    int32_t flags = TIMER_NORMAL;
    bool is_in_time = (shared ? stored_slot(t, m, &flags) : timed_full_tick(t, m->out_ms)) >= t->read_ms;
    if (is_in_time && entry->queue_offset < t->next) {
        flags |= TIMER_ROLLS;   /* It was skipped, and the wheel takes messages only in the queue's order. */
    } else if (is_in_time) {
        put_in_wheel(t, m, entry, shared ? timed_full_tick(t, m->store_ms) : now_tick);
        return;
    }
    if (m->deletes && !(flags & TIMER_ROLLS)) return;   /* too late */
    struct timer_unit u = {.flags = flags, .added_ms = INT64_MAX, .log_offset = entry->log_offset,
                           .size = entry->size};
    timed_deliver_now(t, &u, entry->queue_offset);
}

static bool is_rebuilt(const struct timed *t, int64_t queue_offset)
{
    return t->lost || (t->rebuild_until && queue_offset < t->known_until);
}

/* An ordinary failover does not search the timer topic: there only a copy starts the search. */
static bool may_have_hourly_copy(const struct timed *t, const struct timed_message *m, struct slice record, int64_t queue_offset)
{
    enum { HOUR_MS = 3600000 };
    struct message stored;
    if (!is_rebuilt(t, queue_offset) || clamped_minus(m->out_ms, m->store_ms) < HOUR_MS || was_delivered(t, m, queue_offset)) return false;
    if (!knows_slots(t)) return true;
    return record_read(record, &stored) == RECORD_WHOLE && properties_get(stored.properties, SLICE("TIMER_ROLL_LABEL")).n;
}

static bool may_have_rolled(const struct timed *t, const struct timed_message *m, int64_t queue_offset)
{
    int32_t flags = 0;
    if (!is_rebuilt(t, queue_offset) || knows_slots(t) || was_delivered(t, m, queue_offset)) return false;
    stored_slot(t, m, &flags);
    int64_t earliest_ms = timed_full_tick(t, m->store_ms) + t->roll_ticks / 2 * t->tick_ms;
    return flags & TIMER_ROLLS && earliest_ms <= tasks_wall_ms(t->broker->tasks);
}

static bool seeks_copies(const struct timed *t)
{
    return t->rolled.is_needed && t->rolled.next < t->known_until;
}

/* Continues the search for rolled copies. Returns false if it must wait for the disk. */
static MUST_CHECK bool seek_copies(struct timed *t)
{
    struct store *s = t->broker->store;
    for (int looks = 0; looks < TIMED_LOOKS && seeks_copies(t); looks++) {
        struct store_entry entry;
        struct pinned record;
        struct timed_message m;
        size_t n;
        if (!store_try_entries(s, SLICE(TIMER_TOPIC), 0, t->rolled.next, 1, &entry, &n)) return false;
        if (!n) {
            t->rolled.next = t->known_until;
            break;
        }
        if (!store_try_record_at(s, entry.log_offset, &record)) return false;
        t->rolled.next = entry.queue_offset + 1;
        if (!record.bytes.n) continue;
        if (!read_message(record.bytes, entry.queue_offset, &m) && m.out_ms >= t->lost_before_ms)
            rolled_note(&t->rolled, record.bytes);
        pin_release(&record);
    }
    return true;
}

/* TAKE_LATER: the search for rolled copies must come first. */
static MUST_CHECK enum take_result look_at(struct timed *t, const struct store_entry *entry)
{
    struct broker *b = t->broker;
    struct pinned record;
    struct timed_message m;
    if (!store_try_record_at(b->store, entry->log_offset, &record)) return TAKE_COLD;
    bool is_gone = !record.bytes.n;
    const char *why = is_gone ? "the message's commit log record is deleted or corrupt"
        : read_message(record.bytes, entry->queue_offset, &m);
    /* read again from the beginning: the oldest are gone, and were delivered */
    bool expired = is_gone && (t->lost || timed_is_rebuilding(t));
    if (why && !expired)
        log_error("timer.not_delivered queue_offset=%" PRId64 " log_offset=%" PRId64 " text=\"%s\"", entry->queue_offset, entry->log_offset, why);
    bool is_doubtful = !why && may_have_rolled(t, &m, entry->queue_offset);
    if (!why && !t->rolled.is_needed && (is_doubtful || may_have_hourly_copy(t, &m, record.bytes, entry->queue_offset)))
        t->rolled = (struct rolled){.is_needed = true, .next = entry->queue_offset + 1};
    if (!why && !seeks_copies(t) && !rolled_has_hourly_copy(&t->rolled, record.bytes) &&
        !(is_doubtful && rolled_take(&t->rolled, record.bytes)) && !timed_has_moved(b, record.bytes))
        place(t, &m, entry);
    pin_release(&record);
    return seeks_copies(t) ? TAKE_LATER : TAKE_DONE;
}

bool timed_is_behind(const struct timed *t)
{
    bool waits = t->next < t->known_until || t->next < t->rolled_to;
    return waits && !t->broker->cfg->store.timer_stop_enqueue && !t->withheld;
}

static void wait_for_disk(struct timed *t)
{
    t->enqueue_fetches = FETCH_RUNS;
    t->enqueue_losses = skipped_count_losses(t->broker);
    disk_wait(t->broker, &t->enqueue_fetch);
}

bool timed_enqueue_is_behind(const struct timed *t)
{
    return t->enqueue_fetches == FETCH_NONE && (seeks_copies(t) || t->next < store_max_offset(t->broker->store, SLICE(TIMER_TOPIC), 0));
}

static void note_progress(struct timed *t)
{
    timed_changed(t);
    if (t->next < t->known_until || skipped_has_any(&t->skipped)) return;
    if (t->lost) log_info("timer.read_again waiting=%" PRId64, timers_count(t->timers));
    t->lost = false;
    rolled_done(&t->rolled);
    timers_forget_known(t->timers);
}

static void passed(struct timed *t, int64_t next)
{
    if (next == t->next) return;
    t->next = next;
    note_progress(t);
}

static void fetched(struct disk_wait *w, bool stopping)
{
    struct timed *t = LIST_OWNER(w, struct timed, enqueue_fetch);
    t->enqueue_fetches = FETCH_NONE;
    if (stopping) return;
    timed_wake(t, 0);
    if (!skipped_met_loss(t->broker, t->enqueue_losses)) return;
    int64_t end = store_tiered_queue_end(t->broker->store, SLICE(TIMER_TOPIC), 0);
    if (!seeks_copies(t)) passed(t, skipped_add_tiered(&t->skipped, t->next));
    else if (t->rolled.next < end) t->rolled.next = end;   /* A copy that is not found comes twice. */
}

static enum take_result take_skipped(struct skipped *skipped, const struct store_entry *entry)
{
    struct timed *t = LIST_OWNER(skipped, struct timed, skipped);
    if (t->broker->cfg->store.timer_stop_enqueue || t->on_their_way >= TIMED_ON_THEIR_WAY_MAX || !list_empty(&t->retries)) return TAKE_LATER;
    timed_wake(t, 0);
    return look_at(t, entry);
}

static void end_skipped(struct skipped *skipped)
{
    note_progress(LIST_OWNER(skipped, struct timed, skipped));
}

void timed_enqueue_init(struct timed *t)
{
    t->enqueue_fetch.go_on = fetched;
    t->skipped = (struct skipped){.broker = t->broker, .topic = TIMER_TOPIC, .take = take_skipped, .emptied = end_skipped};
}

/* Returns the first queue offset from `next` on that an earlier leader may not have finished. */
static int64_t skip_finished(const struct timed *t, int64_t next)
{
    if (next >= t->rebuild_until || !replicated_is_on(t->broker)) return next;
    int64_t unfinished = timer_ranges_next(&t->inherited, next);
    return unfinished < t->rebuild_until ? unfinished : t->rebuild_until;
}

void timed_enqueue(struct timed *t)
{
    struct store_entry entries[ENTRIES_AT_ONCE];
    struct store *s = t->broker->store;
    int64_t next = t->next;
    enum take_result result = TAKE_DONE;
    if (seeks_copies(t)) {
        if (timed_enqueue_is_behind(t) && !seek_copies(t)) wait_for_disk(t);
        return;
    }
    for (int looks = 0; looks < TIMED_LOOKS && timed_enqueue_is_behind(t) && !timed_slice_is_used_up(t) && result == TAKE_DONE;) {
        size_t n = 0;
        if (!store_try_entries(s, SLICE(TIMER_TOPIC), 0, next, ENTRIES_AT_ONCE, entries, &n)) result = TAKE_COLD;
        t->withheld = !n && result != TAKE_COLD;   /* until the next start: a sync failed, and the disk has lost entries */
        if (!n) break;
        for (size_t i = 0; i < n && !timed_slice_is_used_up(t) && result == TAKE_DONE; i++, looks++) {
            result = look_at(t, &entries[i]);
            if (result == TAKE_DONE) next = entries[i].queue_offset + 1;
        }
        next = skip_finished(t, next);
        passed(t, next);
    }
    if (result == TAKE_COLD) wait_for_disk(t);
}
