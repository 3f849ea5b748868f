/* try_read.h: the store's reads, with a cold read as a result that the caller must check.
 *
 * Each function does what its namesake without "try" does. It returns false if that needs the disk
 * or the tier, and may do so while an earlier miss of this loop iteration is pending. The store
 * remembers what to fetch: call store_fetch() before any further read, and then try again.
 * It is public, like store.h. Thread: the store's loop.
 */
#ifndef SKYLARK_STORE_TRY_READ_H
#define SKYLARK_STORE_TRY_READ_H

#include "store/store.h"

/* After false, `out` has nothing to release, and its other fields mean nothing. */
bool store_try_read(struct store *s, const struct read_request *request,
                    struct read_result *out) MUST_CHECK;

/* After false, the elements of `out` mean nothing. */
bool store_try_entries(struct store *s, struct slice topic, int32_t queue_id, int64_t from,
                       size_t max, struct store_entry *out, size_t *out_count) MUST_CHECK;

/* If no valid record begins there, the result is true and `out` is empty. After false it is empty
 * too. The caller releases it. */
bool store_try_record_at(struct store *s, int64_t log_offset, struct pinned *out) MUST_CHECK;

/* --- After false, these leave their output unchanged. --- */

bool store_try_min_offset(struct store *s, struct slice topic, int32_t queue_id,
                          int64_t *out) MUST_CHECK;

bool store_try_local_min_offset(struct store *s, struct slice topic, int32_t queue_id,
                                int64_t *out) MUST_CHECK;

bool store_try_hidden_from(struct store *s, struct slice topic, int32_t queue_id,
                           int64_t *out) MUST_CHECK;

bool store_try_offset_by_time(struct store *s, struct slice topic, int32_t queue_id,
                              int64_t store_ms, enum time_boundary boundary,
                              int64_t *out) MUST_CHECK;

bool store_try_is_recent(struct store *s, struct slice topic, int32_t queue_id,
                         int64_t queue_offset, bool *out) MUST_CHECK;

bool store_try_time_of(struct store *s, struct slice topic, int32_t queue_id, int64_t queue_offset,
                       int64_t *out_ms) MUST_CHECK;

bool store_try_time_near(struct store *s, struct slice topic, int32_t queue_id,
                         int64_t queue_offset, int64_t *out_ms) MUST_CHECK;

/* --- What was missed --- */

enum store_miss {
    STORE_MISS_NONE,
    STORE_MISS_OWN,
    STORE_MISS_EARLIER, /* It was pending before this read. */
};

/* As store_try_min_offset(), for a function that fetches in the background. It must leave an
 * earlier miss pending, because its caller may not have noticed that one yet. */
enum store_miss store_try_own_min_offset(struct store *s, struct slice topic, int32_t queue_id,
                                         int64_t *out) MUST_CHECK;

/* Returns whether the read that has just returned false needs the tier, and not the local disk. It
 * is a bug to call this without a pending miss. */
bool store_miss_is_in_tier(const struct store *s);

#endif
