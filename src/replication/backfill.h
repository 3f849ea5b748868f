/* backfill.h: carries compacted messages that are older than the leader's commit log to a follower
 * (store/compacted_copy.h). Internal to this module.
 *
 * The follower asks at a fixed pace, and each request names the place where its gap begins. So
 * neither side keeps any state, and an answer that is lost or ignored is simply asked for again.
 * Thread: broker loop.
 */
#ifndef SKYLARK_REPLICATION_BACKFILL_H
#define SKYLARK_REPLICATION_BACKFILL_H

#include "replication/epoch_frame.h"

struct conn;
struct store;

/* With 1 MiB in each answer, about 10 MB/s. */
enum { BACKFILL_PAUSE_MS = 100 };

/* Follower: asks for the start of a gap, and returns true; or says that there is none. It sends
 * nothing while it knows of no compacted topic. */
bool backfill_request(struct conn *conn, struct store *store);

/* Leader: answers a GAP with a topic, unless the connection is behind or the records are not in
 * memory. */
void backfill_answer(struct conn *conn, struct store *store, const struct epoch_frame *gap);

/* Follower: stores the records of a BACKFILL. Errors: FRAME. */
err_t backfill_take(struct store *store, const struct epoch_frame *backfill) MUST_CHECK;

#endif
