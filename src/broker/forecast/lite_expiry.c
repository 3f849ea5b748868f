#include "broker/forecast/lite_expiry.h"

#include "base/cursor.h"
#include "codec/lite_topic.h"
#include "store/try_read.h"

enum { MINUTE_MS = 60000 };

static void list_queue(void *ctx, struct slice queue)
{
    struct lite_expiry *count = ctx;
    struct slice parent, name;
    if (lite_queue_parse(queue, &parent, &name) && slice_eq(parent, count->parent))
        buf_put_counted(&count->queues, queue);
}

/* Returns false after a cold read. */
static MUST_CHECK bool count_if_idle(struct lite_expiry *count, struct store *store,
                                     struct slice queue, int64_t since_ms)
{
    int64_t max = store_max_offset(store, queue, 0), min, newest_ms;
    if (!store_try_min_offset(store, queue, 0, &min)) return false;
    if (min >= max) return true;
    if (!store_try_time_near(store, queue, 0, max - 1, &newest_ms)) return false;
    if (newest_ms < since_ms) count->messages += max - min;
    return true;
}

enum walk_result lite_expiry_count(struct lite_expiry *count, struct walk *walk,
                                   struct slice parent, int32_t minutes)
{
    struct broker *b = walk->broker;
    int64_t since_ms = tasks_wall_ms(b->tasks) - (int64_t)minutes * MINUTE_MS;
    if (!count->parent.n) {
        count->parent = parent;
        store_each_topic(b->store, list_queue, count);
    }
    for (; count->at < count->queues.n; walk->budget -= COST_OF_READ) {
        if (walk->budget <= 0) return WALK_MORE;
        struct cursor rest = {slice_skip(buf_slice(&count->queues), count->at)};
        struct slice queue = cursor_counted(&rest);
        if (!count_if_idle(count, b->store, queue, since_ms)) return WALK_COLD;
        count->at = (size_t)(queue.p + queue.n - count->queues.p);
    }
    return WALK_DONE;
}

void lite_expiry_done(struct lite_expiry *count)
{
    buf_done(&count->queues);
    *count = (struct lite_expiry){0};
}
