#include "broker/pop/pop_state.h"

#include "broker/classes/share.h"
#include "broker/classes/skips.h"
#include "broker/resize/barrier/barrier.h"
#include "broker/disk/catch_up.h"
#include "broker/disk/tier_reads.h"
#include "broker/resize/drain_state/drain_state.h"
#include "broker/handlers.h"
#include "broker/intake/traffic.h"
#include "broker/order/group_starts.h"
#include "broker/pop/poll_memory.h"
#include "broker/pop/progress.h"
#include "broker/pop/segment_gate.h"
#include "broker/replicated/replicated.h"
#include "broker/retention/retention.h"
#include "broker/start_offsets/later_queues.h"
#include "broker/static/segments.h"

#include "base/log.h"
#include "codec/body/body_bridges.h"
#include "codec/stored/attempts.h"
#include "codec/stored/properties.h"
#include "codec/handle/receipt_handle.h"
#include "codec/stored/record.h"
#include "meta/names.h"

#include <stdlib.h>

/* A read looks at so many entries, and a turn makes so many reads that find nothing: then others have theirs. */
enum { SCAN_ENTRIES = 4096, SCANS_AT_ONCE = 16, OF_HUNDRED = 100, GROUP_WINDOW = 4096 };

/* One topic that a pop looks at. */
struct scanned {
    const struct topic *topic;
    enum pop_kind kind;
    bool recode;                     /* its messages get the name of the topic that was asked for */
};

/* Where a notification's expression matched nothing so far. */
struct seen_queue {
    enum pop_kind kind;
    int32_t queue_id;
    int64_t next;
};

static int64_t batch_max(const struct poll *poll)
{
    return poll->request.quota.max_messages < poll->header->max_msg_nums ? poll->request.quota.max_messages : poll->header->max_msg_nums;
}

static bool is_full_with(const struct poll *poll, size_t more_messages, size_t more_bytes)
{
    size_t bytes = poll->body.n + more_bytes;
    return (int64_t)(poll->messages + more_messages) >= batch_max(poll) || bytes >= (size_t)poll->request.quota.max_bytes ||
           poll_memory_is_reply_full(bytes);
}

static bool is_full(const struct poll *poll) { return is_full_with(poll, 0, 0); }
static bool must_stop(const struct poll *poll) { return poll->cold || poll->unfinished || (poll->notification && poll->messages); }

/* --- what goes into the answer --- */

/* The record as if it had been sent to the topic that was asked for; what it is acknowledged with goes along. */
static bool recode(struct poll *poll, const struct scanned *t, int64_t start_offset, const struct message *m, struct buf *out)
{
    struct buf handle = BUF_EMPTY, properties = BUF_EMPTY;
    struct receipt_handle h = {
        .start_offset = start_offset, .pop_ms = poll->pop_ms, .invisible_ms = poll->header->invisible_time, .revive_queue = poll->revive_queue,
        .kind = t->kind, .broker = poll->pop->own_broker, .queue_id = m->queue_id, .offset = m->queue_offset,
    };
    struct message again = *m;
    receipt_handle_write_short(&h, &handle);
    buf_put_slice(&properties, m->properties);
    if (!properties_get(m->properties, SLICE("POP_CK")).n) properties_put(&properties, SLICE("POP_CK"), buf_slice(&handle));
    again.topic = poll->header->topic;
    /* Clients look up an ordered message's count by its topic, which is no longer the real one. */
    struct group_queue queue = {poll->header->consumer_group, m->topic, m->queue_id};
    struct popped_state state;
    if (poll->header->order && pop_progress_at(poll->pop->broker, &queue, m->queue_offset, &state) &&
        __builtin_add_overflow(m->reconsume_times, state.redeliveries, &again.reconsume_times))
        again.reconsume_times = INT32_MAX;
    again.properties = buf_slice(&properties);
    bool fits = properties.n <= RECORD_PROPERTIES_MAX;
    if (fits) {
        struct record_place place = {m->log_offset, m->queue_offset, m->store_ms, &m->store_host};
        size_t size = record_size(&again, &m->store_host);
        record_encode(&again, &place, size, buf_take(out, size));
    }
    buf_done(&handle);
    buf_done(&properties);
    return fits;
}

static void put_records(struct poll *poll, const struct scanned *t, int64_t start_offset, struct slice rest)
{
    struct message m;
    if (rarely(topic_name_is_dead_letter(t->topic->config.name))) attempts_put_records(rest, &poll->body);
    else if (!t->recode) buf_put_slice(&poll->body, rest);
    while (t->recode && rest.n && record_read(rest, &m) == RECORD_WHOLE) {
        size_t size = record_read_size(&m);
        if (!recode(poll, t, start_offset, &m, &poll->body)) buf_put(&poll->body, rest.p, size);
        rest = slice_skip(rest, size);
    }
}

/* A copy: until the check point is stored the records may leave memory. */
static void add_records(struct poll *poll, const struct scanned *t, int64_t start_offset, struct read_result *r)
{
    buf_reserve(&poll->body, r->bytes);
    for (size_t i = 0; i < r->slices; i++) put_records(poll, t, start_offset, r->slice[i].bytes);
    read_result_release(r);
}

