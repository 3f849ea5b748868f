/* levels.c - delivers the messages that wait on a delay level, when they are due.
 * Shape    a level is a queue of SCHEDULE_TOPIC_XXXX: everything before `next` is delivered or on its way, everything before its offset in
 *          delay_offsets is stored in its topic. Its entries say when they are due, and of one level they are due in their order
 * Facts    docs/internals/protocol/semantics.md 3
 * Threads  loop
 * Files    config/delayOffset.json, by meta/delay_offsets.h */
#include "broker/delay/levels.h"

#include "broker/breaks/breaks.h"
#include "broker/delay/came.h"
#include "broker/delay/retry_counts.h"
#include "broker/delay/skipped.h"
#include "broker/disk/disk.h"
#include "broker/feature.h"
#include "broker/intake/due.h"
#include "broker/intake/late.h"
#include "broker/write_gate.h"

#include "base/clamped.h"
#include "base/log.h"
#include "meta/delay_offsets.h"
#include "os/server_clock.h"
#include "store/hold.h"
#include "store/try_read.h"

#include <assert.h>
#include <stdlib.h>

enum {
    ENTRIES_AT_ONCE = 64,
    SLICE_MESSAGES = 256,            /* of one turn: others want theirs */
    SLICE_BYTES = 1 << 20,
    ON_THEIR_WAY_MAX = 1024,         /* messages that the disk has not confirmed yet: others wait for the same syncs */
    RETRY_MS = 100,                  /* the original's */
    SAVE_SOON_MS = 1000,             /* what is delivered after a rest is told in the file: a kill doubles what the file does not tell */
    SAFE_RETRY_MS = 1000,            /* until what was delivered is on disk */
    WITHHELD_MS = 1000,              /* until the store gives again what a failed sync put in doubt */
    LOOK_AGAIN_MS = 10000,           /* the wall clock may be set while a message waits */
};

enum level_state {
    LEVEL_LOOK,                      /* what comes next is not known */
    LEVEL_EMPTY,                     /* nothing: a message that arrives is the next */
    LEVEL_WAITS,                     /* until due_ms */
    LEVEL_READS,                     /* its next entry or record is not in memory */
    LEVEL_REFUSED,                   /* by the store; tried again at retry_mono_ms */
    LEVEL_MOVES,                     /* its next messages are on their way to another broker group */
};

struct level {
    struct levels *levels;
    int32_t number;
    enum level_state state;
    int64_t next;                    /* queue_offset */
    int64_t due_offset;              /* the message that the two below are about; -1: none */
    int64_t due_ms;                  /* wall_ms */
    int64_t due_mono_ms;             /* the same, should the clock be set back meanwhile */
    int64_t capped_end, capped_mono_ms;   /* Messages below this offset are due by then, whatever they say. */
    int64_t retry_mono_ms;
    int64_t failed;                  /* first offset whose message the store did not take after all; -1: none */
    size_t on_their_way;
    bool begun;                      /* what is gone from its queue was skipped */
    int64_t known_until;             /* queue_offset: messages before it may have come in an earlier run */
    int64_t came_offset;             /* one that has, and waits until those before it are stored; -1: none */
    struct disk_wait disk;
    int64_t losses;                  /* skipped_count_losses() when that wait began */
    struct skipped skipped;          /* Messages below `next` that wait for a lost object. */
    size_t skipped_appends;          /* Those of them that are being stored. */
};

/* One message on its way into the log. */
struct delivery {
    struct list_node node;           /* in levels.deliveries */
    struct level *level;
    int64_t log_offset;
    int64_t queue_offset;
};

/* The time of a level that messageDelayLevel no longer has is unknown. */
#define REMOVED_LEVEL_MAX_MS (INT64_C(366) * 24 * 3600 * 1000)

