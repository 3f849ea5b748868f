#include "store/cleaning/sizes.h"

#include "store/queue/queue_tail.h"

#include <stdlib.h>

enum {
    READ_ENTRIES = 128,
    VISITS_AT_ONCE = 32768,
    QUEUES_AT_ONCE = 2048,
    /* A deleted log file can outdate every queue. This keeps their cost at a few percent of a core.
     */
    PAUSE_MS_PER_QUEUE = 1,
};

static int64_t bytes_of(struct queue_entry entry)
{
    return queue_entry_is_written(entry) && !queue_entry_is_filler(entry) ? entry.size : 0;
}

static bool reaches_end(const struct consume_queue *q)
{
    return q->tally.end == q->end && !q->pending.n && q->tally.first >= q->first;
}

bool size_is_current(const struct consume_queue *q, int64_t log_first)
{
    const struct queue_tally *tally = &q->tally;
    return reaches_end(q) && !tally->is_partial && tally->expired_below == q->expired_below &&
           (tally->first == tally->end || tally->first_log_offset >= log_first);
}

int64_t size_of_topic(const struct queues *queues, struct slice topic)
{
    struct queue_topic *found = map_get(&queues->topics, topic);
    int64_t bytes = 0;
    if (!found) return 0;
    LIST_EACH(&found->queues, node) {
        const struct consume_queue *q = LIST_OWNER(node, struct consume_queue, in_topic);
        if (!reaches_end(q) || q->tally.is_partial) return -1;
        bytes += q->tally.bytes;
    }
    return bytes;
}

static void restart_tally(struct consume_queue *q)
{
    q->tally =
        (struct queue_tally){.first = queue_stored_end(q), .end = q->end, .is_partial = true};
    for (int64_t at = q->tally.first; at < q->end; at++)
        q->tally.bytes += bytes_of(queue_tail_get(q, at));
}

struct measured_queue size_prepare(struct consume_queue *q, int64_t log_first, bool with_tail)
{
    if (!reaches_end(q)) restart_tally(q);
    struct measured_queue measured = {.queue = consume_queue_snapshot(q),
                                      .tally = q->tally,
                                      .lent_bytes = q->tally.bytes,
                                      .expired_below = q->expired_below};
    if (q->tail.n && (with_tail || q->tally.first > measured.queue.end ||
                      queue_tail_get(q, measured.queue.end).log_offset < log_first)) {
        buf_put_slice(&measured.tail, buf_slice(&q->tail));
        measured.queue.end = q->end;
    }
    q->tally.is_lent = true;
    return measured;
}

struct consume_queue *size_apply(struct queues *queues, const struct measured_queue *measured)
{
    struct consume_queue *q =
        queues_find(queues, queue_snapshot_topic(&measured->queue), measured->queue.queue_id);
    if (!q || !q->tally.is_lent) return NULL;
    struct queue_tally tally = measured->tally;
    tally.end = q->tally.end;
    tally.bytes += q->tally.bytes - measured->lent_bytes;
    q->tally = tally;
    /* Entries were damaged or mended between their addition and their subtraction. */
    bool is_wrong = tally.bytes < 0 || (tally.first == tally.end && tally.bytes);
    if (is_wrong || (measured->has_failed && !tally.is_partial)) restart_tally(q);
    return q;
}

bool size_list_outdated(struct size_pass *pass, const struct queues *queues, int64_t log_first,
                        int64_t mono_ms, struct buf *out)
{
    int listed = 0;
    if (mono_ms < pass->resume_ms) return false;
    for (int64_t visits = 0; visits < VISITS_AT_ONCE && listed < QUEUES_AT_ONCE; visits++) {
        const struct map_entry *entry = map_next(&queues->by_key, &pass->at);
        if (!entry) {
            *pass = (struct size_pass){.resume_ms = mono_ms + pass->queues * PAUSE_MS_PER_QUEUE};
            return false;
        }
        struct consume_queue *q = entry->value;
        if (q->tally.is_lent || size_is_current(q, log_first)) continue;
        if (!reaches_end(q)) visits += queue_tail_count(q);
        struct measured_queue measured = size_prepare(q, log_first, false);
        buf_put(out, &measured, sizeof measured);
        listed++;
        pass->queues++;
    }
    return listed > 0;
}

/* --- thread: worker --- */

void size_open_view(const struct queue_files *files, const struct measured_queue *measured,
                    struct queue_view *out)
{
    queue_view_init(out, files, &measured->queue);
    out->queue.tail = measured->tail;
    out->queue.min_log_first = -1;
}

/* Reads some of the entries [first, end). One that overlaps the next record is a hole (S9) or
 * corrupt, and gets size 0: a wrong size must not push messages over a limit. */
static size_t read_entries(struct consume_queue *q, int64_t first, int64_t end,
                           struct queue_entry out[static READ_ENTRIES + 1])
{
    size_t wanted = end - first < READ_ENTRIES ? (size_t)(end - first) : READ_ENTRIES;
    size_t count = consume_queue_read(q, first, wanted, out);
    int64_t next = first + (int64_t)count;
    bool has_next = next < q->end;
    if (has_next && !consume_queue_get(q, next, &out[count])) return 0;
    for (size_t i = 0; i + 1 < count + has_next; i++) {
        if (!bytes_of(out[i]) || !bytes_of(out[i + 1]) ||
            out[i].size > out[i + 1].log_offset - out[i].log_offset)
            out[i].size = 0;
    }
    return count;
}

