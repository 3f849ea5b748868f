#include "proxy/access/rpc_rules.h"

#include "codec/handle/recall_handle.h"
#include "codec/lmq.h"
#include "proxy/checks.h"

#define NO_NAME ((struct slice){NULL, 0})

/* A name that is missing is judged as the empty name, which the handler refuses in any case. */
static struct slice judged_name(struct slice name)
{
    return name.p ? name : SLICE("");
}

static err_t need_topic(struct request *r, need_visitor *judge, struct slice topic,
                        uint32_t actions)
{
    return rule_visit_names(NO_NAME, judged_name(topic), actions, judge, r);
}

static err_t need_group(struct request *r, need_visitor *judge, struct slice group,
                        uint32_t actions)
{
    return rule_visit_names(judged_name(group), NO_NAME, actions, judge, r);
}

static err_t need_both(struct request *r, need_visitor *judge, const struct v2_resource *group,
                       const struct v2_resource *topic, uint32_t actions)
{
    return rule_visit_names(judged_name(resource_name(group)), judged_name(resource_name(topic)),
                            actions, judge, r);
}

static const struct v2_resource *topic_of(const struct v2_message_queue *queue)
{
    return queue ? queue->topic : NULL;
}

/* --- routes --- */

err_t rule_query_route(struct request *r, need_visitor *judge)
{
    const struct v2_query_route_request *q = r->in;
    return need_topic(r, judge, resource_name(q->topic), ACTION_PUB | ACTION_SUB);
}

err_t rule_query_assignment(struct request *r, need_visitor *judge)
{
    const struct v2_query_assignment_request *q = r->in;
    return need_both(r, judge, q->group, q->topic, ACTION_SUB);
}

/* --- producers --- */

/* A user property can name light queues, which then hold the message too. */
static err_t need_light_queues(struct request *r, need_visitor *judge,
                               const struct v2_message *message)
{
    err_t e = NULL;
    for (size_t i = 0; !e && i < message->user_properties.count; i++) {
        if (!slice_eq(message->user_properties.items[i].key, LMQ_NAMES)) continue;
        e = rule_visit_light_queues(resource_name(message->topic),
                                    message->user_properties.items[i].value, judge, r);
    }
    return e;
}

err_t rule_send_message(struct request *r, need_visitor *judge)
{
    const struct v2_send_message_request *q = r->in;
    struct slice judged = resource_name(q->messages.count ? q->messages.items[0].topic : NULL);
    err_t e = need_topic(r, judge, judged, ACTION_PUB);
    for (size_t i = 0; !e && i < q->messages.count; i++) {
        struct slice topic = resource_name(q->messages.items[i].topic);
        if (!slice_eq(topic, judged)) e = need_topic(r, judge, topic, ACTION_PUB);
        if (!e) e = need_light_queues(r, judge, &q->messages.items[i]);
    }
    return e;
}

/* The proxy finds a transaction by topic and id, so the id cannot lead to another topic. */
err_t rule_end_transaction(struct request *r, need_visitor *judge)
{
    const struct v2_end_transaction_request *q = r->in;
    return need_topic(r, judge, resource_name(q->topic), ACTION_PUB);
}

err_t rule_recall_message(struct request *r, need_visitor *judge)
{
    const struct v2_recall_message_request *q = r->in;
    struct buf plain = BUF_EMPTY;
    struct recall_handle handle;
    err_t e = need_topic(r, judge, resource_name(q->topic), ACTION_PUB);
    if (!e && recall_handle_decode(q->recall_handle, &plain, &handle) &&
        !slice_eq(handle.topic, resource_name(q->topic))) {
        e = need_topic(r, judge, handle.topic, ACTION_PUB);
    }
    buf_done(&plain);
    return e;
}

/* --- consumers ---
 * A receipt handle names no topic or group: brokers get those of the request. Only its log offset
 * can lead elsewhere, which consume/dead_letter.c checks. */

err_t rule_receive_message(struct request *r, need_visitor *judge)
{
    const struct v2_receive_message_request *q = r->in;
    return need_both(r, judge, q->group, topic_of(q->message_queue), ACTION_SUB);
}

