/* run.h: decides which client or group works next, and bounds the work of one turn (M10). */
#ifndef SKYLARK_MQTT_RUN_H
#define SKYLARK_MQTT_RUN_H

#include "mqtt/state/state.h"

/* A step is about one small delivery. */
enum { STEPS_PER_TURN = 16384 };
/* Copying so many bytes costs about as much as the rest of a delivery. */
enum { BYTES_PER_STEP = 512 };

void mqtt_run_init(struct mqtt_engine *engine);
/* Serves the clients and groups that have work. Each entry into the engine ends with it, because
 * it may free any client. */
void mqtt_run(struct mqtt_engine *engine);
/* Wakes all that wait for mqtt_engine_resume(). */
void mqtt_wake_deferred(struct mqtt_engine *engine);

void mqtt_sweep_init(struct mqtt_engine *engine);
/* Starts the periodic housekeeping, which stops by itself when the engine is empty. */
void mqtt_sweep_arm(struct mqtt_engine *engine);

static inline void client_wake(struct mqtt_client *client)
{
    list_move_to_end(&client->engine->ready, &client->run_node);
}

static inline void client_await_confirmation(struct mqtt_client *client)
{
    list_add_once(&client->engine->waiting, &client->run_node);
}

static inline void client_await_read(struct mqtt_client *client)
{
    client->reading = true;
    list_add_once(&client->engine->deferred, &client->deferred_node);
}

static inline void client_defer_input(struct mqtt_client *client)
{
    client->input_deferred = true;
    list_add_once(&client->engine->deferred, &client->deferred_node);
}

#endif
