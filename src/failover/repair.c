#include "failover/repair.h"

#include "base/log.h"
#include "failover/node.h"
#include "replication/receiver.h"
#include "replication/sender.h"
#include "store/replica.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    WINDOW_MS = 100,
    REQUESTS_PER_WINDOW = 16, /* With 64 KiB in each answer, about 10 MB/s. */
    SWEEP_PAUSE_MS = 200,
    FAILURE_PAUSE_MS = 1000,
    ANSWER_MS = 3000,
    ABSENT_WAIT_MS = 600000, /* for a replica outside the in-sync set */
    REMINDER_MS = 60000,     /* between log lines, handovers, and a follower's retries */
    LEADER_SOURCE = 0,       /* as in struct log_copy */
    NO_SOURCE = -1,
    BACKUP_SOURCE = -2,
};

enum repair_stage {
    REPAIR_IDLE,
    REPAIR_READY,
    REPAIR_ASKING,
    REPAIR_READING_BACKUP,
    REPAIR_WRITING
};

struct repair {
    enum repair_stage stage;
    struct store_damage damage;
    int64_t source_id;  /* The replica that was asked last for this record. */
    int64_t awaited_id; /* A replica that may still supply it, or NO_SOURCE. */
    struct buf bytes;   /* What the source has sent so far. */
    int64_t deadline_ms;

    int32_t budget; /* Requests left in this window. */
    int64_t window_ms;
    int64_t sweep_ms; /* No record is begun before. */
    enum node_phase phase;
    uint64_t sources_mark;
    int64_t retry_ms, warn_ms, handover_ms; /* Each does not happen before. */
    bool wants_handover;
    bool sweep_has_records; /* This sweep has found something to fetch. */
    bool is_settled;        /* The last whole sweep of this phase found nothing. */
    bool start_failed;      /* Outlives the store, until this replica leads. */
};

void repair_free(struct failover *node)
{
    if (node->repair) buf_done(&node->repair->bytes);
    free(node->repair);
    node->repair = NULL;
}

void repair_begin(struct failover *node)
{
    bool start_failed = node->repair && node->repair->start_failed;
    repair_free(node);
    node->repair = must_zero(sizeof *node->repair);
    node->repair->start_failed = start_failed;
    store_enable_repair(node->store);
}

void repair_note_failed_start(struct failover *node)
{
    node->repair->start_failed = true;
}

bool repair_delays_promotion(const struct failover *node)
{
    const struct repair *repair = node->repair;
    return repair->start_failed && !(repair->phase == PHASE_PROMOTING && repair->is_settled);
}

/* --- choosing a source --- */

/* A promotion that can do without the record waits only for the in-sync set, because the whole
 * group waits with it. That costs little if the set is too small to acknowledge sends anyway. */
static bool is_worth_waiting_for(struct failover *node, const struct peer *peer)
{
    const struct store_damage *damage = &node->repair->damage;
    const struct group_member *member = group_member_by_id(&node->view.record, peer->id);
    if (!damage->is_certain || !member || member->removed) return false;
    int64_t since_ms = peer->changed_ms < damage->since_ms ? peer->changed_ms : damage->since_ms;
    bool may_wait = node->phase == PHASE_LEADING || node->repair->start_failed ||
                    node->leader.set.size < node->min_in_sync;
    return peer->recorded || (may_wait && node_now(node) - since_ms < ABSENT_WAIT_MS);
}

/* A follower that has reported an offset holds the leader's bytes below it (invariant RS4). */
static bool choose_follower(struct failover *node)
{
    struct repair *repair = node->repair;
    for (size_t i = 0; i < node->leader.set.count; i++) {
        const struct peer *peer = &node->leader.set.peers[i]; /* in the order of their ids */
        if (peer->id <= repair->source_id) continue;
        repair->source_id = peer->id;
        if (peer->offset > repair->damage.log_offset) return true;
        if (peer->offset < 0 && is_worth_waiting_for(node, peer)) repair->awaited_id = peer->id;
    }
    return false;
}

static bool choose_source(struct failover *node)
{
    if (node->leader.sender) return choose_follower(node);
    bool is_first = node->repair->source_id == NO_SOURCE;
    node->repair->source_id = LEADER_SOURCE;
    return is_first;
}