/* --- check points --- */

struct point_write {
    struct poll *poll;
    struct check_point *point;
    struct appended appended;
};

static void commit(struct pop *p, const struct lease_queue *q, int64_t offset)
{
    offsets_commit(p->broker->offsets, SLICE("broker"), q->topic, q->group, q->queue_id, offset);
}

/* Not stored: what went out comes back at once. */
static void take_back(struct pop *p, struct check_point *point)
{
    point->is_unstored = point->queue->has_unstored = true;
    leases_expire(&p->leases, point, tasks_wall_ms(p->broker->tasks));
    pop_arm(p);
}

static void point_stored(void *ctx, err_t e)
{
    struct point_write *w = ctx;
    struct check_point *point = w->point;
    struct poll *poll = w->poll;
    struct pop *p = poll->pop;
    struct lease_queue *q = point->queue;
    free(w);
    point->storing = false;
    q->storing--;
    poll->storing--;
    /* After a timeout a single broker delivers the messages, again if their checkpoint is lost. */
    e = replicated_append_outcome(p->broker, e);
    if (!e && point->next_offset >= 0) commit(p, q, point->next_offset);
    if (e) take_back(p, point);
    if (e && !poll->failed) poll->failed = e;
    else err_free(e);
    pop_settle(p, point);
    poll_stored(poll);
}

static void set_point(const struct poll *poll, const struct lease_queue *q, int64_t start_offset, const int64_t *offsets, size_t count,
                      struct pop_record *out)
{
    *out = (struct pop_record){
        .kind = POP_POINT, .topic = q->topic, .group = q->group, .broker = poll->pop->own_broker, .queue_id = q->queue_id,
        .start_offset = start_offset, .pop_ms = poll->pop_ms, .invisible_ms = poll->header->invisible_time, .count = count,
    };
    for (size_t i = 0; i < count; i++) out->diffs[i] = offsets[i] > start_offset ? (int32_t)(offsets[i] - start_offset) : 0;
}

/* The messages go out once that is written down. False: it cannot be, and they do not. */
static bool lease(struct poll *poll, struct lease_queue *q, int64_t start_offset, const int64_t *offsets, size_t count, int64_t next)
{
    struct pop *p = poll->pop;
    struct pop_record r;
    set_point(poll, q, start_offset, offsets, count, &r);
    struct check_point *point = leases_add(&p->leases, q, &r);
    if (!point) return false;
    struct point_write *w = must_zero(sizeof *w);
    w->poll = poll;
    w->point = point;
    point->revive_queue = poll->revive_queue;
    point->popped_by = q->popped_by;
    err_t e = pop_store(p, &r, poll->revive_queue, r.pop_ms + r.invisible_ms - 1000, point_stored, w, &w->appended);
    if (e) {
        log_warn("pop.not_stored topic=\"%.*s\" group=\"%.*s\" queue=%d error=\"%s\"", SLICE_ARG(q->topic), SLICE_ARG(q->group), q->queue_id,
                 err_text(e));
        err_free(e);
        leases_remove(&p->leases, point);
        free(w);
        return false;
    }
    point->storing = true;
    point->next_offset = q->next = next;
    q->storing++;
    poll->storing++;
    pop_arm(p);
    return true;
}

/* Nothing was there for the group up to an offset. It is committed when what went out before is written down. */
static void pass(struct pop *p, struct lease_queue *q, int64_t next)
{
    if (next <= q->next) return;
    q->next = next;
    if (!q->storing) {
        commit(p, q, next);
        return;
    }
    for (struct list_node *node = q->points.head.prev; node != &q->points.head; node = node->prev) {
        struct check_point *point = LIST_OWNER(node, struct check_point, in_queue);
        if (!point->storing || point->next_offset < 0) continue;
        point->next_offset = next;
        return;
    }
}

/* --- where a queue begins --- */

/* A pop for no message only registers the group, which then starts after the last message. Any
 * other first pop starts at the last message, whose arrival may be what made the client pop. */
static int64_t newest_offset(const struct poll *poll, struct slice topic, int32_t queue_id)
{
    struct broker *b = poll->pop->broker;
    int64_t min = store_min_offset(b->store, topic, queue_id), max = store_max_offset(b->store, topic, queue_id);
    /* A rule that starts at the latest message must not get older ones. */
    bool is_rule = slice_starts(poll->group, SLICE(BRIDGE_RULE_GROUP_PREFIX));
    /* A gRPC consumer cannot ask for the beginning, and comes for the letters that are there. */
    if (!is_rule && topic_name_is_dead_letter(topic)) return min;
    if (b->cfg->broker.pop_init_in_memory && !is_rule && min <= 0 && store_is_recent(b->store, topic, queue_id, 0)) return 0;
    return max > 0 && poll->header->max_msg_nums ? max - 1 : max;
}

/* A group's first pop of the queue settles where it begins. */
static int64_t init_offset(struct poll *poll, const struct scanned *t, int32_t queue_id)
{
    struct broker *b = poll->pop->broker;
    enum { INIT_MIN = 0 };
    if (poll->header->init_mode == INIT_MIN || t->kind != POP_NORMAL) return store_min_offset(b->store, t->topic->config.name, queue_id);
    struct group_queue queue = {poll->header->consumer_group, t->topic->config.name, queue_id};
    return later_queues_start(b, &queue, newest_offset(poll, queue.topic, queue_id));
}

