/* large_reply.h: successful replies whose size grows with a table.
 *
 * As with a saved table, the loop takes a copy or snapshot, and a worker makes the text. The reply
 * shows the table at that time, and may follow the replies to later requests. Thread: loop.
 */
#ifndef SKYLARK_RPC_LARGE_REPLY_H
#define SKYLARK_RPC_LARGE_REPLY_H

#include "rpc/reply.h"

enum {
    /* The loop itself formats a smaller copy. */
    LARGE_REPLY_MIN_BYTES = 128 << 10,
    /* So it does while the process has this many at workers. That slows a flood of requests, and
     * bounds the texts that the memory budget does not count yet. */
    LARGE_REPLY_JOBS_MAX = 2,
};

/* The body is `value`, or else the text of `snapshot`. */
struct large_reply {
    struct arena arena; /* Holds `header`, `value` and all that they point to. */
    const struct header_kind *kind;
    const void *header;
    const struct bean *bean;
    const void *value;
    /* If set, it completes `value` from the snapshot. */
    void (*fill)(struct slice snapshot, struct arena *arena, void *value);
    snapshot_render_fn *render;
    struct snapshot snapshot;
};

/* Takes the call, the arena and the snapshot. It fails the call if the arena has overflowed. */
void large_reply_send(struct call *call, struct large_reply *reply);

/* Takes the call and a finished body, which is not copied. `kind` and `header` may be NULL. */
void large_reply_send_text(struct call *call, const struct header_kind *kind, const void *header,
                           struct buf *body);

#endif
