/* move_out.c: moves the sessions of a fenced session broker to another group, stage by stage.
 *
 * With the backup on, the stages of copying and exporting each end only when the target's backup
 * has what was sent. Exporting fails after 10 s of that wait. A source that first learns of its
 * move from a gateway asks the target with MQTT_LOCATE. If the target lacks the move and no
 * hand-over is pending, the source records its own name in the generation after that move.
 */
#include "base/backoff.h"
#include "base/log.h"
#include "base/printable.h"
#include "base/utf8.h"
#include "broker/cluster_client.h"
#include "broker/definitions/definitions.h"
#include "broker/resize/drain_state/drain_state.h"
#include "broker/mqtt/cluster/state.h"
#include "broker/resize/drain_state/receivers.h"
#include "codec/remoting/requests.h"
#include "store/replica.h"

#include <stdlib.h>

enum {
    FEW_MESSAGES = 1024,   /* So many may be left to copy while clients wait. */
    LATE_LISTINGS_MAX = 8, /* Then publishers count as too fast for the copy to catch up. */
    POLL_MS = 2,
    BACKUP_WAIT_MS = 10000,
    SETTLE_MAX_MS = 1000, /* Clients wait so long for the replicas and the outbox. */
    /* Both times double, which bounds the disconnects and the copies of a move that keeps failing.
     */
    FIRST_FREEZE_PAUSE_MS = 2000,
    FIRST_TARGET_TIMEOUT_MS = 10000,
    LONGEST_WAIT_MS = 600000,
};

static struct mqtt_cluster *cluster_of(struct session_move *move)
{
    return LIST_OWNER(move, struct mqtt_cluster, move);
}

static int64_t now_ms(const struct session_move *move)
{
    return tasks_mono_ms(move->task.broker->tasks);
}

static bool is_wanted(const struct mqtt_cluster *cluster)
{
    return designation_names_self(cluster) && drain_state(cluster->broker) == DRAIN_FENCED;
}

/* --- the target --- */

struct candidates {
    const struct broker *broker;
    struct slice previous, lowest, next;
};

static void consider_member(void *ctx, struct slice name)
{
    struct candidates *c = ctx;
    if (drain_state_of(c->broker, name) != DRAIN_ACTIVE) return;
    if (!c->lowest.n || slice_compare(name, c->lowest) < 0) c->lowest = name;
    if (slice_compare(name, c->previous) > 0 && (!c->next.n || slice_compare(name, c->next) < 0))
        c->next = name;
}

/* The lowest name comes first, because that group stores the publishes to ordered topics. */
static void choose_next_target(struct session_move *move)
{
    struct candidates c = {move->task.broker, slice_text(move->target ? move->target : "")};
    definitions_each_member(c.broker, consider_member, &c);
    struct slice name = c.next.n ? c.next : c.lowest;
    if (!slice_eq(name, c.previous)) move_forget_copies(move);
    if (!slice_eq(name, c.previous)) move->awaited_move = 0;
    free(move->target);
    move->target = name.n ? must_dup(name) : NULL;
    move->has_answered = false;
    move->target_timeout_ms =
        backoff_next_ms(move->target_timeout_ms, FIRST_TARGET_TIMEOUT_MS, LONGEST_WAIT_MS);
    move->progress_ms = now_ms(move);
}

/* --- failures --- */

static void serve_again(struct session_move *move)
{
    move->stage = MOVE_COPYING;
    move->awaited_move = 0;
    move->freeze_pause_ms =
        backoff_next_ms(move->freeze_pause_ms, FIRST_FREEZE_PAUSE_MS, LONGEST_WAIT_MS);
    move->next_freeze_ms = now_ms(move) + move->freeze_pause_ms;
    mqtt_host_thaw(move->task.broker);
}

static void fail(struct session_move *move, err_t e)
{
    bool was_frozen = move->stage == MOVE_SETTLING || move->stage == MOVE_EXPORTING;
    if (was_frozen) serve_again(move);
    move->has_answered = false;
    if (cluster_task_fail(&move->task, e) || was_frozen)
        log_warn("mqtt.move_waiting error=\"%s\"", move->task.error);
}

void move_continue(struct session_move *move, err_t e)
{
    if (e) {
        fail(move, err_in(e, "%s", move->target));
        return;
    }
    move->has_answered = true;
    if (move->batch_count && move->stage == MOVE_COPYING) move->progress_ms = now_ms(move);
    cluster_task_succeed(&move->task);
}

static void end_move(struct session_move *move)
{
    struct mqtt_cluster *cluster = cluster_of(move);
    mqtt_host_thaw(cluster->broker);
    move_done(cluster);
    move_init(cluster);
}

