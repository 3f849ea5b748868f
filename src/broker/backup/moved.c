/* Replays the move journal after a restore, from the first entry that a receiver's backup may lack
 * (DR8). A drain's messages are stored here again; the other entries go to their receivers, in
 * order. Each leader starts again until one has finished. Without a restore, a new leader reads
 * the same entries only to find the receivers that the definitions do not list. */
#include "broker/backup/backup.h"

#include "base/log.h"
#include "broker/cluster_client.h"
#include "broker/progress/progress.h"
#include "broker/resize/drain_state/blockers.h"
#include "broker/resize/drain_state/drain_state.h"
#include "broker/resize/drain_state/receivers.h"
#include "broker/resize/move/batch.h"
#include "broker/resize/move/read.h"
#include "broker/resize/move/receive.h"
#include "broker/resize/move/targets.h"
#include "broker/write_gate.h"
#include "cluster_client/queues.h"
#include "codec/remoting/requests.h"
#include "meta/spec.h"
#include "store/hold.h"

#include <inttypes.h>
#include <stdlib.h>

enum { RETRY_MS = 1000, RULE_POLL_MS = 10, RULE_WAIT_MS = 60000, REFUSED_BYTES_MAX = 16 << 20 };

struct move_replay {
    struct broker *broker;
    int64_t offset, end;
    struct buf bytes, receiver;
    struct move_entry entry; /* It borrows from those two. */
    int64_t next_part;       /* The queue offset that continues `bytes`. */
    bool has_entry;
    bool is_restored;
    bool needs_route; /* The last request failed, so a logical queue may be elsewhere. */
    int64_t started_ms;
    struct map rule_starts;
    struct buf refused; /* Items that this group could not store yet. */
    struct buf foreign; /* Items of a drain for whose topic it no longer has a queue. */
    err_t problem;      /* Why the entry or a refused item has to be tried again. */
    size_t in_flight;
    int64_t pause_ms; /* Before the next step. */
    struct timer step;
    struct store_fetch fetch;
};

struct moved_item {
    struct broker *broker;
    size_t size;
    uint8_t bytes[];
};

/* Takes e. */
static void end_operation(struct move_replay *r, err_t e)
{
    if (e) {
        log_often("drain.not_moved kind=restored error=\"%s\" text=\"the move is tried again\"",
                  err_text(e));
        err_free(r->problem);
        r->problem = e;
    }
    if (!--r->in_flight) timer_start(r->broker->tasks, &r->step, r->pause_ms);
}

/* --- storing here --- */

static void on_stored(void *ctx, err_t e)
{
    struct moved_item *item = ctx;
    struct move_replay *r = item->broker->stopping ? NULL : feature_backup(item->broker)->replay;
    if (!r) {
        err_drop(e, "the next leader tries again");
    } else if (err_code(e) == ERR_TOPIC_NOT_FOUND) {
        err_drop(e, "another group gets the message, unless its topic was deleted");
        if (r->entry.kind == MOVED_MESSAGES) buf_put(&r->foreign, item->bytes, item->size);
        end_operation(r, NULL);
    } else {
        if (e) buf_put(&r->refused, item->bytes, item->size);
        end_operation(r, e);
    }
    free(item);
}

/* Each goes alone, so that one refusal neither holds up nor repeats the others. */
static void store_items(struct move_replay *r, struct slice rest)
{
    struct move_item parsed;
    int count = 0;
    for (struct slice at = rest; count < MOVE_ITEMS_MAX; at = rest, count++) {
        if (!move_item_next(&rest, &parsed)) return;
        struct moved_item *item = must_alloc(sizeof *item + at.n - rest.n);
        *item = (struct moved_item){r->broker, at.n - rest.n};
        memcpy(item->bytes, at.p, item->size);
        r->in_flight++;
        move_store_items(r->broker, slice_of(at.p, item->size), 0, on_stored, item);
    }
    buf_put_slice(&r->refused, rest);
}

static void retry_refused(struct move_replay *r)
{
    struct buf items = r->refused;
    r->refused = BUF_EMPTY;
    r->entry.kind = MOVED_MESSAGES;
    r->pause_ms = RETRY_MS;
    store_items(r, buf_slice(&items));
    buf_done(&items);
}

