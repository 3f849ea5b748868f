#include "mqtt/run.h"

#include "mqtt/delivery/paging.h"
#include "mqtt/delivery/shared.h"
#include "mqtt/journal/journal.h"
#include "mqtt/protocol/client.h"
#include "mqtt/state/limits.h"

static struct list_node *take_first(struct list *list)
{
    struct list_node *node = list_first(list);
    if (node) list_remove(node);
    return node;
}

/* Serves one client and one group. Returns false if none had work. */
static bool serve_ready(struct mqtt_engine *engine)
{
    struct list_node *client = take_first(&engine->ready);
    if (client) mqtt_client_serve(LIST_OWNER(client, struct mqtt_client, run_node));
    struct list_node *group = take_first(&engine->ready_groups);
    if (group) mqtt_shared_dispatch(engine, LIST_OWNER(group, struct group, run_node));
    return client || group;
}

/* Returns false if no throttled publisher can go on. */
static bool serve_throttled(struct mqtt_engine *engine)
{
    if (list_empty(&engine->throttled) || !mqtt_journal_has_room(engine)) return false;
    struct list_node *publisher = take_first(&engine->throttled);
    mqtt_client_serve(LIST_OWNER(publisher, struct mqtt_client, throttled_node));
    return true;
}

/* Deliveries come first, so that queues drain before publishers fill them again (M9). */
void mqtt_run(struct mqtt_engine *engine)
{
    while (engine->budget > 0 && (serve_ready(engine) || serve_throttled(engine)))
        engine->budget--;
    if ((engine->budget <= 0 || engine->input_budget <= 0) && !engine->run_timer.armed)
        timer_start(engine->tasks, &engine->run_timer, 0);
}

/* Throttled publishers get their turn here even if deliveries never end. */
static void on_next_turn(void *ctx)
{
    struct mqtt_engine *engine = ctx;
    engine->budget = engine->input_budget = STEPS_PER_TURN;
    for (struct list_node *node; engine->input_budget > 0 && (node = take_first(&engine->paused));)
        mqtt_client_serve(LIST_OWNER(node, struct mqtt_client, throttled_node));
    while (serve_throttled(engine)) {
    }
    mqtt_page_out(engine);
    mqtt_count_memory(engine);
    mqtt_run(engine);
}

void mqtt_run_init(struct mqtt_engine *engine)
{
    struct list *lists[] = {
        &engine->ready,    &engine->ready_groups,    &engine->waiting,   &engine->waiting_groups,
        &engine->deferred, &engine->deferred_groups, &engine->throttled, &engine->paused};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        list_init(lists[i]);
    engine->budget = engine->input_budget = STEPS_PER_TURN;
    timer_init(&engine->run_timer, on_next_turn, engine);
}

static void move_all(struct list *from, struct list *to)
{
    for (struct list_node *node; (node = take_first(from));)
        list_add(to, node);
}

void mqtt_engine_confirm(struct mqtt_engine *engine, int64_t log_offset)
{
    if (engine->failed || !mqtt_journal_confirm(engine, log_offset)) return;
    move_all(&engine->waiting, &engine->ready);
    move_all(&engine->waiting_groups, &engine->ready_groups);
    mqtt_run(engine);
}

static void resume_client(struct mqtt_client *client)
{
    list_remove(&client->deferred_node);
    client->input_deferred = client->output_deferred = false;
    client->is_over_quota = client->has_had_turn = false;
    client_wake(client);
}

/* Those that got nothing last time come first, so that clients with one quota take turns. */
void mqtt_wake_deferred(struct mqtt_engine *engine)
{
    LIST_EACH(&engine->deferred, node) {
        struct mqtt_client *client = LIST_OWNER(node, struct mqtt_client, deferred_node);
        if (!client->has_had_turn) resume_client(client);
    }
    LIST_EACH(&engine->deferred, node) {
        resume_client(LIST_OWNER(node, struct mqtt_client, deferred_node));
    }
    for (struct list_node *node; (node = take_first(&engine->deferred_groups));) {
        struct group *group = LIST_OWNER(node, struct group, deferred_node);
        list_move_to_end(&engine->ready_groups, &group->run_node);
    }
}

void mqtt_engine_resume(struct mqtt_engine *engine)
{
    mqtt_wake_deferred(engine);
    mqtt_run(engine);
}
