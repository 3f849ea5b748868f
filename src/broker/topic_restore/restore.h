/* restore.h: one leader's part in the restore of a topic (README.md). Thread: broker loop. */
#ifndef SKYLARK_BROKER_TOPIC_RESTORE_RESTORE_H
#define SKYLARK_BROKER_TOPIC_RESTORE_RESTORE_H

#include "backup/topic_reader.h"
#include "broker/feature.h"
#include "broker/topic_restore/source.h"

#include <stdatomic.h>

/* On a restored waiting message: its number, counted from 1 (invariant TR3). */
#define RESTORED_PROPERTY "SKYLARK_RESTORED"

/* An idle restore is freed when no request has asked for it in this time. */
enum { RESTORE_IDLE_MS = 60000 };

struct topic_restore {
    struct broker *broker;
    struct arena arena;
    struct topic_restore_request request;
    struct topic_restore_report report;
    err_t error;
    struct timer timer;
    err_t (*phase)(struct topic_restore *r); /* Runs when nothing is pending; NULL: it is idle. */
    int pending;                             /* Appends, and waits for the disk. */
    bool is_reading;                         /* `fetch` runs, or the reader may use `source`. */
    atomic_bool is_abandoned;

    struct topic_reader *reader;
    struct restore_source source;
    struct slice records; /* The rest of the reader's portion. */
    bool is_scanned;      /* The first pass over the point is complete. */
    int64_t later_point;  /* The one that is searched for the topic's deletion; else 0. */
    int64_t wait_end_ms;  /* Monotonic: the end of the wait for that point. */
    size_t run_count;
    struct saver_waiter saved;
    struct store_fetch fetch;
    int32_t queues_read; /* Those whose `found_digest` is set. */
    struct store_tail tail;
    int64_t waiting_number;   /* Of the last waiting message that was read. */
    int64_t waiting_restored; /* The highest RESTORED_PROPERTY in this broker's log. */
    struct buf properties, scratch, lite_queue;
};

/* --- run.c --- */

/* Starts RESTORE_PLAN. Errors: CONFIG. */
err_t topic_restore_new(struct broker *b, const struct backup_source *source, int64_t lineage,
                        const struct topic_restore_request *request) MUST_CHECK;
/* Starts a later step of an idle restore. */
void topic_restore_advance(struct topic_restore *r, const struct topic_restore_request *request);
/* Ends the broker's restore, if it has one. */
void topic_restore_abandon(struct broker *b);
/* Ends one pending operation of the restore. Takes e. */
void topic_restore_resume(void *restore, err_t e);

/* --- copy.c. Errors: those of the admission and the write gate; EXISTS. --- */

/* Returns whether this broker still has the point's topic, and not a later one of its name. */
bool restore_source_is_live(const struct topic_restore *r);
/* Returns a number other than 0 that is the same for a record and its copy. */
uint64_t restore_digest(const struct message *m);
/* These append a copy of the record, unless an earlier run has done so. */
err_t restore_copy_message(struct topic_restore *r, const struct topic *target,
                           struct message *m) MUST_CHECK;
err_t restore_copy_waiting(struct topic_restore *r, const struct topic *target,
                           struct message *m) MUST_CHECK;
/* Checks the ends of the queues, and commits the groups' offsets. */
err_t restore_copy_offsets(struct topic_restore *r) MUST_CHECK;

#endif
