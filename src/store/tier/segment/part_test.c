/* part_test.c: records go into a segment in memory, and the lookups find them. */
#include "store/tier/segment/part.h"

#include "codec/stored/record.h"
#include "kit/test.h"
#include "store/index/index_file.h"

#include <stdio.h>

enum { OBJECTS_MAX = 64, LOG_START = 1 << 20, SEALED = TIER_BLOCK_BYTES + SEAL_OVERHEAD_BYTES };

struct rig {
    struct segment_source source;
    struct part part;
    struct share_list shares;
    struct buf log;
    struct buf data[OBJECTS_MAX], index[OBJECTS_MAX]; /* Plain. */
    uint32_t data_count, index_count;
    uint64_t blocks_read; /* A bit for each. */
    int reads;
    int64_t now_ms;
};

static bool read_plain(struct segment_source *source, uint32_t object, int64_t position,
                       size_t size, uint8_t *out)
{
    struct rig *r = LIST_OWNER(source, struct rig, source);
    const struct buf *index = &r->index[object - SEGMENT_INDEX_OBJECT];
    if ((size_t)position + size > index->n) return false;
    r->blocks_read |= UINT64_C(1) << (position / TIER_BLOCK_BYTES % 64);
    r->reads++;
    memcpy(out, index->p + position, size);
    return true;
}

static void begin(struct rig *r)
{
    *r = (struct rig){.source.read = read_plain, .now_ms = 1000};
    buf_reserve(&r->log, 20 << 20); /* The part borrows from it. */
    part_init(&r->part, part_default_limits(), LOG_START);
}

static void end(struct rig *r)
{
    part_done(&r->part);
    share_list_done(&r->shares);
    buf_done(&r->log);
    for (size_t i = 0; i < OBJECTS_MAX; i++) {
        buf_done(&r->data[i]);
        buf_done(&r->index[i]);
    }
}

static void write_object(struct rig *r, bool is_last)
{
    struct sealer *sealer = sealer_new(NULL, "o");
    struct buf sealed = BUF_EMPTY, *plain;
    EXPECT(r->data_count < OBJECTS_MAX && r->index_count < OBJECTS_MAX);
    if (r->part.unwritten_records) {
        part_write_data(&r->part, r->data_count, sealer, &sealed);
        plain = &r->data[r->data_count++];
    } else {
        part_write_index(&r->part, is_last, sealer, &sealed);
        plain = &r->index[r->index_count++];
    }
    for (size_t at = 0; at < sealed.n; at += SEALED) {
        struct slice block;
        size_t size = sealed.n - at < SEALED ? sealed.n - at : SEALED;
        EXPECT_OK(seal_open(sealer, at / SEALED, sealed.p + at, size, &block));
        buf_put_slice(plain, block);
    }
    buf_done(&sealed);
    sealer_free(sealer);
}

static void write_part(struct rig *r, bool is_last)
{
    struct part_limits limits = r->part.limits;
    part_select(&r->part);
    while (r->part.unwritten_records)
        write_object(r, is_last);
    write_object(r, is_last);
    share_list_add(&r->shares, &r->part);
    part_done(&r->part);
    part_init(&r->part, limits, LOG_START + (int64_t)r->log.n);
}

/* Returns the record's log offset. */
static int64_t add(struct rig *r, struct message m, int64_t queue_offset)
{
    static const struct addr host = {.ip = {127, 0, 0, 1}, .port = 10911};
    if (part_is_full(&r->part)) write_part(r, false);
    struct record_place place = {LOG_START + (int64_t)r->log.n, queue_offset, r->now_ms++, &host};
    size_t size = record_size(&m, &host);
    uint8_t *bytes = buf_take(&r->log, size);
    record_encode(&m, &place, size, bytes);
    EXPECT_EQ(record_read(slice_of(bytes, size), &m), RECORD_WHOLE);
    part_add_record(&r->part, bytes, &m, queue_offset);
    return place.log_offset;
}

static struct message message(const char *topic, int32_t queue_id, const char *properties)
{
    return (struct message){.topic = slice_text(topic),
                            .queue_id = queue_id,
                            .body = SLICE("body"),
                            .properties = slice_text(properties)};
}

