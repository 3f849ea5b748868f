/* Requests that wait for the index, or for their first copy. They are rare and brief, so a timer
 * polls for them, and the path of other sends has no hook. */
#include "broker/dedup/state.h"
#include "broker/disk/disk.h"
#include "store/replica.h"

#include <stdlib.h>

enum {
    HELD_MAX = 16384,
    HOLD_MS = 2500, /* Clients allow 3 s for a send. */
    POLL_MS = 2,
};

struct held_call {
    struct list_node node;
    struct saver_waiter *repeat;
    int64_t log_end;
    enum store_wait wait;
    int64_t due_ms;
};

static err_t check_room(const struct dedup *dedup, bool is_overdue)
{
    if (dedup->held_count >= HELD_MAX)
        return err_new(ERR_BUSY, "%d requests already wait for deduplication; retry", HELD_MAX);
    if (!is_overdue) return NULL;
    if (!dedup_index_is_loaded(dedup->index)) {
        return err_new(ERR_NOT_AVAILABLE, "the broker is still reading the recent messages of "
                                          "topics with dedup.window; retry");
    }
    return err_new(ERR_NOT_AVAILABLE, "the disk or the replicas have not confirmed an earlier "
                                      "send of this message yet; retry");
}

void dedup_hold(struct broker *b, struct call *call, int64_t log_end, enum store_wait wait)
{
    struct dedup *dedup = feature_dedup(b);
    int64_t now_ms = tasks_mono_ms(b->tasks);
    int64_t due_ms = dedup->resumed_due_ms ? dedup->resumed_due_ms : now_ms + HOLD_MS;
    err_t e = check_room(dedup, due_ms <= now_ms);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct saver_waiter *repeat = disk_repeat_call(b, call);
    if (!repeat) return;
    struct held_call *held = must_alloc(sizeof *held);
    *held = (struct held_call){.repeat = repeat, .log_end = log_end, .wait = wait};
    held->due_ms = due_ms;
    list_add(&dedup->held, &held->node);
    dedup->held_count++;
    dedup->holds_for_load |= !dedup_index_is_loaded(dedup->index);
    if (!dedup->poll.armed) timer_start(b->tasks, &dedup->poll, POLL_MS);
}

static bool may_resume(struct broker *b, const struct held_call *held)
{
    if (b->stopping || held->due_ms <= tasks_mono_ms(b->tasks)) return true;
    if (feature_dedup(b)->holds_for_load) return false;
    bool has_failed = held->log_end > store_replicate_position(b->store);
    return has_failed || dedup_is_durable(b, held->log_end, held->wait);
}

void dedup_resume(void *broker)
{
    struct broker *b = broker;
    struct dedup *dedup = feature_dedup(b);
    struct list waiting;
    list_move(&dedup->held, &waiting);
    if (dedup_index_is_loaded(dedup->index)) dedup->holds_for_load = false;
    LIST_EACH(&waiting, node) {
        struct held_call *held = LIST_OWNER(node, struct held_call, node);
        list_remove(node);
        if (!may_resume(b, held)) {
            list_add(&dedup->held, node);
            continue;
        }
        dedup->held_count--;
        dedup->resumed_due_ms = held->due_ms;
        held->repeat->done(held->repeat, NULL);
        dedup->resumed_due_ms = 0;
        free(held);
    }
    if (dedup->held_count) timer_start(b->tasks, &dedup->poll, POLL_MS);
}
