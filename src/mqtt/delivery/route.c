#include "mqtt/delivery/route.h"

#include "mqtt/delivery/addresses.h"
#include "mqtt/delivery/cache.h"
#include "mqtt/journal/entries.h"
#include "mqtt/journal/journal.h"
#include "mqtt/run.h"
#include "mqtt/state/limits.h"
#include "mqtt/state/queue.h"
#include "mqtt/state/retain.h"

/* All matching subscriptions of one session, which gets one copy [MQTT-3.3.4-2]. */
struct match {
    struct session *session;
    uint32_t id_count;
    uint32_t last_id; /* Index into engine->match_ids. */
    uint8_t qos;
    bool retain;
};

struct match_id {
    uint32_t identifier;
    uint32_t previous;
};

struct routing {
    struct mqtt_engine *engine;
    const struct mqtt_message *message;
    struct mqtt_ref ref;
    uint32_t match_count;
    uint32_t fan_out; /* Matching subscriptions and groups. */
    bool is_awaited;  /* A connected client gets the message. */
};

static struct match *match_of(struct routing *routing, struct session *session)
{
    struct buf *matches = &routing->engine->matches;
    if (session->match_index < routing->match_count) {
        struct match *match = (struct match *)matches->p + session->match_index;
        if (match->session == session) return match;
    }
    session->match_index = routing->match_count++;
    struct match *match = (struct match *)buf_take(matches, sizeof *match);
    *match = (struct match){.session = session};
    return match;
}

static void add_match(struct routing *routing, struct session *session,
                      const struct subscription_options *options)
{
    struct match *match = match_of(routing, session);
    if (options->qos > match->qos) match->qos = options->qos;
    match->retain |= options->retain_as_published;
    if (!options->identifier) return;
    struct buf *ids = &routing->engine->match_ids;
    struct match_id id = {options->identifier, match->last_id};
    match->last_id = (uint32_t)(ids->n / sizeof id);
    match->id_count++;
    buf_put(ids, &id, sizeof id);
}

static void route_to_group(struct routing *routing, struct group *group)
{
    struct mqtt_engine *engine = routing->engine;
    if (!routing->message->qos && !group->online_count) return;
    if (group->queue.full) {
        mqtt_count_drop(engine, NULL, MQTT_DROP_QUEUE_FULL);
        mqtt_limit_reached(engine, MQTT_LIMIT_QUEUED, group->filter);
        return;
    }
    struct delivery delivery = {routing->ref.log_offset, routing->ref.size, routing->message->qos};
    mqtt_queue_add(engine, &group->queue, delivery);
    mqtt_queue_review_group(engine, group);
    if (!group->online_count) return;
    list_add_once(&engine->waiting_groups, &group->run_node);
    routing->is_awaited = true;
}

static void visit(void *ctx, struct filter_entry *entry)
{
    struct routing *routing = ctx;
    struct route_target *target = LIST_OWNER(entry, struct route_target, entry);
    routing->fan_out++;
    if (target->routing == routing->engine->routings) return;
    target->routing = routing->engine->routings;
    if (target->is_group) {
        route_to_group(routing, LIST_OWNER(target, struct group, target));
        return;
    }
    struct subscription *subscription = LIST_OWNER(target, struct subscription, target);
    struct session *session = subscription->session;
    if (subscription->options.no_local && slice_eq(session->client_id, routing->message->client_id))
        return; /* [MQTT-3.8.3-3] */
    add_match(routing, session, &subscription->options);
}

static void visit_with_last_slash(void *ctx, struct filter_entry *entry)
{
    struct route_target *target = LIST_OWNER(entry, struct route_target, entry);
    struct slice filter = target->is_group
                              ? LIST_OWNER(target, struct group, target)->filter
                              : LIST_OWNER(target, struct subscription, target)->filter;
    if (ends_with_slash(filter)) visit(ctx, entry);
}

static void match_topic(struct routing *routing, struct slice topic)
{
    struct mqtt_engine *engine = routing->engine;
    engine->input_budget -= (int64_t)filter_tree_match(engine->filters, topic, visit, routing);
    struct session *session = mqtt_p2p_session(engine, topic);
    if (!session) return;
    routing->fan_out++;
    add_match(routing, session, &(struct subscription_options){.qos = 2});
}

