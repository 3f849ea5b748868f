/* reply_cache.h: keeps large reply bodies until the route table changes.
 *
 * The route of a topic that 1,000 groups have is a quarter of a megabyte of JSON. The cache lets
 * all clients that ask for it share one encoding and one copy in memory. Thread: its owner's loop.
 */
#ifndef SKYLARK_NAMESRV_REPLY_CACHE_H
#define SKYLARK_NAMESRV_REPLY_CACHE_H

#include "base/buf.h"
#include "base/map.h"
#include "base/pin.h"

enum {
    REPLY_CACHE_MIN_BODY_BYTES = 4096, /* A smaller body is cheap to encode, and is not kept. */
    REPLY_CACHE_MAX_BYTES = 64 << 20,  /* Keys and bodies. A full cache starts again empty. */
};

/* A zeroed cache is empty. */
struct reply_cache {
    struct map bodies;
    size_t bytes;
    uint64_t generation;
};

/* Pins the body that is kept for `key`, and returns whether there is one. Another `generation`
 * than in the previous call empties the cache first. */
bool reply_cache_find(struct reply_cache *cache, uint64_t generation, struct slice key,
                      struct pinned *out);
/* Keeps a copy of the body that reply_cache_find() has just missed, if its size qualifies. */
void reply_cache_add(struct reply_cache *cache, struct slice key, struct slice body);
/* Empties the cache. Pinned bodies stay valid until they are released. */
void reply_cache_clear(struct reply_cache *cache);

#endif
