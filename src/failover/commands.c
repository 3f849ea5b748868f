/* Carries out an operator's requests: transfer, add, remove, and the forced election. */
#include "failover/node.h"

#include "base/log.h"
#include "codec/remoting/requests.h"
#include "failover/front.h"
#include "rpc/reply.h"

#include <inttypes.h>

enum { COMMAND_MS = 2500 };

static const char *const command_names[] = {
    [COMMAND_TRANSFER] = "transfer", [COMMAND_ADD] = "add",     [COMMAND_REMOVE] = "remove",
    [COMMAND_ELECT] = "elect",       [COMMAND_RENEW] = "renew",
};

static bool elects(enum command_kind kind)
{
    return kind == COMMAND_ELECT || kind == COMMAND_RENEW;
}

static void reply_status(struct failover *node, struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct replication_status status;
    failover_status(node, &arena, &status);
    reply_bean(call, NULL, NULL, &replication_status_bean, &status);
    arena_done(&arena);
}

/* --- checks --- */

static err_t check_removal(struct failover *node, int64_t id)
{
    if (id == node->id) {
        return err_new(ERR_REFUSED,
                       "replica %" PRId64 " is the leader; run 'skylark admin replica transfer' "
                       "first",
                       id);
    }
    struct in_sync_set *set = in_sync_now(node);
    const struct peer *peer = in_sync_set_find(set, id);
    if (!peer || !in_sync_set_is_healthy(set, peer)) return NULL;
    /* The leader takes the place of the removed one in this count. */
    if (in_sync_set_count_healthy(set) >= node->min_in_sync) return NULL;
    return err_new(ERR_REFUSED,
                   "without replica %" PRId64 " the group would have fewer than "
                   "minInSyncReplicas=%d and refuse sends; start another replica first",
                   id, node->min_in_sync);
}

/* A leader that was just elected may be alive although this replica does not follow it yet. */
static bool has_new_leader(struct failover *node)
{
    const struct group_member *leader = node_leader(node);
    if (!leader || leader == node_self(node) || node->view.stale) return false;
    bool saw_election = node->detector.epoch_ms - node->started_ms > node->silence_ms;
    return saw_election && node_now(node) - node->detector.epoch_ms < node->silence_ms;
}

static err_t check_election(struct failover *node, int64_t id)
{
    if (node->id >= 0 && id != node->id) {
        return err_new(ERR_REFUSED, "this broker is replica %" PRId64 ", not replica %" PRId64,
                       node->id, id);
    }
    if (node->follower.streaming) {
        return err_new(ERR_REFUSED, "replica %" PRId64 " leads the group and is alive; %s",
                       node->view.record.leader_id,
                       node->view.stale ? "elect that one to repair the record in etcd"
                                        : "use 'skylark admin replica transfer'");
    }
    if (has_new_leader(node)) {
        return err_new(ERR_REFUSED,
                       "replica %" PRId64 " has just been elected; run 'skylark admin replica "
                       "status' to see whether the group still needs an election",
                       node->view.record.leader_id);
    }
    if (node->phase == PHASE_CLOSED) {
        return err_new(ERR_REFUSED, "the store of this replica is not open: %s",
                       status_problem(node));
    }
    if (founding_must_yield(node)) {
        return err_new(ERR_REFUSED, "etcd has another group of this name, and this replica has no "
                                    "messages; start the replicas of that group, or retry in 10 s");
    }
    return NULL;
}

static err_t begin_transfer(struct failover *node, int64_t id)
{
    err_t e = fitness_check_successor(node, id);
    return e ? e : transfer_begin(node, id, TRANSFER_FOR_OPERATOR);
}

