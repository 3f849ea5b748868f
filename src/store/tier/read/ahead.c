/* ahead.c: requests blocks before a reader needs them.
 *
 * A stream's window grows with what it has read, and all windows share under half of the cache.
 * Records are requested one window ahead. Their entries are requested further ahead, in several
 * segments at once, because reaching a segment's first record takes four requests in a row.
 */
#include "store/tier/read/state.h"

#include "store/tier/segment/layout.h"

enum {
    WINDOW_GROWTH = 16,           /* Window bytes for each byte read. */
    ALL_WINDOWS_BYTES = 48 << 20, /* Or two downloads for each stream, if that is more. */
    INDEX_WINDOWS = 2,
    INDEX_STEP_BYTES = 8 * TIER_BLOCK_BYTES,
    SEGMENT_COST_BYTES = 4 * TIER_BLOCK_BYTES, /* Of the window, to look into one more segment. */
    SEGMENTS_AHEAD_MAX = 32,
    ENTRIES_AT_ONCE = 8192,
    SMALL_QUEUE_BYTES = 2 * TIER_BLOCK_BYTES, /* In each segment. */
    SMALL_QUEUES_CROWD = 16,
    STREAM_ACTIVE_MS = 5000,
};

static int64_t lesser(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

bool ahead_request(struct tier_reader *reader, struct block_range range)
{
    struct block_cache *cache = &reader->cache;
    if (!list_empty(&reader->queued) || cache->pinned + range.count > block_cache_limit(cache) / 2)
        return false;
    for (; range.count; range.count--, range.first.number++)
        block_cache_request(cache, &range.first, false);
    return true;
}

static const struct block *find_near(struct block_cache *cache, struct block_key key, int64_t step)
{
    key.number += (uint32_t)step;
    return block_cache_find(cache, &key);
}

/* While very many queues are read, the neighbours of a block will be needed too. So a whole
 * download is worth its memory, as long as it evicts nothing. */
static bool request_for_crowd(struct tier_reader *reader, struct block_key key)
{
    uint32_t count = (uint32_t)reader->cache.download_blocks;
    key.number -= key.number % count;
    return tasks_mono_ms(reader->store->tasks) < reader->crowded_until_ms &&
           reader->cache.blocks.count + count <= block_cache_limit(&reader->cache) &&
           ahead_request(reader, (struct block_range){key, count});
}

/* Small queues share blocks and requests in this way, in whatever order they are read. Blocks that
 * were requested in vain do not count, so scattered reads of much data stay small. */
void ahead_widen(struct tier_reader *reader, struct block_range missed)
{
    struct block_cache *cache = &reader->cache;
    int64_t reach = (int64_t)cache->download_blocks, count = missed.count;
    if (!block_cache_find(cache, &missed.first) && !request_for_crowd(reader, missed.first)) {
        for (int64_t step = -reach; step <= reach && count < reach; step++) {
            const struct block *near = find_near(cache, missed.first, step);
            count += near && near->read_by;
        }
    }
    while (missed.count < count && !find_near(cache, missed.first, missed.count))
        missed.count++;
    while (missed.count < count && missed.first.number && !find_near(cache, missed.first, -1)) {
        missed.first.number--;
        missed.count++;
    }
    ahead_request(reader, missed);
}

void ahead_request_indexes(struct tier_reader *reader, const struct tier_segment *segment)
{
    for (uint32_t part = 0; part < segment->index_objects; part++) {
        if (!ahead_request(reader, block_range_of(segment, SEGMENT_INDEX_OBJECT + part, 0, 1)))
            return;
    }
}

/* --- Streams --- */

static void notice_crowd(struct tier_reader *reader, const struct tier_queue *newcomer)
{
    size_t segments, active = 0;
    int64_t now_ms = tasks_mono_ms(reader->store->tasks);
    tier_topic_segments(reader->store, newcomer->topic, &segments);
    for (const struct tier_stream *s = reader->streams; s < reader->streams + TIER_STREAMS_MAX; s++)
        active += s->use_number && now_ms - s->used_ms < STREAM_ACTIVE_MS;
    bool is_small = newcomer->bytes < (int64_t)segments * SMALL_QUEUE_BYTES;
    if (active >= (is_small ? SMALL_QUEUES_CROWD : TIER_STREAMS_MAX))
        reader->crowded_until_ms = now_ms + STREAM_ACTIVE_MS;
}

/* Returns the stream that a read continues, or a new one in place of the least recently used. */
static struct tier_stream *find_stream(struct tier_reader *reader, const struct tier_queue *queue,
                                       const struct read_request *request)
{
    uint64_t hash = map_hash(request->topic) + (uint64_t)request->queue_id;
    int64_t offset = request->offset;
    struct tier_stream *oldest = reader->streams;
    for (struct tier_stream *s = reader->streams; s < reader->streams + TIER_STREAMS_MAX; s++) {
        if (s->queue_hash == hash && offset >= s->last_offset && offset <= s->next_offset) return s;
        if (s->use_number < oldest->use_number) oldest = s;
    }
    notice_crowd(reader, queue);
    *oldest =
        (struct tier_stream){.queue_hash = hash, .last_offset = offset, .next_offset = offset};
    return oldest;
}

static void advance_stream(struct tier_stream *stream, int64_t next_offset)
{
    if (next_offset >= stream->ahead_offset) {
        stream->ahead_offset = next_offset;
        stream->ahead_bytes = 0;
    } else if (next_offset > stream->next_offset) {
        double left = (double)(stream->ahead_offset - next_offset) /
                      (double)(stream->ahead_offset - stream->next_offset);
        stream->ahead_bytes = (int64_t)(left * (double)stream->ahead_bytes);
    }
    stream->next_offset = next_offset;
}

static int64_t share_of_cache(const struct tier_reader *reader, const struct tier_stream *stream)
{
    int64_t active = 1;
    for (const struct tier_stream *s = reader->streams; s < reader->streams + TIER_STREAMS_MAX; s++)
        active += s != stream && s->ahead_bytes && stream->used_ms - s->used_ms < STREAM_ACTIVE_MS;
    int64_t bytes = (int64_t)block_cache_limit(&reader->cache) * TIER_BLOCK_BYTES;
    int64_t enough = 2 * (int64_t)reader->cache.download_blocks * TIER_BLOCK_BYTES;
    if (enough < ALL_WINDOWS_BYTES / active) enough = ALL_WINDOWS_BYTES / active;
    return lesser(bytes * 2 / 5 / active, enough);
}

/* Returns how much of a window is refilled at once. Smaller steps would mean more requests. */
static int64_t refill_bytes(const struct block_cache *cache, const struct tier_stream *stream)
{
    return lesser(stream->window_bytes / 2, (int64_t)cache->download_blocks * TIER_BLOCK_BYTES);
}

static bool has_room(const struct block_cache *cache, const struct tier_stream *stream)
{
    return stream->window_bytes - stream->ahead_bytes >= refill_bytes(cache, stream);
}

static bool request_data(struct tier_reader *reader, struct block_range blocks)
{
    if (!block_cache_find(&reader->cache, &blocks.first)) request_for_crowd(reader, blocks.first);
    return ahead_request(reader, blocks);
}

/* Requests up to `count` records, and returns false if it has to wait. It prefers to stop at a
 * multiple of a download's size, so that an object takes as few requests as possible. */
static bool request_records(struct tier_stream *stream, struct queue_walk *walk,
                            const struct read_filter *filter, int64_t count)
{
    struct block_cache *cache = &walk->access.reader->cache;
    int64_t max_bytes = stream->window_bytes + refill_bytes(cache, stream) / 4;
    struct block_key last = {0};
    for (int i = 0; i < ENTRIES_AT_ONCE && count > 0 && stream->ahead_bytes < max_bytes; i++) {
        struct segment_entry found;
        if (queue_walk_next(walk, &found) != SEGMENT_FOUND) return false;
        bool matches =
            !filter || !filter->entry || filter->entry(filter->ctx, found.entry.tag_hash);
        if (matches && tier_access_has(&walk->access, &found)) {
            struct block_range blocks = tier_access_blocks(&walk->access, &found);
            int64_t added = blocks.count - (memcmp(&blocks.first, &last, sizeof last) == 0);
            last = blocks.first;
            last.number += blocks.count - 1;
            if (added && last.number % cache->download_blocks == 0 && !has_room(cache, stream))
                break;
            if (added && !request_data(walk->access.reader, blocks)) return false;
            stream->ahead_bytes += added * TIER_BLOCK_BYTES;
            count -= found.entry.count;
        }
        stream->ahead_bytes += PART_ENTRY_BYTES;
        stream->ahead_offset = queue_entry_end(found.entry);
        stream->ahead_log_offset = found.entry.log_offset;
    }
    return true;
}

/* Requests up to `count` of the queue's entries in a segment, from an offset on. Returns how many
 * it has found, or -1 if the index is not there yet. */
static int64_t request_entries(struct tier_access *access, const struct tier_queue *queue,
                               int64_t offset, int64_t count)
{
    int64_t total = 0;
    ahead_request(access->reader, block_range_of(access->segment, TIER_TABLE_OBJECT, 0, 1));
    ahead_request_indexes(access->reader, access->segment);
    for (int64_t part = 0; part < access->segment->index_objects && total < count; part++) {
        struct segment_cursor cursor;
        struct segment_entry last;
        enum segment_result result =
            segment_seek(&access->source, queue->topic, queue->queue_id, offset, &cursor);
        if (result != SEGMENT_FOUND) return result == SEGMENT_ABSENT ? total : -1;
        int64_t all_bytes = (int64_t)cursor.left * PART_ENTRY_BYTES;
        int64_t bytes = (count - total) * PART_ENTRY_BYTES;
        int64_t step = bytes < INDEX_STEP_BYTES / 2 ? TIER_BLOCK_BYTES : INDEX_STEP_BYTES;
        bytes = lesser(bytes + step - (cursor.position + bytes) % step, all_bytes);
        ahead_request(access->reader,
                      block_range_of(access->segment, cursor.object, cursor.position, bytes));
        total += cursor.left;
        cursor.position += all_bytes - PART_ENTRY_BYTES;
        if (total >= count || segment_next(&access->source, &cursor, &last) != SEGMENT_FOUND) break;
        offset = queue_entry_end(last.entry);
    }
    return total;
}

static void request_indexes(struct tier_reader *reader, const struct tier_stream *stream,
                            const struct tier_queue *queue)
{
    size_t count;
    const struct tier_segment *segments = tier_topic_segments(reader->store, queue->topic, &count);
    struct tier_access access = tier_access_ahead(reader);
    access.segment = tier_segment_at(reader->store, stream->ahead_log_offset);
    if (!count || !access.segment || access.segment < segments) return;
    int64_t offsets = queue->end_offset - queue->min_offset;
    int64_t message_bytes = stream->read_bytes / stream->read_offsets + 8 * PART_ENTRY_BYTES;
    int64_t entries = lesser(INDEX_WINDOWS * stream->window_bytes / message_bytes + 1,
                             queue->end_offset - stream->ahead_offset);
    int64_t left = lesser(stream->window_bytes / SEGMENT_COST_BYTES, SEGMENTS_AHEAD_MAX);
    for (; left-- && entries > 0 && access.segment < segments + count; access.segment++) {
        if (access.segment->id.log_start >= store_log_min(reader->store)) return;
        int64_t found = request_entries(&access, queue, stream->ahead_offset, entries);
        entries -= found < 0 ? offsets / (int64_t)count : found;
    }
}

static bool needs_refill(const struct block_cache *cache, const struct tier_stream *stream)
{
    bool is_waiting = cache->loads < stream->resume_load && cache->running;
    return !is_waiting && has_room(cache, stream);
}

static void refill(struct tier_reader *reader, struct tier_stream *stream,
                   const struct tier_range *range, const struct read_request *request)
{
    /* A first read may be the only one, so it gets no more than its own result. */
    bool is_first = !stream->continues;
    int64_t wanted = is_first ? request->max_bytes : stream->read_bytes * WINDOW_GROWTH;
    if (is_first && !reader->missed.count) return;
    stream->window_bytes = lesser(wanted, share_of_cache(reader, stream));
    if (stream->ahead_offset >= tier_range_end(range) || !needs_refill(&reader->cache, stream))
        return;
    int64_t count = request->max_messages - (stream->ahead_offset - request->offset);
    struct queue_walk walk =
        queue_walk_from(tier_access_ahead(reader), range, stream->ahead_offset);
    if (!request_records(stream, &walk, request->filter, is_first ? count : INT64_MAX))
        stream->resume_load = reader->cache.loads + 1;
    if (!is_first) request_indexes(reader, stream, &range->queue);
}

void ahead_follow(struct tier_reader *reader, const struct tier_range *range,
                  const struct read_request *request, int64_t next_offset, int64_t read_bytes)
{
    struct tier_stream *stream = find_stream(reader, &range->queue, request);
    stream->use_number = ++reader->stream_uses;
    stream->used_ms = tasks_mono_ms(reader->store->tasks);
    stream->continues |= request->offset > stream->last_offset;
    stream->last_offset = request->offset;
    if (next_offset > stream->next_offset) {
        stream->read_bytes += read_bytes;
        stream->read_offsets += next_offset - request->offset;
    }
    if (reader->missed.count) {
        const struct block *block = block_cache_find(&reader->cache, &reader->missed.first);
        if (block && block->state == BLOCK_FAILED) {
            *stream = (struct tier_stream){0};
            return;
        }
        /* What was requested for this stream has been evicted. */
        if (!block && reader->missed.first.object < TIER_TABLE_OBJECT) stream->ahead_offset = 0;
        ahead_widen(reader, reader->missed);
    }
    advance_stream(stream, next_offset);
    refill(reader, stream, range, request);
    downloads_start(&reader->cache);
}
