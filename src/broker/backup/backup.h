/* backup.h: joins the backup's writer (src/backup) to a leader or master. Thread: broker loop. */
#ifndef SKYLARK_BROKER_BACKUP_BACKUP_H
#define SKYLARK_BROKER_BACKUP_BACKUP_H

#include "backup/writer.h"
#include "broker/feature.h"
#include "codec/stored/timer.h"

struct metric_page;

/* Follows the broker's tables. Starts zeroed. */
struct backup_tables {
    bool has_collected;
    uint64_t versions[TABLE_COUNT];
    struct buf loaded[TABLE_COUNT]; /* Files of the previous run, until the first collection. */
    struct timer_check timer_check;
};

struct broker_backup {
    struct saver saver; /* Of the next three, which are kept also while the backup is off. */
    struct backup_identity identity;
    struct buf corruption;
    struct map repeats;         /* The ranges that forwarders must repeat, by name. */
    struct move_replay *replay; /* Of the move journal after a restore, or NULL. */
    struct seal_keys keys;
    struct backup_source source;
    struct backup_tables tables;
    struct backup_writer *writer; /* NULL: the backup is off, or the broker stops. */
    struct backup_verifier *verifier;
    int64_t verify_start_ms;
    bool is_restoring_topic;
    int64_t collected_move; /* The drain's last move before the tables were collected. */
    struct backup_lookup *lookup;
    int64_t lookup_due_ms; /* Monotonic; 0: none is planned. */
    int64_t looked_up_ms, lookup_log_due_ms;
    int64_t looked_up_for, other_lineage; /* The own lineage at the last lookup, and its result. */
};

/* --- tables.c --- */

/* Reads the files whose owners cannot encode them yet. Blocks. Errors: IO. */
err_t backup_tables_load(struct broker *b, struct backup_tables *tables) MUST_CHECK;
/* Stages each table that has changed, as the file that a start after a crash would need. */
void backup_tables_collect(struct broker *b, struct backup_tables *tables,
                           struct backup_files *out);
void backup_tables_done(struct backup_tables *tables);

/* --- other_lineages.c --- */

/* Looks for another backup of this name, if that is due. */
void other_lineages_step(struct broker_backup *backup);
/* Returns the other backup that was last found, or 0. Starts a lookup if that is outdated. */
int64_t other_lineages_poll(struct broker_backup *backup);
void other_lineages_stop(struct broker_backup *backup);

/* --- repeats.c --- */

struct move_origin;
enum repeat_state { REPEAT_NEVER, REPEAT_PENDING, REPEAT_DONE };

void repeats_clear(struct map *ranges);
/* Appends one line without its end, or nothing if both are empty. */
void repeats_encode(const struct map *ranges, struct slice corruption, struct buf *out);
/* Replaces the ranges, and `corruption` unless it is NULL. Errors: BODY, CORRUPT. */
err_t repeats_decode(struct slice text, struct map *ranges, struct buf *corruption) MUST_CHECK;
/* Replaces the ranges, from the texts of BACKUP_FORWARDERS in two points. */
err_t repeats_plan(struct slice restored, struct slice earlier, struct map *ranges) MUST_CHECK;
/* Moves the forwarders back to their ranges. Blocks. */
void repeats_start(struct broker *b);
/* Stages BACKUP_FORWARDERS. Pop must have started. */
void repeats_collect(struct broker *b, struct backup_files *out);
/* Forgets what has been repeated. Pop must have started. */
void repeats_advance(struct broker *b);
/* Remembers that a rule was reset, so that a restore repeats what it passed on from there. */
void repeats_note_reset(struct broker *b, struct slice topic, struct slice group, int32_t queue_id,
                        int64_t queue_offset);
/* Notes where each forwarder is now. Release the result with repeats_clear(). */
void repeats_list_positions(struct broker *b, struct map *out);
/* Returns whether the rule itself makes a copy again, having started from these positions. Pop
 * must have started. A cold read gives PENDING. */
enum repeat_state repeats_find_state(struct broker *b, const struct map *starts,
                                     const struct move_origin *origin);
/* Adds the entry BACKUP_MOVED, which stays until the move journal is replayed. */
void repeats_expect_moved(struct map *ranges);
/* The offset in the move journal from which a restore replays it. */
int64_t repeats_journal_offset(const struct map *ranges);
void repeats_set_journal_offset(struct map *ranges, int64_t offset);

/* --- moved.c --- */

#define BACKUP_MOVED "moved-messages"

/* Begins to replay the move journal if the group was restored. */
void moved_start(struct broker *b);
/* Saves how much of the journal is no longer needed. */
void moved_advance(struct broker *b);
void moved_hold(struct broker *b);
/* Returns why the replay has to try a move again, or NULL. */
const char *moved_problem(const struct move_replay *replay);
void moved_count_blockers(struct broker *b, struct drain_blockers *tally);
void moved_stop(struct broker *b);
void moved_free(struct broker_backup *backup);

/* --- status.c --- */

/* No point expires while a topic is being restored, or a verification runs. */
void backup_set_restoring_topic(struct broker_backup *backup, bool is_restoring);
/* A reader has found an object missing or corrupt. Checks the backup now, so that its status says
 * so and the repair begins. Borrows e. */
void backup_note_failed_read(struct broker_backup *backup, err_t e);
void backup_put_metrics(struct broker *b, struct metric_page *page);

#endif
