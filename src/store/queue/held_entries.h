/* held_entries.h: lets a busy store write the queue entries of many iterations together (S33).
 *
 * An entry that follows a quiet period is written at once. Entries that follow it closely are
 * visible from their queue's tail, and go to the queue files or the journal a little later. A start
 * rebuilds from the commit log those that a kill has lost. Thread: loop.
 */
#ifndef SKYLARK_STORE_HELD_ENTRIES_H
#define SKYLARK_STORE_HELD_ENTRIES_H

#include "os/tasks.h"
#include "store/queue/consume_queue.h"

enum { ENTRY_HOLD_MS = 100, ENTRY_HOLD_BYTES = 32 << 10 };

struct held_entries {
    struct tasks *tasks;
    int64_t until_ms; /* mono_ms before which new entries are held */
    struct timer timer;
    void (*write)(void *ctx);
    void *ctx;
};

/* `write` must write all held entries, and stop `timer`. */
void held_entries_init(struct held_entries *held, struct tasks *tasks, void (*write)(void *ctx),
                       void *ctx);

/* Returns whether the entries of this dispatch are held. If not, it writes the held ones. */
bool held_entries_begin(struct held_entries *held, bool may_hold);

/* Ends a dispatch that has held entries. `bytes` counts all that are held. */
void held_entries_schedule(struct held_entries *held, size_t bytes);

/* These two are for a store without a journal. The first makes an entry visible in a queue that has
 * nothing pending. What the second fails to write stays in the tails. */
void held_entries_add(struct consume_queue *q, const struct queue_entry *entry);
err_t held_entries_write_tails(struct queue_files *files) MUST_CHECK;

#endif
