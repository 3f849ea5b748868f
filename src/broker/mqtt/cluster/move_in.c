/* move_in.c: MQTT_COPY and MQTT_HAND_OVER, by which this broker becomes the session broker.
 *
 * Copies mean nothing until a hand-over names them, so an abandoned move needs no cleaning up.
 *
 * The log keeps the copies for 60 s after the last one, unless the disk is short of space. With the
 * backup on, it then keeps them until the source is removed, or answers GET_BACKUP_STATUS without
 * `replaying`. Copies that a leader finds at its start stay even on a full disk, until the source
 * sends more.
 */
#include "broker/resize/drain_state/drain_state.h"
#include "broker/cluster_client.h"
#include "broker/handlers.h"
#include "broker/mqtt/cluster/state.h"
#include "broker/resize/drain_state/receivers.h"
#include "codec/body/body_backup.h"
#include "codec/remoting/requests.h"

#include <stdlib.h>

static err_t check_vacant(const struct broker *b, const struct mqtt_cluster *cluster)
{
    if (mqtt_host_is_active(b) || designation_names_self(cluster) || cluster->feed.until)
        return err_new(ERR_NOT_AVAILABLE, "this broker holds MQTT sessions already");
    return mqtt_host_check_limits(b);
}

/* --- the hold on the copies --- */

/* The source waits for this group's backup, and a tier must not free the copies meanwhile. */
void move_hold_copies(struct mqtt_cluster *cluster, int64_t log_offset)
{
    enum { HOLD_MS = 60000 };
    if (!cluster->copies_until_ms) cluster->copies_from = log_offset;
    cluster->copies_until_ms = tasks_mono_ms(cluster->broker->tasks) + HOLD_MS;
}

static bool is_hold_due(const struct mqtt_cluster *cluster)
{
    return !cluster->is_stopped && cluster->copies_until_ms &&
           (designation_names_self(cluster) ||
            tasks_mono_ms(cluster->broker->tasks) >= cluster->copies_until_ms);
}

static void end_hold(struct mqtt_cluster *cluster)
{
    cluster->copies_from = cluster->copies_until_ms = 0;
    if (cluster->designation.generation) saved_mark(cluster);
}

static void on_source_status(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct mqtt_cluster *cluster = ctx;
    struct arena arena = ARENA_EMPTY;
    struct backup_report report = {0};
    cluster->is_asking_source = false;
    if (!e) e = receivers_read_report(reply->frame, &arena, &report);
    if (!e && !report.is_replaying && is_hold_due(cluster)) end_hold(cluster);
    err_drop(e, "the next tick asks again");
    arena_done(&arena);
}

/* After a restore, a source that is down or replays its journal may yet hand them over (SB15). */
void move_release_copies(struct mqtt_cluster *cluster)
{
    struct slice source = cluster->designation.broker;
    if (!is_hold_due(cluster) || cluster->is_asking_source) return;
    if (!source.n || !receivers_can_track(cluster->broker, source)) {
        end_hold(cluster);
        return;
    }
    struct rpc_request request = {
        .code = REQUEST_GET_BACKUP_STATUS, .done = on_source_status, .ctx = cluster};
    cluster->is_asking_source = true;
    broker_ask_sibling(cluster->broker, source, &request);
}

/* --- MQTT_COPY --- */

/* One request, until the store has answered all its appends. */
struct copying {
    struct call *call;
    struct buf places;
    size_t pending;
    err_t error;
};

static void on_copy_stored(void *ctx, err_t e)
{
    struct copying *copying = ctx;
    if (copying->error)
        err_drop(e, "only the first error is reported");
    else
        copying->error = e;
    if (--copying->pending) return;
    if (copying->error)
        call_fail(copying->call, copying->error);
    else
        call_reply(copying->call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&copying->places));
    buf_done(&copying->places);
    free(copying);
}

static err_t append_copies(struct broker *b, struct copying *copying, struct slice rest)
{
    struct mqtt_cluster *cluster = feature_mqtt_cluster(b);
    for (struct mqtt_copy copy; mqtt_copy_next(&rest, &copy);) {
        struct appended appended;
        err_t e = mqtt_host_append_copy(b, &copy, on_copy_stored, copying, &appended);
        if (e) return e;
        copying->pending++;
        bool is_first = !cluster->copies_until_ms;
        move_hold_copies(cluster, appended.log_offset);
        cluster->are_copies_inherited = false;
        if (is_first && cluster->designation.generation) saved_append(cluster, NULL, NULL);
        buf_put_be64(&copying->places, (uint64_t)appended.log_offset);
        buf_put_be64(&copying->places, (uint64_t)appended.queue_offset);
    }
    return NULL;
}