static void expect_bytes(const struct rig *r, struct segment_entry found)
{
    EXPECT(found.position + (size_t)found.entry.size <= r->data[found.object].n);
    EXPECT(!memcmp(r->data[found.object].p + found.position,
                   r->log.p + (found.entry.log_offset - LOG_START), (size_t)found.entry.size));
}

/* Returns an offset of -1 if there is no entry. */
static struct segment_entry seek(struct rig *r, const char *topic, int32_t queue_id, int64_t offset)
{
    struct segment_cursor cursor;
    struct segment_entry found = {.entry.queue_offset = -1};
    enum segment_result result =
        segment_seek(&r->source, slice_text(topic), queue_id, offset, &cursor);
    if (result == SEGMENT_ABSENT) return found;
    EXPECT_EQ(result, SEGMENT_FOUND);
    EXPECT_EQ(segment_next(&r->source, &cursor, &found), SEGMENT_FOUND);
    expect_bytes(r, found);
    return found;
}

static size_t find(struct rig *r, uint32_t hash, int64_t begin_ms, int64_t end_ms,
                   struct segment_entry out[static 8])
{
    struct segment_key_query query = {hash, begin_ms, end_ms, INT64_MAX, 8};
    size_t count = 0;
    EXPECT(segment_find_key(&r->source, &query, out, &count) <= SEGMENT_ABSENT);
    return count;
}

static void add_keyed(struct rig *r, int count, int queues)
{
    for (int i = 0; i < count; i++) {
        char properties[64];
        snprintf(properties, sizeof properties, "KEYS\1key%d key%d\2TAGS\1TagA\2", i, i);
        add(r, message("T", i % queues, properties), 100 + i / queues);
    }
    write_part(r, true);
}

TEST(segment, every_lookup_finds_each_record_of_several_parts)
{
    enum { COUNT = 12000, QUEUES = 7 };
    struct rig r;
    struct segment_entry found[8];
    struct segment_cursor cursor;
    begin(&r);
    r.part.limits = (struct part_limits){INT32_MAX, 600000, 100000};
    add_keyed(&r, COUNT, QUEUES);
    EXPECT_EQ(r.index_count, 3);
    for (int i = 0; i < COUNT; i++) {
        char key[16];
        struct queue_entry entry = seek(&r, "T", i % QUEUES, 100 + i / QUEUES).entry;
        EXPECT(entry.store_ms == 1000 + i && entry.tag_hash == 2598919);
        EXPECT_EQ(segment_find_record(&r.source, entry.log_offset + 1, found), SEGMENT_ABSENT);
        EXPECT_EQ(segment_find_record(&r.source, entry.log_offset, found), SEGMENT_FOUND);
        EXPECT_EQ(found->entry.store_ms, entry.store_ms);
        EXPECT(!segment_seek_time(&r.source, SLICE("T"), i % QUEUES, 999 + i, &cursor));
        EXPECT(!segment_next(&r.source, &cursor, found) && found->entry.store_ms == entry.store_ms);
        snprintf(key, sizeof key, "key%d", i);
        EXPECT_EQ(find(&r, index_hash(SLICE("T"), slice_text(key)), 0, INT64_MAX, found), 1);
        EXPECT_EQ(found->entry.store_ms, entry.store_ms);
    }
    EXPECT_EQ(find(&r, index_tag_hash(SLICE("T"), SLICE("TagA")), 7000, 7004, found), 5);
    EXPECT(found[0].entry.store_ms == 7004 && found[4].entry.store_ms == 7000);
    EXPECT_EQ(seek(&r, "T", 0, 0).entry.queue_offset, 100);
    EXPECT_EQ(seek(&r, "T", 0, COUNT).entry.queue_offset, -1);
    EXPECT_EQ(seek(&r, "T", QUEUES, 0).entry.queue_offset, -1);
    EXPECT_EQ(r.shares.shares.n, QUEUES * sizeof(struct tier_share));
    end(&r);
}

