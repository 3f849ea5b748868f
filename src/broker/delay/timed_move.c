#include "broker/delay/timed_move.h"

#include "broker/delay/timed_state.h"
#include "broker/feature.h"
#include "broker/replicated/replicated.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/record.h"
#include "store/replica.h"
#include "store/try_read.h"

int64_t timed_read_moved(const struct broker *b)
{
    int64_t moved = offsets_query(b->offsets, SLICE(TIMER_TOPIC), MOVE_GROUP, 0);
    return moved > 0 ? moved : 0;
}

int64_t timed_moved(const struct broker *b)
{
    return feature_timed(b) ? feature_timed(b)->moved : 0;
}

int64_t timed_offered(const struct broker *b)
{
    return feature_timed(b) ? feature_timed(b)->offered : 0;
}

static bool is_of_pop(const struct message *m)
{
    return slice_starts(copy_destination(m), SLICE(REVIVE_TOPIC_PREFIX));
}

bool timed_has_moved(const struct broker *b, struct slice record)
{
    struct message m;
    return timed_moved(b) && record.n && record_read(record, &m) == RECORD_WHOLE &&
           m.queue_offset < timed_moved(b) && slice_eq(m.topic, SLICE(TIMER_TOPIC)) &&
           !is_of_pop(&m) && !copy_is_recall(&m);
}

void timed_forget_move(struct broker *b)
{
    struct timed *t = feature_timed(b);
    if (!timed_offered(b)) return;
    int64_t first;
    if (store_try_min_offset(b->store, SLICE(TIMER_TOPIC), 0, &first) && first > t->offered) {
        offsets_remove(b->offsets, SLICE(TIMER_TOPIC), MOVE_GROUP);
        t->moved = t->offered = 0;
    }
    store_forget_cold(b->store);
}

int64_t timed_finished_ms(const struct broker *b)
{
    struct timed *t = feature_timed(b);
    int64_t finished_ms = t->read_ms;
    LIST_EACH(&t->slots, node) {
        int64_t slot_ms = LIST_OWNER(node, struct timed_slot, node)->slot_ms;
        if (slot_ms < finished_ms) finished_ms = slot_ms;
    }
    return finished_ms;
}

bool timed_is_loading(const struct broker *b)
{
    const struct timed *t = feature_timed(b);
    return t && (t->next < t->known_until || skipped_has_any(&t->skipped));
}

int64_t timed_enqueued(const struct broker *b)
{
    return feature_timed(b)->next;
}

bool timed_is_idle(const struct broker *b)
{
    const struct timed *t = feature_timed(b);
    if (!t || !t->ready || t->looking || timed_is_loading(b)) return false;
    return list_empty(&t->slots) && list_empty(&t->immediate) &&
           store_log_visible(b->store) >= t->delivered_log &&
           timers_next(t->timers, t->read_ms, timed_full_tick(t, tasks_wall_ms(b->tasks))) < 0 &&
           t->set_back_from_ms <= tasks_wall_ms(b->tasks);
}

int64_t timed_skip_finished(const struct broker *b, int64_t offset)
{
    const struct timed *t = feature_timed(b);
    if (offset >= t->next || !replicated_is_on(b)) return offset;
    int64_t waiting = timer_ranges_next(&t->waiting, offset);
    return waiting < t->next ? waiting : t->next;
}

bool timed_is_pending(const struct broker *b, const struct message *m)
{
    return !is_of_pop(m) && copy_number(m, "TIMER_OUT_MS") >= feature_timed(b)->read_ms;
}

void timed_begin_move(struct broker *b, int64_t end)
{
    struct timed *t = feature_timed(b);
    t->is_moving = true;
    if (end > t->offered) t->offered = end;
}

void timed_end_move(struct broker *b, int64_t moved)
{
    struct timed *t = feature_timed(b);
    if (moved > t->moved) {
        offsets_commit(b->offsets, SLICE("broker"), SLICE(TIMER_TOPIC), MOVE_GROUP, 0, moved);
        if (!replicated_is_on(b)) offsets_flush(b->offsets);
        t->moved = moved;
        timed_changed(t);
    }
    t->is_moving = false;
    timed_wake(t, 0);
}
