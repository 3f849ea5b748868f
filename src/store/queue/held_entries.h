/* held_entries.h: lets a busy store write the queue entries of many iterations together (S33).
 *
 * An entry that follows a quiet period is written at once. Entries that follow it closely are
 * visible from their queue's tail, and go to the queue files or the journal a little later. A start
 * rebuilds from the commit log those that a kill has lost.
 *
 * SYNC_FLUSH holds none. It would gain little beside the sync, and recovery can use an entry to
 * correct a corrupt record (S21). Thread: loop.
 */
#ifndef SKYLARK_STORE_HELD_ENTRIES_H
#define SKYLARK_STORE_HELD_ENTRIES_H

#include "os/tasks.h"
#include "store/queue/consume_queue.h"

struct store;

enum { ENTRY_HOLD_MS = 100, ENTRY_HOLD_BYTES = 32 << 10 };

struct held_entries {
    int64_t until_ms; /* mono_ms before which new entries are held */
    struct timer timer;
};

void held_entries_init(struct store *s);

/* Returns whether the entries of this dispatch may be held. If not, it writes the held ones. */
bool held_entries_begin(struct store *s);

/* Makes the entry visible in a store without a journal. The queue has nothing pending. */
void held_entries_add(struct consume_queue *q, const struct queue_entry *entry);

/* Ends a dispatch that held entries. */
void held_entries_schedule(struct store *s);

/* Writes all held entries. A failure sets `stuck` and stops writing. */
void held_entries_write(struct store *s);

#endif
