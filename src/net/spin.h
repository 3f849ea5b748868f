/* spin.h - whether a loop looks for its next event for a moment before it sleeps (decision 14). The room's own.
 * Shape    it does while its turns are short and most looks find one. Each look in vain doubles the waits without a look that follow it
 * Threads  loop */
#ifndef SKYLARK_NET_SPIN_H
#define SKYLARK_NET_SPIN_H

#include <stdbool.h>
#include <stdint.h>

enum {
    SPIN_PAUSE_MAX = 1023,
    SPIN_SHORT_TURN = 4,   /* times limit_ns; beside a longer one, waking up hardly counts */
};

struct spin {
    uint64_t limit_ns;     /* of one look; 0: there are none */
    uint64_t asked_ns;     /* when the last wait began */
    uint64_t spent_ns;     /* by all looks */
    unsigned pause;        /* in waits */
    unsigned left;         /* of the pause under way */
};

/* Asked once for each wait. */
static inline bool spin_is_due(struct spin *s, uint64_t now_ns)
{
    uint64_t turn_ns = now_ns - s->asked_ns;
    s->asked_ns = now_ns;
    if (!s->left) return turn_ns < SPIN_SHORT_TURN * s->limit_ns;
    s->left--;
    return false;
}

/* A look took so long: in vain when that reaches the limit. */
static inline void spin_ended(struct spin *s, uint64_t ns)
{
    s->spent_ns += ns;
    if (ns < s->limit_ns) s->pause = s->pause * 7 / 8;
    else s->left = s->pause = s->pause < SPIN_PAUSE_MAX / 2 ? s->pause * 2 + 2 : SPIN_PAUSE_MAX;
}

#endif
