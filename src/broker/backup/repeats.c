/* Lets the forwarders of a restored store repeat their last work (BK8 in src/backup/README.md).
 *
 * A range stays in the backup's table until its forwarder has passed it, and each start goes back
 * to it. So it does not matter when a forwarder saves its own position. */
#include "broker/backup/backup.h"

#include "base/log.h"
#include "broker/forwarding.h"
#include "broker/resize/drain_state/move_journal.h"
#include "codec/body/bean.h"
#include "codec/body/body_bridges.h"

#include <inttypes.h>
#include <stdlib.h>

enum { HOUR_MS = 3600000 };

#define JOURNAL_RANGE SLICE("move-journal") /* It has only `from`, and stays. */

/* What one forwarder has yet to pass on. With `until` 0, it only remembers a reset. */
struct range {
    struct slice name;
    int64_t from, until;
    bool from_start; /* Also all before `from`. */
    /* When the forwarder was last moved, or 0, and the lowest position that it was moved to. */
    int64_t reset_ms, reset_to;
};

struct range_list {
    BEAN_LIST(struct range) ranges;
    struct slice corruption; /* It is here because 0.3.0 accepts nothing after this object. */
};

static const struct bean_field range_fields[] = {
    {"from", offsetof(struct range, from), &bean_i64},
    {"fromStart", offsetof(struct range, from_start), &bean_bool},
    {"name", offsetof(struct range, name), &bean_text},
    {"resetMs", offsetof(struct range, reset_ms), &bean_i64},
    {"resetTo", offsetof(struct range, reset_to), &bean_i64},
    {"until", offsetof(struct range, until), &bean_i64},
};
static const struct bean range_bean = BEAN(struct range, range_fields, NULL);

static const struct bean_field list_fields[] = {
    {"corruption", offsetof(struct range_list, corruption), &bean_text},
    {"ranges", offsetof(struct range_list, ranges), &bean_list, &range_bean},
};
static const struct bean list_bean = BEAN(struct range_list, list_fields, NULL);

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* --- sets of ranges --- */

static void put_range(struct map *ranges, struct range range)
{
    struct range *copy = must_alloc(sizeof *copy + range.name.n);
    *copy = range;
    copy->name.p = (uint8_t *)(copy + 1);
    slice_move((uint8_t *)(copy + 1), range.name);
    free(map_put(ranges, range.name, copy));
}

void repeats_clear(struct map *ranges)
{
    map_done_with(ranges, free);
    *ranges = MAP_EMPTY;
}

void repeats_encode(const struct map *ranges, struct slice corruption, struct buf *out)
{
    if (!ranges->count && !corruption.n) return;
    struct range_list list = {{must_alloc((ranges->count + 1) * sizeof(struct range)), 0}};
    if (corruption.n) list.corruption = corruption;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(ranges, &at));)
        list.ranges.items[list.ranges.count++] = *(const struct range *)entry->value;
    bean_encode(&list_bean, &list, JSON_STRICT, out);
    free(list.ranges.items);
}

err_t repeats_decode(struct slice text, struct map *ranges, struct buf *corruption)
{
    struct arena arena = ARENA_EMPTY;
    struct range_list list = {0};
    err_t e = text.n ? bean_decode(&list_bean, text, &arena, "forwarders", &list) : NULL;
    repeats_clear(ranges);
    for (size_t i = 0; !e && i < list.ranges.count; i++) {
        struct range range = list.ranges.items[i];
        if (range.name.n && range.from >= 0 && range.reset_to >= 0) {
            put_range(ranges, range);
        } else {
            e = err_new(ERR_CORRUPT, "a forwarder has no name, or a negative position");
        }
    }
    if (!e && corruption) {
        buf_clear(corruption);
        buf_put_slice(corruption, list.corruption);
    }
    arena_done(&arena);
    return e;
}