/* Returns true once the target's backup has all that was sent before the first of these calls
 * (SB15). The drain's steps repeat the call. */
static bool await_backup(struct session_move *move)
{
    struct broker *b = move->task.broker;
    struct slice target = slice_text(move->target);
    if (!move->awaited_move) {
        move->awaited_move = receivers_track(b, target);
        move->awaited_ms = now_ms(move);
    }
    if (receivers_has_move(b, target, move->awaited_move)) {
        move->awaited_move = 0;
        return true;
    }
    if (now_ms(move) - move->awaited_ms > BACKUP_WAIT_MS)
        fail(move, err_new(ERR_NOT_AVAILABLE,
                           "the backup of %s is behind; see 'skylark admin backup status'",
                           move->target));
    return false;
}

/* --- while clients are served --- */

/* The next session broker's publishes must not overtake those in this one's outbox. */
static err_t check_outbox(const struct mqtt_cluster *cluster)
{
    int64_t held;
    struct mqtt_transfer_status outbox = outbox_status(cluster, &held);
    bool is_behind = outbox.oldest_ms &&
                     tasks_wall_ms(cluster->broker->tasks) - outbox.oldest_ms > SETTLE_MAX_MS / 2;
    if (!outbox.error && !is_behind) return NULL;
    return err_new(ERR_NOT_AVAILABLE, "publishes wait for other brokers: %s",
                   outbox.error ? outbox.error : "the outbox is behind");
}

static void freeze(struct session_move *move)
{
    struct broker *b = move->task.broker;
    mqtt_host_freeze(b);
    move->stage = MOVE_SETTLING;
    move->frozen_ms = now_ms(move);
    /* The sessions have seen all producers' messages below this offset, and will see no other. */
    feed_start_at(cluster_of(move), store_replicate_position(b->store));
}

/* The pages of a queue refer to this broker's log, and are not copied. */
static err_t check_backlogs(const struct mqtt_engine *engine)
{
    enum { NAME_MAX_BYTES = 128 };
    struct slice name = mqtt_engine_find_paged(engine);
    if (!name.n) return NULL;
    struct buf shown = BUF_EMPTY;
    put_printable(&shown, utf8_cut(name, NAME_MAX_BYTES));
    for (size_t i = 0; i < shown.n; i++)
        if (shown.p[i] == '"') shown.p[i] = '\''; /* The log quotes the error. */
    err_t e = err_new(ERR_NOT_AVAILABLE,
                      "the subscriber %.*s must first receive its backlog; raise its quota, or "
                      "discard its session",
                      SLICE_ARG(shown));
    buf_done(&shown);
    return e;
}

static err_t check_host(struct mqtt_cluster *cluster)
{
    err_t e = mqtt_host_activate(cluster->broker);
    if (e) return e;
    const struct mqtt_engine *engine = mqtt_host_engine(cluster->broker);
    if (!engine || cluster->feed.until)
        return err_new(ERR_NOT_AVAILABLE, "%s", mqtt_host_unready_reason(cluster->broker));
    e = check_backlogs(engine);
    return e ? e : check_outbox(cluster);
}

static void copy_ahead(struct session_move *move)
{
    if (now_ms(move) < move->next_freeze_ms) return;
    err_t e = check_host(cluster_of(move));
    if (e) move->progress_ms = now_ms(move);
    bool is_stuck =
        !move->has_answered && now_ms(move) - move->progress_ms > move->target_timeout_ms;
    if (!move->target || is_stuck) choose_next_target(move);
    if (!e && !move->target) e = err_new(ERR_NOT_AVAILABLE, "no other broker group is active");
    if (e) {
        fail(move, e);
    } else if (!move->has_answered || move->copies.n < move->originals.n) {
        move_send_messages(move);
    } else {
        size_t count = move_list_messages(move, mqtt_host_engine(move->task.broker));
        bool is_first = count && !move->copies.n;
        if (!is_first && (count <= FEW_MESSAGES || move->late_listings > LATE_LISTINGS_MAX)) {
            if (!await_backup(move)) return;
            freeze(move);
        }
        cluster_task_wake(&move->task, 0);
    }
}

/* --- while clients wait --- */

static void settle(struct session_move *move, struct mqtt_engine *engine)
{
    struct mqtt_cluster *cluster = cluster_of(move);
    int64_t held;
    if (mqtt_host_confirmed(cluster->broker) < cluster->feed.position ||
        outbox_status(cluster, &held).backlog) {
        if (now_ms(move) - move->frozen_ms < SETTLE_MAX_MS)
            cluster_task_wake(&move->task, POLL_MS);
        else
            fail(move, err_new(ERR_NOT_AVAILABLE, "the replicas or the outbox are behind"));
    } else if (move->copies.n < move->originals.n || move_list_messages(move, engine)) {
        move_send_messages(move);
    } else {
        move->stage = MOVE_EXPORTING;
        move_begin_checkpoint(move);
        cluster_task_wake(&move->task, 0);
    }
}

