/* copies.h: keeps a copied store from changing the original's objects (T10 in tier/README.md).
 * Public, like store.h. Every function accepts a store without a tier. Thread: the store's loop. */
#ifndef SKYLARK_STORE_COPIES_H
#define SKYLARK_STORE_COPIES_H

#include "store/store.h"

/* Files in the store's root. The first records its own inode. With the second, the operator says
 * that a copy replaces the original. */
#define TIER_IDENTITY_FILE "tier-identity"
#define TAKE_OVER_FILE "take-over"

/* Call it before a replica follows or leads. `record_id` names one founding of its failover group,
 * and is 0 without etcd. A copy that finds its former record is an ordinary replica. Blocks if
 * something has changed. Errors: CONFIG, IO, DISK_FULL. */
err_t store_join_group(struct store *s, uint64_t record_id) MUST_CHECK;

/* The tier lineage that a store began because it was copied, or to take over. */
struct store_fork {
    int64_t lineage; /* Below 2^60. */
    bool takes_over;
};

/* Returns zeros unless the store is in such a lineage, or has left it for that of another copy. */
struct store_fork store_current_fork(const struct store *s);
/* Returns whether that tier lineage was in the store's history when it was last copied. */
bool store_was_copied_with(const struct store *s, int64_t lineage);

#endif
