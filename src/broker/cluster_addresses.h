/* cluster_addresses.h: names a broker's cluster, so that a copy of its store can refuse it
 * (store/copies.h). Thread: broker loop. */
#ifndef SKYLARK_BROKER_CLUSTER_ADDRESSES_H
#define SKYLARK_BROKER_CLUSTER_ADDRESSES_H

#include "store/copies.h"

struct config;

/* Appends the text of CLUSTER_FILE. */
void cluster_addresses_describe(const struct config *cfg, const struct store *store,
                                struct buf *out);
/* Calls store_check_cluster() with the configured addresses. */
err_t cluster_addresses_check(const struct config *cfg, const struct store *store,
                              struct store_cluster cluster) MUST_CHECK;
/* Checks them, and calls store_enter_cluster(). */
err_t cluster_addresses_enter(const struct config *cfg, struct store *store) MUST_CHECK;

#endif
