/* source.h: what a backup point says about one topic. No I/O. Thread: any, one at a time. */
#ifndef SKYLARK_BROKER_TOPIC_RESTORE_SOURCE_H
#define SKYLARK_BROKER_TOPIC_RESTORE_SOURCE_H

#include "backup/topic_reader.h"
#include "broker/pop/leases.h"
#include "codec/body/body_topic_restore.h"
#include "codec/stored/timer.h"
#include "store/topic_extract.h"

enum { RESTORE_WAITING_MAX = 1000000 };

struct restored_queue {
    int64_t source_end, source_next;
    int64_t target_next;
    int64_t found_end;     /* Of the target queue, when this run began. */
    uint64_t found_digest; /* Of its last message then; 0: unknown. */
    struct buf runs;       /* Translates offsets: see copy.c. */
};

/* The owner sets the two names, and zeroes the rest. */
struct restore_source {
    struct slice topic, revive_topic;

    struct arena arena;
    struct topic_config *config; /* NULL: the point does not have the topic. */
    bool is_static;
    struct delay_levels delay_levels;
    int64_t queues_offset; /* Records below this log offset were in an earlier topic's queues. */
    struct buf tiered;     /* struct slice: the topics to read from the tier. `topic` is last. */
    struct map tiered_names;
    struct map lite_topics; /* See lite_offsets.h. */
    struct restored_queue *queues;
    int32_t queue_count;
    int64_t deleted_ms, deleted_offset; /* Of the last deletion of this name; else 0. */
    struct leases leases; /* Its `next` are the consumer offsets after restore_source_settle(). */
    struct leases committed;
    int64_t leases_offset;
    int64_t level_offsets[DELAY_LEVELS_MAX], moved_timers, half_offset;
    struct timer_check timers;
    struct map delayed, recalls; /* int64_t: the newest record's log offset; timer_order(). */
    struct map halves; /* An open transaction's first queue offset -> its key in `delayed`. */
    int64_t dead_letters, given_up;
    int64_t later_deleted_ms, later_deleted_offset; /* The last deletion in a later point. */
    int64_t extension_start, extension_end;         /* The log beyond the point (TR4). */
    bool is_extended;
    bool lacks_end; /* The extension has messages that do not fit the point's queues. */
    bool has_too_many_waiting;
    int64_t waiting_from; /* No waiting message precedes this log offset; INT64_MAX: none. */
};

/* Replaces all by a point's state. Errors: BODY, CORRUPT, REFUSED. */
err_t restore_source_load(struct restore_source *s, const struct backup_files *files) MUST_CHECK;
/* Reads only the last deletion from a later point's state. Errors: CORRUPT. */
err_t restore_source_peek(struct restore_source *s, const struct backup_files *files) MUST_CHECK;
/* Lets the records from the end of the point's log up to that deletion count too. */
void restore_source_extend(struct restore_source *s, int64_t log_end);
/* Takes note of the point's next record. Returns whether it is a message in the topic's queues. */
bool restore_source_scan(struct restore_source *s, const struct message *m);
/* After the last record, moves each group back to its first unacknowledged message. */
void restore_source_settle(struct restore_source *s);
/* After that, returns whether the record is a delayed, retried or half message still owed. */
bool restore_source_is_waiting(struct restore_source *s, const struct message *m);
void restore_source_done(struct restore_source *s);

/* These return the group of a record that is in, or bound for, a pop retry topic of `topic`, or
 * the group's own retry or dead-letter topic after it failed in `topic`; or else an empty text. */
struct slice restore_pop_group(const struct message *m, struct slice topic);
struct slice restore_failed_group(const struct message *m, struct slice topic);
/* Returns whether the record is in, or bound for, the topic or a retry topic on its behalf. */
bool restore_is_for_topic(const struct message *m, struct slice topic);

#endif
