/* forward.c: sends the outbox's messages of one topic to a broker that has it, as a producer's
 * batches. One batch is in flight, and it is for one queue.
 *
 * After a failed request, a restart or a failover, each doubtful message is first looked up there
 * by its UNIQ_KEY. A message is stored twice only if that broker cannot show it: it has
 * messageIndexEnable=false, its disk, index or replicas are still behind, or it is down and another
 * broker has the topic.
 */
#include "base/log.h"
#include "broker/mqtt/cluster/state.h"
#include "broker/mqtt/record.h"
#include "broker/cluster_client.h"
#include "broker/disk/tier_reads.h"
#include "codec/body/body_topic_config.h"
#include "codec/mqtt/mapping.h"
#include "codec/remoting/requests.h"
#include "codec/route_layout.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"

#include <stdlib.h>

enum {
    ROUTE_FRESH_MS = 30000,
    SETTLE_MS = 200, /* For a broker that answers again to store and index an earlier request. */
    QUERY_MAX_RECORDS = 8,
    CLOCK_MARGIN_MS = 3600000, /* By which the other broker's clock may be behind. */
    CUT_PAUSE_MS = 50,         /* Half of the pause between tries while a layout changes. */
};

/* Returns whether the broker may have the first message already. */
static bool is_unsure(const struct destination *destination)
{
    if (!destination_count(destination) || destination->is_first_missing) return false;
    int64_t first = destination_entry(destination, 0)->queue_offset;
    return first < destination->unsure_until || first < destination->cluster->outbox.inherited_end;
}

static void settle_doubt(struct destination *destination)
{
    if (destination->is_doubted) mqtt_host_resume(destination->task.broker);
    destination->is_doubted = false;
}

static void fail(struct destination *destination, err_t e)
{
    destination->route_until_ms = 0;
    settle_doubt(destination);
    if (cluster_task_fail(&destination->task, err_in(e, "topic %s", destination->topic)))
        log_warn("mqtt.outbox_waiting error=\"%s\"", destination->task.error);
}

/* --- finding a broker --- */

static bool can_take(const struct broker *b, const struct topic_route *route,
                     const struct route_queues *queues)
{
    if (!(queues->perm & PERM_WRITE) || queues->write_queues <= 0) return false;
    for (size_t i = 0; i < route->brokers.count; i++) {
        const struct route_broker *broker = &route->brokers.items[i];
        if (slice_eq(broker->cluster, b->cluster) &&
            route_master_named(broker, 1, queues->broker).n)
            return true;
    }
    return false;
}

/* The broker stays the same for as long as it can, which keeps the order. */
static const struct route_queues *choose_queues(const struct destination *destination,
                                                const struct topic_route *route)
{
    const struct route_queues *best = NULL;
    for (size_t i = 0; i < route->queues.count; i++) {
        const struct route_queues *queues = &route->queues.items[i];
        if (!can_take(destination->task.broker, route, queues)) continue;
        if (slice_eq(queues->broker, slice_text(destination->broker))) return queues;
        if (!best || slice_compare(queues->broker, best->broker) < 0) best = queues;
    }
    return best;
}

static void take_broker(struct destination *destination, struct layout_group group, int64_t version)
{
    if (!slice_eq(group.name, slice_text(destination->broker))) {
        free(destination->broker);
        destination->broker = must_dup(group.name);
        destination->sought_end_ms = 0;
        saved_mark(destination->cluster);
    }
    destination->queues = group.queues;
    destination->layout_version = version;
    destination->route_until_ms = tasks_mono_ms(destination->task.broker->tasks) + ROUTE_FRESH_MS;
}

/* The first group of a layout stays the same while it is down (SB14). */
static err_t take_layout(struct destination *destination, const struct topic_route *route)
{
    struct arena arena = ARENA_EMPTY;
    struct write_ranges ranges = {0};
    err_t e = write_ranges_build(route, &arena, &ranges);
    if (!e && !(ranges.count && ranges.items[0].master.n))
        e = err_new(ERR_NOT_AVAILABLE, "the first broker group of its layout is down or read-only");
    if (!e) {
        struct layout_group first = {ranges.items[0].broker, ranges.items[0].count};
        take_broker(destination, first, route->layout->version);
    }
    arena_done(&arena);
    return e;
}

static err_t take_route(struct destination *destination, const struct topic_route *route)
{
    const char *own = destination->task.broker->cfg->broker.name;
    struct layout_group home;
    int64_t version;
    /* A route has no layout at a Java name server. Otherwise it also follows order.when.absent. */
    if (placement_find_home(destination->cluster, slice_text(destination->topic), &home,
                            &version) &&
        (!route->layout || slice_eq(home.name, slice_text(own)))) {
        take_broker(destination, home, version);
        return NULL;
    }
    if (route->layout) return take_layout(destination, route);
    const struct route_queues *queues = choose_queues(destination, route);
    if (!queues) return err_new(ERR_TOPIC_NOT_FOUND, "no master of the cluster can write to it");
    home = (struct layout_group){queues->broker, route->mappings.count ? -1 : queues->write_queues};
    take_broker(destination, home, 0);
    return NULL;
}

