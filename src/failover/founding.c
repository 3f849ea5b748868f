/* Founds a group, and keeps empty replicas from taking the name of one that etcd has lost (F15).
 *
 * If an empty store does found a group, and a store of another group sets `claim` for that name,
 * the new group gives the name up, unless it has messages.
 */
#include "failover/node.h"

#include "base/log.h"
#include "meta/names.h"
#include "store/copies.h"
#include "store/replica.h"

#define LOST_PREFIX "{\"lost\":"

enum {
    EMPTY_FOUNDER_WAIT_MS = 500, /* Of replicas that start together, one with data should found. */
    ANSWER_WAIT_MS = 10000,      /* The other group may have no replica left. */
    CLAIMABLE_MS = 3600 * 1000,
};

static void note_topic(void *has_messages, struct slice topic)
{
    *(bool *)has_messages |= !slice_eq(topic, SLICE(STATE_TOPIC));
}

static bool has_messages(struct failover *node)
{
    bool found = false;
    store_each_topic(node->store, note_topic, &found);
    return found;
}

/* --- a new record --- */

void founding_describe(struct failover *node, struct group_record *draft)
{
    draft->is_managed = cluster_source_is_managed(node);
    /* etcd may also have lost a second group of this name, whose unused stores then join. */
    if (!draft->claim && node->view.stale) draft->claim = CLAIM_REFUSED;
    if (node->view.has_rival)
        memcpy(draft->replaces, node->view.rival.group_id, sizeof draft->replaces);
}

void founding_draft(struct failover *node, struct group_record *draft)
{
    *draft = (struct group_record){.next_id = 1, .leader_id = 1};
    memcpy(draft->group_id, node->identity.group_id, sizeof draft->group_id);
    if (!*draft->group_id) {
        node_random_token(node, draft->group_id);
        bool is_successor = retirement_is_mark(buf_slice(&node->view.value));
        if (!store_log_max(node->store) && !is_successor) draft->claim = CLAIM_POSSIBLE;
    }
    node_random_token(node, draft->secret);
    draft->is_copy = node->copy_check || (node->store && store_is_copy(node->store));
    struct group_member *self = membership_enter(node, draft);
    if (self) self->in_sync = true;
}

void founding_begin(struct failover *node)
{
    bool is_empty = !store_log_max(node->store);
    if (is_empty && node_now(node) - node->started_ms < EMPTY_FOUNDER_WAIT_MS) return;
    if (is_empty && !cluster_source_found(node)) return;
    struct group_record draft;
    founding_draft(node, &draft);
    founding_describe(node, &draft);
    draft.epoch = epochs_last(&node->epochs) + 1;
    if (*node->identity.group_id) draft.provisional = candidate_position(node);
    record_view_swap(node, &draft);
}

/* --- a lost record --- */

bool founding_is_lost_mark(struct slice value)
{
    return slice_starts(value, SLICE(LOST_PREFIX));
}

static void mark_as_lost(struct failover *node)
{
    struct buf mark = BUF_EMPTY;
    buf_printf(&mark, LOST_PREFIX "\"%s\"%s}", node_group_id(node),
               cluster_source_is_managed(node) ? "," GROUP_MANAGED_JSON : "");
    record_view_swap_value(node, buf_slice(&mark));
    buf_done(&mark);
}

/* --- two groups of one name --- */

static void stop_replicating(struct failover *node)
{
    if (node->phase == PHASE_PROMOTING || node->phase == PHASE_LEADING)
        err_drop(leader_end(node), "the store recovers when it is reopened");
    follower_disconnect(node);
}

static void start_over(struct failover *node)
{
    log_warn("failover.group_dissolved key=\"%s\" text=\"two groups had this name; this one has no "
             "messages, so its replicas join the other\"",
             node->view.key);
    stop_replicating(node);
    if (node->store) err_drop(local_store_close(node), "the store is emptied");
    node->truncate_to = 0;
    node->is_starting_over = true;
}

static void swap_claim(struct failover *node, const struct group_record *record,
                       enum group_claim claim)
{
    struct group_record draft = *record;
    draft.claim = claim;
    record_view_swap(node, &draft);
}

/* The leader steps down first, so that no message is confirmed after it has looked. */
static void answer_claim(struct failover *node)
{
    const struct group_record *record = &node->view.record;
    if (node->phase != PHASE_LEADING || record->epoch != node->role.epoch) return;
    if (record->claim == CLAIM_MADE) {
        if (store_log_visible(node->store) < node->leader.set.confirmed) return;
        bool refuses = has_messages(node);
        if (!refuses) stop_replicating(node);
        swap_claim(node, record, refuses ? CLAIM_REFUSED : CLAIM_GRANTED);
    } else if (record->claim && node_now(node) - node->leader.set.elected_ms > CLAIMABLE_MS) {
        swap_claim(node, record, CLAIM_NONE);
    }
}

bool founding_is_replaced(const struct failover *node)
{
    const struct record_view *view = &node->view;
    return view->has_rival && *view->rival.replaces &&
           !strcmp(view->rival.replaces, node_group_id(node));
}

/* After a crash, the log may have acknowledged messages that are not visible yet. */
static bool is_surely_unused(struct failover *node)
{
    int64_t visible = store_log_visible(node->store);
    return !has_messages(node) && (!visible || visible == store_log_max(node->store));
}

bool founding_must_yield(struct failover *node)
{
    const struct record_view *view = &node->view;
    bool is_open = view->rival.claim != CLAIM_NONE && view->rival.claim != CLAIM_GRANTED;
    return view->has_rival && is_open && node_now(node) - view->rival_ms < ANSWER_WAIT_MS &&
           is_surely_unused(node);
}

static bool has_lost_to(struct failover *node, const struct group_record *rival)
{
    if (!strcmp(rival->group_id, node_group_id(node))) return true;
    if (founding_is_replaced(node)) return !has_messages(node);
    if (rival->claim == CLAIM_POSSIBLE) return !store_log_max(node->store);
    return rival->claim == CLAIM_REFUSED && is_surely_unused(node);
}

static void meet_rival(struct failover *node)
{
    const struct group_record *rival = &node->view.rival;
    if (has_lost_to(node, rival))
        start_over(node);
    else if (founding_is_replaced(node))
        stop_replicating(node);
    else if (rival->claim == CLAIM_POSSIBLE)
        swap_claim(node, rival, CLAIM_MADE);
}

void founding_step(struct failover *node)
{
    const struct record_view *view = &node->view;
    if (!node->store || node->stop.stage || !record_view_is_idle(node)) return;
    if (!view->stale)
        answer_claim(node);
    else if (view->has_rival)
        meet_rival(node);
    else if (!view->has_value)
        mark_as_lost(node);
}
