#include "broker/resize/barrier/barrier.h"
#include "broker/breaks/breaks.h"
#include "broker/breaks/stale_offsets.h"
#include "broker/classes/share.h"
#include "broker/classes/skips.h"
#include "broker/disk/catch_up.h"
#include "broker/disk/cold_control.h"
#include "broker/disk/disk.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/intake/dedup_mark.h"
#include "broker/intake/traffic.h"
#include "broker/long_poll/long_poll.h"
#include "broker/master_slave/master_slave.h"
#include "broker/pull/pull_filter.h"
#include "broker/quota/creation.h"
#include "broker/quota/readers.h"
#include "broker/retention/retention.h"
#include "broker/start_offsets/later_queues.h"
#include "broker/write_gate.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "codec/lmq.h"
#include "codec/stored/attempts.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "broker/stats/group_outcomes.h"

#include <assert.h>
#include <stdlib.h>

enum { ENTRY_BYTES = 20, SCAN_ENTRIES_MAX = 65536 };
/* A pull that stands before another consumer's message looks again after this time. */
enum { COPY_WAIT_MS = 5, BLOCKED_WAIT_MS = 100 };

/* A pull that waits for messages. Everything it needs is copied: the bytes of its request are gone. */
struct held_pull {
    struct long_poll request;
    struct pull_header *header;
    int64_t offset;                  /* The next read begins here. */
    /* Of the last read, for a reply without messages. */
    enum read_status status;
    int64_t min_offset, max_offset;
    bool far_behind;
    bool lacks_turn;                 /* Another consumer reads the queue, so this pull only waits. */
    int32_t forbidden;               /* Goes with the error of a scan. */
    uint64_t class_id;               /* its sender's subscription class when it came */
    int64_t deleted_ms;              /* breaks_deleted_ms() of its topic when it came */
    struct pull_filter filter;       /* what the pull brought along; what its group says is looked up anew each time */
};

/* An error that carries the kind of prohibition in a field. */
static void forbid(struct call *call, int32_t type, err_t e)
{
    struct pull_reply_header reply = {.forbidden_type = type};
    header_set(&reply, pull_reply, forbidden_type);
    call_reply(call, err_response(e), err_text(e), &pull_reply_kind, &reply, (struct slice){NULL, 0});
    err_free(e);
}

/* --- its subscription class --- */

static struct class_request sender_of(const struct call *call, const struct pull_header *h)
{
    struct class_request sender = {
        .conn = call->conn, .group = h->consumer_group, .client_id = h->client_id,
        .filter = {.topic = h->topic}, .queue_id = h->queue_id,
    };
    if (h->sys_flag & PULL_HAS_SUBSCRIPTION) {
        sender.filter.type = h->expression_type;
        sender.filter.expression = h->subscription.n ? h->subscription : SLICE("*");
    }
    return sender;
}

/* The name under which the pull's offsets are kept; p NULL: its class is not known. It is looked
 * up once each time the pull is handled, and passed on as `name`. */
static struct slice stored_as(struct broker *b, const struct call *call,
                              const struct pull_header *h)
{
    struct class_request sender = sender_of(call, h);
    return classes_resolve(b, &sender);
}

static uint64_t class_of(struct broker *b, const struct call *call, const struct pull_header *h)
{
    struct class_request sender = sender_of(call, h);
    return classes_sender_class(b, &sender);
}

/* --- may it be --- */

