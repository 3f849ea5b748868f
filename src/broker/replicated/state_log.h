/* state_log.h: the leader's side of the replicated state, shared by the files of this directory.
 *
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_REPLICATED_STATE_LOG_H
#define SKYLARK_BROKER_REPLICATED_STATE_LOG_H

#include "broker/replicated/draft.h"
#include "broker/replicated/replicated.h"

enum {
    STATE_TICK_MS = 100,
    /* A smaller maxMessageSize would cut the state into too many records. */
    STATE_RECORD_MIN_BYTES = 512,
};

/* The one batch that is collected and not yet confirmed. */
struct flight {
    bool active;
    bool full;
    bool timed_out;
    struct draft_job *job; /* A worker encodes the batch. */
    bool is_appending;     /* The batch is encoded, and records of it remain. */
    struct buf batch;
    size_t appended_bytes;
    uint32_t parts;
    size_t unanswered;   /* records */
    err_t failure;       /* a record was refused or not written */
    int64_t log_offset;  /* of the first record */
    int64_t log_end;     /* of the last record */
    struct list waiters; /* of replicated_wait() */
};

struct state_log {
    struct broker *broker;
    struct saver_journal journal;
    struct state_image image; /* as of the last batch */
    struct state_files *files;
    bool is_founding; /* the state comes from the local files, not from the log */
    bool is_running;
    struct map last_appends; /* topic -> int64_t, the monotonic time in ms */
    struct map paused;       /* names of the topics that admit no message */

    /* The sources of the next batch, besides the broker's tables. */
    struct state_image staged;
    uint64_t staged_items;
    uint64_t lock_changes; /* the count that the image has */
    struct map deletions;  /* topic -> struct deletion, until it is confirmed */
    struct list waiters;   /* of replicated_wait() */
    bool needs_full;

    uint64_t confirmed_lock_changes;

    /* The last full batch. */
    int64_t full_queue_offset;
    int64_t full_log_end;
    size_t replay_cost; /* of the batches since, in bytes */

    int64_t tick_log_end;       /* the end of the commit log at the last tick */
    int64_t congested_until_ms; /* monotonic */

    struct flight flight;
    int64_t retry_ms; /* monotonic; after a failure no batch starts before it */
    bool has_failed;  /* the last batch did */
    struct timer soon, tick;
};

struct deletion {
    bool in_flight;
};

/* --- state_log.c --- */

/* Prepares the timers and lists of a zeroed log. */
void state_log_init(struct state_log *log, struct broker *b);

/* Asks for a batch in the next turn. */
void state_log_wake(struct state_log *log);

/* Appends a batch of all that has changed, without asking the write gate. None may be in flight.
 * While the log runs, a large batch is only collected now, and is appended later in portions. */
void state_log_append(struct state_log *log);

/* Appends a last batch if that is possible, fails all waiters and stops the timers. */
void state_log_stop(struct state_log *log);

/* Releases the image and the batch in flight. */
void state_log_done(struct state_log *log);

/* --- sources.c --- */

/* Returns whether a table has changed or a deletion is pending. */
bool state_sources_are_urgent(const struct state_log *log);

/* Returns whether anything has changed since the last batch. */
bool state_sources_have_changes(const struct state_log *log);

/* Takes every changed item into a new draft. The savers among the sources then wait for
 * saver_end_entry(). */
void state_sources_collect(struct state_log *log, struct state_draft *draft);

/* --- deletions.c --- */

/* Appends all pending deletions to a batch, and marks them as in flight. */
void state_deletions_put(struct state_log *log, struct buf *batch);

/* Deletes the queues of those in flight; if they are not `confirmed`, they are pending again. */
void state_deletions_end(struct state_log *log, bool confirmed);

#endif