static void on_topic_config(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct destination *destination = ctx;
    e = cluster_reply_error(e, reply);
    if (err_code(e) == ERR_TOPIC_NOT_FOUND) {
        err_free(e);
        destination->is_deleted = true;
        cluster_task_succeed(&destination->task);
        return;
    }
    if (!e) e = err_new(ERR_NOT_AVAILABLE, "the name server has no route for it");
    fail(destination, err_in(e, "broker %s", destination->broker));
}

static void on_topic_kind(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct destination *destination = ctx;
    struct arena arena = ARENA_EMPTY;
    struct topic_config config = {0};
    e = cluster_reply_error(e, reply);
    if (!e) e = bean_decode(&topic_config_bean, reply->frame->body, &arena, "topic", &config);
    if (e) {
        fail(destination, err_in(e, "broker %s", destination->broker));
    } else {
        destination->is_compacted =
            slice_eq(topic_attribute(&config, SLICE("cleanup.policy")), SLICE("COMPACTION"));
        destination->is_fifo =
            slice_eq(topic_attribute(&config, SLICE("message.type")), SLICE("FIFO"));
        destination->task.is_busy = false;
        cluster_task_wake(&destination->task, is_unsure(destination) ? SETTLE_MS : 0);
    }
    arena_done(&arena);
}

static void ask_topic_config(struct destination *destination,
                             void (*done)(void *ctx, err_t e, const struct rpc_reply *reply))
{
    struct get_topic_config_header header = {.topic = slice_text(destination->topic)};
    struct rpc_request request = {.code = REQUEST_GET_TOPIC_CONFIG,
                                  .kind = &get_topic_config_kind,
                                  .header = &header,
                                  .done = done,
                                  .ctx = destination};
    broker_ask_sibling(destination->task.broker, slice_text(destination->broker), &request);
}

static void on_route(void *ctx, err_t e, const struct cluster_view *view)
{
    struct destination *destination = ctx;
    if (err_code(e) == ERR_TOPIC_NOT_FOUND && destination->broker) {
        err_free(e);
        /* A name server cannot tell a deleted topic from one whose broker is down (SB8). */
        ask_topic_config(destination, on_topic_config);
        return;
    }
    if (!e) e = take_route(destination, &view->route);
    if (e) {
        fail(destination, e);
        return;
    }
    settle_doubt(destination);
    ask_topic_config(destination, on_topic_kind);
}

static void ask_route(struct destination *destination)
{
    struct broker *b = destination->task.broker;
    destination->task.is_busy = true;
    name_servers_find_route(broker_name_servers(b), slice_text(destination->topic),
                            b->cfg->broker.forward_timeout_ms, on_route, destination);
}

/* --- sending --- */

static int32_t queue_of(const struct destination *destination, const struct outbox_entry *entry)
{
    if (destination->queues < 0) return -1;
    return (int32_t)(entry->topic_hash % (uint32_t)destination->queues);
}

/* Removes the entries of the batch, or keeps them for another try. Returns their number. */
static int64_t end_batch(struct destination *destination, bool removes)
{
    size_t kept = 0;
    int64_t count = 0;
    for (size_t i = 0; i < destination_count(destination); i++) {
        struct outbox_entry entry = *destination_entry(destination, i);
        count += entry.is_sent;
        if (entry.is_sent && !removes && entry.queue_offset >= destination->unsure_until)
            destination->unsure_until = entry.queue_offset + 1;
        if (entry.is_sent && removes) continue;
        entry.is_sent = false;
        *destination_entry(destination, kept++) = entry;
    }
    destination->entries.n = kept * sizeof(struct outbox_entry);
    buf_done(&destination->batch);
    destination->is_first_missing = false;
    if (removes) saved_mark(destination->cluster);
    return count;
}

static void drop_batch(struct destination *destination, const char *reason)
{
    int64_t count = end_batch(destination, true);
    destination->cluster->outbox.dropped += count;
    log_error("mqtt.outbox_dropped topic=\"%s\" messages=%lld error=\"%s\"", destination->topic,
              (long long)count, reason);
    cluster_task_succeed(&destination->task);
}

/* The broker has stored nothing, and a change of the layout takes only a moment. */
static void await_layout(struct destination *destination, err_t e)
{
    int64_t unsure_until = destination->unsure_until;
    end_batch(destination, false);
    destination->unsure_until = unsure_until;
    destination->task.pause_ms = CUT_PAUSE_MS;
    fail(destination, e);
}

