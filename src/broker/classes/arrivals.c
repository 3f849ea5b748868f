/* Tells whether a class may still get a message that was accepted earlier: a delayed message, a
 * push consumer's retry, or a transaction. No record is read, so those of others count too. */
#include "broker/classes/classes_state.h"

#include "broker/delay/levels.h"
#include "broker/delay/timed_move.h"
#include "broker/delay/wheel.h"
#include "broker/intake/half.h"
#include "codec/stored/properties.h"
#include "meta/names.h"

/* The time that the last message gets to become readable. */
enum { SETTLE_MS = 5000 };

static void note_ends(struct broker *b, struct arrivals *out)
{
    out->since_ms = tasks_wall_ms(b->tasks);
    out->half_end = store_max_offset(b->store, HALF_TOPIC, 0);
    for (int32_t id = 0; id < levels_count(b); id++)
        out->level_ends[id] = store_max_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), id);
}

static bool awaits_level(struct broker *b, const struct arrivals *arrivals)
{
    for (int32_t id = 0; id < levels_count(b); id++) {
        if (!arrivals->level_ends[id]) continue;
        if (levels_first_waiting(b, id + 1) < arrivals->level_ends[id]) return true;
    }
    return false;
}

static int64_t at_least_zero(int64_t number)
{
    return number > 0 ? number : 0;
}

static int64_t first_open_half(const struct broker *b)
{
    return at_least_zero(offsets_query(b->offsets, HALF_TOPIC, SLICE("CID_RMQ_SYS_TRANS"), 0));
}

static int64_t count_timers(const struct subscription_class *class)
{
    const struct timer_metrics *counters = feature_wheel(class_broker(class))->metrics;
    struct buf retries = BUF_EMPTY;
    retry_topic_name(slice_text(class->group->name), &retries);
    int64_t count = at_least_zero(timer_metrics_get(counters, buf_slice(&retries)));
    for (size_t i = 0; i < class->set->count; i++)
        count += at_least_zero(timer_metrics_get(counters, class->set->filters[i].topic));
    buf_done(&retries);
    return count;
}

/* The counters include later timers, so the longest delay ends the wait. */
static bool awaits_timer(const struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    if (!feature_timed(b)) return false;
    if (timed_is_loading(b)) return true;
    int64_t waited_s = (tasks_wall_ms(b->tasks) - class->arrivals.since_ms) / 1000;
    if (waited_s > b->cfg->store.timer_max_delay_s && timed_is_idle(b)) return false;
    return count_timers(class) > 0;
}

int64_t arrivals_at_most(const struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct arrivals now = {0};
    if (feature_timed(b) && timed_is_loading(b)) return -1;
    note_ends(b, &now);
    int64_t count = at_least_zero(now.half_end - first_open_half(b));
    for (int32_t id = 0; id < levels_count(b); id++) {
        if (now.level_ends[id])
            count += at_least_zero(now.level_ends[id] - levels_first_waiting(b, id + 1));
    }
    return feature_timed(b) ? count + count_timers(class) : count;
}

bool arrivals_are_pending(struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct arrivals *arrivals = &class->arrivals;
    int64_t now_ms = tasks_mono_ms(b->tasks);
    if (!arrivals->since_ms) note_ends(b, arrivals);
    if (awaits_level(b, arrivals) || first_open_half(b) < arrivals->half_end || awaits_timer(class))
        arrivals->settled_ms = now_ms + SETTLE_MS;
    return now_ms < arrivals->settled_ms;
}

void arrivals_restart(struct subscription_class *class)
{
    class->arrivals.since_ms = 0;
}

bool arrivals_has_waited(const struct message *m)
{
    return m->sys_flag & SYS_FLAG_TRANSACTION_MASK ||
           properties_get(m->properties, SLICE("REAL_TOPIC")).n ||
           properties_get(m->properties, SLICE("TIMER_OUT_MS")).n;
}