struct levels {
    struct broker *broker;
    struct timer go;
    int64_t wake_mono_ms;                 /* when it fires, while it is armed */
    struct timer save;
    int64_t safe[DELAY_LEVELS_MAX + 1];   /* delivered when `safe_log` was the end of the log */
    int64_t saved_mono_ms;
    int64_t safe_log;                     /* -1: nothing waits to be saved */
    int64_t safe_begin;                   /* what is delivered and not told by `safe` lies behind it in the log */
    int64_t begin;                        /* the same for what the file tells; -1: it does not say */
    int64_t stopped_log;                  /* the end of the log when nothing more was delivered */
    struct came *came;                    /* what was delivered before the last stop and is not told; NULL: nothing */
    bool looking;                         /* for that: nothing is delivered meanwhile */
    struct list deliveries;               /* in the order of the log */
    int64_t refused_at;                   /* mono_ms; -1: the store takes messages */
    size_t on_their_way;
    size_t messages, bytes;               /* of this turn's slice */
    int32_t count;                        /* see levels_count() */
    int32_t first;                        /* the level that comes first in the next turn */
    bool has_moved;                       /* since `safe` was taken; the log has no copies of those messages */
    bool stopped;
    struct level level[DELAY_LEVELS_MAX + 1];
};

static void wake(struct levels *l, int64_t delay_ms)
{
    int64_t at = tasks_mono_ms(l->broker->tasks) + delay_ms;
    if (l->stopped || l->looking || (l->go.armed && l->wake_mono_ms <= at)) return;
    l->wake_mono_ms = at;
    timer_start(l->broker->tasks, &l->go, delay_ms);
}

/* --- how far it is --- */

static void save_soon(struct levels *l)
{
    if (l->save.armed || l->stopped) return;
    int64_t interval = l->broker->cfg->store.flush_delay_offsets_ms, ago = tasks_mono_ms(l->broker->tasks) - l->saved_mono_ms;
    int64_t soonest = interval < SAVE_SOON_MS ? interval : SAVE_SOON_MS;
    timer_start(l->broker->tasks, &l->save, interval - ago > soonest ? interval - ago : soonest);
}

static bool has_skipped(const struct level *v) { return skipped_has_any(&v->skipped) || v->skipped_appends; }

static void note_done(struct levels *l, int32_t number, int64_t queue_offset)
{
    if (has_skipped(&l->level[number])) return;
    delay_offsets_set(feature_delay_offsets(l->broker), number, queue_offset);
    save_soon(l);
}

/* Until each level has met what came before the last stop, the place from which on that is looked for must stay. */
static bool has_caught_up(const struct levels *l)
{
    bool empty = came_is_empty(l->came);
    for (int32_t n = 1; n <= l->count; n++) {
        const struct level *v = &l->level[n];
        bool rests = v->state == LEVEL_WAITS || v->state == LEVEL_EMPTY;
        if (has_skipped(v) || v->came_offset >= 0 || (!empty && !rests && v->next < v->known_until)) return false;
    }
    return true;
}

/* What is delivered and not counted yet lies behind it. */
static int64_t begin_of_untold(struct levels *l)
{
    if (!has_caught_up(l)) return l->begin;
    struct list_node *first = list_first(&l->deliveries);
    return first ? LIST_OWNER(first, struct delivery, node)->log_offset : store_log_max(l->broker->store);
}

/* A power cut takes what the log has not on disk, and must not leave a file behind that says it was delivered. */
static void save(void *ctx)
{
    struct levels *l = ctx;
    struct broker *b = l->broker;
    if (l->safe_log < 0) {
        for (int32_t n = 0; n <= DELAY_LEVELS_MAX; n++)
            l->safe[n] = delay_offsets_get(feature_delay_offsets(b), n);
        l->safe_log = store_log_max(b->store);
        l->safe_begin = begin_of_untold(l);
        l->has_moved = false;
    }
    if (store_log_final(b->store) < l->safe_log) {
        timer_start(b->tasks, &l->save, SAFE_RETRY_MS);
        return;
    }
    delay_offsets_save(feature_delay_offsets(b), l->safe, l->safe_begin);
    l->begin = l->safe_begin;
    l->safe_log = -1;
    l->saved_mono_ms = tasks_mono_ms(b->tasks);
    if (l->has_moved) timer_start(b->tasks, &l->save, 0);
}

static void passed(struct level *v, int64_t queue_offset)
{
    if (v->failed < 0 || queue_offset < v->failed) note_done(v->levels, v->number, queue_offset + 1);
}

static void retry_from(struct level *v, int64_t queue_offset)
{
    v->next = queue_offset;
    v->state = LEVEL_REFUSED;
    v->retry_mono_ms = tasks_mono_ms(v->levels->broker->tasks) + RETRY_MS;
    wake(v->levels, RETRY_MS);
}

