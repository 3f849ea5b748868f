/* throttle.h: limits how fast a follower that connects far behind catches up.
 *
 * The throttle keeps the follower a shrinking distance behind the end of the log. New writes do not
 * count against the rate, so the follower catches up however fast the log grows. A follower that
 * connects within one second's worth of the end, or has caught up, is never limited.
 * No I/O. Thread: the owner's.
 */
#ifndef SKYLARK_REPLICATION_THROTTLE_H
#define SKYLARK_REPLICATION_THROTTLE_H

#include <stdint.h>

struct throttle {
    int64_t bytes_per_second;
    int64_t held_bytes;
    int64_t updated_ms;
};

/* Returns the throttle of a follower that starts so far behind. A rate of 0 means no limit. */
struct throttle throttle_start(int64_t bytes_per_second, int64_t backlog_bytes, int64_t now_ms);

/* Returns how many bytes at the end of the log must not be sent yet. */
int64_t throttle_held_bytes(struct throttle *throttle, int64_t backlog_bytes, int64_t now_ms);

#endif
