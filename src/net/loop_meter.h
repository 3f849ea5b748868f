/* loop_meter.h: measures how long each iteration of an event loop keeps it from new events.
 *
 * An iteration reads the monotonic clock twice. The thread's CPU clock needs a system call, so it
 * is read at most once for each LOOP_METER_STEP_NS of work. A meter wakes no loop.
 * Thread: the meter's loop, unless stated.
 */
#ifndef SKYLARK_NET_LOOP_METER_H
#define SKYLARK_NET_LOOP_METER_H

#include "base/metrics/metric_page.h"

#include <time.h>

enum { LOOP_METER_STEP_NS = 1000000, LOOP_METER_WINDOW_S = 30 };

struct loop;
struct loop_meter;

/* Returns the time of CLOCK_MONOTONIC or CLOCK_THREAD_CPUTIME_ID, in nanoseconds. */
typedef int64_t loop_meter_clock(clockid_t clock);

/* Gives a libuv loop a meter, before it runs. `name` is copied, and is unique in the process. */
void real_loop_measure(struct loop *loop, const char *name);

/* Adds a meter to those of the process. Thread: any. */
struct loop_meter *loop_meter_new(const char *name, loop_meter_clock *read_clock);

/* Removes a meter whose loop has stopped. Accepts NULL. Thread: any. */
void loop_meter_free(struct loop_meter *meter);

/* Starts an iteration, unless one has started. Accepts NULL. */
void loop_meter_begin(struct loop_meter *meter);

/* Counts the iteration, if one has started. Accepts NULL. */
void loop_meter_end(struct loop_meter *meter);

/* Returns the share of the last LOOP_METER_WINDOW_S, as of up to 5 s ago, that a loop has spent in
 * iterations. `name` may be a first word, and then means the busiest such loop. Returns 0 without
 * such a loop. Thread: any. */
int64_t loop_meters_busy_percent(const char *name);
/* The same for its time on a CPU, which omits waits for a CPU or the disk. Returns 0 unless the
 * loop was mostly busy. */
int64_t loop_meters_cpu_percent(const char *name);

/* Until this call, meters fill no histogram. Thread: main, before the loops run. */
void loop_meters_enable(void);

/* Adds the metrics of all meters, with the common labels of `metrics`. Thread: any. */
void loop_meters_put(struct metric_page *page, const struct metrics *metrics);

#endif