static err_t check_pull(struct broker *b, const struct call *call, const struct pull_header *h, int32_t *forbidden,
                        const struct group **group, const struct topic **topic, struct slice *name)
{
    char text[ADDR_TEXT_MAX];
    *forbidden = FORBIDDEN_BROKER;
    if (!(b->cfg->broker.permission & PERM_READ))
        return err_new(ERR_NO_PERMISSION, "the broker[%s] pulling message is forbidden", addr_format_ip(&b->advertised, text));
    if (call->code == REQUEST_LITE_PULL_MESSAGE && !b->cfg->broker.lite_pull)
        return err_new(ERR_NO_PERMISSION, "the broker[%s] for lite pull consumer is forbidden", addr_format_ip(&b->advertised, text));
    *forbidden = 0;
    err_t e = creation_find_group(b, call, h->consumer_group, group);
    if (e) return e;
    if (!*group)
        return err_new(ERR_GROUP_NOT_FOUND, "subscription group [%.*s] does not exist, " SEE_FAQ, SLICE_ARG(h->consumer_group));
    *forbidden = FORBIDDEN_GROUP;
    if (!(*group)->config.consume_enable)
        return err_new(ERR_NO_PERMISSION, "subscription group no permission, %.*s", SLICE_ARG(h->consumer_group));
    *topic = topics_find(b->topics, h->topic);
    *forbidden = 0;
    if (!*topic) return err_new(ERR_TOPIC_NOT_FOUND, "topic[%.*s] not exist, apply first please! " SEE_FAQ, SLICE_ARG(h->topic));
    *forbidden = FORBIDDEN_TOPIC;
    if (!((*topic)->config.perm & PERM_READ))
        return err_new(ERR_NO_PERMISSION, "the topic[%.*s] pulling message is forbidden", SLICE_ARG(h->topic));
    *forbidden = 0;
    if (h->queue_id < 0 || h->queue_id >= (*topic)->config.read_queues)
        return err_new(ERR_INVALID, "queueId[%d] is illegal, topic:[%.*s] topicConfig.readQueueNums:[%d] consumer:[/%s]", h->queue_id,
                       SLICE_ARG(h->topic), (*topic)->config.read_queues, addr_format(rpc_conn_remote(call->conn), text));
    *name = stored_as(b, call, h);
    return name->p ? NULL : classes_unknown_sender(h->consumer_group);
}

/* --- reading and answering --- */

static const char *const status_names[] = {
    [READ_FOUND] = "FOUND", [READ_NO_MATCH] = "NO_MATCHED_MESSAGE", [READ_NO_QUEUE] = "NO_MESSAGE_IN_QUEUE",
    [READ_QUEUE_EMPTY] = "NO_MESSAGE_IN_QUEUE", [READ_OFFSET_TOO_SMALL] = "OFFSET_TOO_SMALL",
    [READ_OFFSET_AT_END] = "OFFSET_OVERFLOW_ONE", [READ_OFFSET_PAST_END] = "OFFSET_OVERFLOW_BADLY",
    [READ_MESSAGE_GONE] = "MESSAGE_WAS_REMOVING",
};

static int32_t code_of(enum read_status status, int64_t asked)
{
    switch (status) {
    case READ_FOUND: return RESPONSE_SUCCESS;
    case READ_NO_MATCH: case READ_MESSAGE_GONE: return RESPONSE_PULL_RETRY_IMMEDIATELY;
    case READ_NO_QUEUE: case READ_QUEUE_EMPTY: return asked ? RESPONSE_PULL_OFFSET_MOVED : RESPONSE_PULL_NOT_FOUND;
    case READ_OFFSET_AT_END: return RESPONSE_PULL_NOT_FOUND;
    case READ_OFFSET_TOO_SMALL: case READ_OFFSET_PAST_END: return RESPONSE_PULL_OFFSET_MOVED;
    }
    return RESPONSE_SYSTEM_ERROR;
}

/* Entries that one pull looks at: as many as it asks for, but at least maxFilterMessageSize and never so many that others wait. */
static int32_t scan_entries(const struct broker *b, int32_t asked)
{
    int32_t usual = b->cfg->store.max_filter_bytes / ENTRY_BYTES;
    int32_t most = usual > SCAN_ENTRIES_MAX ? usual : SCAN_ENTRIES_MAX;
    return asked < usual ? usual : asked > most ? most : asked;
}

/* The master may have what a slave lacks, so the consumer keeps its offset and waits. */
static void keep_offset_on_slave(const struct broker *b, int64_t offset, struct read_result *r)
{
    if (b->cfg->store.offset_check_in_slave) return;
    if (code_of(r->status, offset) != RESPONSE_PULL_OFFSET_MOVED) return;
    r->status = READ_OFFSET_AT_END;
    r->next_offset = offset;
}

/* A consumer that has caught up belongs with the master, if there is one. */
static bool returns_to_master(const struct broker *b, const struct read_result *r)
{
    return pair_is_slave(b) && !r->far_behind && pair_has_live_master(b);
}