err_t rule_ack_message(struct request *r, need_visitor *judge)
{
    const struct v2_ack_message_request *q = r->in;
    return need_both(r, judge, q->group, q->topic, ACTION_SUB);
}

err_t rule_change_invisible_duration(struct request *r, need_visitor *judge)
{
    const struct v2_change_invisible_duration_request *q = r->in;
    return need_both(r, judge, q->group, q->topic, ACTION_SUB);
}

err_t rule_forward_to_dead_letters(struct request *r, need_visitor *judge)
{
    const struct v2_forward_message_to_dead_letter_queue_request *q = r->in;
    return need_both(r, judge, q->group, q->topic, ACTION_SUB);
}

err_t rule_sync_lite_subscription(struct request *r, need_visitor *judge)
{
    const struct v2_sync_lite_subscription_request *q = r->in;
    return need_both(r, judge, q->group, q->topic, ACTION_SUB);
}

err_t rule_pull_message(struct request *r, need_visitor *judge)
{
    const struct v2_pull_message_request *q = r->in;
    return need_both(r, judge, q->group, topic_of(q->message_queue), ACTION_SUB);
}

/* --- offsets --- */

err_t rule_query_offset(struct request *r, need_visitor *judge)
{
    const struct v2_query_offset_request *q = r->in;
    return need_topic(r, judge, resource_name(topic_of(q->message_queue)), ACTION_SUB | ACTION_GET);
}

err_t rule_get_offset(struct request *r, need_visitor *judge)
{
    const struct v2_get_offset_request *q = r->in;
    return need_both(r, judge, q->group, topic_of(q->message_queue), ACTION_SUB | ACTION_GET);
}

err_t rule_update_offset(struct request *r, need_visitor *judge)
{
    const struct v2_update_offset_request *q = r->in;
    return need_both(r, judge, q->group, topic_of(q->message_queue), ACTION_SUB | ACTION_UPDATE);
}

/* --- sessions --- */

static bool may_consume(int32_t client_type)
{
    return client_type != V2_CLIENT_TYPE_PRODUCER && client_type != V2_CLIENT_TYPE_UNSPECIFIED;
}

/* The handler reads the group if either the request or the client's settings name a consumer. */
err_t rule_heartbeat(struct request *r, need_visitor *judge)
{
    const struct v2_heartbeat_request *q = r->in;
    bool is_consumer = may_consume(q->client_type) || (r->client && may_consume(r->client->type));
    return is_consumer ? need_group(r, judge, resource_name(q->group), ACTION_SUB) : NULL;
}

err_t rule_notify_client_termination(struct request *r, need_visitor *judge)
{
    const struct v2_notify_client_termination_request *q = r->in;
    struct slice group = resource_name(q->group);
    return group.n ? need_group(r, judge, group, ACTION_SUB) : NULL;
}

static err_t need_publishing(struct request *r, need_visitor *judge,
                             const struct v2_publishing *publishing)
{
    err_t e = NULL;
    for (size_t i = 0; !e && i < publishing->topics.count; i++) {
        e = need_topic(r, judge, publishing->topics.items[i].name, ACTION_PUB);
    }
    return e;
}

static err_t need_subscription(struct request *r, need_visitor *judge,
                               const struct v2_subscription *subscription)
{
    const struct v2_resource *group = subscription->group;
    err_t e = need_group(r, judge, resource_name(group), ACTION_SUB);
    for (size_t i = 0; !e && i < subscription->subscriptions.count; i++) {
        e = need_both(r, judge, group, subscription->subscriptions.items[i].topic, ACTION_SUB);
    }
    return e;
}

/* The other commands answer a question, and count only from the client that was asked. */
err_t rule_telemetry(struct request *r, need_visitor *judge)
{
    const struct v2_telemetry_command *command = r->in;
    if (command->command_case != V2_TELEMETRY_COMMAND_SETTINGS) return NULL;
    const struct v2_settings *settings = command->settings;
    switch (settings->pub_sub_case) {
    case V2_SETTINGS_PUBLISHING: return need_publishing(r, judge, settings->publishing);
    case V2_SETTINGS_SUBSCRIPTION: return need_subscription(r, judge, settings->subscription);
    default: return NULL;
    }
}
