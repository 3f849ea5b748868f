#include "broker/members/lost_pulls.h"

#include "broker/feature.h"
#include "codec/remoting/requests.h"
#include "rpc/conn_facts.h"

#include <stdlib.h>

/* One rebalance asks for the member list once for each topic. */
enum { HIDDEN_MS = 1000 };

struct reconnection {
    struct tasks *tasks;
    struct rpc_conn *conn; /* not referenced; the record ends with it */
    char *group;
    struct timer timer; /* armed while the members are hidden */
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
static void ask_to_rebalance(void *ctx)
{
    struct reconnection *r = ctx;
    struct notify_consumer_ids_header h = {.consumer_group = slice_text(r->group)};
    struct rpc_request notice = {.code = REQUEST_NOTIFY_CONSUMER_IDS_CHANGED,
                                 .kind = &notify_consumer_ids_kind,
                                 .header = &h};
    rpc_conn_request(r->conn, &notice);
}

/* On the VIP channel, Java commits without ever pulling there. A proxy has no such port. */
static bool waits_for_lost_pulls(const struct call *call)
{
    if (call->language == LANGUAGE_GO) return true;
    bool is_java_4 = call->language == LANGUAGE_JAVA && call->version < VERSION_5_0_0;
    bool is_from_follower = call->frame->flag & FRAME_FLAG_FORWARDED;
    return is_java_4 && rpc_conn_facts(call->conn).is_relayed && !is_from_follower;
}

void lost_pulls_note_commit(struct broker *b, const struct call *call,
                            const struct group_queue *queue)
{
    uint64_t id = rpc_conn_id(call->conn);
    if (!waits_for_lost_pulls(call) || b->stopping || !rpc_conn_open(call->conn)) return;
    if (members_client_of(&b->members, id) || find(b, call->conn)) return;
    const struct queue_offsets *offsets =
        offsets_of_queue(b->offsets, queue->topic, queue->group, queue->queue_id);
    if (offsets && offsets->last.puller == id) return;
    struct reconnection *r = must_zero(sizeof *r);
    *r = (struct reconnection){b->tasks, call->conn, must_dup(queue->group)};
    map_put(&feature_lost_pulls(b)->by_conn, slice_of(&id, sizeof id), r);
    timer_init(&r->timer, ask_to_rebalance, r);
    timer_start(b->tasks, &r->timer, HIDDEN_MS);
    ask_to_rebalance(r);
}

bool lost_pulls_hides_members(const struct broker *b, const struct rpc_conn *conn)
{
    const struct reconnection *r = find(b, conn);
    return r && r->timer.armed;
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
