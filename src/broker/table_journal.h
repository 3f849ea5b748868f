/* table_journal.h: makes changes of a saved table durable with one record in the commit log.
 *
 * The table's file is then a snapshot, written once in flushConsumerOffsetInterval. It names its
 * position in the journal, and a start replays the records from there. When the log does not take
 * a record, a change waits for the file instead. A snapshot may already have the changes of the
 * next record, so applying a change twice must be harmless.
 * The format is in docs/internals/protocol/table-journal.md. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_TABLE_JOURNAL_H
#define SKYLARK_BROKER_TABLE_JOURNAL_H

#include "os/saver.h"

struct broker;

struct journal_position {
    int64_t sequence;     /* of the first record that the snapshot lacks; 0: there is no journal */
    int64_t queue_offset; /* That record is not before this one. */
};

/* Both get the saver's `ctx`. */
struct journal_format {
    /* Appends the changes since its last call, or nothing. */
    void (*take_changes)(void *ctx, struct buf *out);
    /* Applies what take_changes() wrote. Returns false if it is malformed. */
    bool (*apply)(void *ctx, struct slice changes);
};

struct table_journal {
    struct journal_position position; /* The owner loads and saves it with the table. */

    /* Private. */
    struct broker *broker;
    struct saver *saver;
    const struct journal_format *format;
    struct journal_record *newest; /* NULL when the store has answered all */
    bool has_base;                 /* A snapshot of this run was requested. */
    bool needs_file;               /* A change is in no record and in no requested snapshot. */
    uint64_t gaps, saved_gaps;     /* Counts such changes, and those that the file has. */
    int64_t unsaved_from, log_end; /* The records in this part of the log are not in the file. */
    struct timer save;
};

/* Returns whether a change must be durable before its answer: with SYNC_FLUSH, or in a failover
 * group. Otherwise no record is written. */
bool table_journal_is_on(const struct broker *b);

/* Applies the records after `position`, and returns their number. Call it when the table is loaded.
 * Blocks. A record that cannot be read is logged, and ends the replay. */
size_t table_journal_open(struct table_journal *j, struct broker *b, struct saver *saver,
                          const struct journal_format *format);

/* Calls saver_done(), which also saves what only the records have. The store is closed. */
err_t table_journal_close(struct table_journal *j) MUST_CHECK;

/* Begins to make the changes so far durable. */
void table_journal_commit(struct table_journal *j);

/* Commits, and runs `done` when all changes so far are durable, which can be inside this call.
 * If the journal is off, it runs at once, and nothing is committed. */
void table_journal_wait(struct table_journal *j, struct saver_waiter *waiter);

/* Begins to write the snapshot now. */
void table_journal_save(struct table_journal *j);

/* Keeps cleaning away from the records that a start would replay (store/hold.h). */
void table_journal_hold(const struct table_journal *j);

#endif
