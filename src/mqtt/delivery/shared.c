#include "mqtt/delivery/shared.h"

#include "mqtt/delivery/cache.h"
#include "mqtt/delivery/paging.h"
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
enum { OFFERS_PER_STEP = 16, MOVES_PER_STEP = 64 };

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

static struct delivery delivery_for(const struct subscription *member, uint32_t index,
                                    const struct mqtt_message *message)
{
    const struct subscription_options *options = &member->options;
    const struct delivery *queued = queue_at(&member->group->queue, index);
    return (struct delivery){
        .log_offset = queued->log_offset,
        .size = queued->size,
        .qos = queued->qos < options->qos ? queued->qos : options->qos,
        .retain = message->retain && options->retain_as_published,
        .id_count = options->identifier != 0,
        .id = options->identifier,
    };
}

static bool accepts(struct mqtt_engine *engine, struct subscription *member, uint32_t index,
                    const struct mqtt_message *message, enum mqtt_drop *out_why)
{
    struct delivery delivery = delivery_for(member, index, message);
    return mqtt_send_prepare(engine, member->session, &delivery, message, out_why);
}

/* Removes a queued delivery, and returns its QoS. */
static int dequeue(struct mqtt_engine *engine, struct group *group, uint32_t index)
{
    const struct delivery *delivery = queue_at(&group->queue, index);
    int qos = delivery->qos;
    if (qos && index) mqtt_note_overtaken(engine, group->id, delivery->log_offset);
    if (qos && !index) mqtt_note_dequeue(engine, group->id, delivery->log_offset);
    engine->budget -= mqtt_queue_remove(engine, &group->queue, index) / MOVES_PER_STEP;
    return qos;
}

static void drop(struct mqtt_engine *engine, struct group *group, uint32_t index,
                 enum mqtt_drop why)
{
    engine->budget--;
    mqtt_count_drop(engine, NULL, why);
    dequeue(engine, group, index);
}

/* Returns false if the member, which is available, does not accept the message. */
static bool give(struct mqtt_engine *engine, struct subscription *member, uint32_t index,
                 const struct mqtt_message *message)
{
    struct group *group = member->group;
    enum mqtt_drop why;
    if (!accepts(engine, member, index, message, &why)) return false;
    list_move_to_end(&group->available, &member->available_node);
    struct delivery delivery = delivery_for(member, index, message);
    /* A QoS 2 message that is lowered to QoS 0 must not come again after a replay. */
    bool after_journal = dequeue(engine, group, index) == 2 && !delivery.qos;
    mqtt_send_start(member->session->client, delivery, message, group->id, after_journal);
    return true;
}

static bool give_to_member(struct mqtt_engine *engine, struct group *group,
                           const struct mqtt_message *message)
{
    LIST_EACH(&group->available, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, available_node);
        if (check_available(member) && give(engine, member, 0, message)) return true;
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
        if (!accepts(engine, member, 0, message, &why)) {
            demand.is_too_large |= why == MQTT_DROP_TOO_LARGE;
        } else if (member->session->client) {
            return (struct demand){.is_wanted_online = true};
        } else if (!demand.absent && session_is_durable(member->session)) {
            demand.absent = member;
        }
    }
    return demand;
}

/* Moves the first delivery to a durable member's own queue. Returns false if that cannot take it.
 * A page might hold the same message (M4). */
static bool set_aside(struct mqtt_engine *engine, struct subscription *member,
                      const struct mqtt_message *message)
{
    struct session *session = member->session;
    struct delivery delivery = delivery_for(member, 0, message);
    if (!delivery.qos || session->queue.full || session->queue.page_count) return false;
    dequeue(engine, member->group, 0);
    mqtt_note_enqueue(engine, session->id, &delivery);
    mqtt_queue_add(engine, &session->queue, delivery);
    mqtt_queue_review_session(engine, session);
    return true;
}

/* Returns false if the group has to wait for it. A deleted or expired message is dropped, and a
 * page is read back; `*out` is then NULL. */
static bool load(struct mqtt_engine *engine, struct group *group, uint32_t index,
                 const struct mqtt_message **out)
{
    *out = NULL;
    const struct delivery *entry = queue_at(&group->queue, index);
    bool is_page = entry->is_page;
    if (rarely(is_page) && mqtt_page_in(engine, (struct queue_owner){.group = group}, index))
        return true;
    if (is_page || mqtt_cache_load(engine, entry, out) == MQTT_READ_LATER) {
        list_add_once(&engine->deferred_groups, &group->deferred_node);
        return false;
    }
    if (*out && !message_is_expired(engine, *out)) return true;
    drop(engine, group, index, *out ? MQTT_DROP_EXPIRED : MQTT_DROP_DELETED);
    *out = NULL;
    return true;
}

