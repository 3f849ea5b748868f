/* backup.h: what a backup takes from a store, and how a restore builds one. It is public, like
 * store.h. Thread: the store's loop. */
#ifndef SKYLARK_STORE_BACKUP_H
#define SKYLARK_STORE_BACKUP_H

#include "store/compacted_copy.h"

/* Files in the store's root. The first says that no broker has taken charge of a restored store
 * yet. A store with the second does not open. */
#define RESTORED_MARK "restored"
#define RESTORED_MARK_MAX_BYTES (256 << 20)
#define RESTORE_INCOMPLETE_MARK "restore-incomplete"

/* Writes the appends of this turn and starts their sync, so that store_log_max() covers all that
 * was appended. Returns false if the write has failed. */
bool store_settle_log(struct store *s);

/* Appends what a restore cannot find in the log: file sizes, topic deletions and queue ends. */
void store_describe(struct store *s, struct buf *out);

/* Between these calls a worker may read pinned bytes: a closed store is not released meanwhile. */
void store_begin_lending(struct store *s);
void store_end_lending(struct store *s);

/* Lists the compacted queues, each with its first offset that is in the commit log. Returns false
 * if it has left out a queue that is not in memory yet. */
bool store_each_compacted_queue(struct store *s,
                                void (*each)(void *ctx, const struct compacted_place *), void *ctx);

/* --- Restoring, in this order. These functions block. Errors: CORRUPT, IO, DISK_FULL. --- */

struct store_restore;

/* Uses `root`, `log_folder` and `progress` of the options, whose texts must stay. Writes nothing.
 * Errors: also EXISTS if one of those directories is not empty, and CONFIG. */
err_t store_restore_new(const struct store_options *options, struct fs *fs, struct tasks *tasks,
                        struct store_restore **out) MUST_CHECK;
/* Marks the store as incomplete. The text of store_describe() must stay. */
err_t store_restore_begin(struct store_restore *r, struct slice description,
                          int64_t log_start) MUST_CHECK;
/* Appends bytes that lie in one file of the commit log. */
err_t store_restore_log(struct store_restore *r, struct slice bytes) MUST_CHECK;
/* Opens the store, and builds its queues. */
err_t store_restore_queues(struct store_restore *r, int64_t log_end) MUST_CHECK;
/* Adds records of one queue to its compaction log, unless their topic was deleted since. They were
 * read when the commit log began at `log_start`. */
err_t store_restore_compacted(struct store_restore *r, int64_t log_start,
                              struct slice records) MUST_CHECK;
/* Completes the index, and closes the store if it is open. Call it also after an error, which it
 * takes. `done` runs in a later turn, and takes the first error. */
void store_restore_close(struct store_restore *r, err_t e, void (*done)(void *ctx, err_t e),
                         void *ctx);
/* Writes a file in the root or in config/. */
err_t store_restore_file(struct store_restore *r, struct slice name, struct slice text,
                         bool is_secret) MUST_CHECK;
/* Syncs everything, and removes the mark of store_restore_begin(). */
err_t store_restore_commit(struct store_restore *r) MUST_CHECK;
/* NULL is fine. */
void store_restore_free(struct store_restore *r);

#endif
