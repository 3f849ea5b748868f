/* skips.h: remembers which messages a group passes over while its subscriptions are inconsistent.
 *
 * The consumers then share one offset, so it does not say whether any of them got a message. A
 * broker that has never seen such a group does no work here. Nothing is saved. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CLASSES_SKIPS_H
#define SKYLARK_BROKER_CLASSES_SKIPS_H

#include "broker/state.h"

/* So many queues have a record, each of so many of its latest offsets. */
enum { SKIP_QUEUES_MAX = 1024, SKIP_OFFSETS = 16384 };

enum skip_verdict {
    SKIP_NONE,
    SKIP_DELIVERED, /* The subscriptions differed, but a consumer that wanted it got it. */
    SKIP_POSSIBLE,  /* The subscriptions differ, or did at that offset, and there is no record. */
    SKIP_CERTAIN,
};

/* Notes a read from `queue_offset` on that a consumer on this connection gets. The read must not
 * have been cold. */
void skips_note_read(struct broker *b, struct rpc_conn *conn, const struct group_queue *queue,
                     int64_t queue_offset, const struct read_result *result);

/* Notes a message that mode share cannot deliver to the consumers that subscribe to it. */
void skips_note_message(struct broker *b, const struct group_queue *queue, int64_t queue_offset);

/* The messages that a group has skipped since the broker's start, or since its offsets were reset.
 */
struct skip_total {
    int64_t messages;
    int64_t first_ms, last_ms; /* Wall clock. */
    bool is_exact;     /* In mode warn, it includes messages that no consumer subscribed to. */
    const char *topic; /* Of the last one. */
};

/* Returns NULL if there is none. */
const struct skip_total *skips_total(const struct broker *b, struct slice group);

/* Judges a message that the group's consumer offset has passed. */
enum skip_verdict skips_find(struct broker *b, const struct group_queue *queue,
                             int64_t queue_offset);

#endif
