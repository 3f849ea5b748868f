/* retry.h: the retry policy of all requests to an object store.
 *
 * A call that fails with NOT_AVAILABLE is repeated after 100 ms, and each further pause is twice as
 * long, up to 5 s. The caller says only when to give up. Thread: the owner's loop.
 */
#ifndef SKYLARK_OBJECT_STORE_RETRY_H
#define SKYLARK_OBJECT_STORE_RETRY_H

#include "object_store/object_store.h"

/* Embedded beside its call. It starts as zeros. */
struct object_retry {
    int attempts;      /* 0 means no limit. */
    int64_t within_ms; /* No attempt starts later than this after the first. 0 means no limit. */

    /* The rest is private. */
    struct tasks *tasks;
    struct object_store *store; /* NULL once it is cancelled. */
    struct object_call *call;
    struct timer timer;
    struct mail mail;
    int64_t failures, pause_ms, started_ms;
};

/* Makes the first attempt. The call's `done` runs after each one. */
void object_retry_start(struct object_retry *retry, struct tasks *tasks, struct object_store *store,
                        struct object_call *call);

/* Schedules the next attempt, or returns false if `e` is the call's result. Borrows `e`. */
bool object_retry_again(struct object_retry *retry, err_t e);

/* Prevents further attempts, which closing the store does not. A call that is pausing gets its
 * `done` in a later turn, with NOT_AVAILABLE. */
void object_retry_cancel(struct object_retry *retry);

/* Returns the pause that follows `last_ms`, which is 0 at first. It is for a job whose requests
 * share their pauses with its other steps. */
int64_t object_retry_next_pause_ms(int64_t last_ms);

#endif
