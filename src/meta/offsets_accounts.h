/* offsets_accounts.h: charges the memory of consumer offsets to counters of the caller.
 * Thread: loop. */
#ifndef SKYLARK_META_OFFSETS_ACCOUNTS_H
#define SKYLARK_META_OFFSETS_ACCOUNTS_H

#include "base/slice.h"

struct offsets;

/* Charged for a group's offsets in one topic, beside the memory of its queues. */
enum { OFFSETS_ENTRY_BYTES = 1024 };

/* Returns the group's counter of bytes, or NULL. A counter must stay until it is 0 again. */
typedef size_t *offsets_account_fn(void *ctx, struct slice group);

/* Charges all later entries, and with `has_accounts` those that exist. Call it once. */
void offsets_use_accounts(struct offsets *o, offsets_account_fn *find_account, void *ctx,
                          bool has_accounts);

#endif
