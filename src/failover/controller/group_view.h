/* group_view.h: what a controller records about one broker group. No I/O. Thread: any. */
#ifndef SKYLARK_FAILOVER_GROUP_VIEW_H
#define SKYLARK_FAILOVER_GROUP_VIEW_H

#include "base/err.h"
#include "base/slice.h"

enum { VIEW_REPLICAS_MAX = 64, VIEW_ADDRESS_TEXT = 320 };

struct view_replica {
    int64_t id;
    char address[VIEW_ADDRESS_TEXT]; /* of its main port */
    bool in_sync;
    bool alive; /* The controller gets its heartbeats. */
};

struct group_view {
    int32_t epoch; /* masterEpoch */
    int32_t set_epoch;
    int64_t master_id; /* -1: there is no master; otherwise it is among the replicas */
    size_t count;
    struct view_replica replicas[VIEW_REPLICAS_MAX];
};

/* Reads the group from a reply to CONTROLLER_GET_SYNC_STATE_DATA. *out is undefined after an error.
 * Errors: NOT_FOUND (the controller does not know the group), BODY. */
err_t group_view_decode(struct slice body, struct slice name, struct group_view *out) MUST_CHECK;

/* Returns the replica with this id, or NULL. */
const struct view_replica *group_view_find(const struct group_view *view, int64_t id);

#endif