static void on_sent(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct destination *destination = ctx;
    if (!e && destination->layout_version && reply->frame->code == RESPONSE_NOT_LEADER_FOR_QUEUE) {
        await_layout(destination, cluster_reply_error(e, reply));
        return;
    }
    /* A failover can take back a message whose flush or replica was late, so that is a failure. */
    e = err_in(cluster_reply_error(e, reply), "broker %s", destination->broker);
    bool is_single = destination_entry(destination, 0)->queue_offset < destination->singly_until;
    if (!e) {
        destination->cluster->outbox.sent += end_batch(destination, true);
        cluster_task_succeed(&destination->task);
    } else if (err_code(e) == ERR_MESSAGE_ILLEGAL && is_single) {
        drop_batch(destination, err_text(e));
        err_free(e);
    } else {
        size_t last = destination_count(destination) - 1;
        if (err_code(e) == ERR_MESSAGE_ILLEGAL)
            destination->singly_until = destination_entry(destination, last)->queue_offset + 1;
        end_batch(destination, false);
        fail(destination, e);
    }
}

/* As in a local topic, the MQTT topic is the key or the message group. */
static void fit_to_topic(const struct destination *destination, struct slice original,
                         struct buf *properties)
{
    struct slice name = properties_get(original, MQTT_MAPPED_TOPIC);
    if (destination->is_compacted) properties_put(properties, SLICE("KEYS"), name);
    if (destination->is_fifo) properties_put(properties, SLICE("__SHARDINGKEY"), name);
}

static err_t put_message(struct destination *destination, struct outbox_entry *entry,
                         struct buf *properties)
{
    struct pinned bytes;
    struct message record;
    err_t e = store_record_at(destination->task.broker->store, entry->log_offset, &bytes);
    if (e) return e;
    if (record_read(bytes.bytes, &record) == RECORD_WHOLE) {
        buf_clear(properties);
        properties_put_without(properties, record.properties, SLICE(MQTT_REAL_TOPIC));
        properties_put(properties, MQTT_MAPPED_FORWARDED,
                       properties_get(record.properties, SLICE("UNIQ_KEY")));
        fit_to_topic(destination, record.properties, properties);
        batch_put(&destination->batch, record.flag, record.body, buf_slice(properties));
    }
    entry->is_sent = true;
    pin_release(&bytes);
    return NULL;
}

/* Takes the first message, and those after it that go to the same queue. It stops at a message that
 * cannot be read, and returns that error. */
static err_t fill_batch(struct destination *destination, int32_t queue_id)
{
    bool is_single = destination_entry(destination, 0)->queue_offset < destination->singly_until;
    size_t count = is_single ? 1 : destination_count(destination);
    struct buf properties = BUF_EMPTY;
    err_t e = NULL;
    for (size_t i = 0; !e && i < count && destination->batch.n < TRANSFER_BATCH_BYTES; i++) {
        struct outbox_entry *entry = destination_entry(destination, i);
        if (queue_of(destination, entry) == queue_id)
            e = put_message(destination, entry, &properties);
    }
    buf_done(&properties);
    return e;
}

static void send_batch(struct destination *destination, int32_t queue_id)
{
    struct send_header header = {
        .producer_group = SLICE("CLIENT_INNER_PRODUCER"),
        .topic = slice_text(destination->topic),
        .default_topic = slice_text(destination->topic), /* So a deleted topic stays deleted. */
        .queue_id = queue_id,
        .born_timestamp = destination_entry(destination, 0)->store_ms,
        .properties = SLICE("WAIT\001true\002"),
        .batch = true,
    };
    header_set(&header, send, batch);
    header_state_layout(&header, send, destination->layout_version);
    header_set(&header, send, reconsume_times);
    struct rpc_request request = {.code = REQUEST_SEND_BATCH_MESSAGE,
                                  .kind = &send_v2_kind,
                                  .header = &header,
                                  .body = buf_slice(&destination->batch),
                                  .done = on_sent,
                                  .ctx = destination};
    destination->task.is_busy = true;
    broker_ask_sibling(destination->task.broker, slice_text(destination->broker), &request);
}

static void send_next(struct destination *destination)
{
    int32_t queue_id = queue_of(destination, destination_entry(destination, 0));
    destination->sought_end_ms = 0;
    err_t e = fill_batch(destination, queue_id);
    if (destination->batch.n) {
        store_forget_cold(destination->task.broker->store);
        send_batch(destination, queue_id);
    } else if (!cluster_task_waits_for_disk(&destination->task)) {
        destination_entry(destination, 0)->is_sent = true;
        drop_batch(destination, "the record is corrupt, or retention has deleted it");
    }
    err_drop(e, "that message is handled when it is the first");
}

/* --- after a request without a clear outcome --- */

