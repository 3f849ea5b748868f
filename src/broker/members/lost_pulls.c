/* Makes a consumer pull again after it has lost its connection.
 *
 * The problem: Go and Java clients wait 30 s for the pulls of a closed connection, and their queues
 * stand still meanwhile. But they reconnect within 5 s to commit their offsets.
 *
 * For example, a proxy's host fails, and a Go consumer commits through another proxy. The broker
 * tells it to rebalance, and for a second gives it a member list without itself. So it gives up its
 * queues, sends a heartbeat, and takes them again.
 *
 * The rule: a connection that commits without pulling has lost its pulls. A rebalance can repeat
 * messages, so a client that may pull again by itself gets the time to do so first. */
#include "broker/members/lost_pulls.h"

#include "broker/feature.h"
#include "codec/remoting/requests.h"
#include "rpc/conn_facts.h"

#include <assert.h>
#include <stdlib.h>

/* One rebalance asks for the member list once for each topic. */
enum { HIDDEN_MS = 1000 };
/* The client's rebalance may first wait 3 s for a request on the connection that is lost. */
enum { FIRST_QUESTION_MS = 5000 };
/* Longer than Java's default pullTimeDelayMillsWhenException. */
enum { PULL_AGAIN_MS = 3300 };

struct reconnection {
    struct tasks *tasks;
    struct rpc_conn *conn; /* not referenced; the record ends with it */
    char *group;
    bool is_hidden; /* Its member list lacks the members. */
    bool has_asked; /* for that list */
    struct timer timer;
};

struct lost_pulls {
    struct map by_conn; /* connection id -> struct reconnection */
};

static struct reconnection *find(const struct broker *b, const struct rpc_conn *conn)
{
    uint64_t id = rpc_conn_id(conn);
    return map_get(&feature_lost_pulls(b)->by_conn, slice_of(&id, sizeof id));
}

/* The client rebalances all its groups, whichever is named. */
static void set_hidden(struct reconnection *r, bool is_hidden)
{
    r->is_hidden = is_hidden;
    if (is_hidden) timer_start(r->tasks, &r->timer, FIRST_QUESTION_MS);
    struct notify_consumer_ids_header h = {.consumer_group = slice_text(r->group)};
    struct rpc_request notice = {.code = REQUEST_NOTIFY_CONSUMER_IDS_CHANGED,
                                 .kind = &notify_consumer_ids_kind,
                                 .header = &h};
    rpc_conn_request(r->conn, &notice);
}

static void on_timer(void *ctx)
{
    struct reconnection *r = ctx;
    if (r->is_hidden || !rpc_conn_has_polled(r->conn)) set_hidden(r, !r->is_hidden);
}

enum pulls lost_pulls_decide(const struct committer_facts *facts)
{
    /* On the VIP channel, Java commits without ever pulling there. A proxy has no such port. A
     * follower has, but it also forwards for a proxy that cannot reach the leader. */
    bool is_relayed_java = facts->language == LANGUAGE_JAVA && facts->is_relayed;
    /* Go and Java 4 reconnect without a heartbeat, and do not repeat a lost pull. */
    bool never_retries =
        facts->language == LANGUAGE_GO || (is_relayed_java && facts->version < VERSION_5_0_0);
    if (never_retries && !facts->has_heartbeat)
        return facts->is_last_puller ? PULLS_FINE : PULLS_LOST;
    if (!is_relayed_java || facts->has_polled) return PULLS_FINE;
    /* Java 5 usually pulls again by itself, 3 s after the error. */
    if (!facts->has_heartbeat) return PULLS_MAY_BE_LOST;
    /* So does a push consumer after a heartbeat. A pull consumer pulls when it likes. */
    return facts->is_push_consumer ? PULLS_MAY_BE_LOST : PULLS_FINE;
}

static enum pulls judge_pulls(struct broker *b, const struct call *call,
                              const struct group_queue *queue)
{
    uint64_t id = rpc_conn_id(call->conn);
    const struct member *member = members_find(&b->members, call->conn, queue->group);
    const struct queue_offsets *offsets =
        offsets_of_queue(b->offsets, queue->topic, queue->group, queue->queue_id);
    struct committer_facts facts = {
        .language = call->language,
        .version = call->version,
        .is_relayed = rpc_conn_facts(call->conn).is_relayed,
        .has_heartbeat = members_client_of(&b->members, id),
        .is_push_consumer = member && member->type == CONSUME_PASSIVELY,
        .has_polled = rpc_conn_has_polled(call->conn),
        .is_last_puller = offsets && offsets->last.puller == id,
    };
    enum pulls pulls = lost_pulls_decide(&facts);
    /* A consumer that pulls keeps its queues. */
    assert(pulls == PULLS_FINE || !facts.has_polled || !facts.is_last_puller);
    return pulls;
}

void lost_pulls_note_commit(struct broker *b, const struct call *call,
                            const struct group_queue *queue)
{
    if (b->stopping || !rpc_conn_open(call->conn)) return;
    enum pulls pulls = judge_pulls(b, call, queue);
    if (pulls == PULLS_FINE || find(b, call->conn)) return;
    uint64_t id = rpc_conn_id(call->conn);
    struct reconnection *r = must_zero(sizeof *r);
    *r = (struct reconnection){b->tasks, call->conn, must_dup(queue->group)};
    map_put(&feature_lost_pulls(b)->by_conn, slice_of(&id, sizeof id), r);
    timer_init(&r->timer, on_timer, r);
    if (pulls == PULLS_LOST)
        set_hidden(r, true);
    else
        timer_start(b->tasks, &r->timer, PULL_AGAIN_MS);
}

bool lost_pulls_hides_members(const struct broker *b, const struct rpc_conn *conn)
{
    struct reconnection *r = find(b, conn);
    if (!r || !r->is_hidden) return false;
    if (!r->has_asked) timer_start(r->tasks, &r->timer, HIDDEN_MS);
    r->has_asked = true;
    return true;
}

static void free_reconnection(void *value)
{
    struct reconnection *r = value;
    timer_stop(r->tasks, &r->timer);
    free(r->group);
    free(r);
}

static void forget_conn(struct broker *b, struct rpc_conn *conn)
{
    uint64_t id = rpc_conn_id(conn);
    struct reconnection *r = map_remove(&feature_lost_pulls(b)->by_conn, slice_of(&id, sizeof id));
    if (r) free_reconnection(r);
}

static void forget_all(struct broker *b)
{
    map_done_with(&feature_lost_pulls(b)->by_conn, free_reconnection);
}

const struct feature lost_pulls_feature = {
    .state_bytes = sizeof(struct lost_pulls),
    .stop = forget_all,
    .conn_closed = forget_conn,
};