static void tell_refused(struct levels *l, int32_t number, err_t e)
{
    if (l->refused_at < 0) {
        l->refused_at = tasks_mono_ms(l->broker->tasks);
        log_warn("delay.refused level=%d error=\"%s\" text=\"delivery of delayed messages is "
                 "paused until the store accepts writes\"", number, err_text(e));
    }
    err_free(e);
}

static void tell_taken(struct levels *l)
{
    if (l->refused_at < 0) return;
    log_info("delay.resumed after_ms=%lld", (long long)(tasks_mono_ms(l->broker->tasks) - l->refused_at));
    l->refused_at = -1;
}

/* The answers of one level come in the order of its messages; those behind one that failed have failed too. */
static void delivered(void *ctx, err_t e)
{
    struct delivery *d = ctx;
    struct level *v = d->level;
    struct levels *l = v->levels;
    v->on_their_way--;
    l->on_their_way--;
    list_remove(&d->node);
    if (err_code(e) == ERR_FLUSH_DISK_TIMEOUT) {   /* stored; save() waits for the disk */
        err_free(e);
        e = NULL;
    }
    if (e && v->failed < 0) v->failed = d->queue_offset;
    if (e) tell_refused(l, v->number, e);
    else if (v->on_their_way) passed(v, d->queue_offset);
    else passed(v, v->next - 1);   /* It includes the entries that were skipped meanwhile. */
    if (v->failed >= 0 && !v->on_their_way) {
        retry_from(v, v->failed);
        v->failed = -1;
    } else if (!l->stopped && !l->go.armed && l->on_their_way < ON_THEIR_WAY_MAX) {
        wake(l, 0);
    }
    free(d);
}

/* --- one message --- */

static void wait_for_disk(struct level *v)
{
    v->state = LEVEL_READS;
    v->losses = skipped_count_losses(v->levels->broker);
    disk_wait(v->levels->broker, &v->disk);
}

static void on_read(struct disk_wait *w, bool stopping)
{
    struct level *v = LIST_OWNER(w, struct level, disk);
    v->state = LEVEL_LOOK;
    if (stopping) return;
    if (!v->on_their_way && skipped_met_loss(v->levels->broker, v->losses)) {
        v->next = skipped_add_tiered(&v->skipped, v->next);
        v->came_offset = -1;
    }
    wake(v->levels, 0);
}

/* What nobody can deliver must not keep the others. */
static void skip_entry(struct level *v, const struct store_entry *entry)
{
    v->next = entry->queue_offset + 1;
    if (!v->on_their_way) passed(v, entry->queue_offset);
}

static void log_undelivered(struct level *v, const struct store_entry *entry, const char *why)
{
    log_error("delay.not_delivered level=%d queue_offset=%lld log_offset=%lld text=\"%s\"", v->number, (long long)entry->queue_offset,
              (long long)entry->log_offset, why);
}

static void sent_off(struct level *v, const struct store_entry *entry, int32_t bytes)
{
    struct levels *l = v->levels;
    tell_taken(l);
    v->next = entry->queue_offset + 1;
    v->on_their_way++;
    l->on_their_way++;
    l->messages++;
    l->bytes += (size_t)bytes;
}

static err_t append(struct level *v, const struct store_entry *entry, const struct message *m)
{
    struct appended appended;
    struct delivery *d = must_alloc(sizeof *d);
    *d = (struct delivery){.level = v, .queue_offset = entry->queue_offset};
    err_t e = intake_append_late(v->levels->broker, m, delivered, d, &appended);
    if (e) {
        free(d);   /* refused: delivered() will not run */
        return e;
    }
    d->log_offset = appended.log_offset;
    list_add(&v->levels->deliveries, &d->node);
    retry_counts_note_delivery(v->levels->broker, v->number, entry->queue_offset, m->topic);
    sent_off(v, entry, appended.size);
    return NULL;
}

static bool has_come(struct level *v, const struct store_entry *entry, const struct message *m)
{
    return entry->queue_offset < v->known_until && (v->came_offset == entry->queue_offset || came_take(v->levels->came, m, entry->log_offset));
}

/* It came before the last stop. False: those before it have to be stored first, as progress is told in order. */
static bool pass_what_came(struct level *v, const struct store_entry *entry)
{
    v->came_offset = v->on_their_way ? entry->queue_offset : -1;
    if (v->on_their_way) {
        retry_from(v, entry->queue_offset);
        return false;
    }
    v->next = entry->queue_offset + 1;
    v->levels->messages++;
    passed(v, entry->queue_offset);
    return true;
}