static err_t begin(struct failover *node, enum command_kind kind, int64_t id)
{
    if (node->command.call || node->stop.stage) {
        return err_new(ERR_REFUSED, "this replica is stopping, or busy with another command");
    }
    if (!node->view.reachable) {
        return err_new(ERR_REFUSED, "%s",
                       *node->view.trouble ? node->view.trouble : "etcd has not answered yet");
    }
    if (elects(kind)) return check_election(node, id);
    if (!node->broker) return err_new(ERR_REFUSED, "this replica is not the leader");
    if (node->view.stale) return err_new(ERR_REFUSED, "%s", node->view.trouble);
    if (kind == COMMAND_TRANSFER && id < 0) return begin_transfer(node, id);
    if (!group_member_by_id(&node->view.record, id)) {
        return err_new(ERR_REFUSED,
                       "the group has no replica %" PRId64 "; a new one joins by itself when it "
                       "starts with the same brokerName and etcdEndpoints",
                       id);
    }
    if (kind == COMMAND_TRANSFER && id != node->id) return begin_transfer(node, id);
    return kind == COMMAND_REMOVE ? check_removal(node, id) : NULL;
}

static err_t decode(const struct call *call, enum command_kind *kind, int64_t *id)
{
    struct replica_command_header header;
    err_t e = header_decode(&replica_command_kind, call->frame, &header);
    if (e) return e;
    *id = header.replica_id;
    for (size_t i = 0; i < sizeof command_names / sizeof *command_names; i++) {
        if (!slice_eq(header.action, slice_text(command_names[i]))) continue;
        *kind = (enum command_kind)i;
        return NULL;
    }
    return err_new(ERR_INVALID, "the action must be transfer, add, remove, elect or renew");
}

void commands_handle(void *ctx, struct call *call)
{
    struct failover *node = ctx;
    if (call->code == REQUEST_GET_ETCD_MEMBERS) {
        etcd_members_handle(node, call);
        return;
    }
    enum command_kind kind = COMMAND_TRANSFER;
    int64_t id = -1;
    err_t e = decode(call, &kind, &id);
    if (!e) e = begin(node, kind, id);
    if (e) {
        call_fail(call, e);
        return;
    }
    char client[ADDR_TEXT_MAX];
    log_info("failover.command action=%s id=%" PRId64 " client=%s", command_names[kind], id,
             addr_format(rpc_conn_remote(call->conn), client));
    node->command = (struct command){
        .call = call,
        .kind = kind,
        .id = id,
        .epoch = node->view.has_record ? node->view.record.epoch : 0,
        .deadline_ms = node_now(node) + COMMAND_MS,
    };
    node_wake(node);
}

/* --- carrying them out --- */

bool commands_edit(struct failover *node, struct group_record *draft)
{
    const struct command *command = &node->command;
    bool edits = command->kind == COMMAND_ADD || command->kind == COMMAND_REMOVE;
    struct group_member *member = group_member_by_id(draft, command->id);
    if (!command->call || !edits || !member) return false;
    bool was_removed = member->removed;
    member->removed = command->kind == COMMAND_REMOVE;
    return member->removed != was_removed;
}

/* The new record must be newer than all that this replica or etcd has seen. */
static void force_election(struct failover *node)
{
    const struct record_view *view = &node->view;
    struct group_record draft = view->record;
    struct group_member *self = view->has_record ? membership_enter(node, &draft) : NULL;
    if (self) {
        self->removed = draft.provisional.is_set = false;
        group_restart_from(&draft, self->id);
    } else {
        founding_draft(node, &draft);
    }
    founding_describe(node, &draft);
    const int32_t epochs[] = {view->record.epoch, view->stale_epoch, epochs_last(&node->epochs)};
    for (size_t i = 0; i < sizeof epochs / sizeof *epochs; i++) {
        if (draft.epoch < epochs[i]) draft.epoch = epochs[i];
    }
    draft.unclean_epoch = ++draft.epoch;
    if (draft.version < view->stale_version) draft.version = view->stale_version;
    record_view_swap(node, &draft);
}

static bool has_taken_effect(struct failover *node)
{
    const struct command *command = &node->command;
    const struct group_member *leader = node_leader(node);
    if (!leader || node->view.stale) return false;
    if (command->kind == COMMAND_RENEW && node->view.record.epoch == command->epoch) return false;
    if (elects(command->kind)) return leader == node_self(node);
    if (command->kind == COMMAND_TRANSFER) {
        return command->id < 0 ? leader->id != node->id : leader->id == command->id;
    }
    const struct group_member *member = group_member_by_id(&node->view.record, command->id);
    return command->kind == COMMAND_REMOVE ? !member || member->removed
                                           : member && !member->removed;
}