static void leave_source(struct repair *repair, bool may_supply_later)
{
    if (may_supply_later) repair->awaited_id = repair->source_id;
    buf_done(&repair->bytes);
    repair->stage = REPAIR_READY;
}

static void ask_source(struct failover *node)
{
    struct repair *repair = node->repair;
    int64_t record = repair->damage.log_offset;
    int64_t from = record + (int64_t)repair->bytes.n;
    struct receiver *receiver = node->follower.receiver;
    bool is_sent = node->leader.sender
                       ? sender_request_copy(node->leader.sender, repair->source_id, record, from)
                       : receiver && receiver_request_copy(receiver, record, from);
    repair->stage = REPAIR_ASKING;
    repair->deadline_ms = node_now(node) + ANSWER_MS;
    if (!is_sent) leave_source(repair, true);
}

/* --- one record --- */

static void warn_of_waiting(struct failover *node)
{
    struct repair *repair = node->repair;
    if (!node->leader.sender || !repair->damage.is_certain || node_now(node) < repair->warn_ms ||
        node_now(node) - repair->damage.since_ms < ANSWER_MS)
        return;
    repair->warn_ms = node_now(node) + REMINDER_MS;
    log_error("failover.repair_waiting log_offset=%" PRId64 " replica=%" PRId64 " text=\"consumers "
              "wait at a corrupt record that this replica may have; start the replica, or remove "
              "it to let them skip the record\"",
              repair->damage.log_offset, repair->awaited_id);
}

/* No source is left. */
static void conclude(struct failover *node)
{
    struct repair *repair = node->repair;
    repair->stage = REPAIR_IDLE;
    if (repair->awaited_id == BACKUP_SOURCE) return; /* The backup has warned. */
    if (repair->awaited_id != NO_SOURCE) {
        warn_of_waiting(node);
    } else if (store_give_up_repair(node->store, &repair->damage)) {
        node->unrepaired_records++;
        log_error("failover.no_intact_copy log_offset=%" PRId64 " text=\"no replica or backup has "
                  "supplied the corrupt record, so consumers skip it; check the disks\"",
                  repair->damage.log_offset);
    }
}

static bool begin_record(struct failover *node)
{
    struct repair *repair = node->repair;
    if (node_now(node) < repair->sweep_ms) return false;
    if (!store_next_damage(node->store, &repair->damage)) {
        repair->sweep_ms = node_now(node) + SWEEP_PAUSE_MS;
        repair->is_settled = !repair->sweep_has_records;
        repair->sweep_has_records = false;
        return false;
    }
    repair->sweep_has_records = true;
    repair->source_id = repair->awaited_id = NO_SOURCE;
    repair->stage = REPAIR_READY;
    return true;
}

static void on_written(void *ctx, err_t e, int64_t records);

/* The backup is the last source. Only a leader has it. */
static void read_backup(struct failover *node)
{
    struct repair *repair = node->repair;
    struct buf bytes = BUF_EMPTY;
    enum store_copy result =
        node->broker ? broker_read_backup(node->broker, &repair->damage, &bytes) : STORE_COPY_NONE;
    repair->source_id = BACKUP_SOURCE;
    if (result == STORE_COPY_LATER) {
        repair->stage = REPAIR_READING_BACKUP;
    } else if (result == STORE_COPY_FOUND) {
        repair->stage = REPAIR_WRITING;
        store_repair(node->store, repair->damage.log_offset, buf_slice(&bytes), on_written, node);
    } else {
        if (result == STORE_COPY_ABSENT && repair->awaited_id == NO_SOURCE)
            repair->awaited_id = BACKUP_SOURCE;
        conclude(node);
    }
    buf_done(&bytes);
}

static void advance(struct failover *node)
{
    struct repair *repair = node->repair;
    while (repair->budget > 0 && repair->stage <= REPAIR_READY) {
        if (repair->stage == REPAIR_IDLE && !begin_record(node)) return;
        repair->budget--;
        if (repair->source_id == BACKUP_SOURCE) {
            conclude(node);
        } else if (repair->bytes.n || choose_source(node)) {
            ask_source(node);
        } else {
            read_backup(node);
        }
    }
}

