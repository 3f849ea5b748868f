/* journal.h: lets a store with many consume queues write their entries to one file.
 *
 * New entries go to their queue's tail in memory, and to the journal with one write for all queues.
 * A cycle begins a new segment, writes the older entries to the queue files on a worker, and ends
 * with the file `checkpoint`. That file never relies on the journal (S29).
 * Thread: loop, unless stated.
 */
#ifndef SKYLARK_STORE_JOURNAL_H
#define SKYLARK_STORE_JOURNAL_H

#include "store/journal/content.h"
#include "store/journal/write_back.h"

struct queue_sync;
struct store;

/* Above it, the loop writes entries to their files itself. */
enum { TAIL_BYTES_MAX = 512 << 20 };

enum journal_phase {
    JOURNAL_OFF,
    JOURNAL_IDLE,
    JOURNAL_WALKING, /* Each queue is named in the new segment, and its due entries are written. */
    JOURNAL_WRITTEN, /* The next sync of the queues ends the cycle. */
};

struct queue_journal {
    enum journal_phase phase;
    char *folder;
    struct checkpoint on_disk; /* The content of the file `checkpoint`. */

    /* The segment that is being written. */
    struct file *file; /* NULL after an error, until the next cycle. */
    int64_t number, previous, bytes;
    uint32_t generation; /* Counts the segments of this run. */
    uint32_t next_id;
    int64_t position;
    struct buf block;
    struct list changed; /* Queues that the segment must name again. */
    bool is_new;         /* Its name and the end of the previous one are not synced. */
    bool has_warned;

    /* Marks. */
    struct checkpoint mark; /* What the running sync will make true. */
    int64_t marked;         /* The offset of the last one written; -1 after a VOID. */
    int64_t voided_at;      /* The position of the last VOID. */
    bool may_mark;          /* There was no VOID since the running sync began. */

    /* The cycle. */
    struct checkpoint goal;
    bool has_goal; /* False for the first segment, which only names the queues. */
    int64_t began_ms;
    struct list unvisited;
    struct work work;
    struct write_back write_back;
    int64_t shortened_at; /* The synced offset at which no long tail was left to write early. */
    bool is_working, must_repeat, is_failing;
    int64_t retry_ms;

    int64_t log_synced;              /* See struct journal_content. */
    struct journal_content *content; /* What the last run left, while the store is opened. */
};

/* --- append.c --- */

/* Closes the current segment and begins the next. An error only leaves `file` NULL. */
void journal_begin_segment(struct store *s, int64_t position, const struct checkpoint *checkpoint);
/* Makes the entry visible, and adds it to the block. */
void journal_add_entry(struct queue_journal *j, struct consume_queue *q,
                       const struct queue_entry *entry);
/* Names the queue in this segment, unless it is named. */
void journal_add_queue(struct queue_journal *j, struct consume_queue *q);
void journal_add_tag(struct queue_journal *j, enum journal_tag tag);
void journal_add_mark(struct queue_journal *j, const struct checkpoint *mark);
void journal_add_deletion(struct queue_journal *j, struct slice topic, int64_t log_offset);
void journal_add_void(struct store *s);
/* The queue is about to be deleted, or changed in its files. See struct queue_files. */
void journal_before_change(void *store, struct consume_queue *q);
/* Writes what was added. */
void journal_write(struct store *s);
/* Deletes the segments before this number. Thread: any that may block. */
void journal_delete_segments(struct fs *fs, const char *folder, int64_t before);

/* --- cycle.c --- */

void journal_init(struct store *s);
void journal_done(struct store *s);

static inline bool journal_is_on(const struct queue_journal *j)
{
    return j->phase != JOURNAL_OFF;
}

/* Starts the journal, a cycle or its next step, if one is due. */
void journal_advance(struct store *s);
/* Continues the journal that the queues were restored from, up to this offset. */
void journal_continue(struct store *s, int64_t position);
/* Returns whether journal_advance() will have something to do as time passes. */
bool journal_has_work(const struct store *s);
/* Returns whether a tail cannot be written, and the commit log has grown by a whole file meanwhile.
 * Writing then stops: the checkpoint cannot move, so retention could not free the disk. */
bool journal_is_stuck(const struct store *s);
bool journal_wants_sync(const struct store *s);
/* Returns whether that sync must not wait for more entries. */
bool journal_needs_sync_soon(const struct store *s);
/* Returns whether it must not wait for its timer either, because it holds up the next cycle while
 * the tails grow. */
bool journal_needs_sync_now(const struct store *s);
/* Turns a sync of the queues into one for a mark, or into the end of the cycle. */
void journal_sync_begins(struct store *s, struct queue_sync *sync);
void journal_sync_ended(struct store *s, const struct queue_sync *sync, bool succeeded);
/* Writes all tails and turns the journal off. Blocks. */
err_t journal_stop(struct store *s) MUST_CHECK;

/* --- restore.c: all of them block --- */

/* Reads what a crash left, after the queues were discovered. s->checkpoint becomes its last mark.
 */
err_t journal_load(struct store *s, bool abnormal) MUST_CHECK;

/* What recovery has found in the commit log. */
struct journal_log_facts {
    int64_t scanned_from, end;
    int64_t visible; /* Later records get no entries now (S24). */
};

/* Gives the queues their ends and tails without opening their files, if nothing is in doubt:
 * *out_position is then the offset up to which they have entries. Otherwise it writes the entries
 * to the files, deletes the journal, and gives -1. */
err_t journal_restore(struct store *s, struct journal_log_facts log,
                      int64_t *out_position) MUST_CHECK;
/* Deletes the journal durably, and frees what was loaded. */
err_t journal_discard(struct store *s) MUST_CHECK;

#endif