static void wait_for(struct level *v, const struct store_entry *entry);

/* False: the level cannot go on now. A message that is not `due` is only looked for in `came`. */
static bool deliver(struct level *v, const struct store_entry *entry, bool due)
{
    struct broker *b = v->levels->broker;
    struct pinned record;
    struct message m;
    if (!store_try_record_at(b->store, entry->log_offset, &record)) {
        wait_for_disk(v);
        return false;
    }
    const char *why = !record.bytes.n ? "the message's commit log record is deleted or corrupt"
        : intake_due(b, record.bytes, SLICE(DELAY_LEVELS_TOPIC), entry->queue_offset, &m);
    bool came = !why && has_come(v, entry, &m);
    bool is_dropped = !why && !came && due && breaks_drop_delayed(b, record.bytes);
    err_t e = !why && !came && due && !is_dropped ? append(v, entry, &m) : NULL;
    pin_release(&record);
    if (came) return pass_what_came(v, entry);
    if (is_dropped) {
        v->levels->messages++;
        skip_entry(v, entry);
        return true;
    }
    if (!due) {
        wait_for(v, entry);
        return false;
    }
    if (why || err_code(e) == ERR_MESSAGE_ILLEGAL) {
        log_undelivered(v, entry, why ? why : err_text(e));
        skip_entry(v, entry);
        err_free(e);
        return true;
    }
    if (!e) return true;
    tell_refused(v->levels, v->number, e);
    retry_from(v, entry->queue_offset);
    return false;
}

/* --- messages that were skipped at a lost object --- */

static void end_skipped(struct skipped *skipped)
{
    struct level *v = LIST_OWNER(skipped, struct level, skipped);
    if (!v->on_their_way) passed(v, v->next - 1);
}

static void delivered_skipped(void *ctx, err_t e)
{
    struct delivery *d = ctx;
    d->level->skipped_appends--;
    if (e && err_code(e) != ERR_FLUSH_DISK_TIMEOUT) skipped_add(&d->level->skipped, d->queue_offset, d->queue_offset + 1);
    err_drop(e, "the delayed message is stored, or is tried again");
    end_skipped(&d->level->skipped);
    free(d);
}

static err_t append_skipped(struct level *v, const struct store_entry *entry, const struct message *m)
{
    struct appended appended;
    struct delivery *d = must_alloc(sizeof *d);
    *d = (struct delivery){.level = v, .queue_offset = entry->queue_offset};
    err_t e = intake_append_late(v->levels->broker, m, delivered_skipped, d, &appended);
    if (e) {
        free(d);
        return e;
    }
    v->skipped_appends++;
    retry_counts_note_delivery(v->levels->broker, v->number, entry->queue_offset, m->topic);
    return NULL;
}

static enum take_result take_skipped(struct skipped *skipped, const struct store_entry *entry)
{
    struct level *v = LIST_OWNER(skipped, struct level, skipped);
    struct broker *b = skipped->broker;
    struct pinned record;
    struct message m;
    if (entry->tag_hash > tasks_wall_ms(b->tasks) || v->skipped_appends >= ON_THEIR_WAY_MAX) return TAKE_LATER;
    if (!store_try_record_at(b->store, entry->log_offset, &record)) return TAKE_COLD;
    const char *why = intake_due(b, record.bytes, SLICE(DELAY_LEVELS_TOPIC), entry->queue_offset, &m);
    err_t e = why || has_come(v, entry, &m) || breaks_drop_delayed(b, record.bytes) ? NULL : append_skipped(v, entry, &m);
    pin_release(&record);
    if (err_code(e) == ERR_MESSAGE_ILLEGAL) why = err_text(e);
    if (why) log_undelivered(v, entry, why);
    bool is_done = why || !e;
    err_drop(e, "a refused message is tried again");
    return is_done ? TAKE_DONE : TAKE_LATER;
}

/* --- one level --- */

