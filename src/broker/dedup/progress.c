/* What a batch has found before it waits. Otherwise it would compare all earlier messages again
 * after each disk read, and end only if all first copies were in the page cache at once. */
#include "broker/breaks/breaks.h"
#include "broker/dedup/state.h"
#include "rpc/call_memory.h"

#include <stdlib.h>

struct dedup_progress {
    struct call_memory memory;
    bool is_one_record;
    size_t count;
    struct dedup_item items[]; /* Their pointers are stale. The unique keys follow. */
};

struct dedup_progress *dedup_progress_new(struct call *call, const struct dedup_send *send)
{
    if (!send->duplicates) return NULL;
    size_t item_bytes = send->count * sizeof *send->items;
    size_t bytes = sizeof(struct dedup_progress) + item_bytes + send->unique_keys.n;
    struct dedup_progress *progress = must_alloc(bytes);
    *progress = (struct dedup_progress){.is_one_record = send->is_one_record, .count = send->count};
    err_t e = call_memory_hold(&progress->memory, call, bytes);
    if (e) {
        err_drop(e, "the search starts again");
        dedup_progress_free(progress);
        return NULL;
    }
    memcpy(progress->items, send->items, item_bytes);
    slice_move((uint8_t *)(progress->items + send->count), buf_slice(&send->unique_keys));
    return progress;
}

/* The topic or the log file may have been deleted during the wait (invariants DD1 and DD2). */
static bool still_counts(struct broker *b, const struct dedup_send *send, int64_t log_offset)
{
    return log_offset >= store_log_min(b->store) &&
           !breaks_precedes_deletion(b, send->topic_name, log_offset) &&
           log_offset < dedup_durable_end(b, send->wait);
}

size_t dedup_progress_apply(struct broker *b, const struct dedup_progress *progress,
                            struct dedup_send *send)
{
    if (!progress || progress->count != send->count) return 0;
    const uint8_t *keys = (const uint8_t *)(progress->items + progress->count);
    size_t read_bytes = 0;
    for (size_t i = 0; i < send->count; i++) {
        struct dedup_item *item = &send->items[i], found = progress->items[i];
        if (!found.is_settled || found.key.hash != item->key.hash) continue;
        if (!still_counts(b, send, found.log_offset)) continue;
        found.content = item->content;
        *item = found;
        dedup_keep_unique_key(send, item,
                              slice_of(keys + found.unique_key_at, found.unique_key_bytes));
        send->duplicates++;
        if (!i) send->is_one_record = progress->is_one_record;
        read_bytes += found.read_bytes;
    }
    return read_bytes;
}

void dedup_progress_free(struct dedup_progress *progress)
{
    if (!progress) return;
    call_memory_done(&progress->memory);
    free(progress);
}