err_t repeats_plan(struct slice restored, struct slice earlier, struct map *ranges)
{
    struct map before = MAP_EMPTY;
    const struct map_entry *entry;
    err_t e = repeats_decode(restored, ranges, NULL);
    if (!e) e = repeats_decode(earlier, &before, NULL);
    for (size_t at = 0; !e && (entry = map_next(ranges, &at));) {
        struct range *range = entry->value;
        const struct range *old = map_get(&before, range->name);
        range->from_start = !old;
        if (old) range->from = lower(range->from, old->from);
        if (range->reset_ms && (!old || old->reset_ms != range->reset_ms))
            range->from = lower(range->from, range->reset_to);
    }
    repeats_clear(&before);
    return e;
}

void repeats_expect_moved(struct map *ranges)
{
    put_range(ranges, (struct range){SLICE(BACKUP_MOVED), .until = 1});
}

int64_t repeats_journal_offset(const struct map *ranges)
{
    const struct range *range = map_get(ranges, JOURNAL_RANGE);
    return range && !range->from_start ? range->from : 0;
}

void repeats_set_journal_offset(struct map *ranges, int64_t offset)
{
    put_range(ranges, (struct range){JOURNAL_RANGE, offset});
}

/* --- the forwarders --- */

static void each_forwarding(struct broker *b, forwarding_visitor *visit, void *ctx)
{
    rules_each_forwarding(b, visit, ctx);
    static_each_forwarding(b, visit, ctx);
    mqtt_each_forwarding(b, visit, ctx);
}

static struct slice name_of(const struct forwarding *reader, struct buf *out)
{
    const struct group_queue *q = &reader->queue;
    buf_printf(out, "%.*s@%.*s@%d", SLICE_ARG(q->topic), SLICE_ARG(q->group), q->queue_id);
    return buf_slice(out);
}

static void add_backlog(void *ranges, const struct forwarding *reader)
{
    struct buf name = BUF_EMPTY;
    put_range(ranges, (struct range){name_of(reader, &name), reader->position, reader->end});
    buf_done(&name);
}

void repeats_list_positions(struct broker *b, struct map *out)
{
    each_forwarding(b, add_backlog, out);
}

static void match_reader(void *ctx, const struct forwarding *reader)
{
    struct forwarding *wanted = ctx;
    const struct group_queue *a = &wanted->queue, *b = &reader->queue;
    if (a->queue_id == b->queue_id && slice_eq(a->topic, b->topic) && slice_eq(a->group, b->group))
        *wanted = *reader;
}

/* A topic that was created again has other messages at the same queue offsets. */
static bool has_original(struct broker *b, const struct move_origin *origin)
{
    struct store_entry entry;
    store_forget_cold(b->store);
    size_t count =
        store_entries(b->store, origin->topic, origin->queue_id, origin->queue_offset, 1, &entry);
    return count && entry.log_offset == origin->log_offset;
}

enum repeat_state repeats_find_state(struct broker *b, const struct map *starts,
                                     const struct move_origin *origin)
{
    if (!origin->version) return REPEAT_NEVER;
    struct buf name = BUF_EMPTY;
    struct forwarding reader = {
        {.topic = origin->topic, .group = origin->group, .queue_id = origin->queue_id}};
    const struct range *start = map_get(starts, name_of(&reader, &name));
    buf_done(&name);
    if (!start || start->from > origin->queue_offset) return REPEAT_NEVER;
    rules_each_forwarding(b, match_reader, &reader);
    if (reader.version != origin->version) return REPEAT_NEVER;
    if (!has_original(b, origin)) return store_is_cold(b->store) ? REPEAT_PENDING : REPEAT_NEVER;
    return reader.position > origin->queue_offset ? REPEAT_DONE : REPEAT_PENDING;
}

/* Two points show only where a forwarder was at their times, not how far back it went between. */
static void note_reset(struct broker *b, struct slice name, int64_t position)
{
    struct broker_backup *backup = feature_backup(b);
    if (!map_get(&backup->repeats, name)) put_range(&backup->repeats, (struct range){name});
    struct range *range = map_get(&backup->repeats, name);
    range->reset_to = range->reset_ms ? lower(range->reset_to, position) : position;
    range->reset_ms = tasks_wall_ms(b->tasks);
    saver_mark(&backup->saver);
}

