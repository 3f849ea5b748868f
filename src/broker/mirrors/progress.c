#include "broker/mirrors/progress.h"

#include "meta/names.h"

#include <stdlib.h>

enum { KEY_BYTES_MAX = 4 + RETRY_TOPIC_NAME_MAX };

static struct slice key_of(struct slice topic, int32_t id, uint8_t key[static KEY_BYTES_MAX])
{
    put_be32(key, (uint32_t)id);
    slice_move(key + 4, topic);
    return slice_of(key, 4 + topic.n);
}

static void free_queue(void *value)
{
    struct target_queue *queue = value;
    target_queue_clear(queue);
    while (queue->positions) {
        struct position *position = queue->positions;
        queue->positions = position->sibling;
        free(position->broker);
        free(position);
    }
    free(queue->topic);
    free(queue);
}

void progress_done(struct progress *progress)
{
    map_done_with(&progress->queues, free_queue);
    *progress = (struct progress){.queues = MAP_EMPTY};
}

struct target_queue *progress_find(const struct progress *progress, struct slice topic, int32_t id)
{
    uint8_t key[KEY_BYTES_MAX];
    if (topic.n > RETRY_TOPIC_NAME_MAX) return NULL;
    return map_get(&progress->queues, key_of(topic, id, key));
}

struct position *progress_get(struct progress *progress, struct slice topic, int32_t queue_id,
                              struct slice broker)
{
    uint8_t key[KEY_BYTES_MAX];
    struct target_queue *queue = progress_find(progress, topic, queue_id);
    for (struct position *p = queue ? queue->positions : NULL; p; p = p->sibling) {
        if (slice_eq(slice_text(p->broker), broker)) return p;
    }
    if (progress->positions == MIRROR_QUEUES_MAX || topic.n > RETRY_TOPIC_NAME_MAX) return NULL;
    if (!queue) {
        queue = must_zero(sizeof *queue);
        queue->topic = must_dup(topic);
        queue->id = queue_id;
        map_put(&progress->queues, key_of(topic, queue_id, key), queue);
    }
    struct position *position = must_alloc(sizeof *position);
    *position = (struct position){
        .sibling = queue->positions,
        .queue = queue,
        .broker = must_dup(broker),
        .first = -1,
        .next = -1,
        .last_offset = -1,
        .last_log_offset = -1,
        .ignored_log_offset = -1,
        .trusted_ms = INT64_MAX,
    };
    queue->positions = position;
    progress->positions++;
    return position;
}

void target_queue_clear(struct target_queue *queue)
{
    queue->end = 0;
    runs_done(&queue->foreign);
    for (struct position *position = queue->positions; position; position = position->sibling) {
        runs_done(&position->copies);
        runs_done(&position->echoes);
    }
}

/* --- passages --- */

/* Makes [start, end) foreign, together with the foreign ranges that follow `start`. */
static void add_foreign(struct target_queue *queue, int64_t start, int64_t end)
{
    if (start >= end) return;
    runs_cut(&queue->foreign, start);
    struct runs *foreign = &queue->foreign;
    if (foreign->count) {
        struct run *last = &foreign->items[foreign->count - 1];
        last->target_end = last->source_end;
    }
    runs_add(foreign, &(struct run){start, end, start, end, true});
}

static void rewind_to(struct position *position, int64_t source)
{
    struct target_queue *queue = position->queue;
    add_foreign(queue, runs_first_from(&position->copies, source), queue->end);
    runs_cut(&position->copies, source);
    runs_done(&position->echoes);
    position->echo_key = position->seen_end = 0;
    position->trusted_ms = INT64_MAX;
    if (position->last_offset >= 0) position->rewinds++;
}

static struct run run_of(const struct passage *p)
{
    return (struct run){p->source, p->source + p->count, p->target, p->target + p->count, true};
}

static void add_copy(struct position *position, const struct passage *passage)
{
    struct target_queue *queue = position->queue;
    position->copied += passage->count;
    position->last_log_offset = passage->log_offset;
    if (passage->target < 0) return;
    struct run run = run_of(passage);
    if (run.target < queue->end) target_queue_clear(queue);
    add_foreign(queue, queue->end, run.target);
    runs_add(&position->copies, &run);
    queue->end = run.target_end;
}