TEST(segment, queues_share_objects_and_a_lookup_reads_few_blocks)
{
    struct rig r;
    struct segment_entry found[8];
    begin(&r);
    add_keyed(&r, 32000, 16000);
    EXPECT(r.data_count == 1 && r.index_count == 1 && r.index[0].n / TIER_BLOCK_BYTES > 40);
    EXPECT_EQ(seek(&r, "T", 12345, 101).entry.queue_offset, 101);
    EXPECT(__builtin_popcountll(r.blocks_read) <= 7);
    r.blocks_read = 0;
    EXPECT_EQ(find(&r, index_hash(SLICE("T"), SLICE("key777")), 0, INT64_MAX, found), 1);
    EXPECT(__builtin_popcountll(r.blocks_read) <= 4);
    end(&r);
}

TEST(segment, the_largest_message_gets_its_own_object)
{
    struct rig r;
    struct buf body = BUF_EMPTY;
    begin(&r);
    for (uint64_t i = 0; body.n < 16 << 20; i++)
        buf_put_be64(&body, i);
    add(&r, message("T", 0, ""), 0);
    add(&r, (struct message){.topic = SLICE("T"), .body = buf_slice(&body)}, 1);
    add(&r, message("T", 0, ""), 2);
    write_part(&r, true);
    for (int i = 0; i < 3; i++)
        EXPECT_EQ(seek(&r, "T", 0, i).object, i);
    buf_done(&body);
    end(&r);
}

TEST(segment, rules_drop_the_front_of_a_queue_and_classes_split_objects)
{
    static const char *const topics[] = {"Aged", "Held", "Recreated", "Unconsumed"};
    struct rig r;
    struct segment_entry found[8];
    int64_t log_offsets[40];
    begin(&r);
    for (int i = 0; i < 40; i++)
        log_offsets[i] = add(&r, message(topics[i % 4], 0, "KEYS\1k\2"), i / 4);
    part_queue_at(&r.part, 0)->cutoff = (struct cutoff){1020, INT64_MAX, .retention_class = 1};
    part_queue_at(&r.part, 1)->cutoff = (struct cutoff){9999, INT64_MAX};
    part_queue_at(&r.part, 1)->is_held = true;
    part_queue_at(&r.part, 1)->held_from = 6;
    part_queue_at(&r.part, 2)->log_floor = log_offsets[30];
    part_queue_at(&r.part, 3)->cutoff = (struct cutoff){9999, 8, .retention_class = 1};
    write_part(&r, true);
    for (int i = 0; i < 4; i++) {
        EXPECT_EQ(seek(&r, topics[i], 0, 0).entry.queue_offset, 5 + i);
        EXPECT_EQ(seek(&r, topics[i], 0, 0).object, i == 0 || i == 3);
        EXPECT_EQ(find(&r, index_hash(slice_text(topics[i]), SLICE("k")), 0, 9999, found), 5 - i);
        EXPECT_EQ(segment_find_record(&r.source, log_offsets[i], found), SEGMENT_ABSENT);
    }
    end(&r);
}

/* A batch, a gap, a light queue that is named twice, and a clock that goes back. */
static void write_sample(struct rig *r)
{
    struct message batch = message("B", 1, "INNER_NUM\0015\2");
    batch.sys_flag = SYS_FLAG_INNER_BATCH;
    begin(r);
    add(r, message("T", 0, "UNIQ_KEY\1u\2TAGS\1TagA\2"), 3);
    part_add_light_entry(&r->part, SLICE("%LMQ%a"), 9);
    part_add_light_entry(&r->part, SLICE("%LMQ%a"), 9);
    add(r, batch, 10);
    add(r, batch, 15);
    r->now_ms = 500;
    add(r, message("T", 0, "KEYS\1u\2"), 5);
    write_part(r, true);
}