void repeats_note_reset(struct broker *b, struct slice topic, struct slice group, int32_t queue_id,
                        int64_t queue_offset)
{
    struct buf name = BUF_EMPTY;
    struct forwarding reader = {{.topic = topic, .group = group, .queue_id = queue_id}};
    if (!feature_backup(b)->writer || !slice_starts(group, SLICE(BRIDGE_RULE_GROUP_PREFIX))) return;
    if (queue_offset >= 0) note_reset(b, name_of(&reader, &name), queue_offset);
    buf_done(&name);
}

static void copy_resets(const struct map *repeats, struct map *backlogs)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(repeats, &at));) {
        const struct range *range = entry->value;
        struct range *backlog = map_get(backlogs, range->name);
        if (!backlog) continue;
        backlog->reset_ms = range->reset_ms;
        backlog->reset_to = range->reset_to;
    }
}

void repeats_collect(struct broker *b, struct backup_files *out)
{
    struct map backlogs = MAP_EMPTY;
    struct buf text = BUF_EMPTY;
    int64_t journal_offset = repeats_journal_offset(&feature_backup(b)->repeats);
    each_forwarding(b, add_backlog, &backlogs);
    copy_resets(&feature_backup(b)->repeats, &backlogs);
    if (journal_offset) repeats_set_journal_offset(&backlogs, journal_offset);
    repeats_encode(&backlogs, SLICE(""), &text);
    backup_files_set(out, BACKUP_FORWARDERS, buf_slice(&text));
    buf_done(&text);
    repeats_clear(&backlogs);
}

static void rewind_reader(void *b, const struct forwarding *reader)
{
    struct buf name = BUF_EMPTY;
    const struct range *range = map_get(&feature_backup(b)->repeats, name_of(reader, &name));
    buf_done(&name);
    if (!range) return;
    int64_t from = lower(range->from, reader->position);
    if (range->from_start)
        from = reader->find_start ? lower(from, reader->find_start(b, &reader->queue)) : 0;
    if (from >= range->until) return;
    log_info("backup.repeating forwarder=\"%.*s\" from=%" PRId64 " until=%" PRId64,
             SLICE_ARG(range->name), from, range->until);
    if (from >= 0) note_reset(b, range->name, from);
    reader->rewind(b, &reader->queue, from);
}

void repeats_start(struct broker *b)
{
    if (feature_backup(b)->repeats.count) each_forwarding(b, rewind_reader, b);
}

static bool is_repeating(const struct map *ranges)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(ranges, &at));) {
        if (((const struct range *)entry->value)->until) return true;
    }
    return false;
}

/* Returns whether the range has changed. `now` is the forwarder's backlog, or NULL. */
static bool advance_range(struct range *range, const struct range *now)
{
    bool is_done = !now || now->from >= lower(range->until, now->until);
    bool has_changed = is_done || range->from_start || range->from != now->from;
    range->from_start = false;
    range->from = is_done ? 0 : now->from;
    if (is_done) range->until = 0;
    return has_changed;
}

void repeats_advance(struct broker *b)
{
    struct broker_backup *backup = feature_backup(b);
    struct map backlogs = MAP_EMPTY;
    const struct map_entry *entry;
    int64_t kept_ms = ((int64_t)b->cfg->store.backup_reserved_hours + 1) * HOUR_MS;
    bool was_repeating = is_repeating(&backup->repeats), has_changed = false;
    if (was_repeating) each_forwarding(b, add_backlog, &backlogs);
    if (backup->replay) repeats_expect_moved(&backlogs);
    for (size_t at = 0; (entry = map_next(&backup->repeats, &at));) {
        struct range *range = entry->value;
        if (range->until) has_changed |= advance_range(range, map_get(&backlogs, range->name));
        if (range->until || slice_eq(range->name, JOURNAL_RANGE) ||
            (range->reset_ms && range->reset_ms > tasks_wall_ms(b->tasks) - kept_ms))
            continue;
        free(map_remove(&backup->repeats, range->name));
        has_changed = true;
    }
    repeats_clear(&backlogs);
    if (has_changed) saver_mark(&backup->saver);
    if (was_repeating && !is_repeating(&backup->repeats)) log_info("backup.repeated");
}
