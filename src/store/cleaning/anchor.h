/* anchor.h: the part of the log that a record in the log says to keep (store_options.anchor_topic).
 * Thread: the store's loop. */
#ifndef SKYLARK_STORE_CLEANING_ANCHOR_H
#define SKYLARK_STORE_CLEANING_ANCHOR_H

#include "store/store.h"

/* Returns the offset in the newest anchor that no crash or truncation can take back. INT64_MAX:
 * there is no anchor. 0: it is not known now, perhaps because of store_is_cold(). */
int64_t anchor_find(struct store *s);

#endif
