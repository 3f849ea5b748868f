/* progress.h: how far a mirror has copied each source queue, and where the copies lie.
 *
 * This is the state that a checkpoint saves and that marks restore. Offsets count queue entries.
 * No I/O. Thread: its owner, which is a worker during a recovery.
 */
#ifndef SKYLARK_BROKER_MIRRORS_PROGRESS_H
#define SKYLARK_BROKER_MIRRORS_PROGRESS_H

#include "base/json.h"
#include "base/map.h"
#include "broker/mirrors/mark.h"
#include "broker/mirrors/runs.h"

/* The source queues of one mirror on one broker. */
enum { MIRROR_QUEUES_MAX = 20000 };

/* A queue of this broker. Several source brokers may feed it. */
struct target_queue {
    char *topic;
    int32_t id;
    int64_t end; /* The end of the last copy. All that follows is foreign. */
    /* Ranges before `end` that may hold other messages than this mirror's copies. */
    struct runs foreign;
    struct position *positions;
};

/* A queue of one source broker. */
struct position {
    struct position *sibling; /* The next one of the same target queue. */
    struct target_queue *queue;
    char *broker;
    int64_t first, next; /* The range that is dealt with; -1 before the first contact. */
    int64_t seen_end;    /* How far the source queue was seen to reach. */
    /* The last message that was dealt with; its offset is -1 if there is none. */
    int64_t last_offset, last_store_ms, last_crc;
    int64_t last_log_offset; /* Of the last copy, in this broker's log; -1: none. */
    int64_t copied, skipped, gaps, rewinds;
    struct runs copies;
    /* Messages of the target queue that came back from the source. The mirror that `echo_key`
     * stands for has taken all messages from `echo_from` on there. */
    struct runs echoes;
    int64_t echo_key, echo_from;

    /* The rest is not saved. */
    bool is_appending;
    /* The last copy that a replay ignored: its source offset, and its log offset or -1. */
    int64_t ignored_offset, ignored_log_offset;
    /* The monotonic time since which the source's offsets mean the messages that were copied;
     * INT64_MAX while that is not known. */
    int64_t trusted_ms;
    int64_t slowest, slowest_since_ms; /* The lowest offset of a group, lately. */
};

/* Zeroes are an empty one. */
struct progress {
    struct map queues;
    size_t positions;
};

enum passage_kind {
    PASSAGE_COPY,
    PASSAGE_ECHO, /* The message came from the target queue. */
    PASSAGE_LOOP, /* It has passed this cluster in another way. */
    PASSAGE_LOST, /* It cannot be copied; `gaps` includes it. */
};

/* What became of one record of the source. */
struct passage {
    enum passage_kind kind;
    int64_t source, count, store_ms, crc;
    int64_t gaps;       /* The total of the source queue so far. */
    int64_t target;     /* Of a copy or an echo; -1 for a copy whose topic was deleted. */
    int64_t log_offset; /* Of a copy. */
    int64_t echo_key, echo_from;
};

/* Empties the progress. */
void progress_done(struct progress *progress);
/* Returns the queue, or NULL. */
struct target_queue *progress_find(const struct progress *progress, struct slice topic, int32_t id);
/* Returns the position, which is created if necessary; NULL at MIRROR_QUEUES_MAX. */
struct position *progress_get(struct progress *progress, struct slice topic, int32_t queue_id,
                              struct slice broker);
/* Applies a record of this broker's log, if it is a copy by that mirror and is not known yet.
 * `hole_end` is where the last lost bytes before it end, or 0 (invariant MR12). */
void progress_replay(struct progress *progress, struct slice mirror, int64_t created_ms,
                     const struct message *record, int64_t hole_end);

/* Notes the next record. One below `next` means that the source has lost its end, and that the
 * copies from there on no longer have an original. */
void position_pass(struct position *position, const struct passage *passage);
/* Forgets where the copies lie, because the queue was deleted. Positions in the source stay. */
void target_queue_clear(struct target_queue *queue);

/* Returns how far a group has consumed a source queue; 0 if that is not known. */
typedef int64_t consumed_fn(void *ctx, struct position *position);
/* Returns the offset to which a group at `current` may advance without passing a message that it
 * has not consumed. It may lie past the end of the queue's visible messages. */
int64_t target_queue_translate(struct target_queue *queue, int64_t current, bool trusts_echoes,
                               consumed_fn *consumed, void *ctx);

/* Writes the progress as a JSON array. */
void progress_write(const struct progress *progress, struct json_out *w);
/* Reads that array into an empty progress. Anything inconsistent fails the reader. */
void progress_read(struct json *j, struct progress *out);

#endif