static void on_decision_saved(void *ctx, err_t e)
{
    struct session_move *move = ctx;
    move->is_decision_saved = !e;
    if (e)
        fail(move, e);
    else
        cluster_task_succeed(&move->task);
}

/* From here on the target may hold the sessions, so only its refusal brings them back (SB12). */
static void save_decision(struct session_move *move)
{
    receivers_note_move(move->task.broker, slice_text(move->target));
    move->stage = MOVE_HANDING_OVER;
    move->task.is_busy = true;
    saved_append(cluster_of(move), on_decision_saved, move);
}

static void take_back(struct session_move *move, err_t e)
{
    serve_again(move);
    saved_append(cluster_of(move), NULL, NULL);
    move_forget_copies(move);
    move_continue(move, e);
}

static void on_handed_over(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct session_move *move = ctx;
    struct mqtt_cluster *cluster = cluster_of(move);
    e = cluster_reply_error(e, reply);
    if (move->stage == MOVE_HANDING_OVER && err_code(e) == ERR_MESSAGE_ILLEGAL) {
        take_back(move, e);
        return;
    }
    if (move->stage == MOVE_HANDING_OVER && !e && !cluster->is_stopped) {
        designation_move_to(cluster, move->target);
        saved_append(cluster, NULL, NULL);
    }
    move_continue(move, e);
}

static void encode_hand_over(struct session_move *move, struct buf *out)
{
    struct mqtt_cluster *cluster = cluster_of(move);
    struct mqtt_hand_over body = {
        .from = cluster->designation,
        .checkpoint = move->checkpoint,
        .sources = {inbox_positions(&cluster->inbox), cluster->inbox.sources.count},
    };
    bean_encode(&mqtt_hand_over_bean, &body, JSON_STRICT, out);
    free(body.sources.items);
}

void move_record_hand_over(struct mqtt_cluster *cluster)
{
    struct buf body = BUF_EMPTY;
    encode_hand_over(&cluster->move, &body);
    struct move_entry entry = {MOVED_SESSIONS, slice_text(cluster->move.target), buf_slice(&body)};
    err_drop(receivers_record(cluster->broker, entry), "the target has the sessions already");
    buf_done(&body);
}

static void send_hand_over(struct session_move *move)
{
    struct mqtt_cluster *cluster = cluster_of(move);
    buf_clear(&move->batch);
    encode_hand_over(move, &move->batch);
    struct rpc_request request = {.code = REQUEST_MQTT_HAND_OVER,
                                  .body = buf_slice(&move->batch),
                                  .done = on_handed_over,
                                  .ctx = move};
    move->task.is_busy = true;
    broker_ask_sibling(cluster->broker, slice_text(move->target), &request);
}

static void hand_over(struct session_move *move)
{
    if (!move->is_decision_saved)
        save_decision(move);
    else if (drain_state_of(move->task.broker, slice_text(move->target)) == DRAIN_REMOVED)
        take_back(move, err_new(ERR_NOT_AVAILABLE, "it was removed from the cluster"));
    else if (inbox_catch_up(cluster_of(move)) || !cluster_task_waits_for_disk(&move->task))
        send_hand_over(move);
}

static void step(struct cluster_task *task)
{
    struct session_move *move = LIST_OWNER(task, struct session_move, task);
    struct mqtt_engine *frozen = mqtt_host_frozen_engine(task->broker);
    if (move->stage == MOVE_HANDING_OVER)
        hand_over(move);
    else if (!is_wanted(cluster_of(move)))
        end_move(move);
    else if (move->stage == MOVE_COPYING)
        copy_ahead(move);
    else if (!frozen)
        fail(move, err_new(ERR_NOT_AVAILABLE, "%s", mqtt_host_unready_reason(task->broker)));
    else if (move->stage == MOVE_SETTLING)
        settle(move, frozen);
    else if (!move_send_checkpoint(move, frozen) && await_backup(move))
        save_decision(move);
}

void move_init(struct mqtt_cluster *cluster)
{
    cluster->move = (struct session_move){.stage = MOVE_COPYING};
    cluster_task_init(&cluster->move.task, cluster->broker, step);
}

void move_done(struct mqtt_cluster *cluster)
{
    struct session_move *move = &cluster->move;
    cluster_task_done(&move->task);
    buf_done(&move->originals);
    buf_done(&move->copies);
    buf_done(&move->batch);
    free(move->target);
}
