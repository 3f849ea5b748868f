/* clock_step.h: the store's record of a step of the system clock, for other state that expires.
 * It is public, like store.h. Thread: the store's loop. */
#ifndef SKYLARK_STORE_CLOCK_STEP_H
#define SKYLARK_STORE_CLOCK_STEP_H

#include <stdint.h>

struct store;

/* Returns the time of the last start that accepted a step forward, or 0. What has an earlier date
 * is younger than it looks. */
int64_t store_clock_stepped_ms(const struct store *s);

#endif
