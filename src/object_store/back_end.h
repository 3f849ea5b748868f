/* back_end.h: what the implementations of object_store.h share. Thread: the owner's loop. */
#ifndef SKYLARK_OBJECT_STORE_BACK_END_H
#define SKYLARK_OBJECT_STORE_BACK_END_H

#include "object_store/object_store.h"

/* Checks the key, the size and the range. Thread: any. */
err_t object_call_check(const struct object_call *call) MUST_CHECK;

/* Counts the call and runs its `done`. Takes `cause`, and makes it an error of the interface. */
void object_call_finish(struct object_store *store, struct object_call *call, err_t cause);

/* As object_store_open() and object_store_check(), for one back end. `stall_ms` must be set. */
err_t object_directory_open(const struct object_store_options *options, struct fs *fs,
                            struct tasks *tasks, struct object_store **out) MUST_CHECK;
err_t object_s3_open(const struct object_store_options *options, struct fs *fs, struct tasks *tasks,
                     struct object_store **out) MUST_CHECK;
err_t object_s3_check(const struct object_store_options *options, struct fs *fs) MUST_CHECK;

/* Appends what the probe has found. A conditional PUT must have succeeded. */
void object_s3_describe(struct object_store *store, struct buf *out);

#endif
