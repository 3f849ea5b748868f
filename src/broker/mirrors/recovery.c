/* Brings a mirror's progress up to date with the marks in this broker's log (invariant MR1). */
#include "broker/mirrors/mirrors.h"

#include "base/log.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { RETRY_MS = 5000 };

/* The worker touches only the members after `mirror`. */
struct recovery {
    struct store_tail tail;
    struct mirror *mirror; /* NULL after recovery_cancel(). */
    atomic_bool is_cancelled;
    char *name;
    int64_t created_ms;
    struct progress progress;
};

static bool take_record(struct store_tail *tail, const struct message *record)
{
    struct recovery *recovery = LIST_OWNER(tail, struct recovery, tail);
    progress_replay(&recovery->progress, slice_text(recovery->name), recovery->created_ms, record,
                    tail->hole_end);
    return !atomic_load_explicit(&recovery->is_cancelled, memory_order_relaxed);
}

/* A topic may have been deleted after the checkpoint. */
static void clear_deleted_queues(struct mirror *mirror)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&mirror->progress.queues, &at));) {
        struct target_queue *queue = entry->value;
        int64_t max = store_max_offset(mirror->broker->store, slice_text(queue->topic), queue->id);
        if (queue->end > max) target_queue_clear(queue);
    }
}

static void finish(struct mirror *mirror, err_t e)
{
    if (e) {
        mirror->recover_after_ms = mirror_now_ms(mirror) + RETRY_MS;
        mirror_report(mirror, &mirror->trouble, e);
        return;
    }
    log_info("mirror.resumed mirror=%s queues=%zu log_offset=%lld", mirror->name,
             mirror->progress.positions, (long long)mirror->scan_from);
    if (!mirror->has_recovered) clear_deleted_queues(mirror);
    trouble_clear(&mirror->trouble);
    mirror->has_recovered = mirror->has_changed = true;
    mirror->scan_from = -1;
    if (mirror->tick.armed) timer_start(mirror->broker->tasks, &mirror->tick, 0);
}

static void on_read(struct store_tail *tail, err_t e)
{
    struct recovery *recovery = LIST_OWNER(tail, struct recovery, tail);
    struct mirror *mirror = recovery->mirror;
    if (mirror) {
        mirror->recovery = NULL;
        mirror->progress = recovery->progress;
        finish(mirror, e);
    } else {
        err_drop(e, "the mirror is gone");
        progress_done(&recovery->progress);
    }
    free(recovery->name);
    free(recovery);
}

void recovery_start(struct mirror *mirror)
{
    assert(!mirror->sources.count && list_empty(&mirror->appends));
    struct recovery *recovery = must_zero(sizeof *recovery);
    recovery->tail = (struct store_tail){.take = take_record, .done = on_read};
    recovery->mirror = mirror;
    recovery->name = must_strdup(mirror->name);
    recovery->created_ms = mirror->created_ms;
    recovery->progress = mirror->progress;
    mirror->progress = (struct progress){.queues = MAP_EMPTY};
    mirror->recovery = recovery;
    store_tail(mirror->broker->store, mirror->scan_from, &recovery->tail);
}

void recovery_cancel(struct recovery *recovery)
{
    if (!recovery) return;
    recovery->mirror = NULL;
    atomic_store(&recovery->is_cancelled, true);
}