/* The time is recorded first, so that a new group gets what is sent while it waits. */
static bool awaits_peers(struct poll *poll, const struct lease_queue *q)
{
    struct broker *b = poll->pop->broker;
    if (!later_queues_must_wait(b, &(struct group_queue){q->group, q->topic, q->queue_id})) return false;
    offsets_note_since(b->offsets, q->topic, q->group, tasks_wall_ms(b->tasks));
    poll->awaits_peers = true;
    return true;
}

static void take_reset(struct poll *poll, struct lease_queue *q)
{
    struct pop *p = poll->pop;
    if (!offsets_reset_pending(p->broker->offsets, q->topic, q->group, q->queue_id)) return;
    int64_t offset = offsets_take_reset(p->broker->offsets, q->topic, q->group, q->queue_id);
    order_clear(&p->order, q->topic, q->group, q->queue_id);
    q->next = offset;
    commit(p, q, offset);
}

/* False: not in memory (poll->cold), or the start depends on other brokers. */
static bool find_begin(struct poll *poll, const struct scanned *t, struct lease_queue *q)
{
    struct pop *p = poll->pop;
    take_reset(poll, q);
    if (q->next >= 0) return true;
    int64_t offset = init_offset(poll, t, q->queue_id);
    bool skips = offset > store_min_offset(p->broker->store, q->topic, q->queue_id);
    poll->cold = store_is_cold(p->broker->store);
    if (poll->cold || (skips && awaits_peers(poll, q))) return false;
    if (t->kind == POP_NORMAL && segment_gate_holds_pop(poll, q->queue_id, &offset)) return false;
    q->next = offset;
    commit(p, q, offset);
    return true;
}

/* --- reading --- */

static void read_some(struct poll *poll, const struct scanned *t, int32_t queue_id, int64_t offset, int64_t messages, struct read_result *out)
{
    struct broker *b = poll->pop->broker;
    struct read_request r = {
        .topic = t->topic->config.name, .queue_id = queue_id, .offset = offset, .max_messages = (int32_t)messages,
        .max_bytes = poll_memory_read_bytes(poll), .max_scan = SCAN_ENTRIES, .filter = pop_filter_begin(&poll->filter, t->kind != POP_NORMAL),
    };
    if (r.max_bytes > poll->request.quota.max_bytes) r.max_bytes = poll->request.quota.max_bytes;
    struct share_read shared = {
        b, poll->request.call->conn, {poll->header->consumer_group, r.topic, queue_id}, poll->header->topic,
        .pops = true, .is_ordered = poll->header->order, .only_looks = poll->notification,
    };
    bool is_shared = share_begin_read(&shared, &r);
    if (poll->header->order) barrier_read(b, poll->header->consumer_group, &r, out);
    else store_read(b->store, &r, out);
    if (is_shared) poll->awaits_others |= share_end_read(&shared, &r, out);
    if (!store_is_cold(b->store)) {
        retention_note_read(b, &(struct group_queue){poll->header->consumer_group, r.topic, queue_id}, offset, out);
        if (out->status != READ_FOUND || poll->notification) return;
        if (poll->request.quota.must_wait) poll->lacks_quota = true;
        else if (poll_memory_may_take(poll, out->bytes)) return;
        else poll->lacks_memory = true;
    }
    read_result_release(out);
    poll->cold = true;
}

static size_t offsets_of(const struct read_result *r, int64_t *offsets)
{
    size_t n = 0;
    for (size_t i = 0; i < r->slices; i++) {
        struct slice rest = r->slice[i].bytes;
        while (rest.n && n < POINT_MESSAGES_MAX) {
            offsets[n++] = record_queue_offset(rest.p);
            rest = slice_skip(rest, record_total_size(rest.p));
        }
    }
    return n;
}

static void put_infos(struct poll *poll, const struct scanned *t, int32_t queue_id, int64_t start_offset, const int64_t *offsets, size_t count)
{
    pop_info_put_start(&poll->start_info, t->kind, queue_id, start_offset);
    pop_info_put_offsets(&poll->offset_info, t->kind, queue_id, offsets, count);
}

static void take_ordered(struct poll *poll, struct lease_queue *q, int64_t start_offset, const int64_t *offsets, size_t count)
{
    struct pop *p = poll->pop;
    struct order_pop pop = {
        .topic = q->topic, .group = q->group, .queue_id = q->queue_id, .attempt_id = poll->header->attempt_id, .pop_ms = poll->pop_ms,
        .invisible_ms = poll->header->invisible_time, .offsets = offsets, .count = count,
    };
    order_popped(&p->order, &pop, &poll->count_info);
    q->ordered_by = q->popped_by;
    commit(p, q, start_offset);
    pop_arm_unlock(p, order_unlock_ms(order_find(&p->order, q->topic, q->group, q->queue_id), poll->pop_ms));
}

