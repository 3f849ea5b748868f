/* lost_pulls.h: makes a Go or Java consumer pull again after it has lost its connection.
 * lost_pulls.c has the rule. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MEMBERS_LOST_PULLS_H
#define SKYLARK_BROKER_MEMBERS_LOST_PULLS_H

#include "broker/state.h"

/* What the broker knows about the connection on which a commit arrives. */
struct committer_facts {
    enum language language;
    int32_t version;
    bool is_relayed; /* by a proxy or a follower */
    bool has_heartbeat;
    bool is_push_consumer; /* by its heartbeat */
    bool has_polled;       /* any queue */
    bool is_last_puller;   /* of the queue that it commits */
};

enum pulls {
    PULLS_FINE,
    PULLS_LOST,        /* The consumer is made to rebalance at once. */
    PULLS_MAY_BE_LOST, /* The same a little later, unless it has pulled by then. */
};

/* Decides whether the consumer has lost its pulls. No I/O. */
enum pulls lost_pulls_decide(const struct committer_facts *facts);

/* Acts on that decision, once for a connection. */
void lost_pulls_note_commit(struct broker *b, const struct call *call,
                            const struct group_queue *queue);

/* Returns whether the connection must get a member list without the members now. That ends one
 * second after the first such list. */
bool lost_pulls_hides_members(const struct broker *b, const struct rpc_conn *conn);

#endif
