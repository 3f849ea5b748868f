/* sizes.h: keeps the size of each queue's messages, without a file of its own.
 *
 * A queue's tally is the sum of its entries' sizes from some entry to its end. A new entry adds
 * itself. Rounds of cleaning move the start to the first readable message, by reading the entries
 * in between. A tally that does not reach the end, as after a start, begins again there.
 * Thread: the store's loop, unless a function says otherwise. */
#ifndef SKYLARK_STORE_CLEANING_SIZES_H
#define SKYLARK_STORE_CLEANING_SIZES_H

#include "store/cleaning/retention.h"

/* A round reads about this many entries for the tallies, and as many for each size limit. */
enum { SIZE_ENTRIES_AT_ONCE = 1 << 19 };

/* A queue as the worker sees it. */
struct measured_queue {
    struct queue_snapshot queue;
    struct buf tail; /* A copy, if it is needed. queue.end then includes it. */
    struct queue_tally tally;
    int64_t lent_bytes; /* tally.bytes at the start of the round */
    int64_t expired_below;
    bool has_more; /* The round's budget did not suffice. */
    bool has_failed;
};

/* Returns whether the queue's tally is exact for a log that begins at this offset. */
bool size_is_current(const struct consume_queue *q, int64_t log_first);

/* Returns the size of the topic's local messages as of the last measurement, or -1. */
int64_t size_of_topic(const struct queues *queues, struct slice topic);

/* Begins the measurement of a queue, which size_apply() ends. */
struct measured_queue size_prepare(struct consume_queue *q, int64_t log_first, bool with_tail);

/* As queue_view_init(), with the tail. Thread: worker. */
void size_open_view(const struct queue_files *files, const struct measured_queue *measured,
                    struct queue_view *out);

/* Moves the tally's start, and takes what it reads from *budget. Thread: worker. */
void size_measure(const struct queue_files *files, const struct retention_log *log,
                  struct measured_queue *measured, int64_t *budget);

/* Returns the log offset below which the queues' records are not needed to fill `max_bytes`, or a
 * lower one; *out_has_more is then true. Thread: worker. */
int64_t size_find_floor(const struct queue_files *files, const struct measured_queue *queues,
                        size_t count, int64_t max_bytes, bool *out_has_more);

/* Gives the queue its new tally, and returns it. NULL: it was deleted or replaced meanwhile. */
struct consume_queue *size_apply(struct queues *queues, const struct measured_queue *measured);

/* Appends some of the queues whose tallies are outdated to a list of struct measured_queue.
 * Returns whether the next ones should follow soon. */
bool size_list_outdated(struct size_pass *pass, const struct queues *queues, int64_t log_first,
                        int64_t mono_ms, struct buf *out);

#endif
