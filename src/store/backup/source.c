/* Lets a backup read an open store. */
#include "store/backup.h"

#include "store/compaction/compaction_state.h"

bool store_settle_log(struct store *s)
{
    if (commit_log_end(&s->log) > s->log.written) dispatch_write_early(s);
    if (s->turn_failure) return false;
    flush_log(s);
    return true;
}

void store_begin_lending(struct store *s)
{
    s->lendings++;
}

void store_end_lending(struct store *s)
{
    s->lendings--;
    store_job_ended(s);
}

bool store_each_compacted_queue(struct store *s,
                                void (*each)(void *ctx, const struct compacted_place *), void *ctx)
{
    const struct map_entry *entry;
    for (size_t at = 0; s->compaction && (entry = map_next(&s->compaction->logs, &at));) {
        const struct compaction_log *log = entry->value;
        struct slice topic = slice_text(log->topic);
        struct consume_queue *q = queues_find(&s->queues, topic, log->queue_id);
        if (!q || compaction_first(s->compaction, topic, log->queue_id) < 0) continue;
        int64_t min = consume_queue_min(q, commit_log_first(&s->log));
        if (compaction_met_cold(s->compaction)) return false;
        each(ctx, &(struct compacted_place){topic, log->queue_id, min});
    }
    return true;
}