static void count_taken(struct poll *poll, const struct scanned *t, size_t messages, size_t bytes)
{
    poll->messages += messages;
    traffic_out(poll->pop->broker, poll->header->topic, poll->group, (int64_t)messages,
                (int64_t)bytes,
                t->kind == POP_NORMAL ? TRAFFIC_POPPED : TRAFFIC_POPPED_RETRY);
    struct broker *b = poll->pop->broker;
    stats_add_delivery(&b->stats, b->cluster, poll->header->topic, poll->group, (int64_t)messages,
                       (int64_t)bytes);
}

static void take(struct poll *poll, const struct scanned *t, struct lease_queue *q, int64_t start_offset, struct read_result *r)
{
    int64_t offsets[POINT_MESSAGES_MAX];
    size_t count = offsets_of(r, offsets);
    if (poll->header->order) {
        take_ordered(poll, q, start_offset, offsets, count);
    } else if (!lease(poll, q, start_offset, offsets, count, r->next_offset)) {
        poll->rest += (int64_t)count;
        read_result_release(r);
        return;
    }
    put_infos(poll, t, q->queue_id, start_offset, offsets, count);
    add_records(poll, t, start_offset, r);
    count_taken(poll, t, count, r->bytes);
}

static void correct(struct pop *p, struct lease_queue *q, int64_t next)
{
    log_warn("pop.offset_corrected topic=\"%.*s\" group=\"%.*s\" queue=%d from=%lld to=%lld", SLICE_ARG(q->topic), SLICE_ARG(q->group), q->queue_id,
             (long long)q->next, (long long)next);
    q->next = next;
    commit(p, q, next);
}

/* Until something matches, the queue ends, or that is enough for this turn. */
static void read_queue(struct poll *poll, const struct scanned *t, struct lease_queue *q)
{
    struct read_result r;
    bool corrected = false;
    if (rarely(q->has_unstored)) {
        if (revive_unstored(poll->pop, q)) return;
        if (!q->storing) commit(poll->pop, q, q->next);   /* The failed check point has not moved the offset. */
    }
    for (;;) {
        int64_t at = q->next;
        read_some(poll, t, q->queue_id, at, batch_max(poll) - (int64_t)poll->messages, &r);
        struct catch_up_reader reader = {poll->header->consumer_group, t->topic->config.name, q->queue_id, .pops = true};
        if (!quota_reader_is_throttled(&poll->request.quota)) catch_up_note_read(poll->pop->broker, poll->request.call, &reader, &r);
        if (poll->cold) return;
        skips_note_read(poll->pop->broker, poll->request.call->conn, &(struct group_queue){q->group, q->topic, q->queue_id}, at, &r);
        if (r.status == READ_FOUND) {
            take(poll, t, q, at, &r);
            break;
        }
        bool wrong = r.status == READ_OFFSET_TOO_SMALL || r.status == READ_OFFSET_PAST_END;
        if (wrong && !corrected && !q->storing) {
            corrected = true;
            correct(poll->pop, q, r.next_offset);
            continue;
        }
        if ((r.status != READ_NO_MATCH && r.status != READ_MESSAGE_GONE) || r.next_offset <= at) break;
        pass(poll->pop, q, r.next_offset);
        if (q->next >= r.max_offset) break;
        if (++poll->scans >= SCANS_AT_ONCE) {
            poll->unfinished = true;
            break;
        }
    }
    if (r.status == READ_FOUND && r.max_offset > r.next_offset) poll->rest += r.max_offset - r.next_offset;
}

/* --- ordered by message groups --- */

static uint64_t message_group(struct slice record)
{
    struct slice key = properties_get(record_properties(record), SLICE("__SHARDINGKEY"));
    return key.n ? map_hash(key) | 1 : 0;
}

struct group_scan {
    struct poll *poll;
    const struct scanned *t;
    struct lease_queue *q;
    struct order_queue *order;
    struct group_starts_scan *starts;
    struct buf records;
    int64_t offsets[POINT_MESSAGES_MAX], froms[POINT_MESSAGES_MAX];
    uint64_t groups[POINT_MESSAGES_MAX];
    size_t count;
    struct buf skipped;              /* uint64_t: groups that have to wait for one of theirs */
    int64_t from;                    /* behind the last message that matched */
    int64_t first_wanted;            /* no unacknowledged message before it matches */
    bool has_passed;                 /* it has met a message that an earlier filter skipped */
};

static bool is_skipped(const struct group_scan *s, uint64_t group)
{
    for (size_t at = 0; at < s->skipped.n; at += sizeof group)
        if (!memcmp(s->skipped.p + at, &group, sizeof group)) return true;
    return false;
}

static bool is_taken(const struct group_scan *s, uint64_t group)
{
    for (size_t i = 0; i < s->count; i++) {
        if (s->groups[i] == group) return true;
    }
    return false;
}

