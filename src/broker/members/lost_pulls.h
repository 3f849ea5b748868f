/* lost_pulls.h: makes a Go consumer pull again after it has lost its connection.
 *
 * That client waits 30 s for the pulls of a closed connection, but reconnects within 5 s to commit
 * its offsets. It is then told to rebalance, and gets an empty member list for a second. So it
 * gives up its queues, sends a heartbeat, and takes them again with new pulls. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MEMBERS_LOST_PULLS_H
#define SKYLARK_BROKER_MEMBERS_LOST_PULLS_H

#include "broker/state.h"

/* Begins that, once for a connection, if the commit is the first sign of a Go consumer on it. */
void lost_pulls_note_commit(struct broker *b, const struct call *call,
                            const struct group_queue *queue);

/* Returns whether the connection must get an empty member list now. */
bool lost_pulls_hides_members(const struct broker *b, const struct rpc_conn *conn);

#endif