/* Returns the time, on the monotonic clock, beyond which the pull must not wait. */
static int64_t read_for(struct broker *b, const struct pull_header *h, struct slice name,
                        int64_t offset, struct pull_filter *filter, struct quota_reader *quota,
                        struct read_result *out)
{
    quota_reader_allow(quota);
    if (topic_name_is_retry(h->topic)) {
        filter->retries_of = classes_retry_reader(b, name, h->topic);
        bool is_own = slice_eq(topic_name_group(h->topic), h->consumer_group);
        filter->leftovers_of = is_own && breaks_may_have_leftovers(b) ? b : NULL;
    }
    int32_t most = b->cfg->store.transfer_memory_count;
    int32_t bytes = b->cfg->store.transfer_memory_bytes;
    if (most > quota->max_messages) most = quota->max_messages;
    if (bytes > quota->max_bytes) bytes = quota->max_bytes;
    struct read_request r = {
        .topic = h->topic, .queue_id = h->queue_id, .offset = offset,
        .max_messages = h->max_msg_nums < most ? h->max_msg_nums : most,
        .max_bytes = header_has(h, pull, max_msg_bytes) && h->max_msg_bytes > 0 && h->max_msg_bytes < bytes ? h->max_msg_bytes : bytes,
        .max_scan = scan_entries(b, h->max_msg_nums),
        .filter = pull_filter_begin(filter),
    };
    struct group_queue queue = {name, h->topic, h->queue_id};
    struct share_read shared = {b, quota->call->conn, queue, .lacks_filter = filter->is_guess};
    shared.awaits_heartbeat = topic_name_is_retry(h->topic) && pull_precedes_heartbeat(b, quota->call);
    bool is_shared = share_begin_read(&shared, &r), is_barred = false;
    if (barrier_covers_pull(b, &queue)) {
        is_barred = barrier_read(b, name, &r, out);
    } else {
        store_read(b->store, &r, out);
        if (pair_is_slave(b)) keep_offset_on_slave(b, offset, out);
    }
    bool is_stuck = is_shared && share_end_read(&shared, &r, out);
    filter->enough |= is_shared; /* Such a read looks at each record. */
    if (!store_is_cold(b->store)) {
        retention_note_read(b, &queue, offset, out);
        skips_note_read(b, quota->call->conn, &queue, offset, out);
    }
    if (is_stuck) return tasks_mono_ms(b->tasks) + (shared.is_blocked ? BLOCKED_WAIT_MS : COPY_WAIT_MS);
    return is_barred ? tasks_mono_ms(b->tasks) + BARRIER_PULL_WAIT_MS : INT64_MAX;
}

/* Where the group had better pull the next time: one that is far behind reads what only the disk has, and a slave may do that for it. */
static int64_t best_broker(struct broker *b, const struct group *group, bool far_behind)
{
    if (!b->cfg->broker.slave_read || !group) return 0;
    if (far_behind && classes_is_isolated(b, group->config.name)) return 0; /* slaves refuse it */
    return far_behind ? group->config.slow_broker_id : group->config.broker_id;
}

static bool awaits_offset_check(struct broker *b, const struct call *call, const struct pull_header *h)
{
    const struct queue_offsets *known = offsets_of_queue(b->offsets, h->topic, h->consumer_group, h->queue_id);
    struct offset_use use = {call, h->consumer_group, {h->consumer_group, h->topic, h->queue_id}, known, h->queue_offset};
    return stale_offsets_await_check(b, &use);
}

/* An orderly consumer counts its attempts itself, on from the count in the record. */
static void restart_attempts(struct read_result *r)
{
    struct buf records = BUF_EMPTY;
    for (size_t i = 0; i < r->slices; i++) attempts_put_records(r->slice[i].bytes, &records);
    read_result_release(r);
    r->slice[0] = (struct pinned){buf_slice(&records), free, records.p};
    r->slices = 1;
}

static bool counts_own_attempts(struct broker *b, const struct call *call, const struct pull_header *h)
{
    struct slice name = stored_as(b, call, h);
    return name.p && locks_any(&b->locks, name);
}

