/* group_lookup.h: what a process can know of its failover group before it opens a store.
 * It is public, like failover.h. Thread: any. */
#ifndef SKYLARK_FAILOVER_GROUP_LOOKUP_H
#define SKYLARK_FAILOVER_GROUP_LOOKUP_H

#include "base/config/config.h"
#include "etcd/etcd.h"
#include "os/file.h"

enum group_presence {
    GROUP_ABSENT,
    GROUP_RECORDED,
    GROUP_MARKED, /* It was removed, or its stores have found that etcd has lost it. */
};

/* The result borrows the configuration's texts. */
struct etcd_options group_lookup_etcd_options(const struct config *config, const struct tls *tls);

/* Returns the key of the group's record, which the caller frees. */
char *group_lookup_key(const struct config *config);

/* Interprets that key's value, and appends each member's address and a comma.
 * Errors: BODY, CORRUPT. */
err_t group_lookup_decode(struct slice value, enum group_presence *out,
                          struct buf *addresses) MUST_CHECK;

/* Returns whether the store in `root` belongs to a group. Blocks. */
bool group_lookup_has_joined(struct fs *fs, const char *root);

#endif
