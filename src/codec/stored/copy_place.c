#include "codec/stored/copy_place.h"

#include "base/clamped.h"
#include "codec/delay_levels.h"
#include "codec/stored/properties.h"

#include <assert.h>

struct slice copy_place_topic(enum copy_place place)
{
    static const char *const topics[COPY_TOPIC] = {
        [COPY_HALF] = "RMQ_SYS_TRANS_HALF_TOPIC",
        [COPY_DISCARDED] = "TRANS_CHECK_MAX_TIME_TOPIC",
        [COPY_LEVEL] = DELAY_LEVELS_TOPIC,
        [COPY_WHEEL] = "rmq_sys_wheel_timer",
    };
    assert(place < COPY_TOPIC);
    return slice_text(topics[place]);
}

enum copy_place copy_place_of(struct slice stored_in, struct slice topic)
{
    if (slice_eq(stored_in, topic)) return COPY_TOPIC;
    for (enum copy_place place = COPY_HALF; place < COPY_TOPIC; place++)
        if (slice_eq(stored_in, copy_place_topic(place))) return place;
    if (slice_starts(stored_in, SLICE("%RETRY%"))) return COPY_RETRY;
    return slice_starts(stored_in, SLICE("%DLQ%")) ? COPY_DEAD : COPY_TOPIC;
}

struct slice copy_destination(const struct message *m)
{
    if (copy_place_of(m->topic, SLICE("")) >= COPY_TOPIC) return m->topic;
    return properties_get(m->properties, SLICE("REAL_TOPIC"));
}

static bool is_pop_retry_of(struct slice name, struct slice topic)
{
    if (!slice_starts(name, SLICE("%RETRY%")) || name.n <= topic.n) return false;
    uint8_t separator = name.p[name.n - topic.n - 1];
    return (separator == '_' || separator == '+') &&
           slice_eq(slice_skip(name, name.n - topic.n), topic);
}

bool copy_is_of_topic(const struct message *m, struct slice topic)
{
    struct slice destination = copy_destination(m);
    if (slice_eq(destination, topic)) return true;
    if (copy_place_of(destination, topic) < COPY_RETRY) return false;
    struct slice origin = properties_get(m->properties, SLICE("RETRY_TOPIC"));
    return slice_eq(origin, topic) || is_pop_retry_of(origin, topic) ||
           is_pop_retry_of(destination, topic);
}

bool copy_is_recall(const struct message *m)
{
    return properties_get(m->properties, SLICE("TIMER_DEL_UNIQKEY")).n > 0;
}

int64_t copy_number(const struct message *m, const char *property)
{
    int64_t n = 0;
    return slice_to_i64(properties_get(m->properties, slice_text(property)), &n) ? n : 0;
}

/* TIMER_OUT_MS is the start of the tick in which the message is due. The producer's wish is more
 * exact, unless it is relative to an earlier copy. */
int64_t copy_timer_due_ms(const struct message *m, int64_t precision_ms)
{
    int64_t tick_ms = copy_number(m, "TIMER_OUT_MS");
    int64_t seconds = copy_number(m, "TIMER_DELAY_SEC");
    int64_t delay_ms =
        seconds > 0 && seconds < INT32_MAX ? seconds * 1000 : copy_number(m, "TIMER_DELAY_MS");
    int64_t wished_ms =
        delay_ms ? clamped_plus(m->store_ms, delay_ms) : copy_number(m, "TIMER_DELIVER_MS");
    if (tick_ms <= 0) return 0;
    return wished_ms > tick_ms && wished_ms - tick_ms <= precision_ms ? wished_ms : tick_ms;
}