static bool is_ready(struct mqtt_engine *engine, struct group *group, uint32_t index)
{
    if (index == group->queue.deliveries.count) return false;
    if (delivery_is_confirmed(engine, queue_at(&group->queue, index))) return true;
    list_add_once(&engine->waiting_groups, &group->run_node);
    return false;
}

/* Returns whether messages that an available member has refused take more than their share of the
 * queue, so that its own would soon be dropped. */
static bool is_crowded(const struct mqtt_engine *engine, struct group *group)
{
    struct list_node *node = list_first(&group->available);
    if (!node || group->queue.is_held) return false;
    int64_t refused = mqtt_queue_seek(
        &group->queue, LIST_OWNER(node, struct subscription, available_node)->refused_end);
    return refused > engine->config->max_queued - engine->config->max_queued / 4;
}

/* Returns false if the first message stays. Paging then makes the room. */
static bool make_room(struct mqtt_engine *engine, struct group *group,
                      const struct mqtt_message *first)
{
    LIST_EACH(&group->members, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, member_node);
        enum mqtt_drop why;
        if (session_is_durable(member->session) && accepts(engine, member, 0, first, &why) &&
            set_aside(engine, member, first))
            return true;
    }
    mqtt_queue_hold(engine, (struct queue_owner){.group = group});
    return false;
}

enum first_result {
    FIRST_REMOVED,
    FIRST_WAITS,
    FIRST_REFUSED, /* It waits for other members than those that are available. */
};

static enum first_result dispatch_first(struct mqtt_engine *engine, struct group *group)
{
    const struct mqtt_message *message;
    if (!is_ready(engine, group, 0) || !has_available_member(group) ||
        !load(engine, group, 0, &message))
        return FIRST_WAITS;
    if (!message || give_to_member(engine, group, message)) return FIRST_REMOVED;
    /* A member without the right to a message cannot take it from one that is only busy or
     * absent. One that is too large for all connected members must not hold up the rest. */
    struct demand demand = find_demand(engine, group, message);
    bool waits_for_absent =
        demand.absent && (!demand.is_too_large || demand.absent->session->queue.page_count);
    if (demand.is_wanted_online || waits_for_absent) {
        if (!is_crowded(engine, group) || !make_room(engine, group, message)) return FIRST_REFUSED;
    } else if (!demand.absent || !set_aside(engine, demand.absent, message)) {
        drop(engine, group, 0,
             demand.is_too_large ? MQTT_DROP_TOO_LARGE : MQTT_DROP_NOT_AUTHORIZED);
    }
    return FIRST_REMOVED;
}

/* Offers each available member the next message that it has not refused. Returns false if there was
 * none. */
static bool overtake(struct mqtt_engine *engine, struct group *group)
{
    bool has_offered = false;
    LIST_EACH(&group->available, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, available_node);
        uint32_t index = mqtt_queue_seek(&group->queue, member->refused_end);
        const struct mqtt_message *message;
        if (!check_available(member) || !is_ready(engine, group, index) ||
            !load(engine, group, index, &message))
            continue;
        if (!message || give(engine, member, index, message)) return true;
        member->refused_end = queue_at(&group->queue, index)->log_offset + 1;
        if (member->refused_end > group->refused_end) group->refused_end = member->refused_end;
        has_offered = true;
    }
    return has_offered;
}

/* Returns false if the group has to wait. */
static bool dispatch_next(struct mqtt_engine *engine, struct group *group)
{
    enum first_result result = dispatch_first(engine, group);
    if (result != FIRST_REFUSED) return result == FIRST_REMOVED;
    int64_t budget_end = engine->budget - GROUP_STEPS;
    if (!overtake(engine, group)) return false;
    while (engine->budget > budget_end && overtake(engine, group)) {
    }
    return true;
}

void mqtt_shared_dispatch(struct mqtt_engine *engine, struct group *group)
{
    int64_t budget_end = engine->budget > GROUP_STEPS ? engine->budget - GROUP_STEPS : 0;
    bool may_go_on = true;
    while (may_go_on && engine->budget > budget_end)
        may_go_on = dispatch_next(engine, group);
    if (may_go_on) wake_group(engine, group);
    if (group->queue.full) mqtt_queue_review_group(engine, group);
}

void mqtt_shared_set_online(struct mqtt_engine *engine, struct session *session, bool online)
{
    LIST_EACH(&session->shared, node) {
        struct subscription *member = LIST_OWNER(node, struct subscription, shared_node);
        member->group->online_count += online ? 1 : -1;
        member->refused_end = 0;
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

static void offer_again(struct group *group, int64_t log_offset)
{
    if (log_offset >= group->refused_end) return;
    group->refused_end = 0;
    LIST_EACH(&group->members, node)
        LIST_OWNER(node, struct subscription, member_node)->refused_end = 0;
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
        offer_again(group, delivery.log_offset);
        wake_group(engine, group);
    }
}