/* A clock that was set back would make it wait longer than its level says. */
static void wait_for(struct level *v, const struct store_entry *entry)
{
    struct broker *b = v->levels->broker;
    tasks_refresh(b->tasks);
    int64_t wait_ms = clamped_minus(entry->tag_hash, tasks_wall_ms(b->tasks)), most_ms = delay_levels_ms(&b->delay_levels, v->number);
    if (v->number > b->delay_levels.count) most_ms = REMOVED_LEVEL_MAX_MS;
    v->state = LEVEL_WAITS;
    v->next = entry->queue_offset;
    if (v->due_offset == entry->queue_offset) return;   /* as it was */
    v->due_offset = entry->queue_offset;
    v->due_ms = entry->tag_hash;
    v->due_mono_ms = tasks_mono_ms(b->tasks) + (wait_ms < most_ms ? wait_ms : most_ms) + 1;   /* both clocks are cut to whole ms */
    if (server_clock_gap_ms(wait_ms, most_ms) > 0 && entry->queue_offset >= v->capped_end) {
        v->capped_end = store_max_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), v->number - 1);
        v->capped_mono_ms = v->due_mono_ms;
    }
    if (delay_offsets_get(feature_delay_offsets(b), v->number) < 0)
        note_done(v->levels, v->number, v->next);
}

static bool is_due(const struct level *v, const struct store_entry *entry)
{
    struct broker *b = v->levels->broker;
    if (entry->tag_hash <= tasks_wall_ms(b->tasks)) return true;
    if (entry->queue_offset < v->capped_end && tasks_mono_ms(b->tasks) >= v->capped_mono_ms) return true;
    return v->due_offset == entry->queue_offset && tasks_mono_ms(b->tasks) >= v->due_mono_ms;
}

/* An earlier run with a clock that was ahead may have delivered what is not due now. A level that
 * waited for it would count as caught up, and the next start would not find the copy. */
static bool may_have_come(const struct level *v, const struct store_entry *entry)
{
    if (entry->queue_offset >= v->known_until || v->due_offset == entry->queue_offset) return false;
    return v->came_offset == entry->queue_offset || !came_is_empty(v->levels->came);
}

static bool slice_is_used_up(const struct levels *l)
{
    return l->messages >= SLICE_MESSAGES || l->bytes >= SLICE_BYTES || l->on_their_way >= ON_THEIR_WAY_MAX;
}

static void end_of_queue(struct level *v)
{
    struct broker *b = v->levels->broker;
    bool withheld = v->next < store_max_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), v->number - 1);
    v->state = withheld ? LEVEL_REFUSED : LEVEL_EMPTY;
    v->retry_mono_ms = tasks_mono_ms(b->tasks) + WITHHELD_MS;
}

/* What is older than the log begins is gone. False: not known yet. */
static bool skip_what_is_gone(struct level *v)
{
    struct store *s = v->levels->broker->store;
    int64_t min;
    if (!store_try_min_offset(s, SLICE(DELAY_LEVELS_TOPIC), v->number - 1, &min)) {
        wait_for_disk(v);
        return false;
    }
    if (v->next < min) {
        log_warn("delay.messages_gone level=%d from=%lld to=%lld text=\"delayed messages were "
                 "deleted with old commit log files before delivery; raise fileReservedTime or add "
                 "disk space\"", v->number, (long long)v->next,
                 (long long)min);
        v->next = min;
    }
    v->begun = true;
    return true;
}

/* Delivers what is due; the level's state says then why it stopped. */
static void run_level(struct level *v)
{
    struct levels *l = v->levels;
    struct store_entry entries[ENTRIES_AT_ONCE];
    if (!v->begun && !skip_what_is_gone(v)) return;
    while (!slice_is_used_up(l)) {
        size_t n;
        if (!store_try_entries(l->broker->store, SLICE(DELAY_LEVELS_TOPIC), v->number - 1, v->next, ENTRIES_AT_ONCE, entries, &n)) {
            wait_for_disk(v);
            return;
        }
        if (!n) {
            end_of_queue(v);
            return;
        }
        for (size_t i = 0; i < n; i++) {
            if (slice_is_used_up(l)) return;
            bool due = is_due(v, &entries[i]);
            if (!due && !may_have_come(v, &entries[i])) {
                wait_for(v, &entries[i]);
                return;
            }
            v->state = LEVEL_LOOK;
            if (!deliver(v, &entries[i], due)) return;
        }
    }
}

