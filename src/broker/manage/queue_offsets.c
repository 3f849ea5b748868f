#include "broker/access.h"
#include "broker/classes/classes.h"
#include "broker/disk/disk.h"
#include "broker/handlers.h"
#include "broker/replicated/replicated.h"
#include "base/log.h"
#include "codec/lite_topic.h"

static void reply_offset(struct call *call, int64_t offset)
{
    struct offset_reply_header reply = {.offset = offset};
    call_reply(call, RESPONSE_SUCCESS, NULL, &offset_reply_kind, &reply, (struct slice){NULL, 0});
}

/* How far a group is. A group that never committed begins at 0 while the first message is still young, whatever its
 * consumers would choose; otherwise they choose (code 22). Facts: docs/protocol/remoting.md A8 */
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
    int64_t offset = offsets_query(b->offsets, h.topic, stored_as, h.queue_id);
    if (offset >= 0) {
        reply_offset(call, offset);
    } else if (header_has(&h, query_offset, set_zero_if_not_found) && !h.set_zero_if_not_found) {
        call_fail(call, err_new(ERR_NOT_FOUND, "Not found, do not set to zero, maybe this group boot first"));
    } else {
        bool young = store_min_offset(b->store, h.topic, h.queue_id) <= 0 && store_is_recent(b->store, h.topic, h.queue_id, 0);
        if (disk_again(b, call)) return;
        if (young) reply_offset(call, 0);
        else call_fail(call, err_new(ERR_NOT_FOUND, "Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first"));
    }
}

static err_t check_update(struct broker *b, const struct update_offset_header *h)
{
    if (!groups_find_or_create(b->groups, h->consumer_group))
        return err_new(ERR_GROUP_NOT_FOUND, "Group %.*s not exist!", SLICE_ARG(h->consumer_group));
    if (!topics_find(b->topics, h->topic)) return err_new(ERR_TOPIC_NOT_FOUND, "Topic %.*s not exist!", SLICE_ARG(h->topic));
    if (h->queue_id < 0 || h->queue_id >= TOPIC_QUEUES_MAX)
        return err_new(ERR_INVALID, "queue id %d is out of range; use 0 to %d", h->queue_id,
                       TOPIC_QUEUES_MAX - 1);
    return NULL;
}

/* Returns the remark for a commit that was not applied, or NULL. */
static const char *commit(struct broker *b, const struct call *call,
                          const struct update_offset_header *h, struct slice stored_as)
{
    char client[ADDR_TEXT_MAX];
    if (b->cfg->broker.reset_on_server &&
        offsets_reset_pending(b->offsets, h->topic, stored_as, h->queue_id))
        return "Offset has been previously reset";
    offsets_commit(b->offsets, slice_text(addr_format(rpc_conn_remote(call->conn), client)),
                   h->topic, stored_as, h->queue_id, h->commit_offset);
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
             "class; a client of a group with several classes must not use the VIP channel";
    log_often("offset.ignored client=%s group=\"%.*s\" topic=\"%.*s\" text=\"%s\"",
              addr_format(rpc_conn_remote(call->conn), client), SLICE_ARG(h->consumer_group),
              SLICE_ARG(h->topic), remark);
    return remark;
}

void handle_update_offset(struct broker *b, struct call *call)
{
    struct update_offset_header h;
    err_t e = header_decode(&update_offset_kind, call->frame, &h);
    if (!e) e = check_update(b, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct class_request sender = {
        call->conn, h.consumer_group, h.client_id, {.topic = h.topic}, h.queue_id,
    };
    struct slice stored_as = classes_resolve(b, &sender);
    const char *remark = "the offset is ignored: it is that of the client's former subscription";
    if (!stored_as.p) remark = commit_without_class(b, call, &h);
    else if (classes_rewind_offset(b, &sender, h.commit_offset, false) < 0)
        remark = commit(b, call, &h, stored_as);
    if (remark) call_reply(call, RESPONSE_SUCCESS, remark, NULL, NULL, (struct slice){NULL, 0});
    else call_reply_ok(call);
}

void handle_max_offset(struct broker *b, struct call *call)
{
    struct max_offset_header h;
    err_t e = header_decode(&max_offset_kind, call->frame, &h);
    if (e) call_fail(call, e);
    else reply_offset(call, store_max_offset(b->store, h.topic, h.queue_id));
}

void handle_min_offset(struct broker *b, struct call *call)
{
    struct min_offset_header h;
    err_t e = header_decode(&min_offset_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    int64_t offset = store_min_offset(b->store, h.topic, h.queue_id);
    if (!disk_again(b, call)) reply_offset(call, offset);
}

/* Facts: docs/protocol/store.md 3.1 */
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
    buf_done(&lite);
    if (!disk_again(b, call)) reply_offset(call, offset);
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
    if (disk_again(b, call)) {
        err_free(e);
        return;
    }
    if (e) {
        err_drop(e, "the client gets Apache RocketMQ's standard remark instead");
        call_fail(call, err_new(ERR_REFUSED, "can not find message by the offset, %lld", (long long)h.offset));
        return;
    }
    e = access_check_bytes(b, call, record.bytes, (struct slice){NULL, 0}, ACTION_GET);
    if (!e) {
        call_reply_pinned(call, RESPONSE_SUCCESS, NULL, NULL, NULL, &record, 1);
        return;
    }
    pin_release(&record);
    if (disk_again(b, call)) err_free(e);
    else call_fail(call, e);
}
