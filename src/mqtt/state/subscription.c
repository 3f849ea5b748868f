#include "mqtt/state/subscription.h"

#include "codec/mqtt/topic.h"
#include "mqtt/state/queue.h"

#include <assert.h>

/* A session with at most so many subscriptions saves the memory of a map. */
enum { LINEAR_SEARCH_MAX = 8 };

struct subscription *mqtt_subscription_find(struct session *session, struct slice filter)
{
    if (session->by_filter) return map_get(session->by_filter, filter);
    LIST_EACH(&session->subscriptions, node) {
        struct subscription *subscription = LIST_OWNER(node, struct subscription, node);
        if (slice_eq(subscription->filter, filter)) return subscription;
    }
    return NULL;
}

static void add_to_session(struct session *session, struct subscription *added)
{
    list_add(&session->subscriptions, &added->node);
    session->subscription_count++;
    if (session->by_filter) {
        map_put(session->by_filter, added->filter, added);
    } else if (session->subscription_count > LINEAR_SEARCH_MAX) {
        session->by_filter = must_zero(sizeof *session->by_filter);
        LIST_EACH(&session->subscriptions, node) {
            struct subscription *subscription = LIST_OWNER(node, struct subscription, node);
            map_put(session->by_filter, subscription->filter, subscription);
        }
    }
}

static void remove_from_session(struct session *session, struct subscription *subscription)
{
    list_remove(&subscription->node);
    session->subscription_count--;
    if (!session->by_filter) return;
    map_remove(session->by_filter, subscription->filter);
    if (session->subscription_count) return;
    map_done(session->by_filter);
    free(session->by_filter);
    session->by_filter = NULL;
}

static void join_group(struct group *group, struct subscription *member)
{
    member->group = group;
    list_add(&group->members, &member->member_node);
    list_add(&member->session->shared, &member->shared_node);
    list_node_init(&member->available_node);
    group->member_count++;
    if (member->session->client) group->online_count++;
}

static void leave_group(struct group *group, struct subscription *member)
{
    list_remove(&member->member_node);
    list_remove(&member->shared_node);
    list_remove(&member->available_node);
    group->member_count--;
    if (member->session->client) group->online_count--;
}

int64_t mqtt_subscription_cost(struct slice filter)
{
    return (int64_t)(sizeof(struct subscription) + 2 * filter.n + filter_tree_cost(filter));
}

struct subscription *mqtt_subscription_new(struct mqtt_engine *engine, struct session *session,
                                           struct slice filter, struct group *group)
{
    struct subscription *subscription = must_zero(sizeof *subscription + filter.n);
    uint8_t *room = (uint8_t *)(subscription + 1);
    subscription->filter = place_bytes(&room, filter);
    subscription->session = session;
    add_to_session(session, subscription);
    if (group) {
        join_group(group, subscription);
    } else {
        filter_tree_add(engine->filters, filter, &subscription->target.entry);
    }
    engine->totals.subscriptions++;
    count_state_bytes(engine, &session->claim, mqtt_subscription_cost(filter));
    return subscription;
}

void mqtt_subscription_free(struct mqtt_engine *engine, struct subscription *subscription)
{
    mqtt_subscription_end_retained(subscription);
    if (subscription->group) {
        leave_group(subscription->group, subscription);
    } else {
        filter_tree_remove(engine->filters, &subscription->target.entry);
    }
    remove_from_session(subscription->session, subscription);
    engine->totals.subscriptions--;
    count_state_bytes(engine, &subscription->session->claim,
                      -mqtt_subscription_cost(subscription->filter));
    free(subscription);
}

void mqtt_subscription_owe_retained(struct subscription *subscription, int64_t end_offset,
                                    struct slice position)
{
    mqtt_subscription_end_retained(subscription);
    struct pending_retained *pending = must_zero(sizeof *pending);
    pending->subscription = subscription;
    pending->end_offset = end_offset;
    retained_scan_init(&pending->scan, subscription->filter, position);
    list_add(&subscription->session->retaining, &pending->node);
    subscription->pending = pending;
}

void mqtt_subscription_end_retained(struct subscription *subscription)
{
    struct pending_retained *pending = subscription->pending;
    if (!pending) return;
    list_remove(&pending->node);
    retained_scan_done(&pending->scan);
    free(pending);
    subscription->pending = NULL;
}

struct group *mqtt_group_new(struct mqtt_engine *engine, uint64_t id, struct slice filter)
{
    struct mqtt_filter parsed;
    struct mqtt_verdict verdict = mqtt_filter_parse(filter, &parsed);
    assert(!verdict.reason && parsed.share.n);
    struct group *group = must_zero(sizeof *group + filter.n);
    uint8_t *room = (uint8_t *)(group + 1);
    group->filter = place_bytes(&room, filter);
    group->id = id;
    group->slot = slots_add(&engine->group_slots, group);
    group->target.is_group = true;
    list_init(&group->members);
    list_init(&group->available);
    list_node_init(&group->run_node);
    list_node_init(&group->deferred_node);
    filter_tree_add(engine->filters, parsed.pattern, &group->target.entry);
    map_put(&engine->groups, filter, group);
    map_put(&engine->groups_by_id, number_key(&id), group);
    return group;
}

void mqtt_group_free(struct mqtt_engine *engine, struct group *group)
{
    assert(!group->member_count);
    mqtt_queue_clear(engine, &group->queue);
    list_remove(&group->run_node);
    list_remove(&group->deferred_node);
    filter_tree_remove(engine->filters, &group->target.entry);
    slots_remove(&engine->group_slots, group->slot);
    map_remove(&engine->groups, group->filter);
    map_remove(&engine->groups_by_id, number_key(&group->id));
    free(group);
}
