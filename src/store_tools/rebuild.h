/* rebuild.h: the part of `store rebuild` that `store convert` shares. Thread: owner; blocks. */
#ifndef SKYLARK_TOOLS_REBUILD_H
#define SKYLARK_TOOLS_REBUILD_H

#include "store/store.h"
#include "store_tools/inline_tasks.h"
#include "store_tools/view.h"

struct rebuild_extras {
    const char *directory;       /* An existing directory below the store, for the new files. */
    struct slice deleted_topics; /* Lines to add to the file of deleted topics. */
    /* Runs on the open store, when its queues are built. */
    err_t (*amend)(void *ctx, struct store *store, struct inline_tasks *tasks);
    void *ctx;
};

/* Builds and syncs queues, index and checkpoint without installing them. The caller holds the
 * store's lock. */
err_t rebuild_aside(const struct view *v, const struct rebuild_extras *extras) MUST_CHECK;

/* Writes the entries that were put into a queue directly, and updates its end. */
err_t rebuild_finish_queue(struct consume_queue *q) MUST_CHECK;

#endif
