/* local_waiting.h: keeps waiting messages out of the tier, for replicas that cannot deliver them
 * from there. It is public, like store.h. Thread: the store's loop. */
#ifndef SKYLARK_STORE_LOCAL_WAITING_H
#define SKYLARK_STORE_LOCAL_WAITING_H

#include <stdbool.h>

struct store;

/* While it is set, store_hold_waiting() holds the log as it does without a tier. It counts from the
 * next round of cleaning on. */
void store_keep_waiting_local(struct store *s, bool is_local);

/* Returns that setting, or false without a tier. */
bool store_keeps_waiting_local(const struct store *s);

#endif
