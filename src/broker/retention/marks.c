#include "broker/retention/marks.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* Earlier versions ignore a line that does not begin with a number. */
#define SKIP_PREFIX "skipped "

static struct slice key_of(struct loss_marks *marks, const struct group_queue *queue)
{
    buf_clear(&marks->key);
    buf_printf(&marks->key, "%.*s@%.*s@%d", SLICE_ARG(queue->topic), SLICE_ARG(queue->group),
               queue->queue_id);
    return buf_slice(&marks->key);
}

static bool parse_key(struct slice key, struct group_queue *out)
{
    return slice_split(&key, '@', &out->topic) && slice_split(&key, '@', &out->group) &&
           slice_to_i32(key, &out->queue_id);
}

static void put_mark(struct loss_marks *marks, struct slice key, int64_t offset)
{
    int64_t *mark = must_alloc(sizeof *mark);
    *mark = offset;
    free(map_put(&marks->offsets, key, mark));
}

int64_t loss_marks_get(struct loss_marks *marks, const struct group_queue *queue)
{
    const int64_t *mark =
        marks->offsets.count ? map_get(&marks->offsets, key_of(marks, queue)) : NULL;
    return mark ? *mark : 0;
}

void loss_marks_set(struct loss_marks *marks, const struct group_queue *queue, int64_t offset)
{
    if (offset == loss_marks_get(marks, queue)) return;
    if (offset) {
        put_mark(marks, key_of(marks, queue), offset);
    } else {
        free(map_remove(&marks->offsets, key_of(marks, queue)));
    }
    saver_mark(&marks->saver);
}

static void put_skip(struct loss_marks *marks, struct slice key, struct skip skip)
{
    struct skip *kept = must_alloc(sizeof *kept);
    *kept = skip;
    free(map_put(&marks->skips, key, kept));
}

struct skip loss_marks_get_skip(struct loss_marks *marks, const struct group_queue *queue)
{
    const struct skip *skip =
        marks->skips.count ? map_get(&marks->skips, key_of(marks, queue)) : NULL;
    return skip ? *skip : (struct skip){0};
}

void loss_marks_set_skip(struct loss_marks *marks, const struct group_queue *queue,
                         struct skip skip)
{
    if (skip.messages) {
        put_skip(marks, key_of(marks, queue), skip);
    } else {
        free(map_remove(&marks->skips, key_of(marks, queue)));
    }
    saver_mark(&marks->saver);
}

const struct skip *loss_marks_next_skip(const struct loss_marks *marks, size_t *at,
                                        struct group_queue *out_queue)
{
    for (const struct map_entry *entry; (entry = map_next(&marks->skips, at));) {
        if (parse_key(entry->key, out_queue)) return entry->value;
    }
    return NULL;
}

static void remove_entry(struct loss_marks *marks, struct map *table, const struct map_entry *entry)
{
    free(map_remove(table, entry->key));
    saver_mark(&marks->saver);
}

enum walk_result loss_marks_prune(struct loss_marks *marks, struct walk *walk)
{
    const struct offsets *offsets = walk->broker->offsets;
    walk_restarts(walk, marks->offsets.moves);
    for (; walk->budget > 0; walk->budget -= COST_OF_ROW) {
        const struct map_entry *entry = map_next(&marks->offsets, &walk->at);
        struct group_queue q;
        if (!entry) return WALK_DONE;
        if (parse_key(entry->key, &q) && offsets_find(offsets, q.topic, q.group) &&
            offsets_query(offsets, q.topic, q.group, q.queue_id) <= *(const int64_t *)entry->value)
            continue;
        remove_entry(marks, &marks->offsets, entry);
    }
    return WALK_MORE;
}

static int64_t queue_end(struct store *store, struct slice key)
{
    struct group_queue q;
    return parse_key(key, &q) ? store_max_offset(store, q.topic, q.queue_id) : 0;
}

