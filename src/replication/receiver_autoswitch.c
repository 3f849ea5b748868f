/* receiver_autoswitch.c: a slave's side of the AutoSwitch stream, from the handshake on. */
#include "replication/receiver_state.h"

#include "base/log.h"
#include "replication/autoswitch_frame.h"
#include "replication/reconcile.h"

#include <inttypes.h>

void receiver_greet_autoswitch(struct receiver *r)
{
    struct autoswitch_frame hello = {{FRAME_HELLO, .id = r->options.id},
                                     .is_learner = r->options.is_learner};
    autoswitch_frame_encode_header(&hello, conn_out(r->conn));
    conn_sent(r->conn);
    r->state = RECEIVER_AWAITS_HANDSHAKE;
}

static bool has_entry(const struct epoch_list *list, struct epoch_entry entry)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i].epoch == entry.epoch) return list->items[i].start == entry.start;
    }
    return false;
}

static bool shares_an_epoch(const struct receiver *r)
{
    const struct epoch_list *own = r->options.epochs;
    for (size_t i = epochs_count_upto(own, r->overlap.end); i-- > 0;) {
        if (has_entry(&r->leader_epochs, own->items[i])) return true;
    }
    return false;
}

/* A Java master does not record an epoch that begins where the one before it began, and writes
 * under the older number. What this replica has under that number may then be another master's. */
void receiver_diverge_autoswitch(struct receiver *r, err_t e)
{
    struct epoch_entry last = r->leader_epochs.items[r->leader_epochs.count - 1];
    if (last.epoch < r->options.epoch && last.start < r->overlap.end &&
        has_entry(r->options.epochs, last)) {
        err_drop(e, "the truncation removes the difference");
        receiver_end_for_truncation(r, last.start);
    } else {
        receiver_fail(r, FAULT_DIVERGED, e);
    }
}

/* The first report both asks for an offset and acknowledges everything below it. A Java master
 * cannot send what precedes its first epoch, and takes 0 for its first file. */
static int64_t choose_start(const struct receiver *r, int64_t master_first)
{
    int64_t start = r->overlap.record_offset, durable = store_log_durable(r->options.store);
    if (!r->overlap.end) return 0;
    if (start < master_first || start < r->leader_epochs.items[0].start) {
        start = r->overlap.end;
        log_often("replication.not_compared peer=%s offset=%" PRId64
                  " text=\"this replica's last record cannot be compared with the leader's log\"",
                  r->address, start);
    }
    return start < durable ? start : durable;
}

/* A Java master may confirm what only it has, so the elected master's log wins over confirmed
 * records too, as long as the two logs have a common history. */
static void continue_or_truncate(struct receiver *r, int64_t master_end)
{
    const struct receiver_options *o = &r->options;
    struct log_summary own = {
        .epochs = o->epochs,
        .first = r->overlap.end ? store_log_min(o->store) : 0,
        .end = r->overlap.end,
        .file_bytes = store_log_file_bytes(o->store),
        .last_record = r->overlap.record_offset,
        .keep_until = shares_an_epoch(r) ? 0 : store_log_confirmed(o->store),
    };
    struct log_summary master = {&r->leader_epochs, o->first_offset, master_end, own.file_bytes};
    int64_t truncate_at;
    err_t e = reconcile_logs(&own, &master, &truncate_at);
    if (e) {
        receiver_diverge_autoswitch(r, e);
    } else if (truncate_at != NO_TRUNCATION) {
        receiver_end_for_truncation(r, truncate_at);
    } else {
        r->reported = choose_start(r, master.first);
        receiver_request_log(r, r->reported);
    }
}

static void take_handshake(struct receiver *r, const struct epoch_frame *handshake)
{
    const struct receiver_options *o = &r->options;
    err_t e = epoch_frame_decode_epochs(handshake, &r->leader_epochs);
    r->leader_end = handshake->log_end;
    if (e) {
        receiver_reject_frame(r, e);
    } else if (epochs_last(o->epochs) > o->epoch && epochs_last(o->epochs) > handshake->epoch) {
        receiver_fail(r, FAULT_STALE_EPOCH,
                      err_new(ERR_REFUSED,
                              "the controller names the master of epoch %" PRId32
                              ", but this replica has seen epoch %" PRId32,
                              o->epoch, epochs_last(o->epochs)));
    } else {
        continue_or_truncate(r, handshake->log_end);
    }
}

static void take_transfer(struct receiver *r, struct epoch_frame *frame)
{
    bool is_comparing = r->state == RECEIVER_COMPARING;
    if (frame->epoch > epochs_last(is_comparing ? &r->leader_epochs : r->options.epochs)) {
        receiver_end(r, err_new(ERR_CLOSED, "%s has begun a new epoch", r->address));
        return;
    }
    if (frame->offset < 0) frame->offset = 0;
    if (is_comparing && !r->overlap.end) r->position = frame->offset;
    frame->log_end = frame->confirmed > r->leader_end ? frame->confirmed : r->leader_end;
    receiver_take_transfer(r, frame);
}

void receiver_take_autoswitch_frame(void *ctx, uint8_t *p, size_t n)
{
    (void)n;
    struct receiver *r = ctx;
    struct autoswitch_frame in;
    err_t e = autoswitch_frame_decode(FROM_LEADER, p, &in);
    if (e)
        receiver_reject_frame(r, e);
    else if (in.frame.kind == FRAME_HANDSHAKE && r->state == RECEIVER_AWAITS_HANDSHAKE)
        take_handshake(r, &in.frame);
    else if (in.frame.kind == FRAME_TRANSFER && r->state >= RECEIVER_COMPARING)
        take_transfer(r, &in.frame);
    else
        receiver_reject_frame(r, err_new(ERR_FRAME, "the peer sent a frame out of order"));
}
