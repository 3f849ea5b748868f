/* progress.h: a read-only view of a group's unacknowledged popped messages, for the features
 * that report on them. A concurrent pop commits the consumer offset at delivery, so the offset
 * alone does not say what is consumed. Thread: broker loop. */
#ifndef SKYLARK_BROKER_POP_PROGRESS_H
#define SKYLARK_BROKER_POP_PROGRESS_H

#include "broker/state.h"

struct pop_progress {
    int64_t concurrent; /* unacknowledged messages that the consumer offset has already passed */
    int64_t ordered;    /* unacknowledged messages of ordered pops, which hold the offset back */
    int64_t postponed;  /* those of both kinds that wait for a retry */
    int64_t retrying;   /* further messages, whose retry is being stored */
    int64_t popped_ms;  /* monotonic time of the last pop of the queue; 0 if none is remembered */
    uint64_t popped_by; /* the connection id of that pop */
    bool is_popped_by_http;
};

/* One message that was popped. */
struct popped_state {
    int64_t queue_offset;
    int64_t popped_ms;    /* wall time of the pop, or of the last change of its invisible time */
    int64_t visible_ms;   /* wall time at which it is delivered again without an acknowledgement */
    uint64_t conn_id;     /* of the pop that received it; 0 if unknown, as after a restart */
    int32_t redeliveries; /* counted for ordered pops only */
    bool ordered;
    bool postponed;    /* it waits for a retry: see order/invisible_change.h */
    bool acknowledged; /* only an ordered message that the offset has not passed yet */
};

/* Returns the counts of one queue; all are 0 if the group does not pop it. */
struct pop_progress pop_progress_of(const struct broker *broker, const struct group_queue *queue);

/* Finds the unacknowledged message with the lowest offset. Returns false if there is none. */
bool pop_progress_first(const struct broker *broker, const struct group_queue *queue,
                        struct popped_state *out);

/* The same, but leaves out the concurrent messages that wait for a retry. */
bool pop_progress_first_held(const struct broker *broker, const struct group_queue *queue,
                             struct popped_state *out);

/* Finds the message at an offset. Returns false if the consumer offset tells its state. */
bool pop_progress_at(const struct broker *broker, const struct group_queue *queue,
                     int64_t queue_offset, struct popped_state *out);

/* Returns the filter expression of the group's last pop of the topic, valid until the next pop,
 * or NULL if none is remembered. *out_sql is true for SQL92 and false for tags. */
const char *pop_progress_expression(const struct broker *broker, struct slice group,
                                    struct slice topic, bool *out_sql);

/* Returns the table of ordered pops, which lite topics share. It lasts until the store is closed.
 */
struct order *pop_progress_order(const struct broker *broker);

#endif
