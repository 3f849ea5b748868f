/* POP_LITE_MESSAGE: what came to the lite topics that a client subscribes to, or a wait for it. Facts: docs/internals/protocol/lite.md */
#include "base/memory_budget.h"
#include "broker/resize/barrier/barrier.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/intake/dead_letter.h"
#include "broker/intake/dedup_mark.h"
#include "broker/intake/traffic.h"
#include "broker/lite/lite_state.h"
#include "broker/quota/creation.h"
#include "broker/replicated/replicated.h"
#include "broker/retention/retention.h"
#include "broker/start_offsets/later_queues.h"

#include "base/log.h"
#include "codec/lmq.h"
#include "codec/stored/properties.h"
#include "codec/handle/receipt_handle.h"
#include "codec/stored/record.h"

#include <stdlib.h>

enum { BATCH_MAX = 32, SCAN_ENTRIES = 4096, READS_AT_ONCE = 16, QUEUES_AT_ONCE = 1024 };

/* --- may it be --- */

static err_t check_first(struct broker *b, const struct pop_lite_header *h, char *text)
{
    int64_t end_ms;
    const char *host = addr_format_ip(&b->advertised, text);
    if (!(b->cfg->broker.permission & PERM_READ)) return err_new(ERR_NO_PERMISSION, "the broker[%s] pop message is forbidden", host);
    if (h->max_msg_num < 0)
        return err_new(ERR_INVALID, "the broker[%s] cannot pop: maxMsgNum is negative", host);
    if (h->max_msg_num > BATCH_MAX) return err_new(ERR_INVALID, "the broker[%s] pop message's num is greater than 32", host);
    if (!__builtin_add_overflow(tasks_wall_ms(b->tasks), h->invisible_time, &end_ms)) return NULL;
    return err_new(ERR_INVALID, "the invisible time of %lld ms is too large; use a shorter one",
                   (long long)h->invisible_time);
}

static err_t check_topic(struct broker *b, const struct pop_lite_header *h)
{
    const struct topic *topic = topics_find(b->topics, h->topic);
    if (!topic) return err_new(ERR_TOPIC_NOT_FOUND, "topic [%.*s] not exist, apply first please! " SEE_FAQ, SLICE_ARG(h->topic));
    if (!(topic->config.perm & PERM_READ))
        return err_new(ERR_NO_PERMISSION, "the topic [%.*s] peeking message is forbidden", SLICE_ARG(h->topic));
    if (!lite_is_parent(b, h->topic)) return err_new(ERR_INVALID, "the topic [%.*s] message type not match", SLICE_ARG(h->topic));
    return NULL;
}

static err_t check_group(struct broker *b, const struct call *call, const struct pop_lite_header *h)
{
    const struct group *group;
    err_t e = creation_find_group(b, call, h->consumer_group, &group);
    if (e) return e;
    if (!group) return err_new(ERR_GROUP_NOT_FOUND, "subscription group [%.*s] not exist, " SEE_FAQ, SLICE_ARG(h->consumer_group));
    if (!group->config.consume_enable)
        return err_new(ERR_NO_PERMISSION, "subscription group no permission, %.*s", SLICE_ARG(h->consumer_group));
    if (slice_eq(lite_bound_topic(b, h->consumer_group), h->topic)) return NULL;
    return err_new(ERR_INVALID, "subscription bind topic not match, %.*s", SLICE_ARG(h->consumer_group));
}

static err_t check(struct broker *b, const struct call *call, const struct pop_lite_header *h)
{
    char text[ADDR_TEXT_MAX];
    err_t e = check_first(b, h, text);
    if (!e) e = check_topic(b, h);
    if (!e) e = check_group(b, call, h);
    return e;
}

static void refuse(struct call *call, err_t e)
{
    if (call->code == REQUEST_NOTIFICATION) {
        call_fail(call, e);
        return;
    }
    struct pop_lite_reply_header none = {.pop_time = 0};
    call_reply(call, err_response(e), err_text(e), &pop_lite_reply_kind, &none, (struct slice){NULL, 0});
    err_free(e);
}

/* --- one lite topic --- */

/* Its place in the light queue: the record tells that in the queue of its own topic. */
static int64_t offset_in(struct slice queue, const struct message *m)
{
    struct slice names, offsets, name, number;
    int64_t offset;
    if (slice_eq(m->topic, queue)) return m->queue_offset;
    names = properties_get(m->properties, LMQ_NAMES);
    offsets = properties_get(m->properties, LMQ_OFFSETS);
    while (slice_split(&names, ',', &name) && slice_split(&offsets, ',', &number))
        if (slice_eq(name, queue)) return slice_to_i64(number, &offset) ? offset : -1;
    return -1;
}

