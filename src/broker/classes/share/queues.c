/* What a class with several variants knows of each queue: its holder, and which of its messages
 * have a copy. Forgetting either can only repeat messages. */
#include "broker/classes/share/share_state.h"

#include "base/memory_budget.h"
#include "broker/feature.h"

#include <assert.h>

/* A Java push consumer pulls at most 2,000 messages beyond its committed offset. */
enum { COPIED_MAX = 4096 };

struct subscription_class *share_find_class(const struct broker *b, struct slice stored_as)
{
    struct subscription_class *class = class_by_storage_name(feature_classes(b), stored_as);
    return class && class->group->shares && !class->retired ? class : NULL;
}

/* --- the table --- */

struct shared_queue *shared_queue_find(struct subscription_class *class,
                                       const struct group_queue *queue, bool creates)
{
    struct buf key = BUF_EMPTY;
    buf_put(&key, &queue->queue_id, sizeof queue->queue_id);
    buf_put_slice(&key, queue->topic);
    struct shared_queue *state = map_get(&class->queues, buf_slice(&key));
    if (!state && creates) {
        state = memory_table_add(must_zero(sizeof *state));
        map_put(&class->queues, buf_slice(&key), state);
    }
    buf_done(&key);
    return state;
}

static void free_if_unused(struct shared_queue *state)
{
    if (!state->is_forgotten || state->storing) return;
    buf_done(&state->copied);
    memory_table_free(state);
}

void shared_queue_release(struct shared_queue *state)
{
    assert(state->storing);
    state->storing--;
    free_if_unused(state);
}

void shared_queues_forget(struct subscription_class *class, struct slice topic)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&class->queues, &at));) {
        if (topic.p && !slice_eq(slice_skip(entry->key, sizeof(int32_t)), topic)) continue;
        struct shared_queue *state = map_remove(&class->queues, entry->key);
        state->is_forgotten = true;
        free_if_unused(state);
    }
    if (!class->queues.count) map_done(&class->queues);
}

/* --- the copied offsets --- */

static int64_t *offsets_of(const struct shared_queue *state)
{
    return (int64_t *)(void *)state->copied.p;
}

static size_t count_of(const struct shared_queue *state)
{
    return state->copied.n / sizeof(int64_t);
}

static size_t count_before(const struct shared_queue *state, int64_t offset)
{
    size_t low = 0, high = count_of(state);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (offsets_of(state)[middle] < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void remove_range(struct shared_queue *state, size_t first, size_t end)
{
    if (first == end) return;
    int64_t *offsets = offsets_of(state);
    memmove(offsets + first, offsets + end, (count_of(state) - end) * sizeof *offsets);
    state->copied.n -= (end - first) * sizeof *offsets;
}

bool shared_queue_has_copy(const struct shared_queue *state, int64_t offset)
{
    size_t at = count_before(state, offset);
    return at < count_of(state) && offsets_of(state)[at] == offset;
}

void shared_queue_add_copy(struct shared_queue *state, int64_t offset)
{
    size_t at = count_before(state, offset), count = count_of(state);
    buf_put(&state->copied, &offset, sizeof offset);
    int64_t *offsets = offsets_of(state);
    memmove(offsets + at + 1, offsets + at, (count - at) * sizeof *offsets);
    offsets[at] = offset;
    if (count < COPIED_MAX) return;
    /* The reader is near the new offset, so the farther end is of less use. */
    size_t farthest = at > count / 2 ? 0 : count;
    remove_range(state, farthest, farthest + 1);
}

void shared_queue_remove_copy(struct shared_queue *state, int64_t offset)
{
    remove_range(state, count_before(state, offset), count_before(state, offset + 1));
}

void shared_queue_trim(struct shared_queue *state, int64_t offset)
{
    remove_range(state, 0, count_before(state, offset));
}
