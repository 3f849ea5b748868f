#include "broker/dedup/scan.h"

#include "broker/dedup/key.h"
#include "broker/intake/half.h"
#include "codec/stored/copy_place.h"

#include <stdlib.h>

enum { ROUND_ENTRIES = 8192, ROUND_BYTES = 16 << 20, SEEK_BYTES = 256 << 10 };

struct found {
    const char *topic;
    struct dedup_entry entry;
};

/* During a round the loop touches only `is_freed`. */
struct dedup_scan {
    struct store_tail tail;
    struct store *store;
    struct dedup_scan_listener listener;
    struct map topics; /* Each value is a copy of its key. */
    struct dedup_hasher hasher;
    struct buf found;
    int64_t from, end;
    int64_t sought_ms;
    bool is_probe_older;
    bool is_running, is_freed;
};

struct dedup_scan *dedup_scan_new(struct store *store, const struct map *topics,
                                  int32_t delay_levels, struct dedup_scan_listener listener)
{
    struct dedup_scan *scan = must_zero(sizeof *scan);
    const struct map_entry *topic;
    scan->store = store;
    scan->listener = listener;
    scan->hasher.delay_levels = delay_levels;
    for (size_t at = 0; (topic = map_next(topics, &at));)
        map_put(&scan->topics, topic->key, must_dup(topic->key));
    return scan;
}

void dedup_scan_free(struct dedup_scan *scan)
{
    if (!scan) return;
    scan->is_freed = true;
    if (scan->is_running) return;
    map_done_with(&scan->topics, free);
    dedup_hasher_done(&scan->hasher);
    buf_done(&scan->found);
    free(scan);
}

/* Returns NULL, and takes e, if the owner has let go of the scan. */
static struct dedup_scan *end_job(struct store_tail *tail, err_t e)
{
    struct dedup_scan *scan = LIST_OWNER(tail, struct dedup_scan, tail);
    scan->is_running = false;
    if (!scan->is_freed) return scan;
    err_drop(e, "nobody needs the result");
    dedup_scan_free(scan);
    return NULL;
}

/* --- a binary search by store time --- */

static int64_t middle(const struct dedup_scan *scan)
{
    return scan->from + (scan->end - scan->from) / 2;
}

static void probe(struct dedup_scan *scan)
{
    if (scan->end - scan->from <= SEEK_BYTES) {
        scan->listener.reached(scan->listener.ctx, scan->from, NULL);
        return;
    }
    scan->is_probe_older = false;
    scan->is_running = true;
    store_tail(scan->store, middle(scan), &scan->tail);
}

/* Thread: worker. */
static bool take_probe(struct store_tail *tail, const struct message *record)
{
    struct dedup_scan *scan = LIST_OWNER(tail, struct dedup_scan, tail);
    scan->is_probe_older = record->store_ms < scan->sought_ms;
    return false;
}

static void finish_probe(struct store_tail *tail, err_t e)
{
    struct dedup_scan *scan = end_job(tail, e);
    if (!scan) return;
    err_drop(e, "the search goes on before this offset");
    if (scan->is_probe_older) {
        scan->from = middle(scan);
    } else {
        scan->end = middle(scan);
    }
    probe(scan);
}

void dedup_scan_seek(struct dedup_scan *scan, int64_t store_ms, int64_t end)
{
    scan->tail = (struct store_tail){.take = take_probe, .done = finish_probe};
    scan->sought_ms = store_ms;
    scan->from = store_log_min(scan->store);
    scan->end = end;
    probe(scan);
}

/* --- reading --- */

/* Thread: worker. */
static bool take_record(struct store_tail *tail, const struct message *record)
{
    struct dedup_scan *scan = LIST_OWNER(tail, struct dedup_scan, tail);
    if (record->log_offset >= scan->end) return false;
    if (scan->found.n >= ROUND_ENTRIES * sizeof(struct found) ||
        record->log_offset - scan->from >= ROUND_BYTES) {
        scan->end = record->log_offset;
        return false;
    }
    const char *topic = map_get(&scan->topics, half_real_topic(record));
    struct message m;
    for (struct slice rest = record->body; topic && dedup_next_message(record, &rest, &m);) {
        struct dedup_key key = dedup_key_of(&scan->hasher, &m);
        /* A recall counts from its first record, if its rolled copy names that (timer_order.h). */
        if (key.kind == DEDUP_RECALL && m.prepared_offset && copy_number(&m, "TIMER_ROLL_TIMES"))
            continue;
        struct found found = {
            topic, {dedup_key_hash(&key, key.kind), m.log_offset, (uint32_t)(m.store_ms / 1000)}};
        if (key.kind != DEDUP_EXEMPT) buf_put(&scan->found, &found, sizeof found);
    }
    return true;
}

static void finish_read(struct store_tail *tail, err_t e)
{
    struct dedup_scan *scan = end_job(tail, e);
    if (!scan) return;
    const struct found *found = (const void *)scan->found.p;
    for (size_t i = 0; i < scan->found.n / sizeof *found; i++)
        scan->listener.found(scan->listener.ctx, slice_text(found[i].topic), found[i].entry);
    buf_done(&scan->found);
    scan->listener.reached(scan->listener.ctx, scan->end, e);
}

void dedup_scan_read(struct dedup_scan *scan, int64_t from, int64_t end)
{
    scan->tail = (struct store_tail){.take = take_record, .done = finish_read};
    scan->from = from;
    scan->end = end;
    scan->is_running = true;
    store_tail(scan->store, from, &scan->tail);
}
