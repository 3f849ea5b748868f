/* topic_target.c: stores a rule's copies, in this broker's log or on another broker. */
#include "broker/rules/engine.h"

#include "broker/admission/admission.h"
#include "broker/cluster_client.h"
#include "broker/resize/drain_state/drain_state.h"
#include "broker/resize/drain_state/receivers.h"
#include "broker/resize/move/item.h"
#include "broker/intake/intake.h"
#include "broker/intake/traffic.h"
#include "broker/resize/layout/layout.h"
#include "broker/write_gate.h"
#include "codec/bytes/java_hash.h"
#include "codec/bytes/jump_hash.h"
#include "codec/remoting/quota_refusal.h"
#include "codec/remoting/requests.h"

enum { ROUTE_FRESH_MS = 30000, ROUTE_SUSPECT_MS = 500, ROUTE_REFUSED_MS = 40 };

/* A message group can move to another source broker, so all brokers must give it one target queue.
 */
static bool needs_layout(const struct rule_runner *runner)
{
    const struct topic_layout *layout = layout_find(runner->broker, runner->spec->target_topic);
    size_t writers = 0;
    for (size_t i = 0; layout && i < layout->groups.count && writers < 2; i++)
        writers += layout->groups.items[i].queues > 0;
    return writers > 1 && rule_is_ordered(runner);
}

/* Most queues that a static topic has on this broker may be closed, so it is reached by its route.
 */
const struct topic *rule_local_target(const struct rule_runner *runner)
{
    const struct broker *b = runner->broker;
    struct slice name = runner->spec->target_topic;
    const struct topic *topic = name.n ? topics_find(b->topics, name) : NULL;
    if (!topic || topic->closed || topic->config.write_queues <= 0) return NULL;
    if (needs_layout(runner) || drain_closes_topic(b, name)) return NULL;
    bool is_writable = topic->config.perm & b->cfg->broker.permission & PERM_WRITE;
    return is_writable && !mappings_find(&b->mappings, name) ? topic : NULL;
}

/* A message group always gets the same queue, and so do the messages of one source queue if the
 * rule is ordered (U4). Others go to the queues in turn, in runs that are cheap to write and read.
 */
static size_t choose_queue(struct rule_delivery *delivery, const struct known_properties *known,
                           size_t count, uint32_t run_length)
{
    if (known->sharding_key.n) return jump_hash(java_hash(known->sharding_key), count);
    if (delivery->is_ordered) return (size_t)delivery->receipt.queue_id % count;
    return delivery->runner->next_queue++ / run_length % count;
}

/* Takes e. */
static void fail_copy(struct rule_delivery *delivery, err_t e)
{
    bool is_final = err_code(e) == ERR_MESSAGE_ILLEGAL;
    e = err_in(e, "the copy was not stored");
    if (is_final) {
        rule_delivery_reject(delivery, e);
    } else {
        rule_delivery_fail(delivery, e, -1);
    }
}

/* --- on this broker --- */

/* A timeout is a failure too: the copy may not last, and the original is then still needed (U1). */
static void finish_append(void *ctx, err_t e)
{
    if (e) {
        fail_copy(ctx, e);
    } else {
        rule_delivery_succeed(ctx);
    }
}

/* Returns false if the delivery waits or has failed. Only a fault of the message is a failure. */
static bool admit_copy(struct rule_delivery *delivery, const struct topic *topic,
                       const struct message *copy, const struct known_properties *known)
{
    struct broker *b = delivery->runner->broker;
    const struct bridge_definition *rule =
        b->guard ? bridges_find(b, BRIDGE_RULE, delivery->runner->name) : NULL;
    struct quota_demand quota = {.user = rule ? rule->owner : SLICE("")};
    struct admission a = {
        .broker = b,
        .origin = FROM_RULE,
        .topic = topic,
        .record = copy,
        .known = known,
        .body_bytes = copy->body.n,
        .quota = &quota,
    };
    err_t e = admission_check(&a);
    if (!e) return true;
    if (err_code(e) == ERR_MESSAGE_ILLEGAL) {
        fail_copy(delivery, e);
    } else {
        err_drop(e, "the copy waits");
        rule_delivery_defer(delivery);
    }
    return false;
}

static void append_copy(struct rule_delivery *delivery, const struct topic *topic,
                        const struct message *copy, const struct known_properties *known)
{
    enum { RUN_LENGTH = 8 };
    struct broker *b = delivery->runner->broker;
    struct message message = *copy;
    size_t queue = choose_queue(delivery, known, (size_t)topic->config.write_queues, RUN_LENGTH);
    message.topic = topic->config.name;
    message.queue_id = layout_choose_queue(b, message.topic, (int32_t)queue);
    message.queue_id = intake_priority_queue(known, topic, message.queue_id);
    if (!admit_copy(delivery, topic, &message, known)) return;
    message.batch_topic = topic->batches;
    if (topic->config.filter == TOPIC_FILTER_MULTI_TAG) message.sys_flag |= SYS_FLAG_MULTI_TAGS;
    intake_keys(known, &message);
    err_t e = write_gate_append(b, &message, 1, intake_wait(b, known), finish_append, delivery,
                                &delivery->appended);
    if (e) {
        fail_copy(delivery, e);
    } else {
        traffic_put(b, message.topic, traffic_type(known), 1, delivery->appended.size);
    }
}

