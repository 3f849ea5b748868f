#include "store/tier/segment/format.h"

#include "codec/stored/record.h"
#include "store/tier/segment/layout.h"

/* Rows that lead from a sorted key to an entry. */
struct table {
    int64_t fences_at, rows_at;
    uint32_t count;
};

/* After the first failure, reads return zeros, and `status` keeps the cause. */
struct lookup {
    struct segment_source *source;
    enum segment_result status;
    uint32_t object; /* The current part's index; 0 before the first one. */
    uint16_t flags;
    int64_t log_start, log_end, first_ms, last_ms;
    uint32_t queue_count, name_bytes, entry_count;
    int64_t queues_at, names_at, entries_at;
    struct table records, keys;
};

struct queue_row {
    uint32_t first, count;
    int64_t end_offset, last_ms;
};

static bool is_ok(const struct lookup *l)
{
    return l->status == SEGMENT_FOUND;
}

static bool require(struct lookup *l, bool condition)
{
    if (is_ok(l) && !condition) {
        l->status = SEGMENT_CORRUPT;
        l->source->corrupt_object = l->object;
    }
    return is_ok(l);
}

static enum segment_result absent(const struct lookup *l)
{
    return is_ok(l) ? SEGMENT_ABSENT : l->status;
}

static void read_bytes(struct lookup *l, int64_t position, size_t size, uint8_t *out)
{
    if (is_ok(l) && !l->source->read(l->source, l->object, position, size, out))
        l->status = SEGMENT_UNREAD;
    if (!is_ok(l)) memset(out, 0, size);
}

static uint64_t read_u64(struct lookup *l, int64_t position)
{
    uint8_t bytes[8];
    read_bytes(l, position, sizeof bytes, bytes);
    return get_be64(bytes);
}

/* --- Parts --- */

static int64_t fence_count(const struct table *table)
{
    return ((int64_t)table->count + PART_FENCE_ROWS - 1) / PART_FENCE_ROWS;
}

static void locate_tables(struct lookup *l)
{
    l->records.fences_at = PART_HEADER_BYTES;
    l->keys.fences_at = l->records.fences_at + fence_count(&l->records) * PART_FENCE_BYTES;
    l->queues_at = l->keys.fences_at + fence_count(&l->keys) * PART_FENCE_BYTES;
    l->names_at = l->queues_at + (int64_t)l->queue_count * PART_QUEUE_BYTES;
    l->entries_at = l->names_at + l->name_bytes;
    l->records.rows_at = l->entries_at + (int64_t)l->entry_count * PART_ENTRY_BYTES;
    l->keys.rows_at = l->records.rows_at + (int64_t)l->records.count * PART_ROW_BYTES;
}

static bool open_part(struct lookup *l, uint32_t object)
{
    uint8_t header[PART_HEADER_BYTES];
    l->object = object;
    read_bytes(l, 0, sizeof header, header);
    l->flags = get_be16(header + 6);
    l->log_start = (int64_t)get_be64(header + 8);
    l->log_end = (int64_t)get_be64(header + 16);
    l->first_ms = (int64_t)get_be64(header + 24);
    l->last_ms = (int64_t)get_be64(header + 32);
    l->queue_count = get_be32(header + 40);
    l->name_bytes = get_be32(header + 44);
    l->entry_count = get_be32(header + 48);
    l->records.count = get_be32(header + 52);
    l->keys.count = get_be32(header + 56);
    locate_tables(l);
    return require(l, get_be32(header) == PART_MAGIC && get_be16(header + 4) == PART_VERSION) &&
           require(l, l->log_start >= 0 && l->log_start < l->log_end) &&
           require(l, l->log_end < INT64_MAX / 2 && l->log_end - l->log_start <= INT32_MAX);
}

static bool open_next_part(struct lookup *l)
{
    int64_t previous_end = l->log_end;
    if (!is_ok(l) || (l->flags & PART_IS_LAST)) return false;
    return open_part(l, l->object ? l->object + 1 : SEGMENT_INDEX_OBJECT) &&
           require(l, l->log_start >= previous_end);
}

/* --- Entries --- */

static struct segment_entry read_entry_at(struct lookup *l, int64_t position)
{
    uint8_t row[PART_ENTRY_BYTES];
    read_bytes(l, position, sizeof row, row);
    struct queue_entry entry = {
        .queue_offset = (int64_t)get_be64(row),
        .store_ms = (int64_t)get_be64(row + 8),
        .tag_hash = (int64_t)get_be64(row + 16),
        .log_offset = l->log_start + get_be32(row + 24),
        .size = (int32_t)get_be32(row + 28),
        .count = (int32_t)get_be32(row + 32),
    };
    struct segment_entry found = {entry, get_be32(row + 36), get_be32(row + 40)};
    require(l, queue_entry_is_written(entry) && entry.count <= BATCH_COUNT_MAX);
    require(l, entry.size >= RECORD_SMALLEST && entry.size <= SEGMENT_RECORD_BYTES_MAX);
    return require(l, found.object < SEGMENT_INDEX_OBJECT) ? found : (struct segment_entry){0};
}

