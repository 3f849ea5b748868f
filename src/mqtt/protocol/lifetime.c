#include "mqtt/protocol/lifetime.h"

#include "base/log.h"
#include "mqtt/delivery/route.h"
#include "mqtt/delivery/shared.h"
#include "mqtt/journal/entries.h"
#include "mqtt/protocol/client.h"
#include "mqtt/run.h"
#include "mqtt/state/deadlines.h"
#include "mqtt/state/flights.h"
#include "mqtt/state/limits.h"
#include "mqtt/state/session.h"
#include "mqtt/state/subscription.h"
#include "os/server_clock.h"

#include <assert.h>

enum { WILL_RETRY_MS = 100, DEADLINES_PER_TURN = 1024 };

/* One and a half times the Keep Alive [MQTT-3.1.2-22]. */
static int64_t silence_max_ms(const struct session *session)
{
    return session->keep_alive_s * INT64_C(1500);
}

void mqtt_lifetime_attach(struct mqtt_client *client, struct session *session)
{
    struct mqtt_engine *engine = client->engine;
    assert(!session->client);
    client->session = session;
    client->state = CLIENT_CONNECTED;
    client->last_input_ms = tasks_mono_ms(engine->tasks);
    client->releases_due = session->flights.count > 0;
    for (uint32_t i = 0; i < session->flights.count; i++)
        flight_at(session, i)->release_sent = false;
    session->client = client;
    session->connected = true;
    session->since_ms = tasks_wall_ms(engine->tasks);
    engine->totals.clients++;
    mqtt_shared_set_online(engine, session, true);
    if (session->keep_alive_s) {
        mqtt_deadline_set(engine, session, client->last_input_ms + silence_max_ms(session));
    } else {
        mqtt_deadline_clear(engine, session);
    }
    mqtt_sweep_arm(engine);
}

static void schedule(struct mqtt_engine *engine, struct session *session, int64_t delay_ms)
{
    mqtt_deadline_set(engine, session, tasks_mono_ms(engine->tasks) + delay_ms);
}

static void mark_disconnected(struct mqtt_engine *engine, struct session *session)
{
    session->connected = false;
    session->since_ms = tasks_wall_ms(engine->tasks);
    if (session->journaled) mqtt_note_disconnected(engine, session);
}

static struct session *release_session(struct mqtt_client *client, const char *text)
{
    struct mqtt_engine *engine = client->engine;
    struct session *session = client->session;
    client->session = NULL;
    session->client = NULL;
    session->last_disconnect = text;
    engine->totals.clients--;
    mqtt_shared_set_online(engine, session, false);
    /* A CONNECT with this client id may be waiting for the input of the lost connection. */
    if (client->has_successor) mqtt_wake_deferred(engine);
    return session;
}

void mqtt_lifetime_detach(struct mqtt_client *client, const char *text)
{
    struct mqtt_engine *engine = client->engine;
    struct session *session = release_session(client, text);
    if (session->will && engine->input_budget <= 0) {
        /* The wills of a lost gateway's clients must not all be routed in one turn (M10). */
        mark_disconnected(engine, session);
        schedule(engine, session, 0);
    } else {
        mqtt_lifetime_settle(engine, session);
    }
}

/* The journal still has the connection as open, so a restart begins the grace period again. */
void mqtt_lifetime_interrupt(struct mqtt_client *client, const char *text)
{
    struct mqtt_engine *engine = client->engine;
    if (client->session->will) {
        schedule(engine, release_session(client, text), engine->config->recovery_grace_ms);
    } else {
        mqtt_lifetime_detach(client, text);
    }
}

bool mqtt_lifetime_is_in_grace(const struct mqtt_engine *engine, const struct session *session)
{
    return session->connected && !session->client && tasks_mono_ms(engine->tasks) < session->due_ms;
}

/* Returns false if the host has put the will off. The seal records that it is published (M1). */
static bool publish_will(struct mqtt_engine *engine, struct session *session)
{
    struct mqtt_message message = session->will->message;
    uint32_t expiry_s = session->will->message_expiry_s;
    if (expiry_s) message.expires_ms = tasks_wall_ms(engine->tasks) + expiry_s * INT64_C(1000);
    int result = mqtt_route_append(engine, session, &message, (struct mqtt_seal){.is_will = true});
    if (result < 0) return false;
    if (result == MQTT_SUCCESS) {
        engine->totals.wills++;
    } else {
        struct logged_text id = mqtt_logged_text(session->client_id);
        struct logged_text topic = mqtt_logged_text(message.topic);
        log_warn("mqtt.will_refused client=\"%s\" topic=\"%s\" reason=0x%02X text=\"%s\"", id.text,
                 topic.text, (unsigned)result, mqtt_reason_name(result));
        engine->totals.refused_publishes++;
        mqtt_note(engine, ENTRY_WILL_END, session->id);
    }
    mqtt_session_set_will(engine, session, NULL);
    return true;
}

