#include "replication/throttle.h"

#include <stdbool.h>

enum { SECOND_MS = 1000 };

struct throttle throttle_start(int64_t bytes_per_second, int64_t backlog_bytes, int64_t now_ms)
{
    bool is_far_behind = bytes_per_second > 0 && backlog_bytes > bytes_per_second;
    return (struct throttle){bytes_per_second, is_far_behind ? backlog_bytes : 0, now_ms};
}

int64_t throttle_held_bytes(struct throttle *throttle, int64_t backlog_bytes, int64_t now_ms)
{
    if (!throttle->held_bytes) return 0;
    int64_t rate = throttle->bytes_per_second, elapsed_ms = now_ms - throttle->updated_ms;
    if (elapsed_ms > SECOND_MS) elapsed_ms = SECOND_MS;
    int64_t earned = rate / SECOND_MS * elapsed_ms + rate % SECOND_MS * elapsed_ms / SECOND_MS;
    if (earned) throttle->updated_ms = now_ms;
    int64_t held = throttle->held_bytes - earned;
    /* A follower that stalls saves up at most one second's worth. */
    if (held < backlog_bytes - rate) held = backlog_bytes - rate;
    throttle->held_bytes = held > 0 ? held : 0;
    return throttle->held_bytes;
}