static int64_t entry_position(const struct lookup *l, uint32_t number)
{
    return l->entries_at + (int64_t)number * PART_ENTRY_BYTES;
}

static struct segment_entry read_entry(struct lookup *l, uint32_t number)
{
    require(l, number < l->entry_count);
    return read_entry_at(l, entry_position(l, number));
}

enum segment_result segment_next(struct segment_source *source, struct segment_cursor *cursor,
                                 struct segment_entry *out)
{
    struct lookup l = {.source = source, .object = cursor->object, .log_start = cursor->log_start};
    if (!cursor->left) return SEGMENT_ABSENT;
    struct segment_entry entry = read_entry_at(&l, cursor->position);
    if (!is_ok(&l)) return l.status;
    cursor->position += PART_ENTRY_BYTES;
    cursor->left--;
    *out = entry;
    return SEGMENT_FOUND;
}

/* --- Queues --- */

static int compare_queue(struct lookup *l, const uint8_t *row, struct slice topic, int32_t queue_id)
{
    uint8_t name[UINT8_MAX];
    int64_t position = get_be32(row);
    uint32_t size = get_be32(row + 4);
    int32_t id = (int32_t)get_be32(row + 8);
    if (!require(l, size && size <= sizeof name && position + size <= l->name_bytes)) return 0;
    read_bytes(l, l->names_at + position, size, name);
    int order = slice_compare(slice_of(name, size), topic);
    return order ? order : (id > queue_id) - (id < queue_id);
}

static bool find_queue(struct lookup *l, struct slice topic, int32_t queue_id,
                       struct queue_row *out)
{
    for (int64_t low = 0, high = l->queue_count; low < high && is_ok(l);) {
        uint8_t row[PART_QUEUE_BYTES];
        int64_t middle = (low + high) / 2;
        read_bytes(l, l->queues_at + middle * PART_QUEUE_BYTES, sizeof row, row);
        int order = compare_queue(l, row, topic, queue_id);
        if (order < 0) {
            low = middle + 1;
        } else if (order > 0) {
            high = middle;
        } else {
            *out = (struct queue_row){get_be32(row + 12), get_be32(row + 16),
                                      (int64_t)get_be64(row + 20), (int64_t)get_be64(row + 28)};
            return require(l, out->count && (int64_t)out->first + out->count <= l->entry_count);
        }
    }
    return false;
}

/* Returns the first of the entries [low, last] that holds the offset or a later one, and was not
 * stored before the time. It tries `low` first, which is right for a queue without gaps. */
static uint32_t search_entries(struct lookup *l, uint32_t low, uint32_t last, int64_t queue_offset,
                               int64_t store_ms)
{
    for (uint32_t probe = low; low <= last && is_ok(l); probe = low + (last - low) / 2) {
        struct queue_entry entry = read_entry(l, probe).entry;
        if (queue_entry_end(entry) <= queue_offset || entry.store_ms < store_ms) {
            low = probe + 1;
        } else if (probe == low) {
            return low;
        } else {
            last = probe;
        }
    }
    require(l, false);
    return last;
}

static enum segment_result seek(struct lookup *l, struct slice topic, int32_t queue_id,
                                struct queue_entry goal, struct segment_cursor *out)
{
    while (open_next_part(l)) {
        struct queue_row queue;
        if (l->last_ms < goal.store_ms || !find_queue(l, topic, queue_id, &queue)) continue;
        if (queue.end_offset <= goal.queue_offset || queue.last_ms < goal.store_ms) continue;
        uint32_t end = queue.first + queue.count;
        int64_t offsets_left = queue.end_offset - goal.queue_offset;
        uint32_t low = offsets_left < queue.count ? end - (uint32_t)offsets_left : queue.first;
        uint32_t found = search_entries(l, low, end - 1, goal.queue_offset, goal.store_ms);
        if (!is_ok(l)) break;
        *out =
            (struct segment_cursor){l->object, entry_position(l, found), l->log_start, end - found};
        return SEGMENT_FOUND;
    }
    return absent(l);
}

enum segment_result segment_seek(struct segment_source *source, struct slice topic,
                                 int32_t queue_id, int64_t queue_offset, struct segment_cursor *out)
{
    struct lookup l = {.source = source};
    struct queue_entry goal = {.queue_offset = queue_offset > 0 ? queue_offset : 0,
                               .store_ms = INT64_MIN};
    return seek(&l, topic, queue_id, goal, out);
}