static void reply_pull(struct broker *b, struct call *call, const struct pull_header *h, int32_t code, const char *remark, struct read_result *r)
{
    const struct topic *topic = topics_find(b->topics, h->topic);
    const struct group *group = groups_find(b->groups, h->consumer_group);
    struct pull_reply_header reply = {
        .suggest_which_broker_id = best_broker(b, group, r->far_behind), .next_begin_offset = r->next_offset,
        .min_offset = r->min_offset, .max_offset = r->max_offset,
        .topic_sys_flag = topic ? topic->config.sys_flag : 0, .group_sys_flag = group ? group->config.sys_flag : 0,
    };
    if (reply.suggest_which_broker_id && awaits_offset_check(b, call, h)) reply.suggest_which_broker_id = 0;
    /* A slave has no order barriers. */
    if (reply.suggest_which_broker_id && barrier_exists(b, h->topic)) reply.suggest_which_broker_id = 0;
    /* A slave may not see the tier, and its disk would not serve this reader anyway. */
    if (reply.suggest_which_broker_id && tier_read_gave(b->store, r)) reply.suggest_which_broker_id = 0;
    if (returns_to_master(b, r)) {
        reply.suggest_which_broker_id = 0;
        if (code == RESPONSE_PULL_NOT_FOUND) code = RESPONSE_PULL_RETRY_IMMEDIATELY;
    }
    header_set(&reply, pull_reply, topic_sys_flag);
    header_set(&reply, pull_reply, group_sys_flag);
    store_attach_files(b->store, r);
    if (rarely(topic_name_is_dead_letter(h->topic)) && r->slices && counts_own_attempts(b, call, h))
        restart_attempts(r);
    if (r->slices && !write_gate_stored_without_dedup_ids(b, record_log_offset(r->slice[0].bytes.p))) {
        for (size_t i = 0; i < r->slices; i++) dedup_mark_records(&r->slice[i]);
    }
    call_reply_pinned(call, code, remark, &pull_reply_kind, &reply, r->slice, r->slices);
}

/* Light topics and groups are there as soon as somebody names them: they are remembered when something was committed. */
static bool is_remembered(const struct broker *b, const struct pull_header *h)
{
    if (!b->cfg->store.lmq || !(name_is_lmq(h->topic) || name_is_lmq(h->consumer_group))) return true;
    return offsets_of_queue(b->offsets, h->topic, h->consumer_group, h->queue_id);
}

/* For who asks why the queue does not move. */
static void note(struct broker *b, const struct call *call, const struct pull_header *h,
                 struct slice name, int64_t next, int32_t code, int32_t messages)
{
    if (!is_remembered(b, h)) return;
    struct pull_note n = {
        .at_ms = tasks_mono_ms(b->tasks), .from = h->queue_offset, .code = code, .messages = messages, .conn = rpc_conn_id(call->conn),
    };
    /* The long poll of a queue's former holder may end after the new holder's first pull. */
    if (!call->held || code == PULL_WAITS) n.puller = n.conn;
    offsets_note_pull(b->offsets, h->topic, name, h->queue_id, next, &n);
}

/* A group that reads what left memory long ago takes the disk from everybody else. */
static void stop_if_slow(struct broker *b, const struct pull_header *h, int64_t behind_bytes)
{
    if (!b->cfg->broker.disable_slow || behind_bytes <= b->cfg->broker.slow_bytes) return;
    log_warn("group.disabled group=\"%.*s\" topic=\"%.*s\" queue=%d behind_bytes=%lld "
             "text=\"consumption disabled: the group's lag exceeds consumerFallbehindThreshold; "
             "reset its offset or raise the threshold, then set the group's consumeEnable to "
             "true\"", SLICE_ARG(h->consumer_group), SLICE_ARG(h->topic), h->queue_id,
             (long long)behind_bytes);
    groups_disable(b->groups, h->consumer_group);
}

static void count_get(struct broker *b, const struct pull_header *h, const struct read_result *r)
{
    traffic_out(b, h->topic, h->consumer_group, r->messages, (int64_t)r->bytes, TRAFFIC_PULLED);
    if (!r->messages) {
        stats_add(&b->stats, STATS_GET_MISSES, b->cluster, 1);
        return;
    }
    stats_add_delivery(&b->stats, b->cluster, h->topic, h->consumer_group, r->messages,
                       (int64_t)r->bytes);
}

static void answer(struct broker *b, struct call *call, const struct pull_header *h,
                   struct slice name, struct read_result *r)
{
    note(b, call, h, name, r->next_offset, code_of(r->status, h->queue_offset), r->messages);
    if (r->status == READ_FOUND) stop_if_slow(b, h, r->behind_bytes);
    count_get(b, h, r);
    quota_reader_charge(&(struct quota_reader){b, call, h->topic, h->consumer_group}, r->slice, r->slices);
    int64_t took_ms = call->held ? 0 : tasks_mono_ms(b->tasks) - call->begun_ms;
    if (took_ms > b->stats.get_longest_ms) b->stats.get_longest_ms = took_ms;
    reply_pull(b, call, h, code_of(r->status, h->queue_offset), status_names[r->status], r);
}

/* --- waiting --- */