static int64_t newest_offset(struct broker *b, struct slice queue)
{
    int64_t min = store_min_offset(b->store, queue, 0), max = store_max_offset(b->store, queue, 0);
    if (b->cfg->broker.pop_init_in_memory && min <= 0 && store_is_recent(b->store, queue, 0, 0)) return 0;
    return max > 0 ? max - 1 : 0;
}

static void commit(struct broker *b, struct slice queue, struct slice group, int64_t offset)
{
    offsets_commit(b->offsets, SLICE("broker"), queue, group, 0, offset);
}

/* Where the group is. False: that is not in memory. */
static bool find_offset(struct lite_poll *p, struct slice queue, int64_t *out)
{
    struct broker *b = p->lite->broker;
    struct slice group = p->header->consumer_group;
    int64_t offset = offsets_query(b->offsets, queue, group, 0);
    if (offsets_reset_pending(b->offsets, queue, group, 0)) {
        offset = offsets_take_reset(b->offsets, queue, group, 0);
        order_clear(p->lite->order, queue, group, 0);
        commit(b, queue, group, offset);
    }
    if (offset < 0) {
        offset = later_queues_start(b, &(struct group_queue){group, queue, 0}, newest_offset(b, queue));
        if (store_is_cold(b->store)) return false;
        commit(b, queue, group, offset);
    }
    *out = offset;
    return true;
}

static void put_counts(struct lite_poll *p, struct slice queue)
{
    const struct order_queue *q = order_find(p->lite->order, queue, p->header->consumer_group, 0);
    for (size_t i = 0; q && i < q->count; i++) buf_printf(&p->counts, "%s%d", p->counts.n ? ";" : "", q->messages[i].count > 0 ? q->messages[i].count : 0);
}

static void hand_out(struct lite_poll *p, struct slice queue, const int64_t *offsets, size_t count)
{
    struct buf unused = BUF_EMPTY;
    struct order_pop pop = {
        .topic = queue, .group = p->header->consumer_group, .attempt_id = p->header->attempt_id, .pop_ms = p->pop_ms,
        .invisible_ms = p->header->invisible_time, .offsets = offsets, .count = count,
    };
    order_popped(p->lite->order, &pop, &unused);
    buf_done(&unused);
    put_counts(p, queue);
    p->messages += count;
}

/* Adds a record to the reply. Returns its offset, or -1 if the group skips it. */
static int64_t put_record(struct lite_poll *p, struct slice queue, struct slice record)
{
    struct message m;
    int64_t offset = record_read(record, &m) == RECORD_WHOLE ? offset_in(queue, &m) : -1;
    if (offset < 0) return -1;
    struct slice receiver = dead_letter_unwrap_lite(&m);
    if (!receiver.n) {
        buf_put_slice(&p->body, record);
        return offset;
    }
    if (!slice_eq(receiver, p->header->consumer_group)) return -1;
    struct record_place place = {m.log_offset, m.queue_offset, m.store_ms, &m.store_host};
    size_t size = record_size(&m, &m.store_host);
    record_encode(&m, &place, size, buf_take(&p->body, size));
    return offset;
}

static void take(struct lite_poll *p, struct slice queue, const struct read_result *r)
{
    int64_t offsets[BATCH_MAX];
    size_t count = 0;
    for (size_t i = 0; i < r->slices; i++) {
        struct slice rest = r->slice[i].bytes;
        while (rest.n && count < BATCH_MAX) {
            struct slice record = slice_of(rest.p, record_total_size(rest.p));
            int64_t offset = put_record(p, queue, record);
            rest = slice_skip(rest, record.n);
            if (offset >= 0) offsets[count++] = offset;
        }
    }
    if (count) hand_out(p, queue, offsets, count);
    else commit(p->lite->broker, queue, p->header->consumer_group, r->next_offset);   /* what nobody could acknowledge */
}