/* One message that matches. False: that is enough. */
static bool look_at(struct group_scan *s, struct slice record)
{
    struct poll *poll = s->poll;
    int64_t offset = record_queue_offset(record.p), from = s->from;
    uint64_t group = message_group(record);
    /* A wider filter would otherwise deliver it after later messages of its group, and repeat those. */
    if (!is_skipped(s, group) && !is_taken(s, group) && order_has_passed(s->order, offset, group)) {
        s->has_passed = true;
        return true;
    }
    s->from = offset + 1;
    /* An acknowledged message comes again after an older one of its group (invariant O11). */
    if (order_is_done(s->order, offset) && !is_taken(s, group)) return true;
    group_starts_note(s->starts, group, from);
    if (offset < s->first_wanted) s->first_wanted = offset;
    bool mine = !is_skipped(s, group) && order_turn_of(s->order, offset, group, poll->header->attempt_id, poll->pop_ms) == ORDER_TAKE;
    if (!mine) {
        if (!is_skipped(s, group)) buf_put(&s->skipped, &group, sizeof group);
        return true;
    }
    s->offsets[s->count] = offset;
    s->froms[s->count] = from;
    s->groups[s->count++] = group;
    buf_put_slice(&s->records, record);
    return !is_full_with(poll, s->count, s->records.n);
}

/* The records of a backlog are not in the processor's cache, so their lengths and properties are
 * requested together. */
static void prefetch_properties(const struct read_result *r)
{
    enum { LINE_BYTES = 64, HEAD_BYTES = 128, TAIL_BYTES = 256 };
    for (size_t i = 0; i < r->slices; i++) {
        struct slice bytes = r->slice[i].bytes;
        for (size_t at = 0; at < TAIL_BYTES && at < bytes.n; at += LINE_BYTES) {
            if (at <= HEAD_BYTES) __builtin_prefetch(bytes.p + at);
            __builtin_prefetch(bytes.p + bytes.n - 1 - at);
        }
    }
}

static bool look_at_all(struct group_scan *s, const struct read_result *r)
{
    prefetch_properties(r);
    if (!s->records.cap) buf_reserve(&s->records, r->bytes);
    for (size_t i = 0; i < r->slices; i++) {
        struct slice rest = r->slice[i].bytes;
        while (rest.n) {
            struct slice record = slice_of(rest.p, record_total_size(rest.p));
            if (!look_at(s, record)) return false;
            rest = slice_skip(rest, record.n);
        }
    }
    return true;
}

static void take_groups(struct group_scan *s, int64_t start_offset)
{
    struct poll *poll = s->poll;
    struct pop *p = poll->pop;
    struct lease_queue *q = s->q;
    struct order_pop pop = {
        .topic = q->topic, .group = q->group, .queue_id = q->queue_id, .attempt_id = poll->header->attempt_id, .pop_ms = poll->pop_ms,
        .invisible_ms = poll->header->invisible_time, .offsets = s->offsets, .froms = s->froms, .groups = s->groups, .count = s->count,
    };
    order_skip(&p->order, q->topic, q->group, q->queue_id, start_offset);   /* what was before is not stored any more, or was passed over */
    order_popped(&p->order, &pop, &poll->count_info);
    q->ordered_by = q->popped_by;
    commit(p, q, start_offset);
    pop_arm_unlock(p, order_unlock_ms(order_find(&p->order, q->topic, q->group, q->queue_id), poll->pop_ms));
    put_infos(poll, s->t, q->queue_id, start_offset, s->offsets, s->count);
    put_records(poll, s->t, start_offset, buf_slice(&s->records));
    count_taken(poll, s->t, s->count, s->records.n);
}

/* The next segment of a static topic opens when the group's offset is at the end of this one, so
 * the offset must also pass messages that do not match. Only a pop can move it. Order barriers,
 * retired queues and a drain wait for the offset too. */
static bool must_reach_end(const struct poll *poll, const struct scanned *t, int32_t queue_id, int64_t offset)
{
    const struct broker *b = poll->pop->broker;
    if (drain_state(b) >= DRAIN_FENCED) return true;
    if (queue_id >= t->topic->config.write_queues || barrier_awaits_offset(b, t->topic->config.name, queue_id, offset)) return true;
    return b->mappings.topics.count && segments_is_closed(b, t->topic->config.name, queue_id);
}

/* From the first message that is not acknowledged on, over those whose group is busy. */
/* The scan leaves out the backlog of the busy message groups, which is still wanted. */
static int64_t first_unscanned(const struct group_starts *starts, int64_t scan_offset)
{
    int64_t first = INT64_MAX;
    for (size_t i = 0; i < starts->count; i++)
        if (starts->groups[i].from < scan_offset && starts->groups[i].from < first) first = starts->groups[i].from;
    return first;
}

/* Moves the offset over messages that only an earlier filter wanted. Only a pop can do that. */
static void pass_leftovers(struct group_scan *s, int64_t scan_end)
{
    struct poll *poll = s->poll;
    struct lease_queue *q = s->q;
    int64_t next = order_find_leftovers(s->order, s->first_wanted < scan_end ? s->first_wanted : scan_end, s->has_passed, poll->pop_ms);
    if (next <= q->next) return;
    if (poll->notification) {
        poll->messages++;
        return;
    }
    order_skip(&poll->pop->order, q->topic, q->group, q->queue_id, next);
    pass(poll->pop, q, order_next(s->order));
    poll->unfinished |= !s->count;
}