static void refuse(struct broker *b, struct call *call, const struct pull_header *h, int32_t forbidden, err_t e)
{
    struct slice name = stored_as(b, call, h);
    bool known = name.p && offsets_of_queue(b->offsets, h->topic, name, h->queue_id);
    if (known) note(b, call, h, name, -1, err_response(e), 0);   /* nobody makes us remember groups by asking for what is not there */
    if (forbidden) forbid(call, forbidden, e);
    else call_fail(call, e);
}

static struct held_pull *held_of(const struct long_poll *request) { return LIST_OWNER(request, struct held_pull, request); }

/* Releases a read that has nothing to deliver yet, and returns why. */
static enum scan_result postpone(struct held_pull *held, struct read_result *r)
{
    held->status = r->status;
    held->min_offset = r->min_offset;
    held->max_offset = r->max_offset;
    held->far_behind = r->far_behind;
    if (r->status != READ_FOUND) held->offset = r->next_offset;
    read_result_release(r);
    return held->status == READ_FOUND ? SCAN_LACKS_QUOTA : SCAN_EMPTY;
}

/* Looks again, by what the group subscribes to now. What arrived and does not match is passed over without a word to the
 * client, which goes on waiting behind it. */
static enum scan_result look_again(struct held_pull *held, struct slice name, struct pull_filter *filter)
{
    struct long_poll *request = &held->request;
    struct broker *b = request->broker;
    struct read_result r;
    int64_t latest_ms = read_for(b, held->header, name, held->offset, filter, &request->quota, &r);
    while (!request->is_last_scan && r.status == READ_NO_MATCH && !store_is_cold(b->store) && !filter->enough) {
        held->offset = r.next_offset;
        latest_ms = read_for(b, held->header, name, held->offset, filter, &request->quota, &r);
    }
    if (request->deadline_ms > latest_ms) request->deadline_ms = latest_ms;
    if (store_is_cold(b->store)) return SCAN_COLD;
    if (r.status == READ_OFFSET_AT_END || (r.status == READ_FOUND && request->quota.must_wait)) return postpone(held, &r);
    answer(b, request->call, held->header, name, &r);
    return SCAN_ANSWERED;
}

/* Makes the consumer continue at an offset, without giving it a message. */
static void redirect(struct broker *b, struct call *call, const struct pull_header *h, int32_t code,
                     int64_t offset)
{
    struct read_result r = {
        .next_offset = offset, .max_offset = store_max_offset(b->store, h->topic, h->queue_id),
    };
    bool moved = code == RESPONSE_PULL_OFFSET_MOVED;
    reply_pull(b, call, h, code, moved ? "OFFSET_RESET" : status_names[READ_NO_MATCH], &r);
}

static err_t scan_held(struct long_poll *request, enum scan_result *out)
{
    struct held_pull *held = held_of(request);
    struct broker *b = request->broker;
    const struct pull_header *h = held->header;
    const struct group *group = NULL;
    const struct topic *topic;
    struct slice name = {NULL, 0};
    bool is_same_class = class_of(b, request->call, h) == held->class_id;
    err_t e = is_same_class ? check_pull(b, request->call, h, &held->forbidden, &group, &topic, &name) : NULL;
    if (e) return e;
    struct group_queue queue = {name, h->topic, h->queue_id};
    if (held->lacks_turn) {
        redirect(b, request->call, h, RESPONSE_PULL_NOT_FOUND, held->offset);
        *out = SCAN_ANSWERED;
    } else if (!is_same_class || !share_has_turn(b, request->call->conn, &queue) || breaks_deleted_ms(b, h->topic) != held->deleted_ms) {
        /* It may have skipped messages by the filter of its former class, or its offset needs a new check. */
        redirect(b, request->call, h, RESPONSE_PULL_RETRY_IMMEDIATELY, h->queue_offset);
        *out = SCAN_ANSWERED;
    } else if (h->sys_flag & PULL_HAS_SUBSCRIPTION) {
        *out = look_again(held, name, &held->filter);
    } else {
        struct pull_filter filter;
        int32_t forbidden = 0;
        e = pull_filter_open(b, request->call, h, group, &filter, &forbidden);
        if (e) held->forbidden = forbidden;
        else *out = look_again(held, name, &filter);
        pull_filter_done(&filter);
    }
    return e;
}

/* A throttled pull is told to ask again, since the queue is not empty. If it has not waited at all,
 * it gets an error, because only that makes the client pause. */
