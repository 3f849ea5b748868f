/* progress.h: what a reader has yet to finish in a queue.
 *
 * A *reader* is the storage name of a consumer group or subscription class; readers.h lists those
 * of a topic. README.md says which view uses which option. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_PROGRESS_PROGRESS_H
#define SKYLARK_BROKER_PROGRESS_PROGRESS_H

#include "broker/pop/progress.h"
#include "broker/state.h"

/* The intended differences between the views. They can be combined. */
enum progress_option {
    PROGRESS_DEFAULT = 0,
    /* Expired messages count too, as in RocketMQ's diffTotal. The disk is not read. */
    PROGRESS_WITH_EXPIRED = 1 << 0,
    /* A broadcasting group, which commits nothing, is as far as its slowest connected member. */
    PROGRESS_FOLLOW_BROADCAST = 1 << 1,
    /* A queue in which the reader has no offset has no lag. */
    PROGRESS_ONLY_STARTED = 1 << 2,
    /* `min_offset` is read even if the reader has finished the queue. */
    PROGRESS_WITH_MIN_OFFSET = 1 << 3,
    /* The disk is read in the background, and the store is not left cold. */
    PROGRESS_NO_WAIT = 1 << 4,
};

enum progress_status {
    PROGRESS_EXACT,
    /* The disk is needed, so `lag` may include expired messages. Without PROGRESS_NO_WAIT the store
     * is cold: wait for it and ask again. */
    PROGRESS_COLD,
    /* See progress_is_starting(). `lag` and `in_flight` may be too low. */
    PROGRESS_STARTING,
};

struct queue_progress {
    enum progress_status status;
    int64_t min_offset; /* 0 if it was not read */
    int64_t max_offset;
    int64_t committed; /* the consumer offset, or a pending reset; -1 if the reader has none */
    int64_t next;      /* the first stored message at or after the consumer offset */
    int64_t unread;    /* the messages from `next` on */
    int64_t lag;       /* `unread`, and the unacknowledged messages that the offset has passed */
    int64_t in_flight; /* popped and not acknowledged */
    int64_t pulled;    /* where the last pull ended; -1 if there was none */
    int64_t reset;     /* the offset that the next pull is sent to; -1 if there is none */
    int64_t uncommitted_since_ms; /* see struct queue_offsets */
    struct pull_note last_pull;
    struct pop_progress pops;
};

/* Returns whether the broker is still restoring the unacknowledged pops of its previous run. */
bool progress_is_starting(const struct broker *b);

/* While that is so, takes the call, serves it again afterwards, and returns true. */
bool progress_defer(struct broker *b, struct call *call);

/* Returns false while the broker is starting, and on a slave, which has only the offsets. */
bool progress_knows_pops(const struct broker *b);

/* Measures one queue. A reader without an offset is owed all that is stored, unless the queue was
 * retired as consumed. */
struct queue_progress progress_of_queue(struct broker *b, const struct group_queue *queue,
                                        unsigned options);

/* Returns the offset of the oldest stored message of the lag, whose age is the lag's. */
int64_t progress_oldest_owed(struct broker *b, const struct group_queue *queue,
                             const struct queue_progress *progress);

struct topic_progress {
    enum progress_status status; /* PROGRESS_EXACT only if that of every queue is */
    int64_t unread, lag;
    bool has_cold_queue; /* `status` may be that of another queue. */
};

/* Adds up the readable queues of a topic. A topic that does not exist has none. */
struct topic_progress progress_of_topic(struct broker *b, struct slice reader, struct slice topic,
                                        unsigned options);

/* Returns the offset below which the reader has acknowledged everything. It is -1 if the reader has
 * no offset, and while the broker is starting. This visits the queue's unacknowledged pops, and
 * does not read the disk. Only PROGRESS_FOLLOW_BROADCAST has an effect. */
int64_t progress_first_unfinished(struct broker *b, const struct group_queue *queue,
                                  unsigned options);

/* The topics in which a reader's retries of a topic wait when they are due. The last one is shared
 * by all topics and classes of the group. */
enum retry_place { RETRIES_POP_V1, RETRIES_POP_V2, RETRIES_SENT_BACK, RETRY_PLACES };

/* Replaces `text` with the name of that topic, and returns it. The topic need not exist. */
struct slice progress_retry_topic(const struct broker *b, struct slice reader, struct slice topic,
                                  enum retry_place place, struct buf *text);

/* --- upper bounds, for decisions that cannot wait; none leaves the store cold --- */

/* Fetches in the background what the last read needs. That read must have been cold. */
void progress_prefetch(struct broker *b);

/* Returns at least the number of stored messages before the offset `end`. */
int64_t progress_stored_before(struct broker *b, struct slice topic, int32_t queue_id, int64_t end);

/* Returns how many of those lie at or after the reader's first unfinished message. */
int64_t progress_unfinished_before(struct broker *b, const struct group_queue *queue, int64_t end);

/* Returns whether the reader's pop retry topics may have an unfinished message of the topic. */
bool progress_has_pop_retries(struct broker *b, struct slice reader, struct slice topic);

#endif