/* Reads from an offset on, over what is gone. True: something came of it, and there may be more. */
static bool read_queue(struct lite_poll *p, struct slice queue, int64_t at)
{
    struct broker *b = p->lite->broker;
    for (int tries = 0; tries < READS_AT_ONCE; tries++) {
        struct read_result r;
        struct read_request q = {
            .topic = queue, .offset = at, .max_messages = p->request.quota.max_messages - (int32_t)p->messages,
            .max_bytes = p->request.quota.max_bytes, .max_scan = SCAN_ENTRIES,
        };
        barrier_read(b, p->header->consumer_group, &q, &r);
        p->cold = store_is_cold(b->store);
        if (!p->cold && r.status == READ_FOUND) take(p, queue, &r);
        read_result_release(&r);
        bool wrong = r.status == READ_OFFSET_TOO_SMALL || r.status == READ_OFFSET_PAST_END || r.status == READ_MESSAGE_GONE || r.status == READ_NO_MATCH;
        if (p->cold || !wrong || r.next_offset == at) return !p->cold && r.status == READ_FOUND;
        retention_note_read(b, &(struct group_queue){p->header->consumer_group, queue, 0}, at, &r);
        log_warn("lite.offset_corrected queue=\"%.*s\" group=\"%.*s\" from=%lld to=%lld", SLICE_ARG(queue), SLICE_ARG(p->header->consumer_group),
                 (long long)at, (long long)r.next_offset);
        at = r.next_offset;
        commit(b, queue, p->header->consumer_group, at);
    }
    return true;
}

/* False: the queue stays in the list, as what it needs is not in memory or not within the quota, or a notification has found it. */
static bool look_at(struct lite_poll *p, struct lite_client *c, struct lite_share *s)
{
    struct lite *l = p->lite;
    struct slice queue = s->topic->queue;
    int64_t at;
    if (lite_is_blocked(l, queue, p->header->consumer_group, p->header->attempt_id)) {
        lite_arm(l, s);
        return true;
    }
    if (p->notification) {
        p->messages = lite_has_messages(l, queue, p->header->consumer_group);
        return !p->messages;
    }
    p->lacks_quota = p->request.quota.must_wait && lite_has_messages(l, queue, p->header->consumer_group);
    if (p->lacks_quota) return false;
    p->cold = !find_offset(p, queue, &at);
    size_t before = p->messages;
    if (p->cold || !read_queue(p, queue, at)) return !p->cold;
    if (p->messages > before) lite_ready(l, s);   /* mostly: when what was taken is visible again */
    else lite_put_back(l, c, s);   /* All was skipped. lite_ready() could free the share. */
    return true;
}

/* --- all that have something --- */

static bool is_full(const struct lite_poll *p)
{
    return (int64_t)p->messages >= p->request.quota.max_messages || (int64_t)p->body.n >= p->request.quota.max_bytes;
}

static bool is_of(const struct lite_client *c, const struct pop_lite_header *h)
{
    return c && c->group && slice_eq(c->group->name, h->consumer_group) && slice_eq(slice_text(c->topic), h->topic);
}

static void look_at_all(struct lite_poll *p)
{
    struct lite *l = p->lite;
    struct lite_client *c = lite_client_find(l, p->header->client_id);
    struct lite_share *s;
    if (!is_of(c, p->header)) return;
    /* A wildcard group keeps the parent topic of its first client, also if it is bound anew. */
    if (c->group->wildcard.p && !slice_eq(c->group->wildcard, p->header->topic)) return;
    c->popped_ms = p->pop_ms;
    for (int i = 0; !is_full(p); i++) {
        p->unfinished = i == QUEUES_AT_ONCE;
        if (p->unfinished || !(s = lite_next(c))) break;
        if (!look_at(p, c, s)) {
            /* A lite topic that the tier cannot serve must not stand before the others. */
            if (p->cold && feature_disk(l->broker)->tier_error) lite_put_last(l, c, s);
            else lite_put_back(l, c, s);
            return;
        }
        if (s->group->wildcard.p) lite_share_tidy(l, s);
    }
    if (p->messages) c->found_ms = p->pop_ms;
}

/* --- its life --- */

static struct lite_poll *lite_poll_of(const struct long_poll *request) { return LIST_OWNER(request, struct lite_poll, request); }

static void poll_free(struct long_poll *request)
{
    struct lite_poll *p = lite_poll_of(request);
    buf_done(&p->body);
    buf_done(&p->counts);
    free(p->header);
    free(p);
}

static void answer_notification(struct lite_poll *p, int32_t code)
{
    struct notification_reply_header reply = {.has_msg = p->messages > 0, .polling_full = code == RESPONSE_POLLING_FULL};
    call_reply(p->request.call, RESPONSE_SUCCESS, NULL, &notification_reply_kind, &reply, (struct slice){NULL, 0});
}