static void end_session(struct mqtt_engine *engine, struct session *session)
{
    mqtt_shared_give_back(engine, session);
    if (session->journaled) mqtt_note(engine, ENTRY_SESSION_END, session->id);
    LIST_EACH(&session->shared, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, shared_node);
        struct group *group = member->group;
        mqtt_subscription_free(engine, member);
        mqtt_shared_review(engine, group);
    }
    mqtt_session_free(engine, session);
}

/* Returns how long it is until a delay after the disconnect has passed. A clock that is set back
 * does not hold up what has no delay. */
static int64_t remaining_ms(struct mqtt_engine *engine, const struct session *session,
                            uint32_t delay_s)
{
    if (!delay_s) return 0;
    return session->since_ms + delay_s * INT64_C(1000) - tasks_wall_ms(engine->tasks);
}

/* The will is due when its delay has passed or the session ends [MQTT-3.1.2-8]. */
static uint32_t next_delay_s(const struct session *session)
{
    const struct will *will = session->will;
    return will && will->delay_s < session->expiry_s ? will->delay_s : session->expiry_s;
}

bool mqtt_lifetime_settle(struct mqtt_engine *engine, struct session *session)
{
    assert(!session->client);
    if (session->connected) mark_disconnected(engine, session);
    if (session->will && remaining_ms(engine, session, next_delay_s(session)) <= 0 &&
        !publish_will(engine, session)) {
        schedule(engine, session, WILL_RETRY_MS);
        return false;
    }
    int64_t delay_ms = remaining_ms(engine, session, next_delay_s(session));
    if (next_delay_s(session) == EXPIRY_NEVER) {
        mqtt_deadline_clear(engine, session);
    } else if (delay_ms > 0) {
        schedule(engine, session, delay_ms);
    } else {
        end_session(engine, session);
    }
    return true;
}

bool mqtt_lifetime_discard(struct mqtt_engine *engine, struct session *session)
{
    if (session_is_durable(session)) {
        session->expiry_s = 0;
        mark_disconnected(engine, session);
    }
    return mqtt_lifetime_settle(engine, session);
}

/* It goes by the session's own expiry, so that a lowered limit applies at once. */
static int64_t restored_since_ms(struct mqtt_engine *engine, const struct session *session)
{
    if (session->connected || !session_is_durable(session) || session->expiry_s == EXPIRY_NEVER)
        return session->since_ms;
    return server_clock_count_from_ms(session->since_ms, session->expiry_s * INT64_C(1000),
                                      engine->clock_stepped_ms, tasks_wall_ms(engine->tasks));
}

void mqtt_lifetime_restore(struct mqtt_engine *engine, struct session *session)
{
    uint32_t expiry_s = allowed_expiry_s(engine, session->expiry_s);
    int64_t since_ms = restored_since_ms(engine, session);
    if (expiry_s != session->expiry_s || since_ms != session->since_ms) {
        session->since_ms = since_ms;
        session->expiry_s = expiry_s;
        if (session->connected) {
            mqtt_note_connected(engine, session);
        } else {
            mqtt_note_disconnected(engine, session);
        }
    }
    /* The journal may lack the latest QoS 1 flights. A late PUBACK for one of them must not match
     * the next flight, so their packet ids are skipped. */
    session->packet_id = (uint16_t)(session->packet_id + UINT16_MAX / 2);
    session->free_ids = 0;
    if (session->connected) {
        session->last_disconnect = "the broker restarted or failed over";
        schedule(engine, session, engine->config->recovery_grace_ms);
    } else {
        schedule(engine, session, 0);
    }
}

/* Input that the engine holds back does not count as silence. */
static void check_keep_alive(struct mqtt_engine *engine, struct session *session)
{
    struct mqtt_client *client = session->client;
    int64_t now_ms = tasks_mono_ms(engine->tasks);
    int64_t due_ms = (client->input.n ? now_ms : client->last_input_ms) + silence_max_ms(session);
    if (due_ms > now_ms) {
        mqtt_deadline_set(engine, session, due_ms);
        return;
    }
    mqtt_client_abort(client, mqtt_refuse(MQTT_KEEP_ALIVE_TIMEOUT,
                                          "the client was silent for 1.5 times its keep-alive"));
}

void mqtt_lifetime_on_timer(void *ctx)
{
    struct mqtt_engine *engine = ctx;
    int64_t budget_end = engine->input_budget - STEPS_PER_TURN;
    for (int i = 0; i < DEADLINES_PER_TURN && engine->input_budget > budget_end; i++) {
        struct session *session = mqtt_deadline_take_due(engine);
        if (!session) break;
        if (session->client) {
            check_keep_alive(engine, session);
        } else {
            mqtt_lifetime_settle(engine, session);
        }
    }
    mqtt_deadline_arm(engine);
    mqtt_run(engine);
}
