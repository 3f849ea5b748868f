/* upload.h: how far the commit log is on its way to the tier. It is public, like store/tier.h.
 * Every function accepts a store without a tier. Thread: the store's loop. */
#ifndef SKYLARK_STORE_TIER_UPLOAD_H
#define SKYLARK_STORE_TIER_UPLOAD_H

#include "store/store.h"

struct upload_status {
    int64_t due_bytes;     /* Of the log files that wait only for their upload. */
    int64_t due_since_ms;  /* Wall time since which the oldest of them is next; 0 without any. */
    int64_t dropped_bytes; /* Of the log files that this run deleted before their upload. */
    const char *error;     /* NULL unless the upload is failing. Valid until the turn ends. */
};

struct upload_status store_upload_status(const struct store *s);

/* Returns the end of the log files that this store wants to delete, or 0. */
int64_t store_log_wanted_end(const struct store *s);

/* Has a leader upload the files below a replica's store_log_wanted_end(), also if they are not due
 * here. The highest offset so far counts. */
void store_upload_up_to(struct store *s, int64_t log_offset);

#endif
