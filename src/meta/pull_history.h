/* pull_history.h: where a group's consumers last started in a topic, and when they last went back.
 * It is part of the offsets (offsets.c), but only in memory. Retry topics and light queues have
 * none. Thread: broker loop. */
#ifndef SKYLARK_META_PULL_HISTORY_H
#define SKYLARK_META_PULL_HISTORY_H

#include "meta/offsets.h"

enum { PULL_HISTORY_MS = 3600000 }; /* after which an event is no longer reported */

enum pull_event_kind {
    PULL_STARTED,   /* The queue's first pull, by a group without progress there. */
    PULL_RESUMED,   /* Another connection began at the consumer offset. */
    PULL_TOOK_OVER, /* Another connection got uncommitted messages again. */
    PULL_WAS_RESET,
    PULL_WENT_BACK, /* by the consumer's own choice */
    PULL_JUMPED,    /* forward, over messages that it had not pulled */
};

struct pull_event {
    int64_t at_ms; /* monotonic; 0 if there was none */
    enum pull_event_kind kind;
    int32_t queue_id;
    int64_t offset;
    int64_t pulled; /* where the pull before it had ended */
};

enum { PULL_OVERLAP_PAUSE_MS = 60000 }; /* after which an overlap has ended */

/* Two connections that both advance through the same messages of one queue. */
struct pull_overlap {
    int32_t queue_id;
    uint64_t conns[2];
    int64_t next[2];         /* where the last delivery to each has ended */
    int64_t counted_to;      /* the leader's position at the last count */
    int64_t count;           /* of deliveries that repeated the other connection's */
    int64_t since_ms, at_ms; /* monotonic */
};

struct pull_history {
    struct pull_event start, repeat, jump;
    struct pull_overlap overlap;
    int32_t one_short_score; /* rises while the consumer offset is that of the last message */
    int64_t repeats;         /* in all queues, since the last pause of PULL_HISTORY_MS */
    int32_t takeovers;       /* in a row, at the offset of `repeat` */
    uint64_t woken_queues;   /* Bit queue_id % 64: the last pull ended a wait with messages. */
    bool has_broadcast;
};

/* Returns NULL if nothing is recorded, or if the pulls were those of broadcasting consumers, which
 * all read the same offsets. */
const struct pull_history *offsets_pull_history(const struct offsets *o, struct slice topic,
                                                struct slice group);

/* Records that a broadcasting consumer pulls the topic. */
void offsets_note_broadcast(struct offsets *o, struct slice topic, struct slice group);

/* Returns whether at least three consumers in a row have got the same uncommitted message. */
bool offsets_restart_without_commit(const struct offsets *o, struct slice topic,
                                    struct slice group);

/* For offsets.c: records a pull that got messages and does not continue the last one of `queue`.
 * `is_stuck` says that the message of the last repeat is still uncommitted. */
void pull_history_add(struct pull_history *history, const struct queue_offsets *queue,
                      const struct pull_note *pull, bool is_stuck);

/* For offsets.c: records any pull, before `queue` is updated. `next` is where it has ended. */
void pull_history_follow(struct pull_history *history, const struct queue_offsets *queue,
                         const struct pull_note *pull, int64_t next);

/* Returns whether nearly all recent deliveries found just the message before them uncommitted. */
bool pull_history_is_one_short(const struct pull_history *history);

#endif
