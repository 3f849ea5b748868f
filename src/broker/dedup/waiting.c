/* Requests that wait for the index, their first copy, or an earlier send. They are rare and brief,
 * so a timer polls for them, and the path of other sends has no hook. */
#include "broker/dedup/state.h"
#include "broker/disk/disk.h"
#include "broker/disk/tier_reads.h"
#include "store/replica.h"

#include <stdlib.h>

enum {
    HELD_MAX = 16384,
    HOLD_MS = 2500, /* Clients allow 3 s for a send. */
    POLL_MS = 2,
};

struct held_call {
    struct list_node node;
    struct list_node in_line;
    struct list *line; /* NULL if its order does not matter */
    struct dedup_line line_key;
    struct disk_wait fetch;
    bool is_fetching;
    struct saver_waiter *repeat; /* NULL while it is dispatched */
    struct dedup_progress *progress;
    int64_t log_end;
    int64_t answered_end; /* At its arrival, no send like it had succeeded from this offset on. */
    enum store_wait wait;
    int64_t due_ms;
};

static err_t check_room(const struct dedup *dedup, bool is_overdue)
{
    if (!dedup->resumed && dedup->held_count >= HELD_MAX)
        return err_new(ERR_BUSY, "%d requests already wait for deduplication; retry", HELD_MAX);
    if (!is_overdue) return NULL;
    if (!dedup_index_is_loaded(dedup->index)) {
        return err_new(ERR_NOT_AVAILABLE, "the broker is still reading the recent messages of "
                                          "topics with dedup.window; retry");
    }
    return err_new(ERR_NOT_AVAILABLE, "the disk or the replicas have not confirmed an earlier "
                                      "send yet; retry");
}

static struct held_call *first_of(const struct list *line)
{
    return LIST_OWNER(line->head.next, struct held_call, in_line);
}

bool dedup_is_behind(const struct broker *b, const struct dedup_line *line)
{
    const struct dedup *dedup = feature_dedup(b);
    if (usually(!dedup->lines.count)) return false;
    const struct list *held = map_get(&dedup->lines, slice_of(line, sizeof *line));
    return held && first_of(held) != dedup->resumed;
}

static struct held_call *add_held(struct dedup *dedup, const struct dedup_line *line,
                                  int64_t due_ms)
{
    struct held_call *held = must_zero(sizeof *held);
    held->due_ms = due_ms;
    list_add(&dedup->held, &held->node);
    dedup->held_count++;
    if (!line) return held;
    held->line_key = *line;
    held->line = map_get(&dedup->lines, slice_of(line, sizeof *line));
    if (!held->line) {
        held->line = must_alloc(sizeof *held->line);
        list_init(held->line);
        map_put(&dedup->lines, slice_of(line, sizeof *line), held->line);
    }
    list_add(held->line, &held->in_line);
    return held;
}

/* Returns the first call that is left in its line, or NULL. */
static struct held_call *remove_held(struct dedup *dedup, struct held_call *held)
{
    struct held_call *next = NULL;
    list_remove(&held->node);
    dedup->held_count--;
    if (held->line) {
        list_remove(&held->in_line);
        if (!list_empty(held->line)) next = first_of(held->line);
        if (!next)
            free(map_remove(&dedup->lines, slice_of(&held->line_key, sizeof held->line_key)));
    }
    dedup_progress_free(held->progress);
    free(held);
    return next;
}

static bool may_resume(struct broker *b, const struct held_call *held)
{
    if (b->stopping) return true;
    if (held->is_fetching) return false;
    if (held->due_ms <= tasks_mono_ms(b->tasks)) return true;
    if (feature_dedup(b)->holds_for_load) return false;
    if (held->line && first_of(held->line) != held) return false;
    bool has_failed = held->log_end > store_replicate_position(b->store);
    return has_failed || held->log_end <= dedup_durable_end(b, held->wait);
}

/* A call that is held again keeps its place and deadline. Otherwise this returns the first call
 * that is left in its line, if any. */
static struct held_call *resume(struct dedup *dedup, struct held_call *held)
{
    struct saver_waiter *repeat = held->repeat;
    if (held->is_fetching) { /* The broker stops. */
        store_fetch_cancel(&held->fetch.fetch);
        list_remove(&held->fetch.node);
    }
    held->repeat = NULL;
    dedup->resumed = held;
    repeat->done(repeat, NULL);
    dedup->resumed = NULL;
    return held->repeat ? NULL : remove_held(dedup, held);
}

static void on_fetched(struct disk_wait *w, bool is_stopping)
{
    struct held_call *held = LIST_OWNER(w, struct held_call, fetch);
    struct broker *b = w->broker;
    held->is_fetching = false;
    while (!is_stopping && held && may_resume(b, held))
        held = resume(feature_dedup(b), held);
}

void dedup_hold(struct broker *b, struct call *call, const struct dedup_line *line,
                struct dedup_search search, const struct dedup_send *send)
{
    struct dedup *dedup = feature_dedup(b);
    struct held_call *held = dedup->resumed;
    int64_t now_ms = tasks_mono_ms(b->tasks);
    bool is_cold = search.state == SEARCH_COLD;
    bool is_overdue = held && held->due_ms <= now_ms;
    err_t e = tier_read_gives_up(b) ? tier_read_error(b) : check_room(dedup, is_overdue);
    if (e) {
        store_forget_cold(b->store);
        call_fail(call, e);
        return;
    }
    struct saver_waiter *repeat = disk_repeat_call(b, call);
    if (!repeat) return;
    if (!held) {
        held = add_held(dedup, line, now_ms + HOLD_MS);
        held->answered_end = send->wait == STORE_WAIT_WRITE ? store_log_max(b->store)
                                                            : dedup_durable_end(b, send->wait);
    }
    held->repeat = repeat;
    held->log_end = search.awaited_end;
    held->wait = send->wait;
    dedup_progress_free(held->progress);
    held->progress = dedup_progress_new(call, send);
    held->is_fetching = is_cold;
    held->fetch = (struct disk_wait){.go_on = on_fetched, .tier_timeout_ms = TIER_WAIT_REQUEST_MS};
    if (is_cold) disk_wait(b, &held->fetch);
    dedup->holds_for_load |= !dedup_index_is_loaded(dedup->index);
    if (!dedup->poll.armed) timer_start(b->tasks, &dedup->poll, POLL_MS);
}

/* Such a request has had to wait for that record. */
bool dedup_arrived_before_reply(const struct broker *b, int64_t log_offset)
{
    const struct held_call *held = feature_dedup(b)->resumed;
    return held && log_offset >= held->answered_end;
}

const struct dedup_progress *dedup_resumed_progress(const struct dedup *dedup)
{
    return dedup->resumed->progress;
}

void dedup_resume(void *broker)
{
    struct broker *b = broker;
    struct dedup *dedup = feature_dedup(b);
    if (dedup_index_is_loaded(dedup->index)) dedup->holds_for_load = false;
    LIST_EACH(&dedup->held, node) {
        struct held_call *held = LIST_OWNER(node, struct held_call, node);
        if (may_resume(b, held)) resume(dedup, held);
    }
    if (dedup->held_count) timer_start(b->tasks, &dedup->poll, POLL_MS);
}