static void add_echo(struct position *position, const struct passage *passage)
{
    struct run run = run_of(passage);
    if (position->echo_key != passage->echo_key) {
        runs_done(&position->echoes);
        position->echo_key = passage->echo_key;
        /* A source that has lost its end may have lost messages from here. */
        position->echo_from = position->rewinds ? passage->target : passage->echo_from;
    }
    if (!runs_can_add(&position->echoes, &run)) runs_done(&position->echoes);
    runs_add(&position->echoes, &run);
}

void position_pass(struct position *position, const struct passage *passage)
{
    if (passage->source < position->next) rewind_to(position, passage->source);
    if (position->first < 0 || passage->source < position->first) position->first = passage->source;
    position->next = passage->source + passage->count;
    position->last_offset = passage->source;
    position->last_store_ms = passage->store_ms;
    position->last_crc = passage->crc;
    if (passage->gaps > position->gaps) position->gaps = passage->gaps;
    if (passage->kind == PASSAGE_COPY) add_copy(position, passage);
    if (passage->kind == PASSAGE_ECHO) add_echo(position, passage);
    if (passage->kind == PASSAGE_ECHO || passage->kind == PASSAGE_LOOP) {
        position->skipped += passage->count;
    }
}

/* MR12. The copies after a lost one ascend, until an earlier run began to copy them again. */
static bool may_follow_lost_copy(const struct position *position, int64_t source, int64_t hole_end)
{
    bool is_ignoring = position->ignored_log_offset > position->last_log_offset;
    if (is_ignoring && source > position->ignored_offset) return true;
    int64_t previous = is_ignoring ? position->ignored_log_offset : position->last_log_offset;
    return source != position->next && hole_end > 0 && hole_end > previous;
}

void progress_replay(struct progress *progress, struct slice mirror, int64_t created_ms,
                     const struct message *record, int64_t hole_end)
{
    struct mark mark;
    if (!mark_read(record, &mark)) return;
    if (mark.created_ms != created_ms || !slice_eq(mark.mirror, mirror)) return;
    struct position *position =
        progress_get(progress, record->topic, record->queue_id, mark.broker);
    struct passage passage = {
        .kind = PASSAGE_COPY,
        .source = mark.offset,
        .count = record_offset_count(record),
        .store_ms = mark.store_ms,
        .crc = mark.crc,
        .gaps = mark.gaps,
        .target = record->queue_offset < INT64_MAX / 2 ? record->queue_offset : -1,
        .log_offset = record->log_offset,
    };
    if (!position || !passage.count || record->log_offset <= position->last_log_offset) return;
    if (record->log_offset <= position->ignored_log_offset) return;
    if (position->first < 0) position->first = mark.first;
    if (position->next < 0 && hole_end) position->next = mark.first;
    if (may_follow_lost_copy(position, mark.offset, hole_end)) {
        position->ignored_offset = mark.offset;
        position->ignored_log_offset = record->log_offset;
        return;
    }
    position_pass(position, &passage);
}

/* --- translation --- */

static int64_t first_foreign(const struct target_queue *queue, int64_t from)
{
    for (size_t i = 0; i < queue->foreign.count; i++) {
        const struct run *range = &queue->foreign.items[i];
        if (range->source_end > from) return range->source > from ? range->source : from;
    }
    return queue->end > from ? queue->end : from;
}

int64_t target_queue_translate(struct target_queue *queue, int64_t current, bool trusts_echoes,
                               consumed_fn *consumed, void *ctx)
{
    int64_t foreign = first_foreign(queue, current), copy = INT64_MAX;
    for (struct position *position = queue->positions; position; position = position->sibling) {
        const struct runs *copies = &position->copies;
        int64_t source = consumed(ctx, position);
        if (copies->count && copies->items[copies->count - 1].target_end > current) {
            int64_t unconsumed = runs_first_from(copies, source);
            if (unconsumed < copy) copy = unconsumed;
        }
        /* Echoes come back in order, so one that is consumed stands for those before it. */
        if (trusts_echoes && position->echo_from <= foreign) {
            int64_t echoed = runs_end_below(&position->echoes, source);
            if (echoed > foreign) foreign = first_foreign(queue, echoed);
        }
    }
    int64_t limit = copy < foreign ? copy : foreign;
    return limit > current ? limit : current;
}