static void fail_command(struct failover *node, const char *why)
{
    struct call *call = node->command.call;
    node->command.call = NULL;
    call_fail(call, err_new(ERR_REFUSED,
                            "the %s did not complete: %s; 'skylark admin replica status' shows "
                            "whether it has taken effect since",
                            command_names[node->command.kind], why));
}

/* The operator gave up the in-sync replicas without knowing that one of them has returned. */
static bool is_overtaken(const struct failover *node)
{
    const struct record_view *view = &node->view;
    return view->has_record && !view->stale && view->record.epoch != node->command.epoch;
}

void commands_step(struct failover *node)
{
    struct command *command = &node->command;
    struct call *call = command->call;
    if (!call) return;
    if (has_taken_effect(node)) {
        command->call = NULL;
        reply_status(node, call);
    } else if (node_now(node) >= command->deadline_ms) {
        fail_command(node, "etcd did not answer in time");
    } else if (elects(command->kind)) {
        if (is_overtaken(node))
            fail_command(node, "another replica was elected meanwhile");
        else if (node->store && record_view_is_idle(node) && !founding_must_yield(node))
            force_election(node);
    } else if (!node->broker || node->view.record.epoch != command->epoch) {
        fail_command(node, "another replica was elected meanwhile");
    } else if (command->kind == COMMAND_TRANSFER && node->leader.transfer.stage == TRANSFER_NONE) {
        fail_command(node, "the replica or etcd failed meanwhile");
    }
}

/* --- requests to a replica that has no broker --- */

static bool is_election(const struct call *call)
{
    return call->code == REQUEST_REPLICA_COMMAND &&
           (slice_eq(frame_get(call->frame, SLICE("action")), SLICE("elect")) ||
            slice_eq(frame_get(call->frame, SLICE("action")), SLICE("renew")));
}

/* Changes of the group's keys go to the leader like any other request. */
static bool is_about_own_config(const struct failover *node, const struct call *call)
{
    if (call->frame->flag & FRAME_FLAG_FORWARDED) return false;
    return call->code == REQUEST_GET_BROKER_CONFIG ||
           (call->code == REQUEST_UPDATE_BROKER_CONFIG &&
            broker_config_has_own_key(&node->options, call->body));
}

static void answer_config(struct failover *node, struct call *call)
{
    if (call->code == REQUEST_GET_BROKER_CONFIG) {
        broker_reply_config(node->cfg, call);
    } else if (node->phase == PHASE_FOLLOWING) {
        state_mirror_update_config(node->mirror, call);
        if (node->registration) follower_registration_configured(node->registration);
    } else {
        call_fail(call, err_new(ERR_NOT_AVAILABLE, "this replica is changing its role; retry"));
    }
}

bool commands_take(void *ctx, struct call *call)
{
    struct failover *node = ctx;
    if (is_about_own_config(node, call)) {
        if (replica_front_admit(node->front, call)) answer_config(node, call);
        return true;
    }
    bool is_command = is_election(call) || call->code == REQUEST_GET_ETCD_MEMBERS;
    bool is_about_host =
        call->code == REQUEST_GET_HOST_FACTS && !(call->frame->flag & FRAME_FLAG_FORWARDED);
    if (!replication_is_query(call->code) && !is_command && !is_about_host) return false;
    if (!replica_front_admit(node->front, call)) return true;
    if (is_command) {
        commands_handle(node, call);
    } else if (is_about_host) {
        follower_reply_host_facts(&node->options, call);
    } else {
        struct arena arena = ARENA_EMPTY;
        struct replication_status status;
        failover_status(node, &arena, &status);
        replication_answer(node->cfg, &status, call);
        arena_done(&arena);
    }
    return true;
}

void commands_done(struct failover *node)
{
    if (node->command.call) fail_command(node, "the replica has stopped");
}