/* --- sending again --- */

/* Static topics and Java brokers take no moved items, so these go as the rule sent them. */
static bool is_send(const struct move_replay *r)
{
    return r->entry.kind == MOVED_STATIC || r->entry.kind == MOVED_OUTSIDE;
}

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct broker *b = ctx;
    if (b->stopping) {
        err_drop(e, "the next leader tries again");
        return;
    }
    struct move_replay *r = feature_backup(b)->replay;
    int32_t code = e ? RESPONSE_SYSTEM_ERROR : reply->frame->code;
    /* A message was accepted once, so its refusal comes from a setting that can be corrected. */
    bool lacks_sessions = code == RESPONSE_MESSAGE_ILLEGAL && r->entry.kind == MOVED_SESSIONS;
    if (lacks_sessions || (code == RESPONSE_TOPIC_NOT_EXIST && is_send(r))) {
        log_often("drain.not_moved kind=restored error=\"%.*s\" text=\"the move is given up\"",
                  SLICE_ARG(reply->frame->remark));
    } else {
        e = move_reply_error(e, reply);
        if (!e) e = receivers_record(b, r->entry);
    }
    if (e && is_send(r) &&
        tasks_mono_ms(b->tasks) - r->started_ms > receivers_outsider_wait_ms(b)) {
        log_often("drain.not_moved kind=restored error=\"%s\" text=\"the move is given up\"",
                  err_text(e));
        err_free(e);
        e = NULL;
    }
    r->has_entry = r->needs_route = e;
    if (e) r->pause_ms = RETRY_MS;
    end_operation(r, err_in(e, "move to %.*s", SLICE_ARG(r->entry.receiver)));
}

/* Prefers the former receiver. Returns false if no other active group has the copy's topic. */
static bool choose_receiver(struct move_replay *r)
{
    struct move_item item;
    struct slice body = r->entry.body, name = SLICE("");
    if (!move_item_next(&body, &item)) return false;
    struct arena arena = SPEC_ARENA;
    struct move_targets targets = move_targets_find(r->broker, item.message.topic, &arena);
    for (size_t i = 0; i < targets.count; i++) {
        const struct move_target *target = &targets.items[i];
        if (target->write_queues && (!name.n || slice_eq(target->name, r->entry.receiver)))
            name = target->name;
    }
    buf_clear(&r->receiver);
    buf_put_slice(&r->receiver, name);
    r->entry.receiver = buf_slice(&r->receiver);
    arena_done(&arena);
    return name.n;
}

static void follow_queue(struct move_replay *r, const struct topic_queues *queues, int32_t id)
{
    for (size_t i = 0; i < queues->writable.count; i++) {
        const struct write_queue *queue = &queues->writable.items[i];
        if (queue->id != id || !queue->broker->address.n ||
            slice_eq(queue->owner, queue->broker->name))
            continue;
        buf_clear(&r->receiver);
        buf_put_slice(&r->receiver, queue->broker->name);
        r->entry.receiver = buf_slice(&r->receiver);
    }
}

static void on_route(void *ctx, err_t e, const struct cluster_view *view)
{
    struct broker *b = ctx;
    if (b->stopping) {
        err_drop(e, "the next leader tries again");
        return;
    }
    struct move_replay *r = feature_backup(b)->replay;
    struct topic_queues *queues = NULL;
    struct move_item item;
    struct slice body = r->entry.body;
    if (!e && move_item_next(&body, &item)) {
        e = topic_queues_new(item.message.topic, &view->route, &queues);
        if (!e) follow_queue(r, queues, item.message.queue_id);
    }
    topic_queues_unref(queues);
    r->has_entry = true;
    r->needs_route = false;
    end_operation(r, e);
}

