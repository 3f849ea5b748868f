/* sweep.c: housekeeping once a second. It releases the memory of past bursts, removes expired
 * retained messages, and reopens queues that were full only because all queues together were. */
#include "mqtt/delivery/cache.h"
#include "mqtt/run.h"
#include "mqtt/state/queue.h"
#include "mqtt/state/retain.h"

enum { SWEEP_INTERVAL_MS = 1000, SWEEP_MAX_ENTITIES = 8192, IDLE_BUFFER_MAX_BYTES = 256 };

static void trim_buffer(struct buf *buffer)
{
    if (!buffer->n && buffer->cap > IDLE_BUFFER_MAX_BYTES) buf_done(buffer);
}

static void sweep_session(struct mqtt_engine *engine, void *item)
{
    struct session *session = item;
    ring_trim(&session->queue.deliveries, sizeof(struct delivery));
    if (session->queue.full) mqtt_queue_review_session(engine, session);
    ring_trim(&session->flights, sizeof(struct flight));
    trim_buffer(&session->received);
    if (session->client) trim_buffer(&session->client->replies);
}

static void sweep_group(struct mqtt_engine *engine, void *item)
{
    struct group *group = item;
    ring_trim(&group->queue.deliveries, sizeof(struct delivery));
    if (group->queue.full) mqtt_queue_review_group(engine, group);
    /* A change of rights may have unblocked its first message. */
    if (queue_first(&group->queue)) list_add_once(&engine->ready_groups, &group->run_node);
}

static void sweep_slots(struct mqtt_engine *engine, const struct slots *slots, uint32_t *next,
                        void (*sweep_one)(struct mqtt_engine *engine, void *item))
{
    for (uint32_t i = 0; i < SWEEP_MAX_ENTITIES && i < slots_end(slots); i++) {
        *next = (*next + 1) % slots_end(slots);
        void *item = slots_get(slots, *next);
        if (item) sweep_one(engine, item);
    }
}

static void sweep(void *ctx)
{
    struct mqtt_engine *engine = ctx;
    sweep_slots(engine, &engine->session_slots, &engine->sweep_session, sweep_session);
    sweep_slots(engine, &engine->group_slots, &engine->sweep_group, sweep_group);
    mqtt_retain_expire(engine, SWEEP_MAX_ENTITIES);
    if (engine->sessions.count) {
        mqtt_cache_trim(engine);
    } else {
        mqtt_cache_free(engine);
    }
    if (engine->sessions.count || retained_set_first_to_expire(engine->retained))
        mqtt_sweep_arm(engine);
    mqtt_run(engine);
}

void mqtt_sweep_init(struct mqtt_engine *engine)
{
    timer_init(&engine->sweep_timer, sweep, engine);
}

void mqtt_sweep_arm(struct mqtt_engine *engine)
{
    if (!engine->sweep_timer.armed)
        timer_start(engine->tasks, &engine->sweep_timer, SWEEP_INTERVAL_MS);
}
