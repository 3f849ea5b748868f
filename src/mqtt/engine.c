/* engine.c: creates, starts and frees the engine. */
#include "mqtt/delivery/cache.h"
#include "base/memory_budget.h"
#include "mqtt/delivery/shared.h"
#include "mqtt/journal/journal.h"
#include "mqtt/protocol/client.h"
#include "mqtt/protocol/lifetime.h"
#include "mqtt/run.h"
#include "mqtt/state/retain.h"
#include "mqtt/state/session.h"
#include "mqtt/state/subscription.h"

#include <assert.h>

struct mqtt_engine *mqtt_engine_new(const struct mqtt_engine_options *options)
{
    assert(options->journal_record_max_bytes >= 4096);
    struct mqtt_engine *engine = must_zero(sizeof *engine);
    engine->host = options->host;
    engine->ctx = options->ctx;
    engine->tasks = options->tasks;
    engine->config = options->config;
    engine->journal_record_max_bytes = options->journal_record_max_bytes;
    engine->clock_stepped_ms = options->clock_stepped_ms;
    engine->replaying = true;
    engine->filters = filter_tree_new();
    engine->retained = retained_set_new();
    random_init(&engine->random, options->seed);
    list_init(&engine->clients);
    timer_init(&engine->deadline_timer, mqtt_lifetime_on_timer, engine);
    mqtt_run_init(engine);
    mqtt_sweep_init(engine);
    mqtt_journal_init(engine);
    mqtt_checkpoint_init(engine);
    return engine;
}

void mqtt_engine_start(struct mqtt_engine *engine)
{
    assert(engine->replaying);
    engine->replaying = false;
    engine->journal.confirmed_offset = engine->routed_end;
    map_done(&engine->journal.sessions_by_id);
    buf_done(&engine->journal.batch);
    for (uint32_t i = 0; i < slots_end(&engine->session_slots); i++) {
        struct session *session = slots_get(&engine->session_slots, i);
        if (session) mqtt_lifetime_restore(engine, session);
    }
    for (uint32_t i = 0; i < slots_end(&engine->group_slots); i++) {
        struct group *group = slots_get(&engine->group_slots, i);
        if (group) mqtt_shared_review(engine, group);
    }
    mqtt_retain_report_all(engine);
    mqtt_sweep_arm(engine);
}

static void free_entities(struct mqtt_engine *engine)
{
    LIST_EACH(&engine->clients, node) {
        struct mqtt_client *client = LIST_OWNER(node, struct mqtt_client, node);
        if (client->session) client->session->client = NULL;
        client->session = NULL;
        mqtt_client_free(client);
    }
    for (uint32_t i = 0; i < slots_end(&engine->session_slots); i++) {
        struct session *session = slots_get(&engine->session_slots, i);
        if (session) mqtt_session_free(engine, session);
    }
    for (uint32_t i = 0; i < slots_end(&engine->group_slots); i++) {
        struct group *group = slots_get(&engine->group_slots, i);
        if (group) mqtt_group_free(engine, group);
    }
    assert(!engine->session_bytes && !engine->queued_weight && !engine->totals.in_flight);
    assert(!engine->excess_weight && !engine->flight_weight && !engine->held_bytes);
}

static void stop_timers(struct mqtt_engine *engine)
{
    struct timer *timers[] = {&engine->run_timer, &engine->deadline_timer, &engine->sweep_timer};
    for (size_t i = 0; i < sizeof timers / sizeof *timers; i++)
        if (timers[i]->armed) timer_stop(engine->tasks, timers[i]);
}

void mqtt_engine_freeze(struct mqtt_engine *engine)
{
    mqtt_journal_flush(engine);
    mqtt_checkpoint_rewind(engine);
    stop_timers(engine);
}

void mqtt_engine_free(struct mqtt_engine *engine)
{
    if (!engine) return;
    stop_timers(engine);
    free_entities(engine);
    memory_recount(MEMORY_TABLES, &engine->counted_bytes, 0);
    mqtt_checkpoint_done(engine);
    mqtt_journal_done(engine);
    mqtt_cache_free(engine);
    filter_tree_free(engine->filters);
    retained_set_free(engine->retained);
    pool_done(&engine->retained_pool);
    pool_done(&engine->session_pool);
    pool_done(&engine->state_pool);
    map_done(&engine->retained_by_offset);
    map_done(&engine->sessions);
    map_done(&engine->groups);
    map_done(&engine->groups_by_id);
    slots_done(&engine->session_slots);
    slots_done(&engine->group_slots);
    ring_done(&engine->long_queues);
    ring_done(&engine->deadlines);
    buf_done(&engine->matches);
    buf_done(&engine->match_ids);
    buf_done(&engine->packet);
    buf_done(&engine->properties);
    buf_done(&engine->forwarded);
    free(engine);
}
