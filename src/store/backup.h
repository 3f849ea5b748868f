/* backup.h: what a backup takes from a store, and how a restore builds one. It is public, like
 * store.h. Thread: the store's loop. */
#ifndef SKYLARK_STORE_BACKUP_H
#define SKYLARK_STORE_BACKUP_H

#include "store/compacted_copy.h"

/* Files in the store's root. The first says that no broker has taken charge of a restored store
 * yet. A store with the second does not open. */
#define RESTORED_MARK "restored"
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
 * if that is not in memory yet; the calls then mean nothing. */
bool store_each_compacted_queue(struct store *s,
                                void (*each)(void *ctx, const struct compacted_place *), void *ctx);

/* --- Restoring. These functions block. --- */

/* Opens the log files below options->root, and builds the queues as the description says. File
 * sizes come from the description too. Errors: CORRUPT, and as store_open(). */
err_t store_restore_open(const struct store_options *options, struct slice description,
                         struct fs *fs, struct tasks *tasks, struct store **out) MUST_CHECK;

/* Adds records of one queue to its compaction log, unless their topic was deleted since. They were
 * read when the commit log began at `log_start`. Errors: CORRUPT, IO, DISK_FULL. */
err_t store_restore_compacted(struct store *s, int64_t log_start, struct slice records) MUST_CHECK;

/* Completes the compaction logs and the index, and closes the store in any case. */
err_t store_restore_close(struct store *s, struct slice description) MUST_CHECK;

#endif
