/* scan.h: reads ranges of queues without a consumer group, so that looking changes nothing.
 *
 * It uses BROWSE_MESSAGES, and on brokers without that request QUERY_CONSUME_QUEUE and
 * VIEW_MESSAGE_BY_ID. Get on the topic is enough for both. Offsets are queue offsets. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_MESSAGE_SCAN_H
#define SKYLARK_ADMIN_MESSAGE_SCAN_H

#include "admin/message/message.h"

/* A round reads so many spans at most, each up to 1 MiB and one record. */
enum { SCAN_SPANS_MAX = 8, SCAN_RECORDS_MAX = 256 };

/* The offsets [begin, end) of one queue that are still to be read. The caller moves them. */
struct span {
    struct admin_broker broker;
    int32_t queue_id;
    int64_t begin, end;
    bool is_failed;       /* The reason is in the job's failures. */
    bool reads_by_entry;  /* The broker lacks BROWSE_MESSAGES. */
    struct founds stored; /* The last round's records, in the direction of the scan. */
    int64_t reached;      /* The new `begin` after those records, or backward the new `end`. */
};

struct scan {
    struct slice topic;
    bool is_backward;
    int32_t records;    /* Of a span in a round, at most. */
    int32_t body_bytes; /* Bodies may be cut to this size, unless they are compressed or batches. */
    BEAN_LIST(struct span) spans;
    int64_t received_bytes;
    job_phase *next;
};

/* Adds a span. The spans move until the last one is added. */
struct span *scan_add(struct job *j, struct scan *scan, const struct admin_broker *broker,
                      int32_t queue_id);

/* Reads from 1 to SCAN_SPANS_MAX spans that are not empty, and then runs `next`. Each of them has
 * then failed, or its `reached` has moved. The results are valid until job_forget(). */
void scan_round(struct job *j, struct scan *scan, struct span *const *spans, size_t count,
                job_phase *next);

/* Appends the excerpts in a reply to BROWSE_MESSAGES. */
void scan_append_excerpts(struct job *j, const struct admin_broker *broker, struct slice body,
                          struct founds *out);

#endif
