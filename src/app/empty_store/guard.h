/* guard.h: keeps an empty store from starting beside the backup of its name, and restores it if
 * backupRestoreIfEmpty is set (AP13). docs/operate/backup.md has the rules. Thread: main. */
#ifndef SKYLARK_APP_EMPTY_STORE_GUARD_H
#define SKYLARK_APP_EMPTY_STORE_GUARD_H

#include "base/config/config.h"

/* Blocks until all shards may open their stores. Each needs its brokerName. TERM and INT end the
 * process meanwhile. Sets `is_outdated` if a store may have been restored, whose settings the
 * caller must then read. Errors: REFUSED, and those of backup_restore(). */
err_t empty_store_guard(struct config *const *shards, size_t count, bool *is_outdated) MUST_CHECK;

#endif