void handle_mqtt_copy(struct broker *b, struct call *call)
{
    struct copying *copying = must_alloc(sizeof *copying);
    *copying = (struct copying){.call = call, .pending = 1};
    err_t e = mqtt_copies_check(call->body);
    if (!e) e = designation_check_ready(b);
    if (!e) e = check_vacant(b, feature_mqtt_cluster(b));
    if (!e && drain_state(b) != DRAIN_ACTIVE)
        e = err_new(ERR_NOT_AVAILABLE, "this broker group is being drained too");
    on_copy_stored(copying, e ? e : append_copies(b, copying, call->body));
}

/* --- MQTT_HAND_OVER --- */

struct takeover {
    struct mqtt_cluster *cluster;
    struct call *call;
    struct arena arena;
    struct mqtt_hand_over request;
};

static void answer(void *ctx, err_t e)
{
    struct takeover *takeover = ctx;
    if (e)
        call_fail(takeover->call, e);
    else
        call_reply_ok(takeover->call);
    arena_done(&takeover->arena);
    free(takeover);
}

/* The state record completes the takeover. A start that finds only the marker voids it. */
static void on_marked(void *ctx, err_t e)
{
    struct takeover *takeover = ctx;
    struct mqtt_cluster *cluster = takeover->cluster;
    struct broker *b = cluster->broker;
    const struct mqtt_hand_over *request = &takeover->request;
    if (!e &&
        (cluster->is_stopped || !mqtt_designation_equals(&cluster->designation, &request->from)))
        e = err_new(ERR_NOT_AVAILABLE, "the broker is stopping, or the session broker has changed");
    if (e) {
        feed_end_at(cluster, 0);
        answer(takeover, e);
        return;
    }
    for (size_t i = 0; i < request->sources.count; i++)
        inbox_note_position(&cluster->inbox, &request->sources.items[i]);
    designation_move_to(cluster, b->cfg->broker.name);
    saved_append(cluster, answer, takeover);
    mqtt_host_activate_moved(b);
}

static err_t append_marker(struct takeover *takeover)
{
    struct mqtt_cluster *cluster = takeover->cluster;
    struct broker *b = cluster->broker;
    const struct mqtt_hand_over *request = &takeover->request;
    struct appended marker;
    err_t e = check_vacant(b, cluster);
    if (e) return e;
    if (request->checkpoint.first_log_offset < store_log_min(b->store) ||
        request->checkpoint.log_offset > store_log_max(b->store) - request->checkpoint.state_bytes)
        return err_new(ERR_MESSAGE_ILLEGAL, "the commit log no longer has the copied sessions");
    if (!mqtt_designation_equals(&cluster->designation, &request->from)) {
        designation_change(cluster, &request->from);
        saved_append(cluster, NULL, NULL);
    }
    store_use_reserve(b->store, true); /* The hold on the copies may be what fills the disk. */
    e = mqtt_host_mark_moved(b, &request->checkpoint, on_marked, takeover, &marker);
    store_use_reserve(b->store, false);
    if (!e) feed_end_at(cluster, marker.log_offset);
    return e;
}

void handle_mqtt_hand_over(struct broker *b, struct call *call)
{
    struct mqtt_cluster *cluster = feature_mqtt_cluster(b);
    err_t e = designation_check_ready(b);
    /* Copies from an earlier time as the session broker must not overwrite the new positions. */
    if (!e && !inbox_catch_up(cluster) && disk_again(b, call)) return;
    struct takeover *takeover = must_alloc(sizeof *takeover);
    *takeover = (struct takeover){.cluster = cluster, .call = call, .arena = ARENA_EMPTY};
    struct slice body = arena_copy(&takeover->arena, call->body);
    if (!e) e = mqtt_hand_over_decode(body, &takeover->arena, &takeover->request);
    bool is_repeated = !e && cluster->designation.generation > takeover->request.from.generation;
    if (!e && !is_repeated) e = append_marker(takeover);
    if (e || is_repeated) answer(takeover, e);
}