static void answer_held(struct long_poll *request, enum long_poll_outcome outcome, err_t e)
{
    const struct held_pull *held = held_of(request);
    struct broker *b = request->broker;
    struct call *call = request->call;
    struct read_result r = {
        .status = held->status, .next_offset = held->offset, .min_offset = held->min_offset, .max_offset = held->max_offset,
        .far_behind = held->far_behind,
    };
    assert(e || outcome == LONG_POLL_EMPTY);
    if (!e && held->lacks_turn) {
        redirect(b, call, held->header, RESPONSE_PULL_NOT_FOUND, held->offset);
    } else if (!e) {
        answer(b, call, held->header, stored_as(b, call, held->header), &r);
    } else if (outcome == LONG_POLL_THROTTLED && tasks_mono_ms(b->tasks) != call->begun_ms) {
        reply_pull(b, call, held->header, RESPONSE_PULL_RETRY_IMMEDIATELY, err_text(e), &r);
        err_free(e);
    } else {
        refuse(b, call, held->header, held->forbidden, e);
    }
}

static void held_pull_free(struct long_poll *request)
{
    struct held_pull *held = held_of(request);
    pull_filter_done(&held->filter);
    free(held->header);
    free(held);
}

static size_t kept_bytes(const struct long_poll *request)
{
    const struct held_pull *held = held_of(request);
    return sizeof *held + memory_block_bytes(held->header) + memory_block_bytes(held->filter.own) + held->filter.arena.total;
}

static int64_t free_slots(const struct long_poll *request)
{
    return request->broker->cfg->netty.max_held_pulls - (int64_t)request->broker->hold.waiting;
}

static void park(struct long_poll *request)
{
    const struct held_pull *held = held_of(request);
    if (held->lacks_turn) hold_park(&request->broker->hold, &request->waiter, request->deadline_ms);
    else hold_wait(&request->broker->hold, &request->waiter, held->header->topic, held->header->queue_id, held->offset, request->deadline_ms);
}

static const struct long_poll_kind pulls = {
    .pool = WAIT_PULL, .serves_while_stopping = true,
    .scan = scan_held, .answer = answer_held, .free = held_pull_free, .kept_bytes = kept_bytes, .free_slots = free_slots, .park = park,
};

static struct held_pull *held_pull_new(struct broker *b, struct call *call, const struct pull_header *h, int64_t latest_ms)
{
    int64_t wait_ms = b->cfg->broker.long_polling ? h->suspend_timeout_millis : b->cfg->broker.short_polling_ms;
    if (wait_ms > HOLD_MAX_MS) wait_ms = HOLD_MAX_MS;
    if (wait_ms > latest_ms - tasks_mono_ms(b->tasks)) wait_ms = latest_ms - tasks_mono_ms(b->tasks);
    struct held_pull *held = must_zero(sizeof *held);
    held->header = header_copy(&pull_kind, h);
    held->request = (struct long_poll){&pulls, b, call, tasks_mono_ms(b->tasks) + wait_ms, .awaits_messages = true};
    long_poll_init(&held->request, held->header->topic, held->header->consumer_group);
    held->offset = h->queue_offset;
    held->class_id = class_of(b, call, h);
    held->deleted_ms = breaks_deleted_ms(b, h->topic);
    held->filter = PULL_FILTER_EMPTY;
    return held;
}

/* Takes a filter that came with the pull. If `r` has a message, the pull waits for its quota. */
static void hold_pull(struct broker *b, struct call *call, const struct pull_header *h,
                      struct slice name, struct pull_filter *filter, struct read_result *r, int64_t latest_ms)
{
    struct held_pull *held = held_pull_new(b, call, h, latest_ms);
    if (h->sys_flag & PULL_HAS_SUBSCRIPTION) {
        held->filter = *filter;
        if (filter->by_retry) held->filter.group = topic_name_group(held->header->topic);   /* it borrowed from the request */
        *filter = PULL_FILTER_EMPTY;
    }
    enum scan_result result = postpone(held, r);
    err_t e = long_poll_reserve(&held->request);
    if (e) {
        long_poll_end(&held->request, LONG_POLL_FAILED, e);
        return;
    }
    call->held = true;
    note(b, call, h, name, -1, PULL_WAITS, 0);
    long_poll_wait(&held->request, result);
}

/* --- the handler --- */