RARE_PATH static void match_queue_topics(struct routing *routing)
{
    struct mqtt_engine *engine = routing->engine;
    struct slice rest = routing->message->queue_topics, topic;
    while (queue_topic_next(&rest, &topic)) {
        match_topic(routing, without_last_slash(topic));
        if (!ends_with_slash(topic)) continue;
        size_t steps = filter_tree_match(engine->filters, topic, visit_with_last_slash, routing);
        engine->input_budget -= (int64_t)steps;
    }
}

static void copy_ids(const struct mqtt_engine *engine, const struct match *match,
                     struct delivery *delivery)
{
    const struct match_id *found = (const struct match_id *)engine->match_ids.p;
    uint32_t *ids = delivery_reserve_ids(delivery, match->id_count);
    for (uint32_t i = match->id_count, at = match->last_id; i > 0; at = found[at].previous)
        ids[--i] = found[at].identifier;
}

static void route_to_session(struct routing *routing, const struct match *match)
{
    struct mqtt_engine *engine = routing->engine;
    const struct mqtt_message *message = routing->message;
    struct session *session = match->session;
    uint8_t qos = message->qos < match->qos ? message->qos : match->qos;
    if (!session->client && !(qos && session_is_durable(session))) return;
    if (rarely(session->queue.full)) {
        mqtt_count_drop(engine, session, MQTT_DROP_QUEUE_FULL);
        mqtt_limit_reached(engine, MQTT_LIMIT_QUEUED, session->client_id);
        return;
    }
    struct delivery delivery = {routing->ref.log_offset, routing->ref.size, qos,
                                message->retain && match->retain};
    if (match->id_count) copy_ids(engine, match, &delivery);
    mqtt_queue_add(engine, &session->queue, delivery);
    mqtt_queue_review_session(engine, session);
    if (!session->client) return;
    client_await_confirmation(session->client);
    routing->is_awaited = true;
}

/* Beyond the limits the topic's older message goes, because it is out of date. A replay knows no
 * limits, and follows the journal instead (M3). */
static void retain(struct mqtt_engine *engine, const struct mqtt_message *message,
                   struct mqtt_ref ref, struct slice owner)
{
    if (engine->replaying || mqtt_retain_admits(engine, message, owner, true)) {
        mqtt_retain_apply(engine, message, ref);
        if (!engine->replaying) mqtt_retain_set_owner(engine, message->topic, owner);
    } else {
        mqtt_retain_remove(engine, message->topic);
        mqtt_note_retained_end(engine, message->topic, ref.log_offset);
    }
}

void mqtt_route(struct mqtt_engine *engine, const struct mqtt_message *message, struct mqtt_ref ref,
                struct slice owner)
{
    struct routing routing = {.engine = engine, .message = message, .ref = ref};
    buf_clear(&engine->matches);
    buf_clear(&engine->match_ids);
    engine->routings++;
    match_topic(&routing, message->topic);
    if (rarely(message->queue_topics.n)) match_queue_topics(&routing);
    engine->input_budget -= routing.fan_out;
    for (uint32_t i = 0; i < routing.match_count; i++)
        route_to_session(&routing, (const struct match *)engine->matches.p + i);
    if (message->retain) retain(engine, message, ref, owner);
    if (ref.log_offset >= engine->routed_end) engine->routed_end = ref.log_offset + 1;
    if (engine->replaying) return;
    mqtt_journal_track(engine, ref, routing.fan_out);
    if (routing.is_awaited) mqtt_cache_put(engine, message, ref.log_offset);
    if (!routing.fan_out) engine->totals.unmatched++;
    if (message->retain) mqtt_sweep_arm(engine);
}

int mqtt_route_append(struct mqtt_engine *engine, const struct session *publisher,
                      struct mqtt_message *message, struct mqtt_seal seal)
{
    mqtt_engine_order_journal(engine);
    if (rarely(engine->failed)) return MQTT_PUBLISH_LATER;
    struct mqtt_ref ref;
    int result = engine->host->publish(engine->ctx, &publisher->identity, message, seal, &ref);
    if (result == MQTT_SUCCESS) mqtt_route(engine, message, ref, publisher->identity.user);
    return result;
}

void mqtt_engine_route_owned(struct mqtt_engine *engine, const struct mqtt_message *message,
                             struct mqtt_ref ref, struct slice owner)
{
    if (!engine->failed) mqtt_route(engine, message, ref, owner);
}

void mqtt_engine_route(struct mqtt_engine *engine, const struct mqtt_message *message,
                       struct mqtt_ref ref)
{
    mqtt_engine_route_owned(engine, message, ref, SLICE(""));
}
