/* self_test.h: tries each kind of request on one temporary object. Thread: the owner's loop. */
#ifndef SKYLARK_OBJECT_STORE_SELF_TEST_H
#define SKYLARK_OBJECT_STORE_SELF_TEST_H

#include "object_store/object_store.h"

/* Runs in a later turn, and takes `e`. Without an error, `found` says how the store is used. */
typedef void object_self_test_done(void *ctx, err_t e, struct slice found);

/* `key` must be unused, and alone in its folder. Errors: CONFIG. */
err_t object_self_test(const struct object_store_options *options, struct fs *fs,
                       struct tasks *tasks, const char *key, object_self_test_done *done,
                       void *ctx) MUST_CHECK;

#endif