static void repeat_send(struct move_replay *r)
{
    struct broker *b = r->broker;
    struct move_item item;
    struct slice body = r->entry.body;
    if (!move_item_next(&body, &item)) return;
    const struct message *m = &item.message;
    r->in_flight++;
    if (r->needs_route && broker_name_servers(b)->count) {
        name_servers_find_route(broker_name_servers(b), m->topic, b->cfg->broker.forward_timeout_ms,
                                on_route, b);
        return;
    }
    struct send_header header = {
        .producer_group = SLICE("skylark-restore"),
        .topic = m->topic,
        .default_topic = m->topic, /* So a deleted topic is not created again. */
        .queue_id = m->queue_id,
        .sys_flag = m->sys_flag,
        .born_timestamp = m->born_ms,
        .flag = m->flag,
        .properties = m->properties,
    };
    struct rpc_request request = {.code = REQUEST_SEND_MESSAGE,
                                  .kind = &send_kind,
                                  .header = &header,
                                  .body = m->body,
                                  .done = on_reply,
                                  .ctx = b};
    broker_ask_sibling(b, r->entry.receiver, &request);
}

/* A rule that is unchanged repeats its copies itself. One that is stuck holds up no other entry. */
static bool leave_to_rule(struct move_replay *r)
{
    struct broker *b = r->broker;
    if (!r->entry.origin.version) return false;
    enum repeat_state state = progress_is_starting(b)
                                  ? REPEAT_PENDING
                                  : repeats_find_state(b, &r->rule_starts, &r->entry.origin);
    if (state != REPEAT_PENDING || tasks_mono_ms(b->tasks) - r->started_ms >= RULE_WAIT_MS) {
        store_forget_cold(b->store);
        return state == REPEAT_DONE;
    }
    r->has_entry = true;
    r->pause_ms = RULE_POLL_MS;
    if (store_is_cold(b->store)) {
        r->in_flight++;
        store_fetch(b->store, &r->fetch);
    }
    return true;
}

static void repeat_entry(struct move_replay *r)
{
    struct rpc_request request = {.body = r->entry.body, .done = on_reply, .ctx = r->broker};
    r->has_entry = false;
    if (leave_to_rule(r)) return;
    if (is_send(r)) {
        repeat_send(r);
        return;
    }
    if (r->entry.kind == MOVED_SESSIONS) {
        if (drain_state_of(r->broker, r->entry.receiver) == DRAIN_REMOVED) return;
        request.code = REQUEST_MQTT_HAND_OVER;
    } else if (r->entry.kind == MOVED_COPY && choose_receiver(r)) {
        request.code = REQUEST_MOVE_MESSAGES;
    } else {
        store_items(r, r->entry.body);
        return;
    }
    r->in_flight++;
    broker_ask_sibling(r->broker, r->entry.receiver, &request);
}

/* --- reading --- */

static bool take_record(void *ctx, struct slice record, const struct message *m)
{
    struct move_replay *r = ctx;
    (void)record;
    if (r->has_entry || m->queue_offset >= r->end) return false;
    /* A restore may have skipped a part of the entry. */
    if (m->queue_offset != r->next_part) buf_clear(&r->bytes);
    r->next_part = m->queue_offset + 1;
    if (!move_journal_assemble(m, &r->bytes, &r->entry)) return true;
    r->has_entry = r->is_restored;
    if (!r->is_restored && r->entry.kind == MOVED_OUTSIDE)
        receivers_track_outsider(r->broker, r->entry.receiver,
                                 repeats_journal_offset(&feature_backup(r->broker)->repeats));
    return true;
}

static void on_fetched(struct store_fetch *fetch)
{
    end_operation(LIST_OWNER(fetch, struct move_replay, fetch), NULL);
}

static void read_entry(struct move_replay *r)
{
    int64_t before = r->offset;
    if (!move_read(r->broker, MOVE_JOURNAL_TOPIC, 0, &r->offset, take_record, r)) {
        r->in_flight++;
        store_fetch(r->broker->store, &r->fetch);
    } else if (r->offset == before) {
        r->pause_ms = RETRY_MS;
    }
}

static void take_foreign(struct move_replay *r)
{
    struct move_item item;
    struct slice rest = buf_slice(&r->foreign);
    r->has_entry = move_item_next(&rest, &item);
    buf_clear(&r->bytes);
    buf_put(&r->bytes, r->foreign.p, r->foreign.n - rest.n);
    r->entry = (struct move_entry){MOVED_COPY, SLICE(""), buf_slice(&r->bytes)};
    memmove(r->foreign.p, rest.p, rest.n);
    r->foreign.n = rest.n;
}

