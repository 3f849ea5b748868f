/* liveness.h: decides when a connection needs a heartbeat, and when its peer has gone silent.
 *
 * Time is counted in ticks of a timer and never read from a clock. If this process is paused or
 * starved, the whole pause is one tick, so it is not taken for the peer's silence (invariant RS9).
 * No I/O. Thread: the owner's.
 */
#ifndef SKYLARK_REPLICATION_LIVENESS_H
#define SKYLARK_REPLICATION_LIVENESS_H

#include <stdbool.h>
#include <stdint.h>

struct liveness {
    int64_t tick_ms, heartbeat_ms, silence_ms;
    int64_t quiet_ms; /* Whole ticks in which nothing arrived. */
    int64_t idle_ms;  /* Ticks since the last frame was sent, including the one it was sent in. */
    bool heard;       /* Something arrived since the last tick. */
};

/* Returns the state of a new connection. Its owner calls liveness_tick() every tick_ms. */
static inline struct liveness liveness_start(int64_t heartbeat_ms, int64_t silence_ms)
{
    int64_t tick_ms = silence_ms / 8 < heartbeat_ms ? silence_ms / 8 : heartbeat_ms;
    return (struct liveness){tick_ms > 0 ? tick_ms : 1, heartbeat_ms, silence_ms, .heard = true};
}

/* Advances by one tick. Returns false if the peer has been silent for too long. */
static inline bool liveness_tick(struct liveness *liveness)
{
    liveness->quiet_ms = liveness->heard ? 0 : liveness->quiet_ms + liveness->tick_ms;
    liveness->idle_ms += liveness->tick_ms;
    liveness->heard = false;
    return liveness->quiet_ms < liveness->silence_ms;
}

/* Returns whether a heartbeat at the next tick could be too late. */
static inline bool liveness_needs_heartbeat(const struct liveness *liveness)
{
    return liveness->idle_ms + liveness->tick_ms > liveness->heartbeat_ms;
}

#endif