/* True: it has something to do now. */
static bool is_ready(const struct level *v)
{
    struct broker *b = v->levels->broker;
    if (v->failed >= 0) return false;
    switch (v->state) {
    case LEVEL_LOOK: return true;
    case LEVEL_WAITS: return v->due_ms <= tasks_wall_ms(b->tasks) || v->due_mono_ms <= tasks_mono_ms(b->tasks);
    case LEVEL_REFUSED: return v->retry_mono_ms <= tasks_mono_ms(b->tasks);
    case LEVEL_EMPTY:
    case LEVEL_MOVES:
    case LEVEL_READS: break;
    }
    return false;
}

static int64_t smaller(int64_t a, int64_t b) { return a < b ? a : b; }

/* ms until the next level has something to do; -1: none will by itself. */
static int64_t next_wake(const struct levels *l)
{
    int64_t now = tasks_mono_ms(l->broker->tasks), wall = tasks_wall_ms(l->broker->tasks), soonest = -1;
    for (int32_t n = 1; n <= l->count; n++) {
        const struct level *v = &l->level[n];
        int64_t ms = -1;
        if (v->failed >= 0) continue;
        if (v->state == LEVEL_LOOK) ms = l->on_their_way < ON_THEIR_WAY_MAX ? 0 : -1;   /* else an answer wakes it */
        if (v->state == LEVEL_REFUSED) ms = v->retry_mono_ms - now;
        if (v->state == LEVEL_WAITS) ms = smaller(smaller(v->due_mono_ms - now, clamped_minus(v->due_ms, wall)), LOOK_AGAIN_MS);
        if (v->state == LEVEL_REFUSED || v->state == LEVEL_WAITS) ms = ms > 0 ? ms : 0;
        if (ms >= 0 && (soonest < 0 || ms < soonest)) soonest = ms;
    }
    return soonest;
}

static void run(void *ctx)
{
    struct levels *l = ctx;
    int32_t count = l->count;
    l->messages = l->bytes = 0;
    for (int32_t i = 0; i < count && !slice_is_used_up(l); i++) {
        int32_t number = (l->first + i) % count + 1;
        if (is_ready(&l->level[number])) run_level(&l->level[number]);
    }
    l->first = (l->first + 1) % count;
    if (store_log_max(l->broker->store) - l->begin > CAME_LOG_BYTES) save_soon(l);
    int64_t ms = next_wake(l);
    if (ms >= 0) wake(l, ms);
}

/* Messages came to a queue of SCHEDULE_TOPIC_XXXX. */
static void levels_arrived(struct broker *b, struct slice topic, int32_t queue_id, int64_t end)
{
    struct levels *l = feature_levels(b);
    (void)end;
    if (!slice_eq(topic, SLICE(DELAY_LEVELS_TOPIC))) return;
    if (!l || queue_id < 0 || queue_id >= l->count) return;
    retry_counts_note_arrival(b);
    struct level *v = &l->level[queue_id + 1];
    if (v->state != LEVEL_EMPTY) return;
    v->state = LEVEL_LOOK;
    wake(l, 0);
}

/* --- life --- */

/* Where a level goes on; shortened_log_repair() has moved it into its queue. */
static int64_t begins_at(struct broker *b, int32_t number)
{
    int64_t known = delay_offsets_get(feature_delay_offsets(b), number);
    return known > 0 ? known : 0;
}

static void looked(void *ctx)
{
    struct levels *l = ctx;
    l->looking = false;
    wake(l, 0);
}

/* What an earlier run delivered without telling it in the file. */
static void look_for_what_came(struct levels *l)
{
    struct broker *b = l->broker;
    bool behind = false;
    l->begin = delay_offsets_log(feature_delay_offsets(b));
    for (int32_t n = 1; n <= l->count; n++) behind |= l->level[n].next < l->level[n].known_until;
    if (l->begin >= 0 && !behind) l->begin = store_log_max(b->store);
    if (l->begin < 0) save(l);   /* from here on it tells */
    l->looking = l->begin >= 0 && l->begin < store_log_max(b->store);
    if (l->looking) l->came = came_new(b, CAME_FROM_LEVELS, l->begin, looked, l);
}

static int32_t count_used_levels(struct broker *b)
{
    int32_t n = DELAY_LEVELS_MAX;
    while (n > b->delay_levels.count && store_next_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), n - 1) <= begins_at(b, n)) n--;
    return n;
}

