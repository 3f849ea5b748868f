/* certificate_expiry.h: when the certificates expire that this process has loaded from files.
 *
 * The owners of TLS contexts enter them, and each server reports the first to expire to `doctor`.
 * Threads: any.
 */
#ifndef SKYLARK_OS_CERTIFICATE_EXPIRY_H
#define SKYLARK_OS_CERTIFICATE_EXPIRY_H

#include "base/buf.h"
#include "base/metrics/metric_page.h"

enum certificate_use {
    CERTIFICATE_OWN,       /* The process presents it. */
    CERTIFICATE_AUTHORITY, /* It is trusted, or in the chain of an own certificate. */
};

/* Enters or replaces the end of a file's certificates of one use. An `end_ms` of 0 means that it
 * has none. The address `path` identifies the file, and must stay valid until it is removed. */
void certificate_expiry_put(const char *path, enum certificate_use use, int64_t end_ms);
/* Removes what was entered with this address, which may be NULL. */
void certificate_expiry_remove(const char *path);
/* Returns the earliest end in ms since 1970, and appends its path. Returns 0 if there is none. */
int64_t certificate_expiry_first(enum certificate_use use, struct buf *out_path);
/* Adds the earliest end of each use to a page, unless the process has no such certificate. */
void certificate_expiry_put_metrics(struct metric_page *page, const struct metrics *metrics);

#endif