static void save_offset(struct broker_backup *backup, int64_t offset)
{
    if (offset <= repeats_journal_offset(&backup->repeats)) return;
    repeats_set_journal_offset(&backup->repeats, offset);
    saver_mark(&backup->saver);
}

static void step(void *ctx)
{
    struct move_replay *r = ctx;
    r->in_flight = 1;
    r->pause_ms = 0;
    if (!r->has_entry && !r->refused.n) {
        err_free(r->problem);
        r->problem = NULL;
    }
    if (write_gate_refusal(r->broker)) {
        r->pause_ms = RETRY_MS;
    } else if (r->has_entry) {
        repeat_entry(r);
    } else if (r->foreign.n) {
        take_foreign(r);
    } else if (r->offset < r->end && r->refused.n < REFUSED_BYTES_MAX) {
        read_entry(r);
    } else if (r->refused.n) {
        retry_refused(r);
    } else {
        if (r->is_restored) save_offset(feature_backup(r->broker), r->end);
        moved_free(feature_backup(r->broker));
        return;
    }
    end_operation(r, NULL);
}

/* --- for the feature --- */

static void report_expired(struct broker *b, int64_t offset)
{
    int64_t expired = store_min_offset(b->store, MOVE_JOURNAL_TOPIC, 0) - offset;
    if (expired > 0)
        log_warn("drain.not_moved kind=restored records=%" PRId64 " text=\"the oldest moves have "
                 "left the commit log, and cannot be repeated\"",
                 expired);
}

void moved_start(struct broker *b)
{
    struct broker_backup *backup = feature_backup(b);
    int64_t offset = repeats_journal_offset(&backup->repeats), end = move_journal_end(b);
    if (offset > end) { /* The log has lost its end. */
        repeats_set_journal_offset(&backup->repeats, end);
        saver_mark(&backup->saver);
    }
    if (offset >= end) return;
    backup->replay = must_alloc(sizeof *backup->replay);
    *backup->replay = (struct move_replay){b, offset, end, .fetch = {.done = on_fetched}};
    backup->replay->is_restored = map_get(&backup->repeats, SLICE(BACKUP_MOVED));
    backup->replay->started_ms = tasks_mono_ms(b->tasks);
    if (backup->replay->is_restored) {
        repeats_list_positions(b, &backup->replay->rule_starts);
        report_expired(b, offset);
    }
    timer_init(&backup->replay->step, step, backup->replay);
    timer_start(b->tasks, &backup->replay->step, 0);
}

void moved_advance(struct broker *b)
{
    if (!feature_backup(b)->replay) save_offset(feature_backup(b), receivers_journal_offset(b));
}

const char *moved_problem(const struct move_replay *replay)
{
    return replay->problem ? err_text(replay->problem) : NULL;
}

void moved_hold(struct broker *b)
{
    int64_t offset = repeats_journal_offset(&feature_backup(b)->repeats);
    if (offset < store_max_offset(b->store, MOVE_JOURNAL_TOPIC, 0))
        store_hold_queue_backlog(b->store, "a message that another group's backup lacks",
                                 MOVE_JOURNAL_TOPIC, 0, offset);
}

void moved_count_blockers(struct broker *b, struct drain_blockers *tally)
{
    struct drain_blocker blocker = {SLICE("backup"), .count = 1, .is_automatic = true};
    if (feature_backup(b)->replay)
        drain_tally_add(tally, blocker, "wait until the leader has replayed its move journal");
}

void moved_stop(struct broker *b)
{
    struct move_replay *r = feature_backup(b)->replay;
    if (!r) return;
    timer_stop(b->tasks, &r->step);
    store_fetch_cancel(&r->fetch);
}

void moved_free(struct broker_backup *backup)
{
    if (!backup->replay) return;
    buf_done(&backup->replay->bytes);
    buf_done(&backup->replay->receiver);
    buf_done(&backup->replay->refused);
    buf_done(&backup->replay->foreign);
    repeats_clear(&backup->replay->rule_starts);
    err_free(backup->replay->problem);
    free(backup->replay);
    backup->replay = NULL;
}
