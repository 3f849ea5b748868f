/* Builds a timer wheel of the messages that still wait.
 *
 * A kill loses minutes of Java's timer database, and a broker that has switched engines also has
 * timers in its wheel. So the commit log decides: a message waits until the log has its delivered
 * copy or its recall. The checkpoints of both engines only say what is certainly finished. */
#include "store_tools/convert/conversion.h"

#include "codec/bytes/java_hash.h"
#include "codec/bytes/md5.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"
#include "timer/timer.h"

#include <assert.h>
#include <stdlib.h>

/* The units span less than the half of the wheel that a Java broker reads. */
enum {
    PAST_TICKS_MAX = TIMER_SLOTS / 14,
    AHEAD_TICKS_MAX = TIMER_SLOTS / 7,
    FLUSH_UNITS = 1 << 14
};

/* The same for all copies of a message. */
struct timer_key {
    uint8_t name[MD5_BYTES]; /* Of topic, due time and unique key, which a recall has too. */
    uint32_t body_crc;
    int32_t queue_id; /* This and born_ms count only without a unique key. */
    int64_t born_ms;
};

struct waiting_timer {
    int64_t due_ms;
    int64_t sent_at;    /* The log offset of the record that was sent; 0 if that has expired. */
    int64_t log_offset; /* Of the newest copy. */
    int32_t size, topic_hash;
};

static err_t take_checkpoint(void *ctx, struct slice key, struct slice value)
{
    struct conversion *c = ctx;
    struct java_timer timer;
    if (!java_timer_decode(key, value, &timer)) return conversion_unknown_entry();
    if (timer.kind == JAVA_TIMER_DELIVERED_MS) c->timers.delivered_ms = timer.number;
    if (timer.kind == JAVA_TIMER_SCANNED_OFFSET) c->timers.scanned_offset = timer.number;
    c->timers.is_converted = true;
    return NULL;
}

err_t convert_timers_read(struct conversion *c)
{
    struct timer_check wheel = {0};
    if (!c->layout.has_message_database) return NULL;
    c->timers.is_converted = java_layout_has_setting(c, "timerRocksDBEnable", "true");
    err_t e = conversion_read(c, "rocksdbstore", "timer", take_checkpoint, c);
    if (!e) e = timers_read_check(c->v.root, c->v.fs, &wheel);
    if (wheel.read_ms < c->timers.delivered_ms) c->timers.delivered_ms = wheel.read_ms;
    return e;
}

/* A recall names its message as KEY or TOPIC+KEY. */
static struct slice unique_key_of(const struct message *m, struct slice topic)
{
    struct slice key = properties_get(m->properties, SLICE("TIMER_DEL_UNIQKEY"));
    if (!key.n) return properties_get(m->properties, SLICE("UNIQ_KEY"));
    bool has_topic = key.n > topic.n && slice_starts(key, topic) && key.p[topic.n] == '+';
    return has_topic ? slice_skip(key, topic.n + 1) : key;
}

static struct timer_key key_of(struct conversion *c, const struct message *m, struct slice topic,
                               int32_t queue_id, int64_t due_ms)
{
    struct timer_key key = {.body_crc = m->body_crc};
    struct slice unique_key = unique_key_of(m, topic);
    buf_clear(&c->key);
    buf_put_be64(&c->key, (uint64_t)due_ms);
    buf_put_counted(&c->key, topic);
    buf_put_slice(&c->key, unique_key);
    md5(buf_slice(&c->key), key.name);
    if (!unique_key.n) {
        key.queue_id = queue_id;
        key.born_ms = m->born_ms;
    }
    return key;
}

static bool is_rolled_copy(const struct message *m)
{
    return properties_get(m->properties, SLICE("TIMER_ROLL_LABEL")).n ||
           copy_number(m, "TIMER_ROLL_TIMES");
}

static void note_timer(struct conversion *c, const struct message *m, int64_t due_ms)
{
    struct slice topic = properties_get(m->properties, SLICE("REAL_TOPIC"));
    c->timers.last_log_offset = m->log_offset;
    c->timers.last_size = (int32_t)m->record_bytes;
    if (due_ms <= 0 || !topic.n) return;
    if (due_ms < c->timers.delivered_ms && m->queue_offset < c->timers.scanned_offset) return;
    struct timer_key key = key_of(c, m, topic, (int32_t)copy_number(m, "REAL_QID"), due_ms);
    if (copy_is_recall(m)) {
        int64_t *at =
            conversion_entry(c, &c->timers.recalls, slice_of(key.name, MD5_BYTES), sizeof *at);
        *at = m->log_offset;
        return;
    }
    struct waiting_timer *timer =
        conversion_entry(c, &c->timers.waiting, slice_of(&key, sizeof key), sizeof *timer);
    *timer = (struct waiting_timer){due_ms, is_rolled_copy(m) ? timer->sent_at : m->log_offset,
                                    m->log_offset, (int32_t)m->record_bytes, java_hash(topic)};
}

void convert_timers_note(struct conversion *c, const struct message *m)
{
    if (!c->timers.is_converted) return;
    int64_t due_ms = copy_number(m, "TIMER_OUT_MS");
    if (slice_eq(m->topic, SLICE(TIMER_TOPIC))) {
        note_timer(c, m, due_ms);
    } else if (due_ms > 0) {
        struct timer_key key = key_of(c, m, m->topic, m->queue_id, due_ms);
        conversion_forget(c, &c->timers.waiting, slice_of(&key, sizeof key),
                          sizeof(struct waiting_timer));
    }
}