/* An administrator moved the group's offset: the consumer is told to go there. */
static bool answer_reset(struct broker *b, struct call *call, const struct pull_header *h,
                         struct slice name, const struct queue_offsets *known)
{
    if (!b->cfg->broker.reset_on_server || !known || known->reset < 0) return false;
    int64_t min = store_min_offset(b->store, h->topic, h->queue_id);
    if (disk_again(b, call)) return true;
    struct read_result r = {
        .next_offset = offsets_take_reset(b->offsets, h->topic, name, h->queue_id),
        .min_offset = min,
        .max_offset = store_max_offset(b->store, h->topic, h->queue_id),
    };
    struct pull_note last = known->last;
    last.was_reset = true;
    offsets_note_pull(b->offsets, h->topic, name, h->queue_id, -1, &last);
    reply_pull(b, call, h, RESPONSE_PULL_OFFSET_MOVED, "OFFSET_RESET", &r);
    return true;
}

static bool commits(const struct pull_header *h)
{
    return h->sys_flag & PULL_COMMITS && h->commit_offset >= 0;
}

/* The consumer comes from another class, and is ahead of its new one. */
static bool answer_rewind(struct broker *b, struct call *call, const struct pull_header *h,
                          struct slice name)
{
    /* The request's own text comes back only if no class of a split group sent it. There is then
     * nothing to rewind, and a commit makes a start offset needless. */
    if (name.p == h->consumer_group.p && commits(h)) return false;
    struct class_request sender = sender_of(call, h);
    int64_t offset = classes_rewind_offset(b, &sender, h->queue_offset, true);
    if (offset >= 0) redirect(b, call, h, RESPONSE_PULL_OFFSET_MOVED, offset);
    return offset >= 0;
}

/* The consumer would skip messages: its offset is from before a deletion or a loss, or it broadcasts
 * and has taken the end of a new queue. `known` may be NULL. */
static bool answer_skip(struct broker *b, struct call *call, const struct pull_header *h,
                        struct slice name, const struct queue_offsets *known)
{
    struct group_queue queue = {h->consumer_group, h->topic, h->queue_id};
    struct offset_use use = {call, h->consumer_group, {name, h->topic, h->queue_id}, known, h->queue_offset, commits(h)};
    struct pull_redirect back;
    if (stale_offsets_redirect(b, &use, &back)) {
        redirect(b, call, h, back.code, back.offset);
        return true;
    }
    if (commits(h)) return false;
    int64_t offset = later_queues_broadcast_start(b, call->conn, &queue, h->queue_offset);
    if (disk_again(b, call)) return true;
    if (offset >= 0) redirect(b, call, h, RESPONSE_PULL_RETRY_IMMEDIATELY, offset);
    return offset >= 0;
}

static void commit_offset(struct broker *b, const struct call *call, const struct pull_header *h,
                          struct slice name)
{
    if (!commits(h)) return;
    if (!share_accepts_commit(b, call->conn, &(struct group_queue){name, h->topic, h->queue_id}, h->commit_offset)) return;
    /* The pull's own offset is valid, and so is any before it. */
    if (rarely(h->commit_offset > h->queue_offset)) {
        const struct queue_offsets *known = offsets_of_queue(b->offsets, h->topic, name, h->queue_id);
        struct offset_use use = {call, h->consumer_group, {name, h->topic, h->queue_id}, known, h->commit_offset, true};
        if (stale_offsets_ignore_commit(b, &use)) return;
    }
    char client[ADDR_TEXT_MAX];
    int64_t passed = offsets_commit(b->offsets, slice_text(addr_format(rpc_conn_remote(call->conn), client)),
                                    h->topic, name, h->queue_id, h->commit_offset);
    group_outcomes_finish(b, h->consumer_group, h->topic, passed);
}

/* The disk would have to be read for it, and has been read enough for its group. Who pulls by itself is not told to come later, as it would take
 * that for a failure, but waits. */
static bool hold_back(struct broker *b, struct call *call, const struct pull_header *h)
{
    if (!store_is_cold(b->store) || feature_disk(b)->may_read_cold ||
        !cold_control_is_over(b, h->consumer_group))
        return false;
    struct member_group *members = members_consumers(&b->members, h->consumer_group);
    store_forget_cold(b->store);
    if (members && members->type == CONSUME_ACTIVELY) cold_control_hold(b, call);
    else refuse(b, call, h, 0, err_new(ERR_BUSY, "This consumer group is reading cold data. It has been flow control"));
    return true;
}

