#include "broker/accounts/access.h"
#include "broker/breaks/stale_offsets.h"
#include "broker/classes/share.h"
#include "broker/disk/disk.h"
#include "broker/handlers.h"
#include "broker/members/lost_pulls.h"
#include "broker/intake/half.h"
#include "broker/manage/offset_log.h"
#include "broker/quota/creation.h"
#include "broker/replicated/replicated.h"
#include "broker/start_offsets/later_queues.h"
#include "broker/stats/group_outcomes.h"
#include "base/log.h"
#include "codec/lite_topic.h"
#include "codec/lmq.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/subscription_set.h"
#include "meta/names.h"

/* `group scale` commits offsets before it adds queues, up to this many. */
enum { PREPARED_QUEUES_MAX = 1024 };

static void reply_offset(struct call *call, int64_t offset)
{
    struct offset_reply_header reply = {.offset = offset};
    call_reply(call, RESPONSE_SUCCESS, NULL, &offset_reply_kind, &reply, (struct slice){NULL, 0});
}

/* A consumer may start at this offset. */
static void reply_start(struct broker *b, struct call *call, struct slice topic, int32_t queue_id, int64_t offset)
{
    stale_offsets_note_lookup(b, topic, queue_id, offset);
    reply_offset(call, offset);
}

static void wait_for_peers(struct broker *b, struct call *call, struct slice topic)
{
    struct saver_waiter *waiter = disk_repeat_call(b, call);
    if (waiter) later_queues_wait(b, topic, waiter);
}

/* Retry topics are left out: by default clients start them at 0 without asking for the end. */
static bool is_being_consumed(struct broker *b, const struct group_queue *queue)
{
    return topics_find(b->topics, queue->topic) && !topic_name_is_retry(queue->topic) &&
           members_consumers(&b->members, classes_group_name(b, queue->group));
}

/* Such a client would start a retry topic at its end, and skip retries. */
static bool starts_at_time(struct broker *b, const struct group_queue *queue)
{
    const struct member_group *members = members_consumers(&b->members, classes_group_name(b, queue->group));
    return members && members->from == FROM_TIMESTAMP && !topic_name_is_retry(queue->topic);
}

/* Returns the connected consumers that share this queue's topic, or NULL. */
static struct member_group *find_subscribers(struct broker *b, const struct group_queue *queue)
{
    struct member_group *members = members_consumers(&b->members, classes_group_name(b, queue->group));
    if (!members || members->model != MODEL_CLUSTERING || !later_queues_covers_topic(b, queue->topic)) return NULL;
    return members_subscription(members, queue->topic) ? members : NULL;
}

/* An offset after the queue's beginning is answered only to consumers that would start at the end:
 * it would override any other start setting. */
static void answer_without_offset(struct broker *b, struct call *call, const struct group_queue *queue)
{
    int64_t min = store_min_offset(b->store, queue->topic, queue->queue_id);
    int64_t max = store_max_offset(b->store, queue->topic, queue->queue_id);
    bool takes_all = min <= 0 && !starts_at_time(b, queue) && store_is_recent(b->store, queue->topic, queue->queue_id, 0);
    /* Every start setting means the same in an empty queue. A consumer that had to ask for the end
     * would skip a message that arrives between its two requests. */
    if (max == min && is_being_consumed(b, queue)) takes_all = true;
    if (!takes_all && max > min) takes_all = later_queues_start(b, queue, min + 1) <= min;
    const struct member_group *members = find_subscribers(b, queue);
    bool starts_at_end = members && members->from == FROM_LAST_OFFSET;
    int64_t start = takes_all ? min : starts_at_end ? later_queues_start(b, queue, max) : max;
    if (disk_again(b, call)) return;
    if (!takes_all && max > min && later_queues_must_wait(b, queue)) {
        wait_for_peers(b, call, queue->topic);
        return;
    }
    /* The group begins now, though its first commit may come much later. */
    if (members) offsets_note_since(b->offsets, queue->topic, queue->group, tasks_wall_ms(b->tasks));
    if (takes_all || start < max) reply_offset(call, start);
    else call_fail(call, err_new(ERR_NOT_FOUND, "Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first"));
}

