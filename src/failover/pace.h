/* pace.h: measures how long a replica takes to store the leader's log, and tells if that is slow.
 *
 * The time runs from the leader's append until the replica's durable offset has passed it, so it
 * covers disk, network and CPU alike. No I/O. Times are monotonic, in ms. Thread: broker loop.
 */
#ifndef SKYLARK_FAILOVER_PACE_H
#define SKYLARK_FAILOVER_PACE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    PACE_WINDOW_MS = 1000,
    PACE_WINDOWS = 60,        /* that are kept */
    PACE_RECOVERY_MS = 30000, /* A replica counts as slow for so long after it last was. */
};

/* Begins all zero. */
struct pace {
    int64_t offset;
    int64_t goal_offset; /* 0: no measurement runs */
    int64_t goal_ms;
    int64_t last_ms, last_ended_ms;        /* the last measurement of pace_note() */
    int64_t count, sum_ms, sum_of_squares; /* of the current window */
    int64_t delay_ms;                      /* of the last window with a measurement */
    int64_t measured_ms;                   /* When that one ended; 0: never. */
    int64_t window_ms;                     /* When the current window began. */
    struct {
        int32_t delay_ms;
        bool is_measured;
    } windows[PACE_WINDOWS]; /* the newest first */
    int64_t was_slow_ms;
    bool is_slow;
};

/* Notes the replica's durable offset, which is -1 without a link, and the end of the log. */
void pace_note(struct pace *pace, int64_t offset, int64_t log_end, int64_t now_ms);

/* Adds a delay that the caller has measured, such as that of a request. */
void pace_add(struct pace *pace, int64_t ms);

/* Ends the window if its time is over, and returns whether it was. */
bool pace_end_window(struct pace *pace, int64_t now_ms);

/* Compares it with another replica, and updates `is_slow`. `other` may be NULL. */
void pace_judge(struct pace *pace, const struct pace *other, int64_t now_ms);

/* Returns whether `pace` is clearly slower. With `stays`, a smaller difference is enough. */
bool pace_is_slower(const struct pace *pace, const struct pace *other, bool stays, int64_t now_ms);

/* Returns whether a wait since `since_ms` is clearly longer than the latest waits of `other`. */
bool pace_waits_longer(int64_t since_ms, const struct pace *other, int64_t now_ms);

/* Returns how long requests have taken at worst, but for one window; -1 if too few were made. */
int64_t pace_of_requests_ms(const struct pace *requests);

/* Returns whether requests are clearly slower than another replica's pace_of_requests_ms(). */
bool pace_has_slower_requests(const struct pace *requests, int64_t other_ms);

#endif
