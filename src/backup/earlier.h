/* earlier.h: reads where a group's forwarders stood before the points to which the other groups of
 * its cluster are restored (invariant BK8). Thread: the bucket's loop. */
#ifndef SKYLARK_BACKUP_EARLIER_H
#define SKYLARK_BACKUP_EARLIER_H

#include "backup/catalog.h"
#include "backup/download.h"

/* Embedded in its owner, who sets the first five members and zeroes the rest. */
struct earlier_state {
    void (*done)(struct earlier_state *state, err_t e); /* Takes e. Runs in a later turn. */
    struct bucket *bucket;
    const struct restore_options *options;
    const struct backup_lineage *lineage;
    const struct backup_point *restored;

    bool is_needed;        /* False if there is no other group. */
    struct buf forwarders; /* The text of BACKUP_FORWARDERS. */

    /* Private. */
    struct catalog cluster;
    size_t visited;
    int64_t time_ms;
    struct point_search search;
    struct download download;
    struct buf changes;
};

void earlier_state_read(struct earlier_state *s);
void earlier_state_done(struct earlier_state *s);

#endif