static void scan_groups(struct poll *poll, const struct scanned *t, struct lease_queue *q)
{
    struct group_starts_scan starts;
    struct group_scan s = {
        .poll = poll, .t = t, .q = q, .order = order_find(&poll->pop->order, q->topic, q->group, q->queue_id), .starts = &starts,
    };
    struct group_starts_reader reader = {q->next, poll->filter.hash, poll->header->attempt_id, poll->pop_ms};
    s.from = group_starts_begin(s.order, &reader, &starts);
    int64_t start_offset = q->next, first = s.from, at = first, max_offset = 0;
    s.first_wanted = first_unscanned(&starts.starts, first);
    bool more = true;
    while (more && at - start_offset < GROUP_WINDOW) {
        struct read_result r;
        read_some(poll, t, q->queue_id, at, POINT_MESSAGES_MAX, &r);
        if (poll->cold) break;
        max_offset = r.max_offset;
        more = r.status == READ_FOUND || ((r.status == READ_NO_MATCH || r.status == READ_MESSAGE_GONE) && r.next_offset > at);
        if (r.status == READ_FOUND) {
            more = look_at_all(&s, &r);
        } else if (r.status == READ_OFFSET_TOO_SMALL && at == first && !poll->notification) {
            correct(poll->pop, q, r.next_offset);
            s.from = first = start_offset = r.next_offset;
            more = true;
        }
        at = r.next_offset;
        read_result_release(&r);
    }
    group_starts_keep(s.order, &starts, s.from);
    if (poll->cold && s.count) {
        store_forget_cold(poll->pop->broker->store);
        poll->cold = false;
    }
    bool none_matches = s.from == start_offset && at > start_offset && !(s.order && s.order->count);
    /* A window without a match would hide all later messages from the group. */
    bool is_window_full = at - start_offset >= GROUP_WINDOW;
    if (none_matches && !poll->cold && (is_window_full || must_reach_end(poll, t, q->queue_id, start_offset))) {
        if (poll->notification) poll->messages++;
        else pass(poll->pop, q, at);
        poll->unfinished |= is_window_full && !poll->notification;
    }
    if (poll->notification) poll->messages += s.count;
    else if (s.count) take_groups(&s, start_offset);
    if (!poll->cold) pass_leftovers(&s, at);
    if (s.count && max_offset > s.from && !s.skipped.n && first == start_offset) poll->rest += max_offset - s.from;
    buf_done(&s.records);
    buf_done(&s.skipped);
}

/* --- one queue --- */

/* False: the queue is not for this pop. */
static bool may_take(struct poll *poll, const struct lease_queue *q)
{
    const struct pop_header *h = poll->header;
    const struct order_queue *order = order_find(&poll->pop->order, q->topic, q->group, q->queue_id);
    if (!h->order || h->group_order) return true;
    return !order || !order_is_blocked(order, h->attempt_id, h->invisible_time, poll->pop_ms);
}

static int64_t left_in(const struct poll *poll, const struct lease_queue *q)
{
    int64_t max = store_max_offset(poll->pop->broker->store, q->topic, q->queue_id);
    return max > q->next ? max - q->next : 0;
}

static bool is_over_limit(const struct poll *poll, const struct lease_queue *q)
{
    const struct config_broker *cfg = &poll->pop->broker->cfg->broker;
    return (cfg->pop_in_flight_limited && (int64_t)q->out > cfg->pop_in_flight) || poll_memory_holds_back(q);
}

static bool is_repeat(const struct poll *poll, struct slice topic, int32_t queue_id)
{
    const struct order_queue *order = order_find(&poll->pop->order, topic, poll->header->consumer_group, queue_id);
    return order && slice_eq(slice_text(order->attempt_id), poll->header->attempt_id);
}

/* A pop whose reply was lost gets its whole batch again. What it left out would expire, and use up an attempt. */
static void allow_repeat(struct poll *poll, const struct lease_queue *q)
{
    if (!poll->header->order || !poll->header->attempt_id.n) return;
    if (poll->request.quota.max_messages == INT32_MAX && poll->request.quota.max_bytes == INT32_MAX) return;
    if (is_repeat(poll, q->topic, q->queue_id))
        poll->request.quota.max_messages = poll->request.quota.max_bytes = INT32_MAX;
}

static void scan_queue(struct poll *poll, const struct scanned *t, int32_t queue_id)
{
    struct lease_queue *q = pop_queue(poll->pop, t->topic->config.name, poll->header->consumer_group, queue_id);
    if (!q || must_stop(poll)) return;
    q->popped_ms = q->used_ms;
    q->is_popped_by_http = poll->header->is_http;
    q->popped_by = rpc_conn_id(poll->request.call->conn);
    if (!find_begin(poll, t, q)) return;
    allow_repeat(poll, q);
    if (is_over_limit(poll, q) || is_full(poll)) {
        if (is_full(poll) && (!poll->header->order || may_take(poll, q))) poll->rest += left_in(poll, q);
        if (!is_full(poll) && left_in(poll, q)) poll->held_back = true;
        return;
    }
    if (!may_take(poll, q)) return;
    if (poll->header->order && poll->header->group_order) scan_groups(poll, t, q);
    else read_queue(poll, t, q);
}

/* --- notifications: whether there is anything, and nothing moves --- */