static void answer_pop(struct lite_poll *p, int32_t code)
{
    struct broker *b = p->lite->broker;
    struct pop_lite_reply_header reply = {
        .pop_time = p->pop_ms, .invisible_time = p->header->invisible_time, .revive_qid = ORDERED_REVIVE_QUEUE,
        .order_count_info = p->counts.n ? buf_slice(&p->counts) : SLICE(""),
    };
    traffic_out(b, p->header->topic, p->header->consumer_group, (int64_t)p->messages, (int64_t)p->body.n, TRAFFIC_POPPED);
    stats_add_delivery(&b->stats, b->cluster, p->header->topic, p->header->consumer_group,
                       (int64_t)p->messages, (int64_t)p->body.n);
    struct pinned body = {buf_slice(&p->body), free, p->body.p};
    size_t parts = p->body.n > 0;
    dedup_mark_records(&body);
    call_reply_pinned(p->request.call, code, parts ? "FOUND" : "NO_MESSAGE_IN_QUEUE", &pop_lite_reply_kind, &reply, &body, parts);
    if (parts) p->body = BUF_EMPTY;
}

static void answer(struct long_poll *request, enum long_poll_outcome outcome, err_t e)
{
    struct lite_poll *p = lite_poll_of(request);
    int32_t code = outcome == LONG_POLL_FOUND ? RESPONSE_SUCCESS : outcome == LONG_POLL_EMPTY ? RESPONSE_POLLING_TIMEOUT : RESPONSE_POLLING_FULL;
    if (outcome == LONG_POLL_FAILED) {
        refuse(request->call, e);
    } else if (outcome == LONG_POLL_THROTTLED) {
        call_reply(request->call, code, err_text(e), &pop_lite_reply_kind, &(struct pop_lite_reply_header){0}, SLICE(""));
        err_free(e);
    } else {
        if (p->notification) answer_notification(p, code);
        else answer_pop(p, code);
        lite_wake_next(p->lite, p->header->client_id, false);
    }
}

/* --- waiting --- */

static size_t kept_bytes(const struct long_poll *request)
{
    return sizeof(struct lite_poll) + memory_block_bytes(lite_poll_of(request)->header);
}

static int64_t free_slots(const struct long_poll *request)
{
    const struct lite_poll *p = lite_poll_of(request);
    const struct config_broker *cfg = &request->broker->cfg->broker;
    const struct lite_client *c = lite_client_find(p->lite, p->header->client_id);
    return c && c->poll_count > (size_t)cfg->pop_polling ? 0 : cfg->max_pop_polling - (int64_t)p->lite->polls;
}

static void park(struct long_poll *request)
{
    struct lite_poll *p = lite_poll_of(request);
    p->client = lite_client_get(p->lite, p->header->client_id);
    p->client->poll_count++;
    p->lite->polls++;
    long_poll_line_up(request, &p->client->polls);
}

static void unpark(struct long_poll *request)
{
    struct lite_poll *p = lite_poll_of(request);
    p->client->poll_count--;
    p->lite->polls--;
    lite_client_tidy(p->lite, p->client);
    p->client = NULL;
}

static void pass_on(struct long_poll *request)
{
    const struct lite_poll *p = lite_poll_of(request);
    lite_wake_next(p->lite, p->header->client_id, true);
}

static bool has_stopped(const struct long_poll *request) { return lite_poll_of(request)->lite->stopped; }

/* As with ordered pops, a broker that syncs answers when the batch is recorded. */
static void on_saved(struct saver_waiter *w, err_t e)
{
    struct lite_poll *p = LIST_OWNER(w, struct lite_poll, saved);
    if (e && replicated_is_on(p->lite->broker)) {
        long_poll_end(&p->request, LONG_POLL_FAILED, e);
        return;
    }
    err_drop(e, "the messages are delivered, and may be redelivered after a power failure");
    long_poll_end(&p->request, LONG_POLL_FOUND, NULL);
}

/* The client's other polls need not wait for that. */
static void answer_when_saved(struct lite_poll *p)
{
    call_memory_set_reply(&p->request.memory, p->request.call, p->body.n);
    lite_wake_next(p->lite, p->header->client_id, false);
    p->saved.done = on_saved;
    order_when_saved(p->lite->order, &p->saved);
}

/* A pop whose reply was lost gets its whole batch again, whatever is left of its quota. */
static void limit_batch(struct lite_poll *p)
{
    int32_t max_bytes = p->lite->broker->cfg->store.transfer_memory_bytes;
    quota_reader_allow(&p->request.quota);
    if (p->is_repeat || p->request.quota.max_messages > p->header->max_msg_num) p->request.quota.max_messages = p->header->max_msg_num;
    if (p->is_repeat || p->request.quota.max_bytes > max_bytes) p->request.quota.max_bytes = max_bytes;
}