/* A leader's consumers keep waiting, because its successor has the record. A follower must not stop
 * making its log visible. */
static void handle_write_failure(struct failover *node, err_t e)
{
    struct repair *repair = node->repair;
    log_error("failover.repair_failed why=\"%s\" text=\"check the disk\"", err_text(e));
    repair->sweep_ms = node_now(node) + FAILURE_PAUSE_MS;
    repair->wants_handover = node->phase == PHASE_LEADING;
    if (!repair->wants_handover) store_give_up_repair(node->store, &repair->damage);
}

static void on_written(void *ctx, err_t e, int64_t records)
{
    struct failover *node = ctx;
    node->repair->stage = REPAIR_IDLE;
    if (!e) {
        node->repaired_records += records;
    } else if (err_code(e) == ERR_CORRUPT || err_code(e) == ERR_NOT_FOUND) {
        leave_source(node->repair, false);
    } else {
        handle_write_failure(node, e);
    }
    err_free(e);
    advance(node);
}

void repair_take_copy(void *ctx, const struct log_copy *copy)
{
    struct failover *node = ctx;
    struct repair *repair = node->repair;
    int64_t record = repair->damage.log_offset;
    if (repair->stage != REPAIR_ASKING || copy->replica_id != repair->source_id ||
        copy->log_offset != record + (int64_t)repair->bytes.n)
        return;
    buf_put_slice(&repair->bytes, copy->bytes);
    struct slice bytes = buf_slice(&repair->bytes);
    size_t size = copy->bytes.n ? store_check_copy(node->store, record, bytes) : 0;
    if (!size) {
        leave_source(repair, copy->is_busy);
    } else if (size > bytes.n) {
        repair->stage = REPAIR_READY;
    } else {
        repair->stage = REPAIR_WRITING;
        store_repair(node->store, record, bytes, on_written, node);
        buf_done(&repair->bytes);
    }
    advance(node);
}

/* --- the step --- */

/* Returns a number that rises when another stream is ready. */
static uint64_t mark_sources(struct failover *node)
{
    if (!node->leader.sender) return node->follower.streaming;
    uint64_t mark = 0;
    const struct replica_link *link;
    for (size_t at = 0; (link = sender_next(node->leader.sender, &at));)
        mark += link->offset >= 0 ? link->serial : 0;
    return mark;
}

/* A follower does not learn when its leader has got a record back, so it asks now and then. */
static void watch_sources(struct failover *node)
{
    struct repair *repair = node->repair;
    uint64_t mark = mark_sources(node);
    bool is_due = node->follower.streaming && node_now(node) >= repair->retry_ms;
    if (is_due || mark > repair->sources_mark || node->phase != repair->phase) {
        store_retry_repairs(node->store);
        repair->retry_ms = node_now(node) + REMINDER_MS;
    }
    if (node->phase != repair->phase) {
        buf_done(&repair->bytes);
        repair->stage = REPAIR_IDLE;
        repair->is_settled = false;
        repair->sweep_has_records = true; /* The sweep under way may have passed some. */
        repair->start_failed &= node->phase != PHASE_LEADING;
    }
    repair->sources_mark = mark;
    repair->phase = node->phase;
}

static void hand_over(struct failover *node)
{
    struct repair *repair = node->repair;
    repair->wants_handover = false;
    if (!node->broker || node->leader.transfer.stage != TRANSFER_NONE || node->stop.stage ||
        node_now(node) < repair->handover_ms)
        return;
    repair->handover_ms = node_now(node) + REMINDER_MS;
    err_drop(transfer_begin(node, -1, TRANSFER_FOR_FAULT), "the repair is tried again");
}

void repair_step(struct failover *node)
{
    struct repair *repair = node->repair;
    if (!node->store || repair->stage == REPAIR_WRITING) return;
    watch_sources(node);
    if (repair->wants_handover) hand_over(node);
    if (repair->stage == REPAIR_READING_BACKUP) read_backup(node);
    if (repair->stage == REPAIR_ASKING && node_now(node) >= repair->deadline_ms)
        leave_source(repair, true);
    if (node_now(node) >= repair->window_ms) {
        repair->window_ms = node_now(node) + WINDOW_MS;
        repair->budget = REQUESTS_PER_WINDOW;
    }
    advance(node);
}
