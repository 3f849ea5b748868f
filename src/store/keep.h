/* keep.h: named holds on the commit log, and the list of all that keeps its files. It is public,
 * like store.h. Thread: the store's loop. */
#ifndef SKYLARK_STORE_KEEP_H
#define SKYLARK_STORE_KEEP_H

#include "store/store.h"

enum log_keeper {
    KEEPER_REPLICATED_STATE,
    KEEPER_BACKUP,
    /* The store sets the following ones itself, in each round of cleaning. */
    KEEPER_ANCHOR,
    KEEPER_COMPACTION,
    KEEPER_WAITING_MESSAGES,
    KEEPER_TIER,
    KEEPERS,
};

/* From the next round of cleaning on, no log file that ends after this offset is deleted.
 * INT64_MAX, the default, ends the hold. It also holds on a full disk, except that the backup and
 * the tier give way if the operator has chosen to drop what is not uploaded. */
void store_keep_log(struct store *s, enum log_keeper keeper, int64_t log_offset);

struct log_hold {
    const char *name;   /* For scripts, such as "backup". */
    const char *reason; /* For the operator. Valid until the loop's turn ends. */
    int64_t log_offset;
    int64_t bytes;    /* Of the full log files that it keeps. */
    bool is_blocking; /* It keeps a file that is due to go. */
};

/* Lists the holds that keep a full log file. Returns their number. */
size_t store_list_holds(const struct store *s, struct log_hold out[static KEEPERS]);

#endif