static void pull(struct broker *b, struct call *call, const struct pull_header *h,
                 struct slice name, struct pull_filter *filter, int64_t wait_ms)
{
    struct read_result r;
    commit_offset(b, call, h, name);
    cold_control_note(b, h->consumer_group, feature_disk(b)->fetched_bytes);
    struct quota_reader quota = {b, call, h->topic, h->consumer_group};
    int64_t latest_ms = read_for(b, h, name, h->queue_offset, filter, &quota, &r);
    if (hold_back(b, call, h)) return;
    if (wait_ms < HOLD_MAX_MS && latest_ms > tasks_mono_ms(b->tasks) + wait_ms) latest_ms = tasks_mono_ms(b->tasks) + wait_ms;
    struct catch_up_reader reader = {h->consumer_group, h->topic, h->queue_id};
    if (!quota_reader_is_throttled(&quota)) catch_up_note_read(b, call, &reader, &r);
    if (disk_again(b, call)) return;
    bool may_wait = h->sys_flag & PULL_MAY_WAIT && h->suspend_timeout_millis > 0 && !call->oneway;
    if (returns_to_master(b, &r)) may_wait = false;
    if (r.status == READ_FOUND && quota.must_wait) {
        hold_pull(b, call, h, name, filter, &r, may_wait ? latest_ms : tasks_mono_ms(b->tasks));
    } else if (!may_wait || code_of(r.status, h->queue_offset) != RESPONSE_PULL_NOT_FOUND) {
        answer(b, call, h, name, &r);
    } else if (b->hold.waiting >= (size_t)b->cfg->netty.max_held_pulls) {
        refuse(b, call, h, 0, err_new(ERR_BUSY,
                                      "too many pull requests are in long polling; retry later, or "
                                      "raise maxPullPollingSize"));
    } else {
        hold_pull(b, call, h, name, filter, &r, latest_ms);
    }
}

/* Returns whether the consumer was sent to another offset. */
static bool answer_other_offset(struct broker *b, struct call *call, const struct pull_header *h,
                                struct slice name)
{
    const struct queue_offsets *known = offsets_of_queue(b->offsets, h->topic, name, h->queue_id);
    return answer_reset(b, call, h, name, known) || answer_skip(b, call, h, name, known) ||
           answer_rewind(b, call, h, name);
}

static void wait_for_turn(struct broker *b, struct call *call, const struct pull_header *h,
                          struct slice name, const struct pull_turn *turn)
{
    struct class_request sender = sender_of(call, h);
    if (commits(h) && classes_rewind_offset(b, &sender, h->commit_offset, false) < 0)
        commit_offset(b, call, h, name);
    int64_t wait_ms = h->sys_flag & PULL_MAY_WAIT ? turn->wait_ms : 0;
    struct held_pull *held = held_pull_new(b, call, h, tasks_mono_ms(b->tasks) + wait_ms);
    held->lacks_turn = true;
    held->offset = turn->offset;
    held->status = READ_OFFSET_AT_END;
    err_t e = long_poll_reserve(&held->request);
    if (e) long_poll_end(&held->request, LONG_POLL_FAILED, e);
    else long_poll_wait(&held->request, SCAN_EMPTY);
}

static void pull_in_turn(struct broker *b, struct call *call, const struct pull_header *h,
                         struct slice name, struct pull_filter *filter)
{
    struct group_queue queue = {name, h->topic, h->queue_id};
    struct pull_turn turn = share_take_turn(b, call->conn, &queue, h->queue_offset);
    if (!turn.may_read) wait_for_turn(b, call, h, name, &turn);
    else if (turn.offset != h->queue_offset) redirect(b, call, h, RESPONSE_PULL_RETRY_IMMEDIATELY, turn.offset);
    else if (!answer_other_offset(b, call, h, name)) pull(b, call, h, name, filter, turn.wait_ms);
}

/* Hands out messages of one queue from an offset on, or waits for them. Facts: docs/internals/protocol/remoting.md A7 */
void handle_pull(struct broker *b, struct call *call)
{
    struct pull_header h = {.queue_id = -1};
    const struct group *group;
    const struct topic *topic;
    struct pull_filter filter = PULL_FILTER_EMPTY;
    struct slice name = {NULL, 0};
    int32_t forbidden = 0;

    err_t e = header_decode(&pull_kind, call->frame, &h);
    if (!e) e = check_pull(b, call, &h, &forbidden, &group, &topic, &name);
    if (!e) e = pull_filter_open(b, call, &h, group, &filter, &forbidden);
    if (e) refuse(b, call, &h, forbidden, e);
    else pull_in_turn(b, call, &h, name, &filter);
    pull_filter_done(&filter);
}
