/* Lets one push consumer at a time read a queue of a class with several variants.
 *
 * A client divides the queues of all its topics by one member list, and cannot be given a single
 * queue. So a collector gets a list with only itself, pulls every queue, and is served only in
 * those that rules.c gives it. Its other pulls wait, and follow the committed offset. */
#include "broker/classes/share/share_state.h"

#include "broker/classes/share/rules.h"
#include "broker/feature.h"
#include "meta/names.h"

#include <assert.h>

/* While a queue changes hands, both consumers pull this often, and so bring their commits. */
enum { HANDOVER_POLL_MS = 100 };

/* --- collectors --- */

static struct subscription_class *class_of_member(const struct broker *b,
                                                  const struct member *member)
{
    const struct class_group *group =
        class_group_isolated(feature_classes(b), slice_text(member->group->name));
    struct subscription_class *class = group ? class_by_id(group, member->class_id) : NULL;
    return class && class->variant_count > 1 ? class : NULL;
}

static bool is_collector(const struct subscription_class *class, uint64_t conn)
{
    for (size_t i = 0; conn && i < class->variant_count; i++) {
        if (class->variants[i].collector_conn == conn) return true;
    }
    return false;
}

static bool collects_topic(const struct variant *variant, struct slice topic)
{
    return variant->collector_conn && subscription_set_find(variant->set, topic);
}

/* Returns the connection of the collector whose turn the queue is, or 0. A retry topic has none. */
static uint64_t find_preferred_collector(const struct subscription_class *class,
                                         const struct group_queue *queue)
{
    size_t count = 0, position = 0;
    for (size_t i = 0; i < class->variant_count; i++)
        count += collects_topic(&class->variants[i], queue->topic);
    for (size_t i = 0; count && i < class->variant_count; i++) {
        if (!collects_topic(&class->variants[i], queue->topic)) continue;
        if (position++ == (size_t)queue->queue_id % count) return class->variants[i].collector_conn;
    }
    return 0;
}

bool share_elects_collector(struct broker *b, const struct member *member)
{
    struct subscription_class *class = class_of_member(b, member);
    if (!class) return false;
    variants_recount(class);
    return is_collector(class, rpc_conn_id(member->client->conn));
}

/* --- holders --- */

/* A request about a queue for which turns apply. */
struct claim {
    struct subscription_class *class;
    struct queue_holder *holder;
    const struct queue_offsets *offsets; /* may be NULL */
    uint64_t client, conn;               /* `client` is 0 unless the sender is a push consumer. */
    int64_t now_ms;
};

static uint64_t hash_client(const struct client *client)
{
    return map_hash(slice_text(client->id)) | 1;
}

/* The consumer that pulled before the subscriptions differed is the first holder. */
static void find_first_holder(const struct claim *claim)
{
    const struct pull_note *last = claim->offsets ? &claim->offsets->last : NULL;
    const struct members *members = &class_broker(claim->class)->members;
    const struct client *client = last ? members_client_of(members, last->puller) : NULL;
    if (!client) return;
    *claim->holder = (struct queue_holder){
        .client = hash_client(client),
        .conn = last->puller,
        .pulled_ms = last->at_ms,
        .heard_ms = claim->now_ms,
        .has_old_poll = last->code == PULL_WAITS,
    };
}

/* Returns false if no turns apply. Orderly consumers have their locks instead. */
static bool open_claim(struct broker *b, struct rpc_conn *conn, const struct group_queue *queue,
                       struct claim *out)
{
    struct subscription_class *class = share_find_class(b, queue->group);
    if (!class || class->variant_count < 2 || class->is_ordered) return false;
    const struct member *member = members_find(&b->members, conn, slice_text(class->group->name));
    bool is_pushed = member && member->type == CONSUME_PASSIVELY && member->class_id;
    struct shared_queue *state = shared_queue_find(class, queue, is_pushed);
    if (!state) return false;
    *out = (struct claim){
        .class = class,
        .holder = &state->holder,
        .offsets = offsets_of_queue(b->offsets, queue->topic, queue->group, queue->queue_id),
        .client = is_pushed ? hash_client(member->client) : 0,
        .conn = rpc_conn_id(conn),
        .now_ms = tasks_mono_ms(b->tasks),
    };
    if (!out->holder->client) find_first_holder(out);
    return true;
}

static bool is_recalled(const struct claim *claim)
{
    return claim->holder->claimed_ms && claim->now_ms - claim->holder->claimed_ms < TURN_IDLE_MS;
}

/* Returns the member of the class that has this connection, or NULL. */
static const struct member *find_member(const struct claim *claim, uint64_t conn)
{
    struct members *members = &class_broker(claim->class)->members;
    const struct client *client = members_client_of(members, conn);
    const struct member *member =
        client ? members_find(members, client->conn, slice_text(claim->class->group->name)) : NULL;
    return member && member->class_id == claim->class->set->id ? member : NULL;
}