/* --- on another broker --- */

/* A restore cannot make the copy again if the rule or its topic has changed by then (DR8). */
static void keep_copy(struct rule_delivery *delivery, const struct message *copy,
                      const struct write_queue *queue)
{
    struct broker *b = delivery->runner->broker;
    if (!receivers_needs_journal(b, queue->broker->name)) return;
    delivery->version = rule_version(delivery->runner);
    delivery->is_static = !slice_eq(queue->owner, queue->broker->name);
    struct move_item item = {.group = SLICE(""), .popped_topic = SLICE(""), .message = *copy};
    item.message.topic = delivery->runner->spec->target_topic;
    item.message.queue_id = queue->id;
    item.message.store_ms = tasks_wall_ms(b->tasks);
    buf_put_slice(&delivery->receiver, queue->broker->name);
    move_item_put(&item, &delivery->item);
}

static err_t record_copy(const struct rule_delivery *delivery)
{
    struct move_entry entry = {delivery->is_static ? MOVED_STATIC : MOVED_COPY,
                               buf_slice(&delivery->receiver), buf_slice(&delivery->item)};
    if (!entry.body.n) return NULL;
    entry.origin = (struct move_origin){
        .group = delivery->runner->group,
        .topic = delivery->runner->topics[delivery->receipt.kind],
        .queue_id = delivery->receipt.queue_id,
        .queue_offset = delivery->receipt.queue_offset,
        .log_offset = delivery->message.log_offset,
        .version = delivery->version,
    };
    if (!receivers_can_track(delivery->runner->broker, entry.receiver)) entry.kind = MOVED_OUTSIDE;
    return receivers_record(delivery->runner->broker, entry);
}

static void finish_send(struct link_request *request, err_t e, const struct frame *reply)
{
    struct rule_delivery *delivery = LIST_OWNER(request, struct rule_delivery, request);
    int32_t code = e ? RESPONSE_SYSTEM_ERROR : reply->code;
    delivery->runner->routed_count--;
    err_t unrecorded = code == RESPONSE_SUCCESS ? record_copy(delivery) : NULL;
    buf_done(&delivery->receiver);
    buf_done(&delivery->item);
    if (unrecorded) {
        err_drop(unrecorded, "the copy is sent again when the log takes records");
        rule_delivery_defer(delivery);
        return;
    }
    if (code == RESPONSE_NOT_LEADER_FOR_QUEUE) {
        rule_route_refresh(delivery->runner, ROUTE_REFUSED_MS);
        rule_delivery_defer(delivery);
        return;
    }
    if (!e && reply_is_quota_refusal(reply)) {
        rule_delivery_defer(delivery);
        return;
    }
    if (code == RESPONSE_SUCCESS) {
        rule_delivery_succeed(delivery);
        return;
    }
    if (!e) {
        e = err_new(code == RESPONSE_MESSAGE_ILLEGAL ? ERR_MESSAGE_ILLEGAL : ERR_REFUSED,
                    "the target's broker answered code %d: %.*s", code, SLICE_ARG(reply->remark));
    }
    rule_route_refresh(delivery->runner, ROUTE_SUSPECT_MS);
    fail_copy(delivery, e);
}

static void send_copy(struct rule_delivery *delivery, const struct message *copy,
                      const struct known_properties *known)
{
    struct rule_runner *runner = delivery->runner;
    size_t count;
    const struct write_queue *queues = rule_route_queues(runner, &count), *queue = NULL;
    bool is_keyed = known->sharding_key.n || delivery->is_ordered;
    for (size_t tried = 0; tried < count; tried++) {
        queue = &queues[choose_queue(delivery, known, count, 1)];
        if (is_keyed || queue->broker->address.n) break;
    }
    bool has_master = queue && queue->broker->address.n;
    rule_route_refresh(runner, has_master ? ROUTE_FRESH_MS : ROUTE_SUSPECT_MS);
    if (!has_master) {
        fail_copy(delivery, err_new(ERR_NOT_AVAILABLE, "its queue has no master"));
        return;
    }
    struct send_header header = {
        .producer_group = runner->group,
        .topic = runner->spec->target_topic,
        /* With itself as the template, a topic that is gone is not created again. */
        .default_topic = runner->spec->target_topic,
        .queue_id = queue->id,
        .sys_flag = copy->sys_flag,
        .born_timestamp = copy->born_ms,
        .flag = copy->flag,
        .properties = copy->properties,
    };
    header_state_layout(&header, send, topic_queues_version(runner->route.queues, is_keyed));
    keep_copy(delivery, copy, queue);
    runner->routed_count++;
    struct rpc_request request = {
        .code = REQUEST_SEND_MESSAGE,
        .kind = &send_kind,
        .header = &header,
        .body = copy->body,
        .timeout_ms = runner->spec->timeout_ms,
    };
    delivery->request =
        (struct link_request){broker_connector(runner->broker)->signer, finish_send};
    links_send(&runner->engine->links, queue->broker->address, &delivery->request, request);
}

void rule_topic_deliver(struct rule_delivery *delivery, const struct message *copy)
{
    const struct topic *topic = rule_local_target(delivery->runner);
    struct known_properties known;
    known_properties_read(copy->properties, &known);
    if (topic) {
        append_copy(delivery, topic, copy, &known);
    } else {
        send_copy(delivery, copy, &known);
    }
}
