/* readers.h: the groups and subscription classes to which a topic's messages are owed.
 *
 * A reader need not be online. System groups and deleted groups are no readers, and neither is a
 * class in a topic to which only other classes subscribe. Nothing here reads the disk.
 * Thread: broker loop.
 *
 * That a queue was retired as consumed is not saved, but inferred from its readers (PG4). So the
 * queue counts again if all of them are deleted, or are broadcasting and offline. A connected
 * broadcasting group is owed nothing in a queue beyond both the read and the write queue count,
 * even if an operator has hidden that queue by hand.
 */
#ifndef SKYLARK_BROKER_PROGRESS_READERS_H
#define SKYLARK_BROKER_PROGRESS_READERS_H

#include "broker/state.h"

/* What makes a group a reader. Each rule includes those before it. */
enum reader_rule {
    READERS_COMMITTING, /* It has read the topic, and commits offsets. */
    READERS_SUBSCRIBED, /* It subscribes to the topic, and may broadcast. */
    READERS_ANY_TRACE,  /* It has pulled the topic since the broker's start. */
};

/* Returns whether these offsets are those of a reader of their topic. */
bool progress_is_reader(struct broker *b, const struct group_offsets *offsets,
                        enum reader_rule rule);

struct reader_walk {
    enum reader_rule rule;     /* Set by the caller, who zeroes the rest. */
    const struct group *group; /* of the last reader */
    int stage;
    size_t group_at, class_at;
    const struct group_offsets *offsets;
};

/* Walks the readers of a topic, within one turn of the loop. It visits all groups that are online
 * or have classes. The parent of lite topics has only those that have committed in its own queues.
 */
bool progress_next_reader(struct broker *b, struct slice topic, struct reader_walk *walk,
                          struct slice *out_reader);

/* For a walk over all topics at once: names the readers that a group's subscriptions make. The
 * others are found by progress_is_reader(). */
void progress_each_subscription(struct broker *b, struct slice group,
                                void (*each)(void *ctx, struct slice reader, struct slice topic),
                                void *ctx);

/* For a view of one group. Names each class with its topics, and returns the number of classes; or
 * names the group with the topics that its members register, and returns 0. */
size_t progress_each_topic(struct broker *b, struct slice group,
                           void (*each)(void *ctx, struct slice reader, struct slice topic),
                           void *ctx);

/* Returns whether the offsets of a group without classes stand in for subscriptions that are not
 * registered: it is offline, uses gRPC, or pulls assigned queues. */
bool progress_uses_offsets(struct broker *b, struct slice group, bool has_proxied);

/* Returns whether the topic is the group's %RETRY%group and has had messages, but the group has no
 * offset there. A push consumer commits its first one some 25 s after its start. */
bool progress_has_unstarted_retries(struct broker *b, struct slice group, struct slice topic);

/* Returns whether members register the topic, or the one whose pop retries it holds. Unstarted
 * retries count as registered, also in progress_each_topic(). */
bool progress_is_registered(struct broker *b, struct slice group, struct slice topic);

/* Returns the end of the queue ids whose lag counts: the readable queues, and beyond them those up
 * to the last that has messages left, and is writable or was read. 0 if there is no such topic. */
int32_t progress_queue_count(const struct broker *b, struct slice reader, struct slice topic);

/* Returns whether the topic's consumers read its lite topics in place of its own queues. */
bool progress_is_lite_parent(const struct broker *b, struct slice topic);

/* Returns the connected members of a reader that broadcasts, or else NULL. */
struct member_group *progress_broadcasters(struct broker *b, struct slice reader);

/* Returns the lowest queue id after `queue_id` that has messages, and that the reader can read or
 * has read; -1 if there is none. Begin with -1. `offsets` may be NULL. */
int32_t progress_next_queue(const struct broker *b, struct slice topic,
                            const struct group_offsets *offsets, int32_t queue_id);

#endif
