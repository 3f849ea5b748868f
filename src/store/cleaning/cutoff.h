/* cutoff.h: tells the tier which records of a queue are no longer kept.
 *
 * The answers follow the topic's rule (store/topic_retention.h) and the consumer offsets of the
 * last round of cleaning. They are plain values, which a worker may be given. Thread: store's loop.
 */
#ifndef SKYLARK_STORE_CLEANING_CUTOFF_H
#define SKYLARK_STORE_CLEANING_CUTOFF_H

#include "base/slice.h"

struct store;

enum { RETENTION_CLASSES = 64 };

struct cutoff {
    int64_t before_ms;       /* Records that were stored earlier are too old, */
    int64_t unconsumed_from; /* but stay from this queue offset on. INT64_MAX: none stays. */
    int64_t log_floor;       /* Records below this log offset exceed the size limit. */
    uint8_t retention_class; /* Records of one class tend to expire together. */
    bool is_of_waiting;      /* Instead, records expire if they lie below both offsets. */
};

/* Returns whether a record has expired. `queue_end` is the offset after its last message. For a run
 * of records, pass the values of the last one. */
static inline bool cutoff_expires(const struct cutoff *cutoff, int64_t log_offset, int64_t store_ms,
                                  int64_t queue_end)
{
    if (cutoff->is_of_waiting)
        return log_offset < cutoff->log_floor && queue_end <= cutoff->unconsumed_from;
    return log_offset < cutoff->log_floor ||
           (store_ms < cutoff->before_ms && queue_end <= cutoff->unconsumed_from);
}

/* Returns false after a start or promotion, until a round of cleaning has had the rules and the
 * consumer offsets. Nothing expires meanwhile, so an upload had better wait. */
bool cutoff_is_known(const struct store *s);

/* Returns a queue's cutoff, also if it has no local message. It costs two hash lookups. A light
 * queue has no rule of its own: its records follow the queue that they were sent to. */
struct cutoff cutoff_of_queue(const struct store *s, struct slice topic, int32_t queue_id);

/* Returns whether the topic's rule may have been reduced within the undo time. What it expires is
 * then only hidden, so that the change can be taken back. */
bool cutoff_can_be_undone(const struct store *s, struct slice topic);
/* Returns whether that may hold for any topic. */
bool cutoff_any_can_be_undone(const struct store *s);
/* As cutoff_of_queue(), for work that drops records for good: nothing expires in the undo time. */
struct cutoff cutoff_final(const struct store *s, struct slice topic, int32_t queue_id);

/* Returns a number that changes when a rule keeps more than before. Work that left records out
 * under another number must not be committed. */
uint64_t cutoff_version(const struct store *s);

/* Returns what the local log leaves of the topic's size limit for the records below its start. The
 * oldest of those expire as long as the rest still has this many bytes. INT64_MAX: there is no
 * limit, or the local size is not known just now. It visits the queues of a topic with a limit. */
int64_t cutoff_tier_bytes(const struct store *s, struct slice topic);

#endif