static bool has_key(struct slice records, struct slice key)
{
    for (struct message record; mqtt_feed_next(&records, &record);) {
        if (slice_eq(properties_get(record.properties, MQTT_MAPPED_FORWARDED), key)) return true;
    }
    return false;
}

/* A search of a large tier takes several requests. Without progress, the next follows a pause. */
static void continue_search(struct destination *destination, struct slice remark)
{
    int64_t end_ms = tier_search_resume_ms(remark);
    if (end_ms <= 0 || end_ms >= (destination->sought_end_ms ?: INT64_MAX)) {
        fail(destination,
             err_new(ERR_NOT_AVAILABLE, "broker %s: %.*s", destination->broker, SLICE_ARG(remark)));
        return;
    }
    destination->sought_end_ms = end_ms;
    destination->task.is_busy = false;
    cluster_task_wake(&destination->task, 0);
}

/* A queue gets its messages in order, so a broker that lacks the first lacks the whole batch. One
 * that has no key index counts as lacking it. */
static void on_sought(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct destination *destination = ctx;
    if (e) {
        fail(destination, err_in(e, "broker %s", destination->broker));
    } else if (has_key(reply->frame->body, buf_slice(&destination->sought_key))) {
        destination->sought_end_ms = 0;
        destination_entry(destination, 0)->is_sent = true;
        destination->cluster->outbox.sent += end_batch(destination, true);
        cluster_task_succeed(&destination->task);
    } else if (reply->frame->code == RESPONSE_SERVICE_NOT_AVAILABLE ||
               reply->frame->code == RESPONSE_SYSTEM_BUSY) {
        continue_search(destination, reply->frame->remark);
    } else {
        destination->is_first_missing = true;
        destination->task.is_busy = false;
        cluster_task_wake(&destination->task, 0);
    }
}

static bool read_first_key(struct destination *destination)
{
    struct pinned bytes;
    struct message record;
    int64_t log_offset = destination_entry(destination, 0)->log_offset;
    err_t e = store_record_at(destination->task.broker->store, log_offset, &bytes);
    if (e) {
        err_drop(e, "the record is read again from the disk, or dropped by send_next()");
        return false;
    }
    buf_clear(&destination->sought_key);
    if (record_read(bytes.bytes, &record) == RECORD_WHOLE)
        buf_put_slice(&destination->sought_key,
                      properties_get(record.properties, SLICE("UNIQ_KEY")));
    pin_release(&bytes);
    return destination->sought_key.n > 0;
}

static void seek_first(struct destination *destination)
{
    if (!read_first_key(destination)) {
        if (!cluster_task_waits_for_disk(&destination->task)) send_next(destination);
        return;
    }
    int64_t store_ms = destination_entry(destination, 0)->store_ms;
    struct query_message_header header = {
        .topic = slice_text(destination->topic),
        .key = buf_slice(&destination->sought_key),
        .max_num = QUERY_MAX_RECORDS,
        .unique_key_query = SLICE("true"),
        .begin_timestamp = store_ms > CLOCK_MARGIN_MS ? store_ms - CLOCK_MARGIN_MS : 0,
        .end_timestamp = destination->sought_end_ms ?: INT64_MAX};
    struct rpc_request request = {.code = REQUEST_QUERY_MESSAGE,
                                  .kind = &query_message_kind,
                                  .header = &header,
                                  .done = on_sought,
                                  .ctx = destination};
    destination->task.is_busy = true;
    broker_ask_sibling(destination->task.broker, slice_text(destination->broker), &request);
}

/* --- steps --- */

static void forget(struct destination *destination)
{
    struct mqtt_cluster *cluster = destination->cluster;
    struct slice topic = slice_text(destination->topic);
    if (outbox_first_waiting(destination) >= 0) {
        log_warn("mqtt.outbox_topic_deleted topic=\"%s\" text=\"its waiting messages are dropped\"",
                 destination->topic);
    }
    cluster->outbox.dropped += (int64_t)destination_count(destination);
    settle_doubt(destination);
    map_remove(&cluster->directory.topics, topic);
    outbox_free_destination(map_remove(&cluster->outbox.destinations, topic));
    saved_mark(cluster);
}

void forward_step(struct cluster_task *task)
{
    struct destination *destination = LIST_OWNER(task, struct destination, task);
    bool has_route = tasks_mono_ms(task->broker->tasks) < destination->route_until_ms;
    bool has_entries = destination_count(destination) > 0;
    if (destination->is_deleted)
        forget(destination);
    else if (destination->is_doubted || (has_entries && !has_route))
        ask_route(destination);
    else if (is_unsure(destination))
        seek_first(destination);
    else if (has_entries)
        send_next(destination);
    else if (destination->scan_from >= 0)
        outbox_refill(destination);
    else
        buf_done(&destination->entries);
}