/* How far a group is. A group that never committed begins at 0 while the first message is still young, unless its
 * consumers start at a time; so does one that is older than the queue. Otherwise they choose (code 22).
 * Facts: docs/internals/protocol/remoting.md A8 */
void handle_query_offset(struct broker *b, struct call *call)
{
    struct query_offset_header h;
    err_t e = header_decode(&query_offset_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct class_request sender = {
        call->conn, h.consumer_group, h.client_id, {.topic = h.topic}, h.queue_id,
    };
    struct slice stored_as = classes_resolve(b, &sender);
    if (!stored_as.p) stored_as = classes_slowest(b, h.consumer_group, h.topic, h.queue_id);
    if (classes_await_peers(b, h.consumer_group)) {
        struct saver_waiter *waiter = disk_repeat_call(b, call);
        if (waiter) classes_when_saved(b, waiter);
        return;
    }
    /* A consumer that asks has no offset in memory; tools ask with setZeroIfNotFound. */
    if (!header_has(&h, query_offset, set_zero_if_not_found))
        stale_offsets_note_query(b, &(struct group_queue){stored_as, h.topic, h.queue_id});
    int64_t offset = offsets_query(b->offsets, h.topic, stored_as, h.queue_id);
    if (offset >= 0) {
        reply_offset(call, offset);
    } else if (header_has(&h, query_offset, set_zero_if_not_found) && !h.set_zero_if_not_found) {
        call_fail(call, err_new(ERR_NOT_FOUND, "Not found, do not set to zero, maybe this group boot first"));
    } else {
        answer_without_offset(b, call, &(struct group_queue){stored_as, h.topic, h.queue_id});
    }
}

/* A queue that was removed from the topic still has its messages, and consumers commit there until
 * they have the new route. */
static err_t check_queue_exists(struct broker *b, const struct update_offset_header *h)
{
    const struct topic_config *topic = &topics_find(b->topics, h->topic)->config;
    if (h->queue_id < topic->read_queues || h->queue_id < topic->write_queues) return NULL;
    if (h->queue_id < PREPARED_QUEUES_MAX) return NULL;
    if (store_max_offset(b->store, h->topic, h->queue_id) > 0) return NULL;
    return err_new(ERR_INVALID, "topic %.*s has no queue %d on this broker; its queue count is %d",
                   SLICE_ARG(h->topic), h->queue_id, topic->read_queues);
}

static err_t check_update(struct broker *b, const struct call *call, const struct update_offset_header *h)
{
    const struct group *group;
    err_t e = creation_find_group(b, call, h->consumer_group, &group);
    if (e) return e;
    if (!group)
        return err_new(ERR_GROUP_NOT_FOUND, "Group %.*s not exist!", SLICE_ARG(h->consumer_group));
    if (!topics_find(b->topics, h->topic)) return err_new(ERR_TOPIC_NOT_FOUND, "Topic %.*s not exist!", SLICE_ARG(h->topic));
    if (h->queue_id < 0 || h->queue_id >= TOPIC_QUEUES_MAX)
        return err_new(ERR_INVALID, "queue id %d is out of range; use 0 to %d", h->queue_id,
                       TOPIC_QUEUES_MAX - 1);
    return check_queue_exists(b, h);
}

/* Returns the remark for a commit that was not applied, or NULL. */
static const char *commit(struct broker *b, const struct call *call,
                          const struct update_offset_header *h, struct slice stored_as)
{
    char client[ADDR_TEXT_MAX];
    if (b->cfg->broker.reset_on_server &&
        offsets_reset_pending(b->offsets, h->topic, stored_as, h->queue_id))
        return "Offset has been previously reset";
    const struct queue_offsets *known = offsets_of_queue(b->offsets, h->topic, stored_as, h->queue_id);
    /* A Java 4 push consumer keeps committing its old offset for 10 s. */
    if (call->oneway && known && known->last.was_reset) return "Offset has been previously reset";
    struct offset_use use = {call, h->consumer_group, {stored_as, h->topic, h->queue_id}, known, h->commit_offset};
    use.is_from_tool = classes_is_tool(b, call->conn);
    if (!share_accepts_commit(b, call->conn, &(struct group_queue){stored_as, h->topic, h->queue_id}, h->commit_offset))
        return "the offset is ignored: another consumer reads the queue";
    if (stale_offsets_ignore_commit(b, &use))
        return "the offset is ignored: it is from before the topic was deleted or the commit log lost its end";
    if (classes_is_tool(b, call->conn) && !members_find(&b->members, call->conn, h->consumer_group) &&
        (!known || known->committed != h->commit_offset))
        offset_log_move(b, (struct group_queue){stored_as, h->topic, h->queue_id}, h->commit_offset, false);
    int64_t passed = offsets_commit(b->offsets, slice_text(addr_format(rpc_conn_remote(call->conn), client)),
                                    h->topic, stored_as, h->queue_id, h->commit_offset);
    group_outcomes_finish(b, h->consumer_group, h->topic, passed);
    return NULL;
}

/* `group scale` commits the offset that it has just read, before it makes a queue readable again.
 * That is meant for the classes without an offset there, and must not rewind the others. */
static bool prepares_queue(const struct broker *b, const struct update_offset_header *h)
{
    if (h->queue_id < topics_find(b->topics, h->topic)->config.read_queues) return false;
    struct slice slowest = classes_slowest(b, h->consumer_group, h->topic, h->queue_id);
    return h->commit_offset == offsets_query(b->offsets, h->topic, slowest, h->queue_id);
}

/* The sender could be in any of several subscription classes. */
static const char *commit_without_class(struct broker *b, const struct call *call,
                                        const struct update_offset_header *h)
{
    char client[ADDR_TEXT_MAX];
    const char *remark = NULL;
    struct slice stored_as;
    bool is_tool = classes_is_tool(b, call->conn);
    bool prepares = prepares_queue(b, h);
    for (size_t at = 0; classes_next_name(b, h->consumer_group, h->topic, &at, &stored_as);) {
        /* Any client may start a queue at 0 or at the group's offset: neither skips a message. */
        bool starts_queue = (!h->commit_offset || prepares) &&
                            offsets_query(b->offsets, h->topic, stored_as, h->queue_id) < 0 &&
                            !classes_is_later_segment(b, h->topic, h->queue_id);
        if ((is_tool && !prepares) || starts_queue) remark = commit(b, call, h, stored_as);
    }
    if (is_tool) return remark;
    remark = "the offset is ignored until a heartbeat on this connection names a subscription "
             "class; that is normal at a consumer's start or end. A client of a group with several classes must not use the VIP channel";
    log_often("offset.ignored client=%s group=\"%.*s\" topic=\"%.*s\" text=\"%s\"",
              addr_format(rpc_conn_remote(call->conn), client), SLICE_ARG(h->consumer_group),
              SLICE_ARG(h->topic), remark);
    return remark;
}

void handle_update_offset(struct broker *b, struct call *call)
{
    struct update_offset_header h;
    err_t e = header_decode(&update_offset_kind, call->frame, &h);
    if (!e) e = check_update(b, call, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct class_request sender = {
        call->conn, h.consumer_group, h.client_id, {.topic = h.topic}, h.queue_id,
    };
    struct slice stored_as = classes_resolve_commit(b, &sender, h.commit_offset);
    const char *remark = "the offset is ignored: it is that of the client's former subscription";
    if (!stored_as.p) remark = commit_without_class(b, call, &h);
    else if (classes_rewind_offset(b, &sender, h.commit_offset, false) < 0)
        remark = commit(b, call, &h, stored_as);
    lost_pulls_note_commit(b, call, &(struct group_queue){h.consumer_group, h.topic, h.queue_id});
    if (remark) call_reply(call, RESPONSE_SUCCESS, remark, NULL, NULL, (struct slice){NULL, 0});
    else call_reply_ok(call);
}

void handle_max_offset(struct broker *b, struct call *call)
{
    struct max_offset_header h;
    err_t e = header_decode(&max_offset_kind, call->frame, &h);
    if (e) call_fail(call, e);
    else reply_start(b, call, h.topic, h.queue_id, store_max_offset(b->store, h.topic, h.queue_id));
}

void handle_min_offset(struct broker *b, struct call *call)
{
    struct min_offset_header h;
    err_t e = header_decode(&min_offset_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    stale_offsets_note_seek(b, call, h.topic, h.queue_id);
    int64_t offset = store_min_offset(b->store, h.topic, h.queue_id);
    if (!disk_again(b, call)) reply_offset(call, offset);
}

/* Facts: docs/internals/protocol/store.md 3.1 */
void handle_search_offset(struct broker *b, struct call *call)
{
    struct search_offset_header h;
    err_t e = header_decode(&search_offset_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    bool upper = h.boundary_type.n == 5 && strncasecmp((const char *)h.boundary_type.p, "upper", 5) == 0;
    struct buf lite = BUF_EMPTY;
    if (slice_trim(h.lite_topic).n) {
        lite_queue_name(h.topic, h.lite_topic, &lite);
        h.topic = buf_slice(&lite);
    }
    int64_t offset = store_offset_by_time(b->store, h.topic, h.queue_id, h.timestamp, upper ? BOUNDARY_UPPER : BOUNDARY_LOWER);
    if (lite.n && store_max_offset(b->store, h.topic, h.queue_id) <= 0) offset = 0;
    if (!disk_again(b, call)) reply_start(b, call, h.topic, h.queue_id, offset);
    buf_done(&lite);
}

void handle_earliest_time(struct broker *b, struct call *call)
{
    struct earliest_time_header h;
    err_t e = header_decode(&earliest_time_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct earliest_time_reply_header reply = {
        .timestamp = store_time_of(b->store, h.topic, h.queue_id, store_min_offset(b->store, h.topic, h.queue_id)),
    };
    if (disk_again(b, call)) return;
    call_reply(call, RESPONSE_SUCCESS, NULL, &earliest_time_reply_kind, &reply, (struct slice){NULL, 0});
}

/* Unlike Apache RocketMQ, this also accepts the topic that a retry or dead letter came from. */
static bool is_of_topic(struct slice record, struct slice topic)
{
    struct message m;
    if (record_read(record, &m) != RECORD_WHOLE) return false;
    struct slice names = properties_get(m.properties, LMQ_NAMES), name;
    while (name_is_lmq(topic) && slice_split(&names, ',', &name))
        if (slice_eq(name, topic)) return true;
    struct slice real = half_real_topic(&m);
    if (slice_eq(m.topic, topic) || slice_eq(real, topic)) return true;
    if (!topic_name_is_retry(real) && !topic_name_is_dead_letter(real)) return false;
    if (slice_eq(properties_get(m.properties, SLICE("RETRY_TOPIC")), topic)) return true;
    /* A pop retry topic ends with the topic's name. Tools show that of a class as the group's. */
    if (topic_name_is_retry(topic)) return class_name_in_retry_topic(real).n;
    return real.n > topic.n && slice_eq(slice_skip(real, real.n - topic.n), topic);
}

void handle_view_message(struct broker *b, struct call *call)
{
    struct view_message_header h;
    err_t e = header_decode(&view_message_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct pinned record;
    e = replicated_client_record_at(b, h.offset, &record);
    if (e && disk_again(b, call)) {
        err_free(e);
        return;
    }
    if (e) {
        err_drop(e, "the client gets Apache RocketMQ's standard remark instead");
        call_fail(call, err_new(ERR_REFUSED, "can not find message by the offset, %lld", (long long)h.offset));
        return;
    }
    e = access_check_bytes(b, call, record.bytes, (struct slice){NULL, 0}, ACTION_GET);
    /* With security on, the caller's rights on the real topic decide instead. */
    if (!e && !b->guard && slice_trim(h.topic).n && !is_of_topic(record.bytes, h.topic))
        e = err_new(ERR_NO_PERMISSION, "The topic does not match the message");
    if (!e) {
        call_reply_pinned(call, RESPONSE_SUCCESS, NULL, NULL, NULL, &record, 1);
        return;
    }
    pin_release(&record);
    if (disk_again(b, call)) err_free(e);
    else call_fail(call, e);
}
