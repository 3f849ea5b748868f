/* detour.h: finds a follower that forwards to a leader which the proxy cannot reach.
 *
 * Such a leader is healthy to its group, so no election helps. Thread: loop.
 */
#ifndef SKYLARK_PROXY_DETOUR_H
#define SKYLARK_PROXY_DETOUR_H

#include "codec/body/body_route.h"
#include "rpc/rpc.h"

struct detour_probe {
    char *address;
    struct rpc_peer *peer;
    int64_t sent_ms;
    int64_t unanswered_ms; /* When the first request since the last reply was sent. */
    bool is_busy, is_unanswered, has_failed;
    bool forwards; /* by its last reply */
};

/* Its owner sets the first three fields, and zeroes the rest. It must not move. */
struct detour {
    struct rpc_peer *(*open)(void *ctx, struct slice address);
    bool (*is_local)(void *ctx, struct slice address); /* It has the same broken link. */
    void *ctx;
    struct detour_probe leader, follower;
    size_t next_follower;
    int64_t until_ms;
};

/* Probes the group, and returns the address for its requests: `leader` or a follower's, valid until
 * the next call. Call it several times a second, with monotonic time. */
struct slice detour_choose(struct detour *detour, const struct route_broker *group,
                           struct slice leader, int64_t now_ms);

/* For a group that the name servers list without its leader: probes the last one, and returns
 * whether that still answers. */
bool detour_reaches_leader(struct detour *detour, int64_t now_ms);

/* Returns whether this leader has answered its last probe, and no follower is in use. */
bool detour_is_needless(const struct detour *detour, struct slice leader, int64_t now_ms);

/* Closes its connections. It can be used again. */
void detour_done(struct detour *detour);

#endif