static int64_t *seen_at(struct poll *poll, enum pop_kind kind, int32_t queue_id, int64_t from)
{
    struct seen_queue *all = (struct seen_queue *)(void *)poll->seen.p;
    size_t n = poll->seen.n / sizeof *all;
    for (size_t i = 0; i < n; i++) {
        if (all[i].kind != kind || all[i].queue_id != queue_id) continue;
        if (all[i].next < from) all[i].next = from;
        return &all[i].next;
    }
    struct seen_queue added = {kind, queue_id, from};
    buf_put(&poll->seen, &added, sizeof added);
    return &((struct seen_queue *)(void *)poll->seen.p)[n].next;
}

static void look_for_match(struct poll *poll, const struct scanned *t, int32_t queue_id, int64_t from)
{
    int64_t *at = seen_at(poll, t->kind, queue_id, from);
    struct read_result r;
    for (;;) {
        read_some(poll, t, queue_id, *at, 1, &r);
        if (poll->cold) return;
        read_result_release(&r);
        poll->messages += r.status == READ_FOUND;
        if (r.status == READ_FOUND || r.next_offset <= *at) return;
        *at = r.next_offset;
        if (++poll->scans < SCANS_AT_ONCE) continue;
        poll->unfinished = true;
        return;
    }
}

static void ask_queue(struct poll *poll, const struct scanned *t, int32_t queue_id)
{
    struct pop *p = poll->pop;
    struct slice topic = t->topic->config.name, group = poll->header->consumer_group;
    int64_t from = pop_next_offset(p, topic, group, queue_id), min;
    if (must_stop(poll)) return;
    if (from < 0 && t->kind == POP_NORMAL && segment_gate_holds_notification(poll, queue_id)) return;
    struct lease_queue names = {.topic = topic, .group = group, .queue_id = queue_id, .next = from};
    if (!may_take(poll, &names)) return;
    int64_t max = store_max_offset(p->broker->store, topic, queue_id);
    if (from >= max) return;
    int64_t limit = poll->header->order ? barrier_limit(p->broker, &(struct group_queue){group, topic, queue_id}) : max;
    if (max > limit) max = limit;
    min = store_min_offset(p->broker->store, topic, queue_id);
    poll->cold = store_is_cold(p->broker->store);
    if (poll->cold) return;
    if (from < min) from = min;
    names.next = from;
    if (poll->header->order && poll->header->group_order) scan_groups(poll, t, &names);
    else if (!poll->filter.sql && poll->filter.all) poll->messages += from < max;
    else if (must_reach_end(poll, t, queue_id, from)) poll->messages += from < max;
    else look_for_match(poll, t, queue_id, from);
}

/* --- which queues, in which order --- */

static void scan_one(struct poll *poll, const struct scanned *t, int32_t queue_id)
{
    if (poll->notification) ask_queue(poll, t, queue_id);
    else scan_queue(poll, t, queue_id);
    if (!poll->cold || !tier_read_gives_up(poll->pop->broker)) return;
    poll->cold = false;
    poll->lacks_tier = true;
}

/* A pop of all queues takes from few of them. For each of the others this does what scan_queue()
 * would, without its lookups. False: the queue needs scan_queue(). */
static bool pass_over(struct poll *poll, struct slice topic, struct lease_queue *q, const struct group_offsets *offsets)
{
    struct broker *b = poll->pop->broker;
    const struct queue_offsets *known = offsets && (size_t)q->queue_id < offsets->count ? &offsets->queues[q->queue_id] : NULL;
    if (!known || known->queue_id != q->queue_id || known->reset >= 0 || q->next < 0 || known->committed > q->next) return false;
    int64_t left = store_max_offset(b->store, topic, q->queue_id) - q->next;
    if (q->has_unstored || (left && (left < 0 || !is_full(poll) || poll->header->order))) return false;
    poll->rest += left;
    q->popped_ms = q->used_ms = tasks_mono_ms(b->tasks);
    q->popped_by = rpc_conn_id(poll->request.call->conn);
    return true;
}

/* The queues of a pop whose reply was lost come first: if others filled the batch, these would stay blocked. Returns whether there are any. */
static bool scan_repeats(struct poll *poll, const struct scanned *t)
{
    bool found = false;
    if (!poll->header->order || !poll->header->attempt_id.n || poll->notification) return false;
    for (int32_t id = 0; id < t->topic->config.read_queues; id++) {
        if (!is_repeat(poll, t->topic->config.name, id)) continue;
        found = true;
        scan_one(poll, t, id);
    }
    return found;
}

static void scan_topic(struct poll *poll, const struct scanned *t, uint32_t shift)
{
    struct broker *b = poll->pop->broker;
    struct slice topic = t->topic->config.name, group = poll->header->consumer_group;
    uint32_t n = (uint32_t)t->topic->config.read_queues;
    bool has_repeats = scan_repeats(poll, t);
    bool ascending = b->cfg->broker.priority_ascending;
    struct lease_queue *const *row = poll->notification ? NULL : leases_row(&poll->pop->leases, topic, group, n);
    const struct group_offsets *offsets = row ? offsets_find(b->offsets, topic, group) : NULL;
    for (uint32_t i = 0; i < n && !must_stop(poll); i++) {
        uint32_t id = ((ascending ? n - 1 - i : i) + shift) % n;
        if (has_repeats && is_repeat(poll, topic, (int32_t)id)) continue;
        if (!row || !pass_over(poll, topic, row[id], offsets)) scan_one(poll, t, (int32_t)id);
    }
}