TEST(segment, version_1_is_written_and_read)
{
    struct rig r;
    struct segment_entry found[8];
    struct buf stored = test_fixture("tier/segment-index-v1.bin");
    write_sample(&r);
    EXPECT(slice_eq(buf_slice(&stored), buf_slice(&r.index[0])));
    EXPECT_EQ(r.data[0].n, r.log.n);
    EXPECT_EQ(seek(&r, "B", 1, 14).entry.queue_offset, 10);
    EXPECT_EQ(seek(&r, "B", 1, 19).entry.queue_offset, 15);
    EXPECT_EQ(seek(&r, "T", 0, 4).entry.queue_offset, 5);
    EXPECT_EQ(seek(&r, "%LMQ%a", 0, 9).entry.log_offset, LOG_START);
    EXPECT_EQ(find(&r, index_hash(SLICE("T"), SLICE("u")), 900, 1100, found), 1);
    EXPECT_EQ(found->entry.queue_offset, 3);
    buf_done(&stored);
    end(&r);
}

TEST(segment, a_short_or_newer_index_is_never_taken_for_an_empty_one)
{
    struct rig r;
    struct segment_entry found;
    write_sample(&r);
    r.index[0].p[5]++;
    EXPECT_EQ(segment_find_record(&r.source, LOG_START, &found), SEGMENT_CORRUPT);
    EXPECT_EQ(r.source.corrupt_object, SEGMENT_INDEX_OBJECT);
    r.index[0].p[5]--;
    for (; r.index[0].n; r.index[0].n--) {
        struct segment_cursor cursor;
        EXPECT(segment_find_record(&r.source, LOG_START, &found) != SEGMENT_ABSENT);
        EXPECT(segment_seek(&r.source, SLICE("T"), 0, 5, &cursor) != SEGMENT_ABSENT);
    }
    end(&r);
}

TEST(segment, a_full_object_gets_a_buffer_of_its_own_size)
{
    struct rig r;
    struct buf sealed = BUF_EMPTY;
    struct sealer *sealer = sealer_new(NULL, "o");
    begin(&r);
    r.part.limits.object_bytes = (size_t)5 * TIER_BLOCK_BYTES;
    for (int i = 0; r.log.n < 2 * r.part.limits.object_bytes; i++)
        add(&r, message("T", 0, ""), i);
    part_select(&r.part);
    part_write_data(&r.part, 0, sealer, &sealed);
    EXPECT(sealed.n > (size_t)4 * SEALED && sealed.cap - sealed.n < TIER_BLOCK_BYTES);
    buf_done(&sealed);
    sealer_free(sealer);
    end(&r);
}

TEST(segment, a_search_by_key_and_time_reads_few_rows_wherever_that_time_lies)
{
    struct rig r;
    struct segment_entry found[8];
    begin(&r);
    add_keyed(&r, 1000, 1);
    for (int64_t ms = 1010; ms < 2000; ms += 245) {
        r.reads = 0;
        EXPECT_EQ(find(&r, index_tag_hash(SLICE("T"), SLICE("TagA")), ms - 1, ms, found), 2);
        EXPECT_EQ(found->entry.store_ms, ms);
        EXPECT(r.reads < 100);
    }
    end(&r);
}

TEST(segment, a_record_is_found_with_its_own_queue_offset_or_else_that_of_a_light_queue)
{
    struct rig r;
    struct segment_entry found;
    begin(&r);
    int64_t in_both = add(&r, message("T", 0, ""), 3);
    part_add_light_entry(&r.part, SLICE("%LMQ%a"), 8);
    int64_t only_light = add(&r, message("Deleted", 0, ""), 0);
    part_add_light_entry(&r.part, SLICE("%LMQ%a"), 9);
    for (size_t i = 0; i < part_queue_count(&r.part); i++) {
        struct part_queue *queue = part_queue_at(&r.part, i);
        if (slice_eq(queue->topic, SLICE("Deleted"))) queue->log_floor = INT64_MAX;
    }
    write_part(&r, true);
    EXPECT_EQ(segment_find_record(&r.source, in_both, &found), SEGMENT_FOUND);
    EXPECT_EQ(found.entry.queue_offset, 3);
    EXPECT_EQ(segment_find_record(&r.source, only_light, &found), SEGMENT_FOUND);
    EXPECT_EQ(found.entry.queue_offset, 9);
    end(&r);
}
