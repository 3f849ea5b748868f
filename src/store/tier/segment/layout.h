/* layout.h: the bytes of a part's index, for its encoder and its lookups. Numbers are big-endian.
 *
 *   header   "SKTI" | version u16 | flags u16 | log_start i64 | log_end i64 | first_ms i64 |
 *            last_ms i64 | u32 each: queues, name bytes, entries, records, keys
 *   fences   u64: the key of every 4,096th row of `records`, then the same for `keys`
 *   queues   name position u32 | name size u32 | queue_id i32 | first entry u32 | entries u32 |
 *            end offset i64 | last_ms i64; sorted by name and id
 *   names
 *   entries  queue_offset i64 | store_ms i64 | tag_hash i64 | log position u32 | size u32 |
 *            messages u32 | object u32 | position u32; in the order of `queues`
 *   records  key u64 | entry u32; sorted. The key is the log position, counted from log_start.
 *   keys     The same, with a hash in the key's upper half.
 */
#ifndef SKYLARK_STORE_TIER_SEGMENT_LAYOUT_H
#define SKYLARK_STORE_TIER_SEGMENT_LAYOUT_H

enum {
    PART_MAGIC = 0x534B5449,
    PART_VERSION = 1,

    PART_IS_LAST = 1,
    PART_IS_IN_TIME_ORDER = 2, /* No record is older than the one before it in the log. */

    PART_HEADER_BYTES = 60,
    PART_FENCE_BYTES = 8,
    PART_QUEUE_BYTES = 36,
    PART_ENTRY_BYTES = 44,
    PART_ROW_BYTES = 12,
    PART_FENCE_ROWS = 4096,
};

#endif
