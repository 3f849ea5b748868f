#include "failover/stream_status.h"

struct replication_totals stream_status_totals(const struct replication_counters *counters)
{
    return (struct replication_totals){
        .strangers = (int64_t)counters->strangers,
        .impossible_reports = (int64_t)counters->impossible_reports,
        .diverged = (int64_t)counters->diverged,
        .stale_epochs = (int64_t)counters->stale_epochs,
        .corrupt_frames = (int64_t)counters->corrupt_frames,
        .store_failures = (int64_t)counters->store_failures,
        .sent_bytes = (int64_t)counters->sent_bytes,
        .received_bytes = (int64_t)counters->received_bytes,
    };
}

void stream_status_add_epochs(const struct epoch_list *epochs, struct arena *arena,
                              struct replication_status *out)
{
    size_t count = epochs_count_upto(epochs, out->max_offset);
    for (size_t i = 0; i < count; i++) {
        const struct epoch_entry *entry = &epochs->items[i];
        struct log_epoch *epoch =
            arena_list_add(arena, (void **)&out->epochs.items, &out->epochs.count, sizeof *epoch);
        if (!epoch) return;
        int64_t end = i + 1 < count ? entry[1].start : out->max_offset;
        *epoch = (struct log_epoch){entry->epoch, entry->start, end};
    }
}