static void scan_retry(struct poll *poll, enum pop_kind kind, uint32_t shift)
{
    struct broker *b = poll->pop->broker;
    struct buf name = BUF_EMPTY;
    pop_topic_name(kind, poll->header->consumer_group, poll->header->topic, &name);
    struct scanned t = {.topic = topics_find(b->topics, buf_slice(&name)), .kind = kind, .recode = !b->cfg->broker.pop_actual_retry};
    if (t.topic) scan_topic(poll, &t, shift);
    buf_done(&name);
}

static int64_t priority_factor(const struct group *group)
{
    int64_t factor = OF_HUNDRED;
    for (size_t i = 0; group && i < group->config.attributes.count; i++) {
        const struct pair *a = &group->config.attributes.items[i];
        if (slice_eq(a->key, SLICE("priority.factor")) && !slice_to_i64(a->value, &factor)) factor = OF_HUNDRED;
    }
    return factor;
}

static bool by_priority(struct poll *poll, const struct topic *topic, uint32_t drawn)
{
    const struct group *group = groups_find(poll->pop->broker->groups, poll->group);
    if (poll->header->order || !slice_eq(topic_attribute(&topic->config, SLICE("message.type")), SLICE("PRIORITY"))) return false;
    return drawn < priority_factor(group);
}

/* With both namings, half of the pops begin with the older one; a pop looks at the other one only if that gave nothing: its answer can tell of
 * one kind of retries. The newer naming is always read, because enableRetryTopicV2 may have been on before. */
static void scan_retries(struct poll *poll, bool older_first, uint32_t shift)
{
    const struct config_broker *cfg = &poll->pop->broker->cfg->broker;
    enum pop_kind first = !cfg->pop_retry_v2 || older_first ? POP_RETRY_V1 : POP_RETRY_V2;
    size_t before = poll->messages;
    scan_retry(poll, first, shift);
    if ((cfg->pop_retry_v2 && !cfg->pop_retry_v1) || poll->messages > before || must_stop(poll)) return;
    scan_retry(poll, first == POP_RETRY_V1 ? POP_RETRY_V2 : POP_RETRY_V1, shift);
}

static void scan_normal(struct poll *poll, const struct topic *topic, uint32_t shift)
{
    struct scanned t = {.topic = topic, .kind = POP_NORMAL};
    if (poll->header->queue_id >= 0) scan_one(poll, &t, poll->header->queue_id);
    else scan_topic(poll, &t, shift);
}

static void ordered_saved(struct saver_waiter *w, err_t e)
{
    struct poll *poll = LIST_OWNER(w, struct poll, saved);
    poll->storing--;
    if (e && !poll->failed && replicated_is_on(poll->pop->broker)) poll->failed = e;
    else err_drop(e, "the messages are delivered, and may be redelivered after a power failure");
    poll_stored(poll);
}

/* What is out is on disk before anybody is told, in a broker that syncs. */
static void wait_saved(struct poll *poll)
{
    struct order *o = &poll->pop->order;
    if (!table_journal_is_on(o->broker)) return;
    poll->saved.done = ordered_saved;
    poll->storing += 2;   /* it may be done at once */
    order_when_saved(o, &poll->saved);
    poll->storing--;
}

enum scan_result poll_scan(struct poll *poll)
{
    struct broker *b = poll->pop->broker;
    const struct config_broker *cfg = &b->cfg->broker;
    const struct topic *topic = topics_find(b->topics, poll->header->topic);
    uint32_t drawn = random_below(&b->random, OF_HUNDRED);
    bool priority = by_priority(poll, topic, drawn), ordered = poll->header->order;
    /* The retries of an ordered group are replayed dead letters, which are older than the rest. They
     * come in a reply of their own, where their counts cannot be taken for those of other messages. */
    bool first = ordered || (!poll->notification && drawn < (uint32_t)(priority ? cfg->pop_from_retry_priority : cfg->pop_from_retry));
    bool older = cfg->pop_retry_v2 && cfg->pop_retry_v1 && drawn % 2 == 0;
    uint32_t shift = priority ? 0 : drawn;
    if (!poll->notification) quota_reader_allow(&poll->request.quota);
    if (first) scan_retries(poll, older, shift);
    if (ordered && poll->messages) poll->unfinished = true;
    else scan_normal(poll, topic, shift);
    if (!first && !is_full(poll)) scan_retries(poll, older, shift);
    quota_reader_charge(&poll->request.quota, &(struct pinned){buf_slice(&poll->body)}, poll->body.n > 0);
    if (poll->messages && poll->header->order && !poll->notification) wait_saved(poll);
    if (poll->messages) {
        if (poll->cold) store_forget_cold(b->store);
        poll->unfinished |= poll->cold;
        return SCAN_FOUND;
    }
    if (!poll->cold) return poll->unfinished ? SCAN_MORE : poll->awaits_others ? SCAN_BLOCKED : SCAN_EMPTY;
    return poll->lacks_quota ? SCAN_LACKS_QUOTA : poll->lacks_memory ? SCAN_LACKS_MEMORY : SCAN_COLD;
}
