/* overlap.h: compares a follower's last record with the leader's bytes at the same offset.
 *
 * A follower asks for the stream from its last record on, and stores nothing until the part that it
 * already has is verified (invariant RS4). A record holds its offset, its store time and its store
 * host, so logs with different histories differ in it. The checksum in its header stands for the
 * body, so a corrupt body on either side does not keep the replicas apart. Thread: broker loop.
 */
#ifndef SKYLARK_REPLICATION_OVERLAP_H
#define SKYLARK_REPLICATION_OVERLAP_H

#include "base/buf.h"

struct store;

struct overlap {
    int64_t record_offset; /* -1 if there is no record to compare. */
    struct buf record;
    int64_t end; /* The end of the follower's log; 0 if its store is empty. */
};

/* Returns the overlap of the store's log as it is now, with the record not yet loaded. */
struct overlap overlap_start(struct store *store);

/* Copies the record from the store. False: a part is cold; call store_fetch(), then this again. */
bool overlap_load(struct overlap *overlap, struct store *store);

/* Verifies the leader's bytes from `offset` on, and removes those below `end` from *bytes.
 * Errors: DIVERGED. */
err_t overlap_consume(const struct overlap *overlap, int64_t offset,
                      struct slice *bytes) MUST_CHECK;

/* Releases the record. */
void overlap_done(struct overlap *overlap);

#endif