static bool sum_entries(struct consume_queue *q, int64_t first, int64_t end, int64_t *out)
{
    struct queue_entry entries[READ_ENTRIES + 1];
    int64_t bytes = 0;
    while (first < end) {
        size_t count = read_entries(q, first, end, entries);
        if (!count) return false;
        for (size_t i = 0; i < count; i++)
            bytes += bytes_of(entries[i]);
        first += (int64_t)count;
    }
    *out = bytes;
    return true;
}

static bool move_start(struct consume_queue *q, struct queue_tally *tally, int64_t goal,
                       int64_t *budget)
{
    bool grows = goal < tally->first;
    int64_t distance = llabs(goal - tally->first), bytes;
    if (distance > *budget) distance = *budget;
    int64_t first = grows ? tally->first - distance : tally->first;
    if (!sum_entries(q, first, first + distance, &bytes)) return false;
    *budget -= distance;
    tally->first += grows ? -distance : distance;
    tally->bytes += grows ? bytes : -bytes;
    return true;
}

void size_measure(const struct queue_files *files, const struct retention_log *log,
                  struct measured_queue *measured, int64_t *budget)
{
    struct queue_tally *tally = &measured->tally;
    bool is_current = !tally->is_partial && tally->first_log_offset >= log->first &&
                      tally->expired_below == measured->expired_below;
    measured->has_more = !is_current && *budget <= 0;
    if (is_current || measured->has_more) return;
    struct queue_view view;
    struct queue_entry entry;
    size_open_view(files, measured, &view);
    view.queue.expired_below = measured->expired_below;
    int64_t goal = consume_queue_min_entry(&view.queue, log->first);
    measured->has_failed = !move_start(&view.queue, tally, goal, budget);
    measured->has_more = !measured->has_failed && tally->first != goal;
    tally->first_log_offset = -1;
    if (tally->first == goal) {
        bool is_read = consume_queue_get(&view.queue, goal, &entry) && entry.log_offset < log->end;
        tally->first_log_offset = is_read && bytes_of(entry) ? entry.log_offset : log->first;
        tally->expired_below = measured->expired_below;
        tally->is_partial = false;
    }
    queue_view_done(&view);
}

/* The oldest records of a topic's queues. */
struct oldest {
    struct buf records; /* of struct sized_record */
    int64_t excess_bytes;
    int64_t horizon; /* The list has all records up to this log offset. */
    bool has_failed;
};

struct sized_record {
    int64_t log_offset, bytes;
};

static void list_oldest(struct consume_queue *q, int64_t at, int64_t most, struct oldest *oldest)
{
    struct queue_entry entries[READ_ENTRIES + 1];
    struct sized_record record = {-1, 0};
    for (int64_t end = at + most, bytes = 0; at < q->end;) {
        if (at >= end || bytes > oldest->excess_bytes || record.log_offset > oldest->horizon) break;
        size_t count = read_entries(q, at, end, entries);
        oldest->has_failed |= !count;
        if (!count) break;
        for (size_t i = 0; i < count; i++, at++) {
            if (!bytes_of(entries[i])) continue;
            record = (struct sized_record){entries[i].log_offset, entries[i].size};
            buf_put(&oldest->records, &record, sizeof record);
            bytes += record.bytes;
        }
    }
    if (at < q->end && record.log_offset < oldest->horizon) oldest->horizon = record.log_offset;
}

static int compare_records(const void *first, const void *second)
{
    const struct sized_record *a = first, *b = second;
    return (a->log_offset > b->log_offset) - (a->log_offset < b->log_offset);
}

static int64_t drop_oldest(struct oldest *oldest, bool *out_has_more)
{
    struct sized_record *records = (struct sized_record *)(void *)oldest->records.p;
    size_t count = oldest->records.n / sizeof *records;
    int64_t floor = 0;
    if (count) qsort(records, count, sizeof *records, compare_records);
    for (size_t i = 0; i < count && records[i].log_offset <= oldest->horizon; i++) {
        if (records[i].bytes > oldest->excess_bytes) return floor;
        oldest->excess_bytes -= records[i].bytes;
        floor = records[i].log_offset + 1;
    }
    *out_has_more = !oldest->has_failed;
    return floor;
}

/* A tally that starts too late lowers the floor, and one that starts too early does not move it. */
int64_t size_find_floor(const struct queue_files *files, const struct measured_queue *queues,
                        size_t count, int64_t max_bytes, bool *out_has_more)
{
    struct oldest oldest = {.excess_bytes = -max_bytes, .horizon = INT64_MAX};
    int64_t entries = 0;
    *out_has_more = false;
    for (size_t i = 0; i < count; i++) {
        oldest.excess_bytes += queues[i].tally.bytes;
        entries += queues[i].tally.end - queues[i].tally.first;
    }
    if (oldest.excess_bytes <= 0) return 0;
    int64_t divisor = entries / SIZE_ENTRIES_AT_ONCE + 1;
    for (size_t i = 0; i < count; i++) {
        const struct queue_tally *tally = &queues[i].tally;
        struct queue_view view;
        size_open_view(files, &queues[i], &view);
        list_oldest(&view.queue, tally->first, (tally->end - tally->first) / divisor + 2, &oldest);
        queue_view_done(&view);
    }
    int64_t floor = drop_oldest(&oldest, out_has_more);
    buf_done(&oldest.records);
    return floor;
}