enum segment_result segment_seek_time(struct segment_source *source, struct slice topic,
                                      int32_t queue_id, int64_t store_ms,
                                      struct segment_cursor *out)
{
    struct lookup l = {.source = source};
    return seek(&l, topic, queue_id, (struct queue_entry){.store_ms = store_ms}, out);
}

/* --- Log offsets and keys --- */

/* Returns how many of `count` ascending keys, which lie `stride` bytes apart, are smaller. */
static int64_t count_below(struct lookup *l, int64_t position, int64_t stride, int64_t count,
                           uint64_t key)
{
    int64_t low = 0;
    while (low < count && is_ok(l)) {
        int64_t middle = (low + count) / 2;
        if (read_u64(l, position + middle * stride) < key) {
            low = middle + 1;
        } else {
            count = middle;
        }
    }
    return low;
}

static int64_t row_position(const struct table *table, int64_t row)
{
    return table->rows_at + row * PART_ROW_BYTES;
}

/* Returns the first row whose key is not smaller. */
static int64_t find_row(struct lookup *l, const struct table *table, uint64_t key)
{
    int64_t fences = count_below(l, table->fences_at, PART_FENCE_BYTES, fence_count(table), key);
    if (!fences) return 0;
    int64_t first = (fences - 1) * PART_FENCE_ROWS;
    int64_t count = table->count - first < PART_FENCE_ROWS ? table->count - first : PART_FENCE_ROWS;
    return first + count_below(l, row_position(table, first), PART_ROW_BYTES, count, key);
}

static struct segment_entry follow_row(struct lookup *l, const struct table *table, int64_t row)
{
    uint8_t bytes[PART_ROW_BYTES];
    read_bytes(l, row_position(table, row), sizeof bytes, bytes);
    struct segment_entry found = read_entry(l, get_be32(bytes + 8));
    require(l, found.entry.log_offset == l->log_start + get_be32(bytes + 4));
    return found;
}

enum segment_result segment_find_record(struct segment_source *source, int64_t log_offset,
                                        struct segment_entry *out)
{
    struct lookup l = {.source = source};
    while (open_next_part(&l) && log_offset >= l.log_start) {
        if (log_offset >= l.log_end) continue;
        uint64_t key = (uint64_t)(log_offset - l.log_start);
        int64_t row = find_row(&l, &l.records, key);
        if (row == l.records.count || read_u64(&l, row_position(&l.records, row)) != key) break;
        struct segment_entry found = follow_row(&l, &l.records, row);
        if (is_ok(&l)) *out = found;
        return l.status;
    }
    return absent(&l);
}

/* Returns the first of the key rows [low, high) that was stored after the time. */
static int64_t find_later_row(struct lookup *l, int64_t low, int64_t high, int64_t store_ms)
{
    while (low < high && is_ok(l)) {
        int64_t middle = (low + high) / 2;
        if (follow_row(l, &l->keys, middle).entry.store_ms <= store_ms) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void collect_keys(struct lookup *l, const struct segment_key_query *query,
                         struct segment_entry *out, size_t *count)
{
    int64_t log_end = query->below_log_offset < l->log_end ? query->below_log_offset : l->log_end;
    if (log_end <= l->log_start || l->last_ms < query->begin_ms || l->first_ms > query->end_ms)
        return;
    bool is_ordered = l->flags & PART_IS_IN_TIME_ORDER;
    uint64_t key = (uint64_t)query->hash << 32;
    int64_t first = find_row(l, &l->keys, key);
    int64_t row = find_row(l, &l->keys, key + (uint64_t)(log_end - l->log_start));
    if (is_ordered && l->last_ms > query->end_ms)
        row = find_later_row(l, first, row, query->end_ms);
    while (row-- > first && *count < query->max) {
        struct segment_entry found = follow_row(l, &l->keys, row);
        bool is_too_old = found.entry.store_ms < query->begin_ms;
        if (!require(l, found.entry.log_offset < log_end) || (is_too_old && is_ordered)) return;
        if (!is_too_old && found.entry.store_ms <= query->end_ms) out[(*count)++] = found;
    }
}

enum segment_result segment_find_key(struct segment_source *source,
                                     const struct segment_key_query *query,
                                     struct segment_entry *out, size_t *out_count)
{
    struct lookup l = {.source = source};
    size_t count = 0;
    while (open_next_part(&l)) {
        if (l.log_end >= query->below_log_offset) break;
    }
    for (uint32_t object = l.object; object >= SEGMENT_INDEX_OBJECT; object--) {
        if (count == query->max || !open_part(&l, object)) break;
        collect_keys(&l, query, out, &count);
    }
    if (is_ok(&l)) *out_count = count;
    return count ? l.status : absent(&l);
}
