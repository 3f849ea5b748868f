/* fake_object_store.h: a bucket in memory, with seeded faults. CMake target: fake_object_store.
 *
 * Each machine reaches the bucket through a link, on which any number of handles are opened. A call
 * runs on two timers of its handle's loop: one for its effect, and one for its reply. With
 * fake_tasks, call fake_tasks_advance(). Thread: the test's.
 */
#ifndef SKYLARK_TESTS_KIT_FAKE_OBJECT_STORE_H
#define SKYLARK_TESTS_KIT_FAKE_OBJECT_STORE_H

#include "object_store/object_store.h"

struct fake_bucket;

/* The test owns it, sets `bucket`, and may change the rest at any time. It outlives its handles. */
struct fake_bucket_link {
    struct fake_bucket *bucket;
    uint32_t delay_ms, jitter_ms; /* A call takes delay_ms and up to jitter_ms more. */
    bool is_down;                 /* Calls fail without effect. */
    bool is_stalled;              /* Calls wait until this is cleared, and fail after 30 s. */
    uint32_t error_percent;       /* The call fails without effect. */
    uint32_t lost_reply_percent;  /* The call takes effect, and fails. */
    /* A PUT or DELETE fails, and takes effect up to late_ms later. If late_ms is set, so may one
     * that was cancelled. */
    uint32_t late_percent, late_ms;
    uint32_t corrupt_percent; /* A GET returns one wrong bit. */
    /* Sees each call before its effect; false makes it fail. May be NULL. */
    bool (*admits)(void *ctx, const struct object_call *call);
    void *ctx;
    int64_t requests[OBJECT_METHODS]; /* Started on this link. */
    int64_t bytes_put, bytes_got;
};

struct fake_bucket *fake_bucket_new(uint64_t seed);
/* Also frees the handles of killed processes, whose loops must not run again. */
void fake_bucket_free(struct fake_bucket *bucket);

/* For object_store_options.open, with a link as open_ctx. */
struct object_store *fake_bucket_open(void *link, struct tasks *tasks);

static inline struct object_store_options fake_bucket_options(struct fake_bucket_link *link)
{
    return (struct object_store_options){.open = fake_bucket_open, .open_ctx = link};
}

/* Direct access, without faults. */

size_t fake_bucket_count(const struct fake_bucket *bucket, const char *prefix);
int64_t fake_bucket_bytes(const struct fake_bucket *bucket, const char *prefix);
/* Returns the key with this index among those with the prefix, in ascending order, or NULL. */
const char *fake_bucket_key(const struct fake_bucket *bucket, const char *prefix, size_t index);
/* Returns the object's bytes, which the test may corrupt, or NULL. */
struct buf *fake_bucket_find(const struct fake_bucket *bucket, const char *key);
void fake_bucket_put(struct fake_bucket *bucket, const char *key, struct slice body);
void fake_bucket_delete(struct fake_bucket *bucket, const char *key);
/* Applies all late effects now. Otherwise the first call after their time does. */
void fake_bucket_settle(struct fake_bucket *bucket);

#endif
