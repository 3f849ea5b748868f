#include "store/try_read.h"

#include "store/topic_retention.h"

#include <assert.h>

static bool set_unless_cold(const struct store *s, int64_t value, int64_t *out)
{
    if (store_is_cold(s)) return false;
    *out = value;
    return true;
}

bool store_try_read(struct store *s, const struct read_request *request, struct read_result *out)
{
    store_read(s, request, out);
    if (!store_is_cold(s)) return true;
    read_result_release(out);
    return false;
}

bool store_try_entries(struct store *s, struct slice topic, int32_t queue_id, int64_t from,
                       size_t max, struct store_entry *out, size_t *out_count)
{
    size_t count = store_entries(s, topic, queue_id, from, max, out);
    if (store_is_cold(s)) return false;
    *out_count = count;
    return true;
}

bool store_try_record_at(struct store *s, int64_t log_offset, struct pinned *out)
{
    *out = (struct pinned){0};
    err_t e = store_record_at(s, log_offset, out);
    bool is_cold = err_code(e) == ERR_NOT_IN_MEMORY;
    err_drop(e, "the result tells a cold record from one that is gone");
    return !is_cold;
}

bool store_try_min_offset(struct store *s, struct slice topic, int32_t queue_id, int64_t *out)
{
    return set_unless_cold(s, store_min_offset(s, topic, queue_id), out);
}

bool store_try_local_min_offset(struct store *s, struct slice topic, int32_t queue_id, int64_t *out)
{
    return set_unless_cold(s, store_local_min_offset(s, topic, queue_id), out);
}

bool store_try_hidden_from(struct store *s, struct slice topic, int32_t queue_id, int64_t *out)
{
    return set_unless_cold(s, store_hidden_from(s, topic, queue_id), out);
}

bool store_try_offset_by_time(struct store *s, struct slice topic, int32_t queue_id,
                              int64_t store_ms, enum time_boundary boundary, int64_t *out)
{
    return set_unless_cold(s, store_offset_by_time(s, topic, queue_id, store_ms, boundary), out);
}

bool store_try_is_recent(struct store *s, struct slice topic, int32_t queue_id,
                         int64_t queue_offset, bool *out)
{
    bool is_recent = store_is_recent(s, topic, queue_id, queue_offset);
    if (store_is_cold(s)) return false;
    *out = is_recent;
    return true;
}

bool store_try_time_of(struct store *s, struct slice topic, int32_t queue_id, int64_t queue_offset,
                       int64_t *out_ms)
{
    return set_unless_cold(s, store_time_of(s, topic, queue_id, queue_offset), out_ms);
}

bool store_try_time_near(struct store *s, struct slice topic, int32_t queue_id,
                         int64_t queue_offset, int64_t *out_ms)
{
    return set_unless_cold(s, store_time_near(s, topic, queue_id, queue_offset), out_ms);
}

enum store_miss store_try_own_min_offset(struct store *s, struct slice topic, int32_t queue_id,
                                         int64_t *out)
{
    if (store_is_cold(s)) return STORE_MISS_EARLIER;
    return store_try_min_offset(s, topic, queue_id, out) ? STORE_MISS_NONE : STORE_MISS_OWN;
}

bool store_miss_is_in_tier(const struct store *s)
{
    assert(store_is_cold(s));
    return store_needs_tier(s);
}
