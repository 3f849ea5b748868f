/* front_heartbeats.h: keeps a connection's last heartbeats for the next leader.
 *
 * Clients send a heartbeat only every 30 s, and a broker serves no consumer without one. The frames
 * are kept whole, because their signatures cover them. Heartbeats add groups and UNREGISTER_CLIENT
 * removes them, so both are kept, in their order. Thread: broker loop.
 */
#ifndef SKYLARK_FAILOVER_FRONT_HEARTBEATS_H
#define SKYLARK_FAILOVER_FRONT_HEARTBEATS_H

#include "rpc/rpc.h"

/* Past these limits a connection's oldest frames are forgotten. The leader then learns of those
 * groups from the client's next heartbeat. */
enum {
    KEPT_HEARTBEATS_MAX = 256,
    KEPT_HEARTBEAT_BYTES_MAX = 4 << 20,
    ALL_KEPT_HEARTBEAT_BYTES_MAX = 256 << 20,
};

/* Shared by all connections. */
struct heartbeat_budget {
    size_t used_bytes;
};

struct kept_heartbeats {
    struct heartbeat_budget *budget;
    struct list frames; /* oldest first */
    size_t count;
    size_t bytes;
};

void kept_heartbeats_init(struct kept_heartbeats *kept, struct heartbeat_budget *budget);
void kept_heartbeats_done(struct kept_heartbeats *kept);

/* Notes a HEART_BEAT or UNREGISTER_CLIENT request. Returns whether a client would send it to a
 * follower too: false for a heartbeat without consumers, and for an invalid one. */
bool kept_heartbeats_note(struct kept_heartbeats *kept, const struct call *call);
/* Answers a request for which kept_heartbeats_note() returned true. */
void kept_heartbeats_answer(struct call *call);
/* Calls `each` with the frames that came at or after `since_ms` (monotonic), oldest first. */
void kept_heartbeats_each(const struct kept_heartbeats *kept, int64_t since_ms,
                          void (*each)(void *ctx, const struct frame *frame), void *ctx);

/* Drops the kept request with this opaque. Not from within kept_heartbeats_each(). */
void kept_heartbeats_forget(struct kept_heartbeats *kept, int32_t opaque);

#endif
