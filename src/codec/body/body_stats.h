/* body_stats.h - offsets by queue: of topics (202), of groups (208), of resets (220, 221, 222). Keys are whole objects.
 * Facts    docs/internals/protocol/remoting.md 4.2, A14, A15; vectors: json_dialect
 * Owns     nothing: texts borrow, lists lie in the arena
 * Threads  any */
#ifndef SKYLARK_CODEC_BODY_STATS_H
#define SKYLARK_CODEC_BODY_STATS_H

#include "codec/body/body_queue.h"

struct topic_offsets {
    struct message_queue queue;
    int64_t min_offset;
    int64_t max_offset;
    int64_t last_update_ms;
};
struct topic_bytes {
    int64_t local, tier; /* -1: not known */
    struct slice kept_for; /* The retention time in force, such as "3d". Older versions leave it out. */
};

struct topic_dedup {
    int64_t duplicates; /* Dropped sends since the broker became the master. */
};

struct topic_stats {
    double put_tps;
    BEAN_LIST(struct topic_offsets) queues;
    struct topic_bytes *size; /* NULL unless a Skylark broker was asked for it */
    struct topic_dedup *dedup; /* It comes with `size` if the topic has dedup.window. */
};

struct consume_offsets {
    struct message_queue queue;
    int64_t broker_offset;
    int64_t consumer_offset;
    int64_t pull_offset;
    int64_t last_ms;
    int64_t pop_in_flight; /* Skylark only: unacknowledged popped messages below consumer_offset */
};
/* In a static topic a queue that the group has not committed in has consumer_offset -1. */
static inline int64_t consume_lag(const struct consume_offsets *q)
{
    return q->broker_offset - (q->consumer_offset > 0 ? q->consumer_offset : 0) + q->pop_in_flight;
}
/* Returns the messages that were delivered, and are neither committed nor acknowledged. */
static inline int64_t consume_in_flight(const struct consume_offsets *q)
{
    return q->pull_offset - q->consumer_offset + q->pop_in_flight;
}

struct consume_stats {
    double tps;
    BEAN_LIST(struct consume_offsets) queues;
};

/* Reply of 222, body of 220. */
struct queue_offset_row {
    struct message_queue queue;
    int64_t offset;
};
struct offset_table {
    BEAN_LIST(struct queue_offset_row) queues;
};

/* Reply of VIEW_BROKER_STATS_DATA. */
struct broker_stats_row {
    double average;                 /* value of one call */
    int64_t sum;
    double tps;
};
struct broker_stats {
    struct broker_stats_row day, hour, minute;
};

extern const struct bean broker_stats_bean;
extern const struct bean topic_stats_bean;
extern const struct bean consume_stats_bean;
extern const struct bean offset_table_bean;
/* The same struct as a list of flat objects: for clients that are not Java (220). */
extern const struct bean offset_list_bean;

#endif