static enum scan_result look(struct lite_poll *p)
{
    struct lite *l = p->lite;
    p->pop_ms = tasks_wall_ms(l->broker->tasks);
    p->cold = p->unfinished = p->lacks_quota = false;
    limit_batch(p);
    look_at_all(p);
    quota_reader_charge(&p->request.quota, &(struct pinned){buf_slice(&p->body)}, p->body.n > 0);
    if (p->messages) {
        if (p->cold) store_forget_cold(l->broker->store);
        if (p->notification || !table_journal_is_on(l->broker)) return SCAN_FOUND;
        answer_when_saved(p);
        return SCAN_DETACHED;
    }
    if (p->lacks_quota) return SCAN_LACKS_QUOTA;
    return p->cold ? SCAN_COLD : p->unfinished ? SCAN_MORE : SCAN_EMPTY;
}

static err_t scan(struct long_poll *request, enum scan_result *out)
{
    struct lite_poll *p = lite_poll_of(request);
    err_t e = request->is_resumed ? check(request->broker, request->call, p->header) : NULL;
    if (!e && !p->notification) e = replicated_check_change(request->broker);
    if (!e && memory_level(MEMORY_OUTPUT, 0) >= MEMORY_TIGHT) e = memory_refuse(MEMORY_OUTPUT, "a pop of lite topics is refused");
    if (!e) *out = look(p);
    return e;
}

static const struct long_poll_kind pops = {
    .pool = WAIT_LITE_POP, .lateness = LATE_REFUSED_ON_ARRIVAL, .tier_timeout_ms = TIER_WAIT_REQUEST_MS,
    .scan = scan, .answer = answer, .free = poll_free, .kept_bytes = kept_bytes,
    .free_slots = free_slots, .park = park, .unpark = unpark, .pass_on = pass_on, .has_stopped = has_stopped,
};

static const struct long_poll_kind notifications = {
    .pool = WAIT_LITE_POP,
    .scan = scan, .answer = answer, .free = poll_free, .kept_bytes = kept_bytes,
    .free_slots = free_slots, .park = park, .unpark = unpark, .pass_on = pass_on, .has_stopped = has_stopped,
};

/* The answer to its last pop was lost: what that took it gets again. Returns whether that is so. */
static bool note_attempt(struct lite *l, const struct pop_lite_header *h)
{
    struct lite_client *c = lite_client_find(l, h->client_id);
    if (!is_of(c, h) || !h->attempt_id.n) return false;
    bool again = c->attempt_id && slice_eq(slice_text(c->attempt_id), h->attempt_id);
    if (map_remove(&l->restored_attempts, h->attempt_id)) again = true;
    free(c->attempt_id);
    c->attempt_id = must_dup(h->attempt_id);
    if (again && c->group->wildcard.p) lite_dispatch_group(l, c->group);
    else if (again) lite_dispatch_client(l, c);
    return again;
}

static void begin(struct lite *l, struct call *call, const struct pop_lite_header *h, const struct long_poll_kind *kind)
{
    struct broker *b = l->broker;
    int64_t deadline_ms = long_poll_deadline_ms(b, h->born_time ? h->born_time : tasks_wall_ms(b->tasks), h->poll_time);
    err_t e = long_poll_admit(b, kind, deadline_ms);
    if (!e && kind == &pops) e = check(b, call, h);
    if (e) {
        refuse(call, e);
        return;
    }
    struct lite_client *c = lite_client_find(l, h->client_id);
    /* A restored client must hear of a takeover before its next sync. */
    if (is_of(c, h) && !(c->conn && rpc_conn_open(c->conn))) lite_client_set_conn(c, call->conn);
    struct lite_poll *p = must_zero(sizeof *p);
    p->lite = l;
    p->header = header_copy(&pop_lite_kind, h);
    p->notification = kind == &notifications;
    p->is_repeat = note_attempt(l, h);
    p->request = (struct long_poll){kind, b, call, deadline_ms, .awaits_messages = h->poll_time > 0};
    long_poll_init(&p->request, p->header->topic, p->header->consumer_group);
    long_poll_run(&p->request);
}

void handle_pop_lite(struct broker *b, struct call *call)
{
    struct pop_lite_header h;
    err_t e = header_decode(&pop_lite_kind, call->frame, &h);
    if (e) call_fail(call, e);
    else begin(feature_lite(b), call, &h, &pops);
}

void lite_notify(struct lite *l, struct call *call, const struct notification_header *n)
{
    struct pop_lite_header h = {
        .client_id = n->lite_client_id.n ? n->lite_client_id : SLICE(""), .consumer_group = n->consumer_group,
        .topic = n->topic, .max_msg_num = 1, .poll_time = n->poll_time, .born_time = n->born_time,
    };
    begin(l, call, &h, &notifications);
}
