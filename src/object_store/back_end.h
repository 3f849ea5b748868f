/* back_end.h: what the implementations of object_store.h share. Thread: the owner's loop. */
#ifndef SKYLARK_OBJECT_STORE_BACK_END_H
#define SKYLARK_OBJECT_STORE_BACK_END_H

#include "object_store/object_store.h"

/* Checks the key, the size and the range. Thread: any. */
err_t object_call_check(const struct object_call *call) MUST_CHECK;

/* Counts the call and runs its `done`. Takes `cause`, and makes it an error of the interface. */
void object_call_finish(struct object_store *store, struct object_call *call, err_t cause);

#endif
