#include "store/tier/read/cache.h"

#include "base/memory_budget.h"
#include "os/heap_trim.h"
#include "store/state.h"

#include <assert.h>
#include <stdlib.h>

enum { DEFAULT_BYTES = 1 << 30, SMALLEST_BYTES = 4 << 20, BUDGET_PARTS = 8 };
enum { SPENT_BLOCKS = 128 }; /* They stay for repeated reads, and for a reader just behind. */
enum { SHRINK_BLOCKS = 64 };

struct block_range block_range_of(const struct tier_segment *segment, uint32_t object,
                                  int64_t position, int64_t size)
{
    assert(position >= 0 && size > 0);
    int64_t first = position / TIER_BLOCK_BYTES, last = (position + size - 1) / TIER_BLOCK_BYTES;
    return (struct block_range){{segment->id, object, (uint32_t)first},
                                (uint32_t)(last - first + 1)};
}

void block_cache_init(struct block_cache *cache, struct store *s,
                      void (*loaded)(struct block_cache *cache))
{
    size_t bytes = (size_t)s->options.tier.cache_bytes;
    if (!bytes) bytes = memory_budget_cap(DEFAULT_BYTES, BUDGET_PARTS);
    if (bytes < SMALLEST_BYTES) bytes = SMALLEST_BYTES;
    size_t each = bytes / 4 / DOWNLOADS_MAX / TIER_BLOCK_BYTES;
    cache->store = s;
    cache->loaded = loaded;
    cache->download_blocks = each < DOWNLOAD_BLOCKS_MAX ? each : DOWNLOAD_BLOCKS_MAX;
    cache->capacity = bytes / sizeof(struct block) - cache->download_blocks * DOWNLOADS_MAX;
    list_init(&cache->spent);
    list_init(&cache->unpinned);
    list_init(&cache->urgent);
    list_init(&cache->ahead);
}

void block_cache_count(struct block_cache *cache, int64_t bytes)
{
    memory_count(MEMORY_TABLES, bytes);
    cache->store->counts.tier_cache_bytes += (uint64_t)bytes;
}

static void unlink_block(struct block_cache *cache, struct block *block)
{
    list_remove(&block->node);
    cache->spent_count -= block->is_spent;
    block->is_spent = false;
}

static void forget_block(struct block_cache *cache, struct block *block)
{
    unlink_block(cache, block);
    map_remove(&cache->blocks, slice_of(&block->key, sizeof block->key));
    cache->recent[0] = cache->recent[1] = NULL;
    block_cache_count(cache, -(int64_t)sizeof *block);
}

void block_cache_clear(struct block_cache *cache)
{
    assert(!cache->running);
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&cache->blocks, &at));) {
        struct block *block = entry->value;
        forget_block(cache, block);
        free(block);
    }
    map_done(&cache->blocks);
    cache->pinned = 0;
    for (struct download *d = cache->downloads; d < cache->downloads + DOWNLOADS_MAX; d++) {
        buf_done(&d->call.result);
        block_cache_count(cache, -(int64_t)d->buffer_bytes);
        d->buffer_bytes = 0;
    }
}

struct block *block_cache_find(struct block_cache *cache, const struct block_key *key)
{
    struct block **recent = &cache->recent[key->object >= TIER_TABLE_OBJECT];
    if (!*recent || memcmp(&(*recent)->key, key, sizeof *key) != 0)
        *recent = map_get(&cache->blocks, slice_of(key, sizeof *key));
    return *recent;
}

/* The cache stops growing long before topics and groups would be refused for lack of memory. */
size_t block_cache_limit(const struct block_cache *cache)
{
    size_t limit = SMALLEST_BYTES / TIER_BLOCK_BYTES;
    if (limit < cache->blocks.count) limit = cache->blocks.count;
    bool may_grow = memory_level(MEMORY_TABLES, sizeof(struct block)) < MEMORY_HALF;
    return may_grow || limit > cache->capacity ? cache->capacity : limit;
}

/* Returns the block to reuse, or NULL if the cache should or must grow. */
static struct block *choose_victim(struct block_cache *cache)
{
    size_t limit = block_cache_limit(cache);
    bool is_full = cache->blocks.count >= limit;
    bool takes_spent =
        cache->spent_count > SPENT_BLOCKS ||
        (is_full && (cache->spent_count > limit / 8 || list_empty(&cache->unpinned)));
    struct list_node *node = list_first(takes_spent ? &cache->spent : &cache->unpinned);
    if (!node) return NULL;
    struct block *block = LIST_OWNER(node, struct block, node);
    return is_full || takes_spent || block->period + 1 < cache->period ? block : NULL;
}

static struct block *add_block(struct block_cache *cache, const struct block_key *key)
{
    struct block *block = choose_victim(cache);
    if (block) {
        forget_block(cache, block);
    } else {
        block = must_alloc(sizeof *block);
    }
    memset(block, 0, offsetof(struct block, bytes));
    block->key = *key;
    list_node_init(&block->node);
    map_put(&cache->blocks, slice_of(key, sizeof *key), block);
    block_cache_count(cache, sizeof *block);
    return block;
}

static bool is_due_for_retry(const struct block_cache *cache, const struct block *block)
{
    return block->state == BLOCK_FAILED &&
           tasks_mono_ms(cache->store->tasks) - block->failed_ms >= STORE_FETCH_RETRY_MS;
}

struct block *block_cache_request(struct block_cache *cache, const struct block_key *key,
                                  bool is_urgent)
{
    struct block *block = block_cache_find(cache, key);
    if (!block || is_due_for_retry(cache, block)) {
        if (!block) block = add_block(cache, key);
        block_cache_pin(cache, block);
        block->state = BLOCK_QUEUED;
        list_add(&cache->ahead, &block->node);
    }
    if (block->state == BLOCK_QUEUED && is_urgent && block->pins == 1) {
        list_remove(&block->node);
        list_add(&cache->urgent, &block->node);
    }
    block_cache_touch(cache, block);
    return block;
}

void block_cache_pin(struct block_cache *cache, struct block *block)
{
    if (block->pins++) return;
    unlink_block(cache, block);
    cache->pinned++;
}

void block_cache_unpin(struct block_cache *cache, struct block *block)
{
    assert(block->pins);
    if (--block->pins) return;
    cache->pinned--;
    block_cache_touch(cache, block);
}

static void trim_list(struct block_cache *cache, struct list *blocks)
{
    LIST_EACH(blocks, node) {
        if (cache->blocks.count <= cache->capacity) return;
        struct block *block = LIST_OWNER(node, struct block, node);
        forget_block(cache, block);
        free(block);
    }
}

void block_cache_trim(struct block_cache *cache)
{
    trim_list(cache, &cache->spent);
    trim_list(cache, &cache->unpinned);
}

bool block_cache_shrink(struct block_cache *cache)
{
    for (int i = 0; i < SHRINK_BLOCKS; i++) {
        struct list_node *node = list_first(cache->spent_count ? &cache->spent : &cache->unpinned);
        if (!node) return false;
        struct block *block = LIST_OWNER(node, struct block, node);
        forget_block(cache, block);
        heap_discard(block, sizeof *block);
        free(block);
    }
    return true;
}

void block_cache_touch(struct block_cache *cache, struct block *block)
{
    if (block->pins) return;
    unlink_block(cache, block);
    block->period = cache->period;
    block->is_spent = block->read_end >= block->size;
    cache->spent_count += block->is_spent;
    list_add(block->is_spent ? &cache->spent : &cache->unpinned, &block->node);
}