void loss_marks_forget_topic(struct loss_marks *marks, struct slice topic)
{
    const struct map_entry *entry;
    struct group_queue q;
    for (size_t at = 0; (entry = map_next(&marks->offsets, &at));) {
        if (parse_key(entry->key, &q) && slice_eq(q.topic, topic))
            remove_entry(marks, &marks->offsets, entry);
    }
    for (size_t at = 0; (entry = map_next(&marks->skips, &at));) {
        if (parse_key(entry->key, &q) && slice_eq(q.topic, topic))
            remove_entry(marks, &marks->skips, entry);
    }
}

void loss_marks_forget_stale(struct loss_marks *marks, struct store *store)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&marks->offsets, &at));) {
        if (*(const int64_t *)entry->value > queue_end(store, entry->key))
            remove_entry(marks, &marks->offsets, entry);
    }
    for (size_t at = 0; (entry = map_next(&marks->skips, &at));) {
        if (((const struct skip *)entry->value)->end > queue_end(store, entry->key))
            remove_entry(marks, &marks->skips, entry);
    }
}

void loss_marks_check_invariants(const struct loss_marks *marks, struct store *store)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&marks->offsets, &at));) {
        int64_t mark = *(const int64_t *)entry->value;
        assert(mark > 0 && mark <= queue_end(store, entry->key));
    }
    for (size_t at = 0; (entry = map_next(&marks->skips, &at));) {
        const struct skip *skip = entry->value;
        assert(skip->first >= 0 && skip->end <= queue_end(store, entry->key));
        assert(skip->messages > 0 && skip->messages <= skip->end - skip->first);
    }
}

static void encode_file(void *ctx, struct buf *out)
{
    const struct loss_marks *marks = ctx;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&marks->offsets, &at));) {
        buf_put_i64_text(out, *(const int64_t *)entry->value);
        buf_put_u8(out, ' ');
        buf_put_slice(out, entry->key);
        buf_put_u8(out, '\n');
    }
    for (size_t at = 0; (entry = map_next(&marks->skips, &at));) {
        const struct skip *skip = entry->value;
        buf_printf(out, SKIP_PREFIX "%" PRId64 " %" PRId64 " %" PRId64 " ", skip->first, skip->end,
                   skip->messages);
        buf_put_slice(out, entry->key);
        buf_put_u8(out, '\n');
    }
    buf_put_slice(out, SLICE("end\n")); /* An empty file would look like a torn one. */
}

static bool take_number(struct slice *line, int64_t *out)
{
    struct slice digits;
    return slice_split(line, ' ', &digits) && slice_to_i64(digits, out) && *out >= 0;
}

static void decode_skip(struct loss_marks *marks, struct slice line)
{
    struct group_queue queue;
    struct skip skip;
    if (take_number(&line, &skip.first) && take_number(&line, &skip.end) &&
        take_number(&line, &skip.messages) && skip.messages &&
        skip.messages <= skip.end - skip.first && parse_key(line, &queue))
        put_skip(marks, line, skip);
}

/* A line that is skipped only lets some messages be counted again. */
static err_t decode_file(void *ctx, struct slice text)
{
    struct slice line;
    struct group_queue queue;
    int64_t offset;
    while (slice_split(&text, '\n', &line)) {
        if (slice_starts(line, SLICE(SKIP_PREFIX)))
            decode_skip(ctx, slice_skip(line, strlen(SKIP_PREFIX)));
        else if (take_number(&line, &offset) && offset && parse_key(line, &queue))
            put_mark(ctx, line, offset);
    }
    return NULL;
}

err_t loss_marks_open(struct loss_marks *marks, const char *directory, struct fs *fs,
                      struct tasks *tasks)
{
    static const struct table_format format = {TABLE_LOSS_MARKS, encode_file, decode_file};
    return saved_table_open(&marks->saver, &format, marks, directory, fs, tasks, NULL);
}

err_t loss_marks_close(struct loss_marks *marks)
{
    err_t e = saver_done(&marks->saver);
    map_done_with(&marks->offsets, free);
    map_done_with(&marks->skips, free);
    buf_done(&marks->key);
    return e;
}
