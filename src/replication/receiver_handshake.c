/* receiver_handshake.c: authenticates the leader, and decides where the stream is to begin. */
#include "replication/receiver_state.h"

#include "base/log.h"
#include "replication/reconcile.h"

#include <inttypes.h>

static void warn_if_not_compared(const struct receiver *r, int64_t start)
{
    if (r->overlap.end && start == r->overlap.end)
        log_warn("replication.not_compared peer=%s offset=%" PRId64
                 " text=\"this replica's last record cannot be compared with the leader's log\"",
                 r->address, start);
}

/* The first classic report both asks for an offset and acknowledges everything below it. A Java
 * master takes 0 for the start of its last file, so the whole log is requested with 1. */
static int64_t choose_classic_start(const struct receiver *r)
{
    const struct receiver_options *o = &r->options;
    if (!r->overlap.end && !o->has_first_offset) return 0;
    int64_t start = o->first_offset;
    if (r->overlap.end) {
        start = r->overlap.record_offset >= 0 ? r->overlap.record_offset : r->overlap.end;
        if (start > store_log_durable(o->store)) start = store_log_durable(o->store);
    }
    return start > 0 ? start : 1;
}

void receiver_greet(struct receiver *r, const struct addr *local)
{
    const struct receiver_options *o = &r->options;
    if (o->is_autoswitch) {
        receiver_greet_autoswitch(r);
        return;
    }
    if (!o->epochs) {
        r->reported = choose_classic_start(r);
        warn_if_not_compared(r, r->reported);
        receiver_request_log(r, r->reported);
        return;
    }
    struct epoch_frame hello = {FRAME_HELLO, .epoch = o->epoch, .id = o->id};
    challenge_make_nonce(o->secret, r->tasks, local, 0, hello.nonce);
    r->challenge = (struct challenge){o->id, {[FROM_FOLLOWER] = o->epoch}};
    memcpy(r->challenge.nonce[FROM_FOLLOWER], hello.nonce, NONCE_BYTES);
    receiver_send_frame(r, &hello);
    r->state = RECEIVER_AWAITS_CHALLENGE;
}

/* The leader always gets an answer, so that its log tells the cause too. A stranger gets zeros. */
static void answer_challenge(struct receiver *r, const struct epoch_frame *frame)
{
    const struct receiver_options *o = &r->options;
    r->challenge.epoch[FROM_LEADER] = frame->epoch;
    memcpy(r->challenge.nonce[FROM_LEADER], frame->nonce, NONCE_BYTES);
    bool is_authentic = challenge_verify(&r->challenge, o->secret, FROM_LEADER, frame->proof);
    struct epoch_frame answer = {FRAME_PROOF};
    if (is_authentic) challenge_prove(&r->challenge, o->secret, FROM_FOLLOWER, answer.proof);
    receiver_send_frame(r, &answer);
    r->state = RECEIVER_AWAITS_HANDSHAKE;
    if (!is_authentic)
        receiver_fail(r, FAULT_STRANGER,
                      err_new(ERR_REFUSED, "the peer does not know this group's secret"));
    else if (frame->epoch != o->epoch)
        receiver_fail(r, FAULT_STALE_EPOCH,
                      err_new(ERR_REFUSED,
                              "the peer leads epoch %" PRId32 ", but this replica expects %" PRId32,
                              frame->epoch, o->epoch));
}

static err_t find_truncation(struct receiver *r, const struct epoch_frame *handshake, int64_t *out)
{
    const struct receiver_options *o = &r->options;
    struct log_summary own = {
        .epochs = o->epochs,
        .first = r->overlap.end ? store_log_min(o->store) : 0,
        .end = r->overlap.end,
        .file_bytes = store_log_file_bytes(o->store),
        .last_record = r->overlap.record_offset,
        .keep_until = o->may_drop_confirmed ? 0 : store_log_confirmed(o->store),
    };
    struct log_summary leader = {&r->leader_epochs, handshake->log_first, handshake->log_end,
                                 handshake->file_bytes};
    return reconcile_logs(&own, &leader, out);
}

static void continue_or_truncate(struct receiver *r, const struct epoch_frame *handshake)
{
    int64_t truncate_at;
    err_t e = find_truncation(r, handshake, &truncate_at);
    if (e) {
        receiver_fail(r, FAULT_DIVERGED, e);
    } else if (truncate_at != NO_TRUNCATION) {
        log_often("replication.must_truncate peer=%s log_end=%" PRId64 " offset=%" PRId64,
                  r->address, r->overlap.end, truncate_at);
        receiver_end_for_truncation(r, truncate_at);
    } else {
        int64_t start = r->overlap.end ? r->overlap.end : handshake->log_first;
        if (r->overlap.record_offset >= handshake->log_first) start = r->overlap.record_offset;
        warn_if_not_compared(r, start);
        receiver_request_log(r, start);
    }
}

static void take_handshake(struct receiver *r, const struct epoch_frame *handshake)
{
    const struct receiver_options *o = &r->options;
    err_t e = handshake->epoch == o->epoch
                  ? epoch_frame_decode_epochs(handshake, &r->leader_epochs)
                  : err_new(ERR_FRAME, "the leader's handshake contradicts its challenge");
    if (e) {
        receiver_reject_frame(r, e);
        return;
    }
    r->leader_end = handshake->log_end;
    /* This happens when etcd was restored from a backup, and names a leader of the past. */
    if (epochs_last(o->epochs) > o->epoch && !o->may_drop_confirmed)
        receiver_fail(r, FAULT_STALE_EPOCH,
                      err_new(ERR_REFUSED,
                              "the peer leads epoch %" PRId32
                              ", but this replica has seen %" PRId32,
                              o->epoch, epochs_last(o->epochs)));
    else
        continue_or_truncate(r, handshake);
}

void receiver_take_handshake_frame(struct receiver *r, const struct epoch_frame *frame)
{
    if (frame->kind == FRAME_CHALLENGE && r->state == RECEIVER_AWAITS_CHALLENGE)
        answer_challenge(r, frame);
    else if (frame->kind == FRAME_HANDSHAKE && r->state == RECEIVER_AWAITS_HANDSHAKE)
        take_handshake(r, frame);
    else if (frame->kind == FRAME_REFUSAL && r->state == RECEIVER_AWAITS_HANDSHAKE)
        receiver_end(r, err_new(ERR_REFUSED, "%s does not admit replica %" PRId64, r->address,
                                r->options.id));
    else
        receiver_reject_frame(r, err_new(ERR_FRAME, "the peer sent a frame out of order"));
}