/* Begins in the next turn. Store and offsets are open. */
static err_t levels_start(struct broker *b)
{
    struct levels *l = must_zero(sizeof *l);
    l->broker = b;
    l->safe_log = l->refused_at = -1;
    timer_init(&l->go, run, l);
    timer_init(&l->save, save, l);
    list_init(&l->deliveries);
    l->count = count_used_levels(b);
    for (int32_t n = 1; n <= l->count; n++) {
        l->level[n] = (struct level){.levels = l, .number = n, .next = begins_at(b, n), .due_offset = -1, .failed = -1, .came_offset = -1,
                                      .disk = {.go_on = on_read}};
        l->level[n].skipped = (struct skipped){.broker = b, .topic = DELAY_LEVELS_TOPIC, .queue_id = n - 1, .take = take_skipped, .emptied = end_skipped};
        l->level[n].known_until = store_max_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), n - 1);
    }
    look_for_what_came(l);
    wake(l, 0);
    feature_set_levels(b, l);
    return NULL;
}

/* Nothing more is delivered; what is on its way is still answered. */
static void levels_stop(struct broker *b)
{
    struct levels *l = feature_levels(b);
    l->stopped = true;
    timer_stop(l->broker->tasks, &l->go);
    timer_stop(l->broker->tasks, &l->save);
    for (int32_t n = 1; n <= l->count; n++) skipped_stop(&l->level[n].skipped);
    l->stopped_log = has_caught_up(l) ? store_log_max(l->broker->store) : l->begin;
    came_free(l->came);
    l->came = NULL;
}

/* The store is closed; `synced`: and all that it stored is on disk. */
static err_t levels_free(struct broker *b, bool synced)
{
    struct levels *l = feature_levels(b);
    assert(l->stopped);
    if (synced) {
        for (int32_t n = 0; n <= DELAY_LEVELS_MAX; n++)
            l->safe[n] = delay_offsets_get(feature_delay_offsets(l->broker), n);
        delay_offsets_save(feature_delay_offsets(l->broker), l->safe, l->stopped_log);
    }
    for (int32_t n = 1; n <= l->count; n++) skipped_clear(&l->level[n].skipped);
    free(l);
    return NULL;
}

int32_t levels_count(const struct broker *b)
{
    return feature_levels(b) ? feature_levels(b)->count : b->delay_levels.count;
}

int64_t levels_first_waiting(struct broker *b, int32_t level)
{
    const struct level *v = &feature_levels(b)->level[level];
    return v->on_their_way || has_skipped(v) ? begins_at(b, level) : v->next;
}

bool levels_is_idle(const struct broker *b, int32_t level)
{
    const struct level *v = &feature_levels(b)->level[level];
    return v->state == LEVEL_WAITS && !v->on_their_way && !has_skipped(v);
}

void levels_begin_move(struct broker *b, int32_t level)
{
    assert(levels_is_idle(b, level));
    feature_levels(b)->level[level].state = LEVEL_MOVES;
}

void levels_end_move(struct broker *b, int32_t level, int64_t queue_offset)
{
    struct levels *l = feature_levels(b);
    struct level *v = &l->level[level];
    v->state = LEVEL_LOOK;
    wake(l, 0);
    if (queue_offset == v->next) return;
    v->next = queue_offset;
    note_done(l, level, queue_offset);
    l->has_moved = true;
    timer_start(b->tasks, &l->save, 0);
}

static void hold_waiting(struct broker *b)
{
    struct levels *l = feature_levels(b);
    bool is_saved = l->safe_log < 0 && !l->on_their_way && has_caught_up(l);
    for (int32_t n = 1; n <= DELAY_LEVELS_MAX; n++) {
        int64_t first = n <= l->count ? levels_first_waiting(b, n) : begins_at(b, n);
        store_hold_waiting(b->store, "a delayed message or retry", &(struct waiting_queue){SLICE(DELAY_LEVELS_TOPIC), n - 1, first, INT64_MAX});
        is_saved &= begins_at(b, n) == 0 || begins_at(b, n) == l->safe[n];
    }
    if (!is_saved && store_hold_replay(b->store, "the unsaved progress of delayed messages", l->begin) && !l->stopped)
        timer_start(b->tasks, &l->save, 0);
}

const struct feature levels_feature = {
    .leader_only = true,
    .hold_waiting = hold_waiting,
    .start = levels_start,
    .stop = levels_stop,
    .store_closed = levels_free,
    .arrived = levels_arrived,
};
