/* A mirror's progress as JSON. It is saved often, so it consists of arrays without names:
 *   queue     [topic, id, end, foreign runs, position...]
 *   position  [broker, the numbers of position_numbers..., copy runs, echo runs]
 *   runs      [source, source_end, target, target_end, is_exact, ...]
 */
#include "broker/mirrors/progress.h"

#include "base/utf8.h"

static const size_t position_numbers[] = {
    offsetof(struct position, first),       offsetof(struct position, next),
    offsetof(struct position, last_offset), offsetof(struct position, last_store_ms),
    offsetof(struct position, last_crc),    offsetof(struct position, last_log_offset),
    offsetof(struct position, copied),      offsetof(struct position, skipped),
    offsetof(struct position, gaps),        offsetof(struct position, rewinds),
    offsetof(struct position, echo_key),    offsetof(struct position, echo_from),
    offsetof(struct position, seen_end),
};
enum { POSITION_NUMBERS = sizeof position_numbers / sizeof *position_numbers };

static int64_t *number_of(struct position *position, size_t i)
{
    return (int64_t *)(void *)((char *)position + position_numbers[i]);
}

static void write_runs(const struct runs *runs, struct json_out *w)
{
    json_put_array(w);
    for (size_t i = 0; i < runs->count; i++) {
        const struct run *run = &runs->items[i];
        json_put_i64(w, run->source);
        json_put_i64(w, run->source_end);
        json_put_i64(w, run->target);
        json_put_i64(w, run->target_end);
        json_put_i64(w, run->is_exact);
    }
    json_put_array_end(w);
}

static void write_position(struct position *position, struct json_out *w)
{
    json_put_array(w);
    json_put_text(w, slice_text(position->broker));
    for (size_t i = 0; i < POSITION_NUMBERS; i++)
        json_put_i64(w, *number_of(position, i));
    write_runs(&position->copies, w);
    write_runs(&position->echoes, w);
    json_put_array_end(w);
}

void progress_write(const struct progress *progress, struct json_out *w)
{
    const struct map_entry *entry;
    json_put_array(w);
    for (size_t at = 0; (entry = map_next(&progress->queues, &at));) {
        const struct target_queue *queue = entry->value;
        json_put_array(w);
        json_put_text(w, slice_text(queue->topic));
        json_put_i64(w, queue->id);
        json_put_i64(w, queue->end);
        write_runs(&queue->foreign, w);
        for (struct position *p = queue->positions; p; p = p->sibling)
            write_position(p, w);
        json_put_array_end(w);
    }
    json_put_array_end(w);
}

/* --- reading --- */

static void expect(struct json *j, bool condition)
{
    if (!condition) json_fail(j, "the progress is inconsistent");
}

static int64_t read_number(struct json *j)
{
    int64_t number = json_i64(j);
    expect(j, number >= -1 && number <= INT64_MAX / 2);
    return json_ok(j) ? number : 0;
}

static int64_t next_number(struct json *j)
{
    expect(j, json_next(j));
    return read_number(j);
}

static struct slice first_name(struct json *j)
{
    expect(j, json_array(j) && json_next(j));
    struct slice name = json_text(j);
    expect(j, name.n && !memchr(name.p, 0, name.n) && utf8_is_valid(name));
    return name;
}

/* The runs must end at or before the two limits. */
static void next_runs(struct json *j, int64_t source_end, int64_t target_end, struct runs *out)
{
    expect(j, json_next(j) && json_array(j));
    while (json_next(j)) {
        struct run run = {.source = read_number(j)};
        run.source_end = next_number(j);
        run.target = next_number(j);
        run.target_end = next_number(j);
        run.is_exact = next_number(j);
        expect(j, runs_can_add(out, &run));
        expect(j, run.source_end <= source_end && run.target_end <= target_end);
        if (json_ok(j)) runs_add(out, &run);
    }
}

static struct target_queue *read_position(struct json *j, struct slice topic, int32_t id,
                                          int64_t end, struct progress *progress)
{
    size_t before = progress->positions;
    struct slice broker = first_name(j);
    struct position *position = json_ok(j) ? progress_get(progress, topic, id, broker) : NULL;
    expect(j, progress->positions > before);
    if (!position || !json_ok(j)) return NULL;
    for (size_t i = 0; i < POSITION_NUMBERS; i++)
        *number_of(position, i) = next_number(j);
    next_runs(j, position->next, end, &position->copies);
    next_runs(j, position->next, INT64_MAX, &position->echoes);
    expect(j, !json_next(j));
    return position->queue;
}

static void read_queue(struct json *j, struct progress *progress)
{
    struct runs foreign = {NULL, 0};
    struct target_queue *queue = NULL;
    struct slice topic = first_name(j);
    int64_t id = next_number(j);
    int64_t end = next_number(j);
    expect(j, id >= 0 && id <= INT32_MAX && end >= 0);
    expect(j, json_ok(j) && !progress_find(progress, topic, (int32_t)id));
    next_runs(j, end, end, &foreign);
    for (size_t i = 0; i < foreign.count; i++) {
        const struct run *range = &foreign.items[i];
        expect(j, range->source == range->target && range->source_end == range->target_end);
    }
    while (json_next(j))
        queue = read_position(j, topic, (int32_t)id, end, progress);
    if (!queue) {
        runs_done(&foreign);
        return;
    }
    queue->end = end;
    queue->foreign = foreign;
}

void progress_read(struct json *j, struct progress *out)
{
    expect(j, json_array(j));
    while (json_next(j))
        read_queue(j, out);
}