static enum turn_decision decide(const struct claim *claim, const struct group_queue *queue)
{
    struct queue_holder *holder = claim->holder;
    const struct queue_offsets *offsets = claim->offsets;
    /* An old poll can last 20 s, but its sender pulls again as soon as a message arrives. */
    struct store *store = class_broker(claim->class)->store;
    if (holder->has_old_poll && offsets &&
        offsets->last.from >= store_max_offset(store, queue->topic, queue->queue_id))
        holder->pulled_ms = claim->now_ms;
    const struct member *holding = holder->client ? find_member(claim, holder->conn) : NULL;
    const struct member *claiming = find_member(claim, claim->conn);
    struct turn_facts facts = {
        .is_retry = topic_name_is_retry(queue->topic),
        .claimant_collects = is_collector(claim->class, claim->conn),
        .holder_collects = is_collector(claim->class, holder->conn),
        .claimant_is_preferred = find_preferred_collector(claim->class, queue) == claim->conn,
        .holder_is_connected = holding != NULL,
        .subscriptions_differ =
            holding && claiming && holding->compared_id != claiming->compared_id,
        .holder_is_blocked = holder->is_blocked,
        .is_drained = !offsets || offsets->committed >= offsets->pulled,
        .idle_ms = claim->now_ms - holder->pulled_ms,
        .silent_ms = claim->now_ms - holder->heard_ms,
        .recalled_ms = is_recalled(claim) ? claim->now_ms - holder->recalled_ms : 0,
    };
    enum turn_decision decision = share_decide_turn(&facts);
    /* A consumer that is at work loses its queue only after a recall. */
    bool is_at_work = holding && !facts.is_drained && facts.idle_ms < TURN_IDLE_MS;
    assert(decision != TURN_TAKE || !is_at_work || facts.recalled_ms >= TURN_SILENT_MS);
    return decision;
}

static struct pull_turn continue_turn(const struct claim *claim, int64_t offset)
{
    struct queue_holder *holder = claim->holder;
    holder->conn = claim->conn;
    holder->pulled_ms = holder->heard_ms = claim->now_ms;
    holder->has_old_poll = false;
    bool is_ending = is_recalled(claim);
    return (struct pull_turn){!is_ending, is_ending ? HANDOVER_POLL_MS : TURN_POLL_MS, offset};
}

struct pull_turn share_take_turn(struct broker *b, struct rpc_conn *conn,
                                 const struct group_queue *queue, int64_t offset)
{
    struct claim claim;
    if (!open_claim(b, conn, queue, &claim) || !claim.client)
        return (struct pull_turn){true, HOLD_MAX_MS, offset};
    struct queue_holder *holder = claim.holder;
    if (holder->client == claim.client) return continue_turn(&claim, offset);
    /* Its own offset is old, or beyond messages that an earlier holder has not finished. */
    if (holder->client && claim.offsets && claim.offsets->committed >= 0)
        offset = claim.offsets->committed;
    enum turn_decision decision = decide(&claim, queue);
    if (decision == TURN_TAKE) {
        *holder = (struct queue_holder){.client = claim.client};
        return continue_turn(&claim, offset);
    }
    if (decision == TURN_RECALL) {
        if (!is_recalled(&claim)) holder->recalled_ms = claim.now_ms;
        holder->claimed_ms = claim.now_ms;
    }
    bool is_soon = decision == TURN_RECALL || holder->is_blocked;
    return (struct pull_turn){false, is_soon ? HANDOVER_POLL_MS : TURN_POLL_MS, offset};
}

bool share_has_turn(struct broker *b, struct rpc_conn *conn, const struct group_queue *queue)
{
    struct claim claim;
    if (!open_claim(b, conn, queue, &claim) || !claim.client) return true;
    return claim.holder->client == claim.client && !is_recalled(&claim);
}

bool share_accepts_commit(struct broker *b, struct rpc_conn *conn, const struct group_queue *queue,
                          int64_t offset)
{
    struct claim claim;
    if (!open_claim(b, conn, queue, &claim) || !claim.holder->client || !claim.offsets) return true;
    if (claim.client == claim.holder->client) {
        claim.holder->heard_ms = claim.now_ms;
        return true;
    }
    if (!claim.client && classes_is_tool(b, conn)) return true;
    /* A former holder, or the VIP channel of the present one, may finish what was pulled. */
    return offset > claim.offsets->committed && (!claim.client || offset <= claim.offsets->pulled);
}

bool share_only_waits(struct broker *b, struct slice group, uint64_t conn_id,
                      const struct message_queue *queue)
{
    const struct client *client = members_client_of(&b->members, conn_id);
    const struct member *member = client ? members_find(&b->members, client->conn, group) : NULL;
    struct subscription_class *class = member ? class_of_member(b, member) : NULL;
    if (!class || !slice_eq(queue->broker, slice_text(b->cfg->broker.name))) return false;
    struct group_queue own = {class_stored_as(class), queue->topic, queue->queue_id};
    const struct shared_queue *state = shared_queue_find(class, &own, false);
    return state && state->holder.client && state->holder.client != hash_client(client);
}
