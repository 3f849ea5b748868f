/* hold.h: keeps cleaning away from messages that are still waiting (invariant S31). It is public,
 * like store.h.
 *
 * Log files are deleted from the front, so the oldest waiting message holds all later files too.
 * With a tier, store_hold_waiting() and store_hold_in_flight() hold a file only until its upload.
 * A leader lists what waits before each round of cleaning; a replica is told its leader's result.
 * `kind` is a static text for the operator, such as "a timer message". Thread: the store's loop.
 *
 * A hold ends only when the log is final up to the records that ended the message's wait. A replica
 * cleans nothing before it has learnt its leader's hold.
 */
#ifndef SKYLARK_STORE_HOLD_H
#define SKYLARK_STORE_HOLD_H

#include "store/store.h"

/* Sets the function that lists what waits. Only it may call the store_hold_ functions. */
void store_on_cleaning(struct store *s, void (*list)(void *ctx), void *ctx);

/* Holds the log from an offset on. */
void store_hold_log(struct store *s, const char *kind, int64_t log_offset);

/* Holds a queue's messages from an offset on, also against the topic's reserve.time. */
void store_hold_message(struct store *s, const char *kind, struct slice topic, int32_t queue_id,
                        int64_t queue_offset);

/* What is still needed of a queue of timers, delay levels or transactions. */
struct waiting_queue {
    struct slice topic;
    int32_t queue_id;
    int64_t queue_offset; /* The messages from here on, */
    int64_t log_offset;   /* and those from here on. INT64_MAX: no others. */
};

/* Holds these messages in the log or in the tier, which drops the queue's earlier ones. It keeps
 * all of a queue that is not listed. With a `kind` of NULL, the log is not held. */
void store_hold_waiting(struct store *s, const char *kind, const struct waiting_queue *queue);

/* Holds the log that a start replays to learn which tiered messages no longer wait. Returns whether
 * that keeps a full file, so that the caller should save its state. Does nothing without a tier. */
bool store_hold_replay(struct store *s, const char *kind, int64_t log_offset);

/* Returns a log offset below which neither the log nor the tier has a waiting message. */
int64_t store_waiting_log_min(const struct store *s);

/* The queue offsets [first, end) cover what a group has popped and not acknowledged. */
struct in_flight {
    struct slice group, topic;
    int32_t queue_id;
    int64_t first, end;
};

/* As store_hold_message(). A slow group always has old messages in flight. So while that keeps a
 * full disk from being cleaned by force, messages that it pops from then on hold nothing. */
void store_hold_in_flight(struct store *s, const struct in_flight *messages);

/* As store_hold_log() and store_hold_message(), for a receiver that may never return. On a disk
 * that is short of space, these do not hold files that have expired. */
void store_hold_backlog(struct store *s, const char *kind, int64_t log_offset);
void store_hold_queue_backlog(struct store *s, const char *kind, struct slice topic,
                              int32_t queue_id, int64_t queue_offset);

/* As store_hold_backlog(), for messages that the tier keeps. It does not delay uploads, and on a
 * disk that is short of space it does not hold uploaded files either. */
void store_hold_tiered_backlog(struct store *s, const char *kind, int64_t log_offset);

/* As store_hold_log(), for messages that are only compared with new ones, or tiered. It does not
 * delay uploads to the tier, and holds nothing on a disk that is short of space. */
void store_hold_recent(struct store *s, const char *kind, int64_t log_offset);

/* Returns the start of the oldest log file that is held. */
int64_t store_held_from(const struct store *s);

/* Returns the size of the held log files, without the one that is being written. */
int64_t store_held_bytes(const struct store *s);

enum hold_source {
    HOLD_FROM_LOG,
    /* It lapses if the log goes on growing and it is not renewed, or if the reserve is used up. */
    HOLD_FROM_REQUEST,
};

/* Gives a replica its leader's store_held_from(), or INT64_MAX if the leader does not tell it. */
void store_follow_hold(struct store *s, int64_t log_offset, enum hold_source source);

/* While it is paused, old log files go only on request, or if the disk is short of space. */
void store_pause_expiry(struct store *s, bool is_paused);

#endif
