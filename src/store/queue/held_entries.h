/* held_entries.h: decides when a busy store writes queue entries (S33).
 *
 * An entry that follows a quiet period is written at once. Entries that follow it closely are
 * visible from their queue's tail, and go to the queue files or the journal a little later. A start
 * rebuilds from the commit log those that a kill has lost. Thread: loop.
 */
#ifndef SKYLARK_STORE_HELD_ENTRIES_H
#define SKYLARK_STORE_HELD_ENTRIES_H

#include "os/tasks.h"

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

#endif
