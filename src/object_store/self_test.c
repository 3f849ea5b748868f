#include "object_store/self_test.h"

#include "object_store/back_end.h"
#include "object_store/retry.h"

#include <stdio.h>
#include <stdlib.h>

enum { RETRY_WITHIN_MS = 8000, RANGE_BYTES = 100 };
enum step { CREATE, OVERWRITE, READ, LIST, LIST_AFTER, DELETE, READ_DELETED, STEPS };

static const struct {
    enum object_method method;
    const char *failure;
} steps[STEPS] = {
    [CREATE] = {OBJECT_PUT, "a conditional PUT of a new object was refused"},
    [OVERWRITE] = {OBJECT_PUT, "a conditional PUT replaced the object"},
    [READ] = {OBJECT_GET, "a GET returned other bytes than were stored"},
    [LIST] = {OBJECT_LIST, "a listing did not show the object"},
    [LIST_AFTER] = {OBJECT_LIST, "a listing ignored start-after"},
    [DELETE] = {OBJECT_DELETE, ""},
    [READ_DELETED] = {OBJECT_GET, "the object is still there after a DELETE"},
};

struct self_test {
    struct object_store *store;
    struct tasks *tasks;
    struct object_call call;
    struct object_retry retry;
    char key[OBJECT_KEY_BYTES], later_key[OBJECT_KEY_BYTES];
    enum step step;
    bool is_s3, has_retried;
    err_t error; /* The first one. */
    object_self_test_done *done;
    void *ctx;
};

static void start_step(struct self_test *test, enum step step)
{
    struct object_call *call = &test->call;
    test->step = step;
    call->method = steps[step].method;
    call->if_absent = call->method == OBJECT_PUT;
    call->body = step == CREATE ? SLICE("first") : SLICE("second");
    call->offset = step == READ; /* The tier reads ranges, which may pass the end. */
    call->size = step == READ ? RANGE_BYTES : 0;
    call->after = step == LIST_AFTER ? test->later_key : NULL;
    memcpy(call->key, test->key, sizeof call->key);
    if (call->method == OBJECT_LIST) strrchr(call->key, '/')[1] = 0;
    object_retry_start(&test->retry, test->tasks, test->store, call);
}

/* Judges a call that has succeeded. */
static bool is_expected(const struct self_test *test)
{
    struct slice result = buf_slice(&test->call.result);
    switch (test->step) {
    case CREATE: return !test->call.existed || test->has_retried;
    case OVERWRITE: return test->call.existed;
    case READ: return slice_eq(result, slice_skip(SLICE("first"), 1));
    case LIST: return slice_eq(result, slice_of(test->key, strlen(test->key) + 1));
    case LIST_AFTER: return !result.n;
    default: return test->step == DELETE;
    }
}

static void finish(struct self_test *test)
{
    struct buf found = BUF_EMPTY;
    if (!test->is_s3) buf_put_text(&found, "a directory");
    if (test->is_s3 && !test->error) object_s3_describe(test->store, &found);
    object_store_close(test->store);
    test->done(test->ctx, test->error, buf_slice(&found));
    buf_done(&found);
    buf_done(&test->call.result);
    free(test);
}

static void on_answered(struct object_call *call, err_t e)
{
    struct self_test *test = LIST_OWNER(call, struct self_test, call);
    if (object_retry_again(&test->retry, e)) {
        err_drop(e, "the request is repeated");
        test->has_retried = true;
        return;
    }
    if (!e && !is_expected(test))
        e = err_new(ERR_NOT_SUPPORTED, "object store: %s: %s", test->key,
                    steps[test->step].failure);
    if (test->error || (test->step == READ_DELETED && err_code(e) == ERR_NOT_FOUND))
        err_free(e);
    else
        test->error = e;
    if (test->error && test->step > CREATE && test->step < DELETE)
        start_step(test, DELETE);
    else if (test->error || test->step == READ_DELETED)
        finish(test);
    else
        start_step(test, test->step + 1);
}

err_t object_self_test(const struct object_store_options *options, struct fs *fs,
                       struct tasks *tasks, const char *key, object_self_test_done *done, void *ctx)
{
    struct object_store *store = NULL;
    err_t e = object_store_open(options, fs, tasks, &store);
    if (e) return e;
    struct self_test *test = must_alloc(sizeof *test);
    *test = (struct self_test){
        .store = store,
        .tasks = tasks,
        .call.done = on_answered,
        .retry.within_ms = RETRY_WITHIN_MS,
        .is_s3 = !options->open && slice_text(options->endpoint).n,
        .done = done,
        .ctx = ctx,
    };
    snprintf(test->key, sizeof test->key, "%s", key);
    snprintf(test->later_key, sizeof test->later_key, "%s0", key);
    start_step(test, CREATE);
    return NULL;
}
