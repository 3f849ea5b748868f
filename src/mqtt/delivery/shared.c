#include "mqtt/delivery/shared.h"

#include "mqtt/delivery/cache.h"
#include "mqtt/delivery/send.h"
#include "mqtt/journal/entries.h"
#include "mqtt/run.h"
#include "mqtt/state/flights.h"
#include "mqtt/state/limits.h"
#include "mqtt/state/queue.h"
#include "mqtt/state/retain.h"
#include "mqtt/state/subscription.h"

/* After so many steps other groups and clients are served. */
enum { GROUP_STEPS = 1024 };
enum { OFFERS_PER_STEP = 16 };

static void wake_group(struct mqtt_engine *engine, struct group *group)
{
    if (queue_first(&group->queue)) list_move_to_end(&engine->ready_groups, &group->run_node);
}

void mqtt_shared_offer(struct mqtt_client *client, bool at_once)
{
    struct mqtt_engine *engine = client->engine;
    if (!client_has_window(client) || client->blocked) return;
    engine->budget -= client->session->subscription_count / OFFERS_PER_STEP;
    struct list *shared = &client->session->shared;
    LIST_EACH(shared, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, shared_node);
        if (!ticket_is_confirmed(engine, member->ticket)) {
            client_await_confirmation(client);
            continue;
        }
        list_add_once(&member->group->available, &member->available_node);
        if (at_once && queue_first(&member->group->queue)) {
            mqtt_shared_dispatch(engine, member->group);
        } else {
            wake_group(engine, member->group);
        }
    }
    /* The next offer starts with another group, so that a busy one cannot starve the others. */
    if (at_once) list_move_to_end(shared, list_first(shared));
}

/* Takes a member that is busy off the list. Its client offers itself again when that changes. */
static bool check_available(struct subscription *member)
{
    struct mqtt_client *client = member->session->client;
    if (client_has_window(client) && mqtt_send_is_possible(client)) return true;
    list_remove(&member->available_node);
    return false;
}

static bool has_available_member(struct group *group)
{
    LIST_EACH(&group->available, node)
        if (check_available(LIST_OWNER(node, struct subscription, available_node))) return true;
    return false;
}

static struct delivery delivery_for(const struct subscription *member,
                                    const struct mqtt_message *message)
{
    const struct subscription_options *options = &member->options;
    const struct delivery *queued = queue_first(&member->group->queue);
    return (struct delivery){
        .log_offset = queued->log_offset,
        .size = queued->size,
        .qos = queued->qos < options->qos ? queued->qos : options->qos,
        .retain = message->retain && options->retain_as_published,
        .id_count = options->identifier != 0,
        .id = options->identifier,
    };
}

static bool accepts(struct mqtt_engine *engine, struct subscription *member,
                    const struct mqtt_message *message, enum mqtt_drop *out_why)
{
    struct delivery delivery = delivery_for(member, message);
    return mqtt_send_prepare(engine, member->session, &delivery, message, out_why);
}

/* Removes the first queued delivery, and returns its QoS. */
static int dequeue(struct mqtt_engine *engine, struct group *group)
{
    struct delivery delivery = mqtt_queue_pop(engine, &group->queue);
    if (delivery.qos) mqtt_note_dequeue(engine, group->id, delivery.log_offset);
    delivery_done(&delivery);
    return delivery.qos;
}

static bool give_to_member(struct mqtt_engine *engine, struct group *group,
                           const struct mqtt_message *message)
{
    LIST_EACH(&group->available, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, available_node);
        enum mqtt_drop why;
        if (!check_available(member) || !accepts(engine, member, message, &why)) continue;
        list_move_to_end(&group->available, node);
        struct delivery delivery = delivery_for(member, message);
        /* A QoS 2 message that is lowered to QoS 0 must not come again after a replay. */
        bool after_journal = dequeue(engine, group) == 2 && !delivery.qos;
        mqtt_send_start(member->session->client, delivery, message, group->id, after_journal);
        return true;
    }
    return false;
}

/* What the members make of a message that no available one has taken. */
struct demand {
    bool is_wanted_online, is_too_large;
    struct subscription *absent; /* A member without a connection that may have it. */
};

static struct demand find_demand(struct mqtt_engine *engine, struct group *group,
                                 const struct mqtt_message *message)
{
    struct demand demand = {0};
    LIST_EACH(&group->members, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, member_node);
        enum mqtt_drop why;
        if (!accepts(engine, member, message, &why)) {
            demand.is_too_large |= why == MQTT_DROP_TOO_LARGE;
        } else if (member->session->client) {
            return (struct demand){.is_wanted_online = true};
        } else if (!demand.absent && session_is_durable(member->session)) {
            demand.absent = member;
        }
    }
    return demand;
}

