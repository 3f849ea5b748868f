#include "mqtt/state/deadlines.h"

/* Places count from 1, so the parent of a place is its half. */
static struct session **heap_at(const struct mqtt_engine *engine, uint32_t place)
{
    return ring_at(&engine->deadlines, place - 1, sizeof(struct session *));
}

static int64_t due_at(const struct mqtt_engine *engine, uint32_t place)
{
    return (*heap_at(engine, place))->due_ms;
}

static void put(struct mqtt_engine *engine, uint32_t place, struct session *session)
{
    *heap_at(engine, place) = session;
    session->heap_place = place;
}

/* Puts the session into the heap, starting from a vacant place. */
static void sift(struct mqtt_engine *engine, uint32_t place, struct session *session)
{
    for (; place > 1 && due_at(engine, place / 2) > session->due_ms; place /= 2)
        put(engine, place, *heap_at(engine, place / 2));
    uint32_t count = engine->deadlines.count;
    for (uint32_t child; (child = place * 2) <= count; place = child) {
        if (child < count && due_at(engine, child + 1) < due_at(engine, child)) child++;
        if (due_at(engine, child) >= session->due_ms) break;
        put(engine, place, *heap_at(engine, child));
    }
    put(engine, place, session);
}

void mqtt_deadline_set(struct mqtt_engine *engine, struct session *session, int64_t due_ms)
{
    session->due_ms = due_ms;
    if (!session->heap_place) {
        ring_push(&engine->deadlines, sizeof session);
        session->heap_place = engine->deadlines.count;
    }
    sift(engine, session->heap_place, session);
    mqtt_deadline_arm(engine);
}

void mqtt_deadline_clear(struct mqtt_engine *engine, struct session *session)
{
    if (!session->heap_place) return;
    struct session *last = *heap_at(engine, engine->deadlines.count--);
    if (last != session) sift(engine, session->heap_place, last);
    session->heap_place = 0;
}

struct session *mqtt_deadline_take_due(struct mqtt_engine *engine)
{
    if (!engine->deadlines.count || due_at(engine, 1) > tasks_mono_ms(engine->tasks)) return NULL;
    struct session *session = *heap_at(engine, 1);
    mqtt_deadline_clear(engine, session);
    return session;
}

void mqtt_deadline_arm(struct mqtt_engine *engine)
{
    if (!engine->deadlines.count) return;
    int64_t due_ms = due_at(engine, 1);
    if (engine->deadline_timer.armed && engine->deadline_timer_ms <= due_ms) return;
    engine->deadline_timer_ms = due_ms;
    int64_t delay_ms = due_ms - tasks_mono_ms(engine->tasks);
    timer_start(engine->tasks, &engine->deadline_timer, delay_ms > 0 ? delay_ms : 0);
}