void convert_timers_plan(struct conversion *c)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&c->timers.waiting, &at));) {
        const struct waiting_timer *timer = entry->value;
        const int64_t *recalled_at = map_get(&c->timers.recalls, slice_of(entry->key.p, MD5_BYTES));
        if (recalled_at && *recalled_at > timer->sent_at)
            conversion_forget(c, &c->timers.waiting, entry->key, sizeof *timer);
    }
}

struct wheel_writer {
    struct timers *timers;
    struct inline_tasks *tasks;
    struct timer_check check;
    int64_t tick_ms, now_ms, ahead_ticks;
    err_t error;
};

static void on_ready(void *ctx)
{
    (void)ctx; /* The load has ended when inline_tasks_work() returns. */
}

static void on_flushed(void *ctx, err_t e)
{
    ((struct wheel_writer *)ctx)->error = e;
}

static void add_unit(struct wheel_writer *w, const struct waiting_timer *timer, int64_t slot_ms,
                     int32_t flags)
{
    int64_t added_ms = slot_ms < w->now_ms ? slot_ms : w->now_ms;
    struct timer_unit unit = {.flags = flags,
                              .added_ms = added_ms,
                              .delay_ms = (int32_t)(slot_ms - added_ms),
                              .log_offset = timer->log_offset,
                              .size = timer->size,
                              .topic_hash = timer->topic_hash};
    bool is_added = timers_add(w->timers, &unit);
    assert(is_added);
}

static void add_timer(struct wheel_writer *w, const struct waiting_timer *timer)
{
    int64_t slot_ms = timer->due_ms - timer->due_ms % w->tick_ms;
    int64_t earliest_ms = w->now_ms - PAST_TICKS_MAX * w->tick_ms;
    bool rolls = slot_ms >= w->now_ms + w->ahead_ticks * w->tick_ms;
    if (rolls) slot_ms = w->now_ms + w->ahead_ticks / 2 * w->tick_ms;
    if (slot_ms < earliest_ms) slot_ms = earliest_ms;
    if (slot_ms < w->check.read_ms) w->check.read_ms = slot_ms;
    add_unit(w, timer, slot_ms, TIMER_NORMAL | (rolls ? TIMER_ROLLS : 0));
}

static int by_log_offset(const void *a, const void *b)
{
    const struct waiting_timer *x = *(void *const *)a, *y = *(void *const *)b;
    return (x->log_offset > y->log_offset) - (x->log_offset < y->log_offset);
}

/* The cleaning of the timer log needs its units in the order of the commit log (W8). */
static void add_timers(struct wheel_writer *w, const struct map *waiting)
{
    void **sorted = must_alloc((waiting->count + 1) * sizeof *sorted);
    const struct map_entry *entry;
    size_t count = 0;
    for (size_t at = 0; (entry = map_next(waiting, &at));) {
        sorted[count++] = entry->value;
    }
    qsort(sorted, count, sizeof *sorted, by_log_offset);
    for (size_t i = 0; !w->error && i < count; i++) {
        add_timer(w, sorted[i]);
        if ((i + 1) % FLUSH_UNITS || !timers_prepare(w->timers, &w->check)) continue;
        timers_flush(w->timers, 0);
        inline_tasks_work(w->tasks);
    }
    free(sorted);
}

/* A Java broker reads the timer topic again from the message of the last unit on. So a unit in a
 * finished slot names the topic's last message. */
static void add_end_mark(struct wheel_writer *w, const struct conversion *c)
{
    struct waiting_timer last = {.log_offset = c->timers.last_log_offset,
                                 .size = c->timers.last_size};
    if (!last.size) return;
    add_unit(w, &last, w->check.read_ms - w->tick_ms, TIMER_NORMAL);
    timers_clear(w->timers, w->check.read_ms - w->tick_ms, false);
}

static int64_t ticks_ahead(const struct config_store *config)
{
    int64_t ticks = config->timer_roll_ticks, most = INT32_MAX / config->timer_tick_ms;
    if (ticks < 2 || ticks > AHEAD_TICKS_MAX) ticks = AHEAD_TICKS_MAX;
    return ticks < most ? ticks : most;
}

err_t convert_timers_write(const struct conversion *c, struct store *store,
                           struct inline_tasks *tasks)
{
    if (!c->timers.is_converted) return NULL;
    char root[PATH_BYTES];
    const struct config_store *config = &c->options->config->store;
    int64_t end = store_max_offset(store, SLICE(TIMER_TOPIC), 0);
    struct wheel_writer w = {
        .tasks = tasks, .tick_ms = config->timer_tick_ms, .ahead_ticks = ticks_ahead(config)};
    w.now_ms = c->v.options->now_ms / w.tick_ms * w.tick_ms;
    w.check = (struct timer_check){.read_ms = w.now_ms,
                                   .queue_offset = end,
                                   .master_queue_offset = end,
                                   .timestamp = w.now_ms,
                                   .log_offset = store_log_max(store)};
    view_path(&c->v, CONVERT_NEW, root);
    struct timers_options options = {root,     w.tick_ms,  config->timer_log_bytes,
                                     on_ready, on_flushed, &w};
    w.timers = timers_new(&options, c->v.fs, &tasks->tasks);
    inline_tasks_work(tasks);
    if (!timers_are_ready(w.timers))
        w.error = err_new(ERR_IO, "cannot create the timer files in %s", root);
    if (!w.error) add_timers(&w, &c->timers.waiting);
    if (!w.error) add_end_mark(&w, c);
    if (!w.error) return timers_close(w.timers, &w.check);
    err_drop(timers_close(w.timers, NULL), "the first error is reported");
    return w.error;
}