/* Moves the first delivery to an absent member's own queue. Returns false if that cannot take it.
 */
static bool set_aside(struct mqtt_engine *engine, struct subscription *member,
                      const struct mqtt_message *message)
{
    struct session *session = member->session;
    struct delivery delivery = delivery_for(member, message);
    if (!delivery.qos || session->queue.full) return false;
    dequeue(engine, member->group);
    mqtt_note_enqueue(engine, session->id, &delivery);
    mqtt_queue_add(engine, &session->queue, delivery);
    mqtt_queue_review_session(engine, session);
    return true;
}

/* Returns false if the group has to wait. */
static bool dispatch_first(struct mqtt_engine *engine, struct group *group)
{
    const struct delivery *first = queue_first(&group->queue);
    if (!first) return false;
    if (!delivery_is_confirmed(engine, first)) {
        list_add_once(&engine->waiting_groups, &group->run_node);
        return false;
    }
    if (!has_available_member(group)) return false;
    const struct mqtt_message *message = NULL;
    if (mqtt_cache_load(engine, first, &message) == MQTT_READ_LATER) {
        list_add_once(&engine->deferred_groups, &group->deferred_node);
        return false;
    }
    enum mqtt_drop why = message ? MQTT_DROP_EXPIRED : MQTT_DROP_DELETED;
    if (message && !message_is_expired(engine, message)) {
        if (give_to_member(engine, group, message)) return true;
        /* A member without the right to a message cannot take it from one that is only busy or
         * absent. One that is too large for all connected members must not hold up the rest. */
        struct demand demand = find_demand(engine, group, message);
        if (demand.is_wanted_online || (demand.absent && !demand.is_too_large)) return false;
        if (demand.absent && set_aside(engine, demand.absent, message)) return true;
        why = demand.is_too_large ? MQTT_DROP_TOO_LARGE : MQTT_DROP_NOT_AUTHORIZED;
    }
    engine->budget--;
    mqtt_count_drop(engine, NULL, why);
    dequeue(engine, group);
    return true;
}

void mqtt_shared_dispatch(struct mqtt_engine *engine, struct group *group)
{
    int64_t budget_end = engine->budget > GROUP_STEPS ? engine->budget - GROUP_STEPS : 0;
    bool may_go_on = true;
    while (may_go_on && engine->budget > budget_end)
        may_go_on = dispatch_first(engine, group);
    if (may_go_on) wake_group(engine, group);
    if (group->queue.full) mqtt_queue_review_group(engine, group);
}

void mqtt_shared_set_online(struct mqtt_engine *engine, struct session *session, bool online)
{
    LIST_EACH(&session->shared, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, shared_node);
        member->group->online_count += online ? 1 : -1;
        list_remove(&member->available_node);
        wake_group(engine, member->group);
    }
}

struct group *mqtt_shared_open(struct mqtt_engine *engine, struct slice filter)
{
    struct group *group = map_get(&engine->groups, filter);
    if (group) return group;
    group = mqtt_group_new(engine, ++engine->last_id, filter);
    mqtt_note_group(engine, group);
    return group;
}

void mqtt_shared_review(struct mqtt_engine *engine, struct group *group)
{
    if (group->member_count) {
        wake_group(engine, group);
        return;
    }
    mqtt_note(engine, ENTRY_GROUP_END, group->id);
    mqtt_group_free(engine, group);
}

/* A QoS 2 message that the member may have got goes to no other [MQTT-4.8.2-5]. The newest flight
 * is returned first, so that each finds its place at the front of the queue. */
void mqtt_shared_give_back(struct mqtt_engine *engine, struct session *session)
{
    for (uint32_t i = session->flights.count; i > 0; i--) {
        const struct flight *flight = flight_at(session, i - 1);
        const struct delivery *started = &flight->delivery;
        if (!started->qos || (started->qos == 2 && flight->maybe_sent)) continue;
        struct group *group = map_get(&engine->groups_by_id, number_key(&flight->group_id));
        if (!group) continue;
        struct delivery delivery = {started->log_offset, started->size, started->qos};
        mqtt_note_enqueue(engine, group->id, &delivery);
        mqtt_queue_add(engine, &group->queue, delivery);
        wake_group(engine, group);
    }
}
