#include "namesrv/reply_cache.h"

#include "kit/test.h"

#include <stdlib.h>

static void add_body(struct reply_cache *cache, const char *key, char filler, size_t length)
{
    char *body = must_alloc(length);
    memset(body, filler, length);
    reply_cache_add(cache, slice_text(key), slice_of(body, length));
    free(body);
}

static bool has_body(struct reply_cache *cache, uint64_t generation, const char *key)
{
    struct pinned body;
    bool found = reply_cache_find(cache, generation, slice_text(key), &body);
    if (found) pin_release(&body);
    return found;
}

TEST(reply_cache, replies_share_one_body_which_outlives_its_generation)
{
    struct reply_cache cache = {0};
    struct pinned first = {0}, second = {0};
    EXPECT(!has_body(&cache, 7, "a"));
    add_body(&cache, "a", 'x', REPLY_CACHE_MIN_BODY_BYTES);
    EXPECT(reply_cache_find(&cache, 7, SLICE("a"), &first));
    EXPECT(reply_cache_find(&cache, 7, SLICE("a"), &second));
    EXPECT(first.bytes.p == second.bytes.p);
    EXPECT(!has_body(&cache, 7, "b"));
    EXPECT(!has_body(&cache, 8, "a"));
    add_body(&cache, "a", 'y', REPLY_CACHE_MIN_BODY_BYTES);
    pin_release(&first);
    reply_cache_clear(&cache);
    EXPECT_EQ(second.bytes.n, REPLY_CACHE_MIN_BODY_BYTES);
    EXPECT(second.bytes.p && second.bytes.p[REPLY_CACHE_MIN_BODY_BYTES - 1] == 'x');
    pin_release(&second);
}

TEST(reply_cache, keeps_no_small_body_and_stays_within_its_limit)
{
    struct reply_cache cache = {0};
    add_body(&cache, "small", 'x', REPLY_CACHE_MIN_BODY_BYTES - 1);
    add_body(&cache, "huge", 'x', REPLY_CACHE_MAX_BYTES);
    EXPECT(!has_body(&cache, 0, "small") && !has_body(&cache, 0, "huge"));
    add_body(&cache, "a", 'x', REPLY_CACHE_MAX_BYTES / 2 - 1);
    add_body(&cache, "b", 'x', REPLY_CACHE_MAX_BYTES / 2 - 1);
    EXPECT(has_body(&cache, 0, "a") && has_body(&cache, 0, "b"));
    add_body(&cache, "c", 'x', REPLY_CACHE_MIN_BODY_BYTES);
    EXPECT(!has_body(&cache, 0, "a") && !has_body(&cache, 0, "b") && has_body(&cache, 0, "c"));
    reply_cache_clear(&cache);
}
