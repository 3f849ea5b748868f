#include "kit/test.h"
#include "store/tier/identity.h"
#include "store/tier/manifest/objects.h"
#include "store/tier_inventory.h"

/* Two segments, in a lineage that has taken over another. `table` gets that of the second. */
static struct manifest *make_sample(struct buf *table)
{
    static const int64_t data_bytes[] = {700, 900};
    struct manifest *m = manifest_new();
    m->header.position = (struct tier_position){0xa1, 4};
    for (int64_t i = 0; i < 2; i++) {
        int64_t start = i * 4096, ms = 1700000000000 + i;
        struct tier_share shares[] = {
            {SLICE("Orders"), 3, QUEUE_OF_SINGLES, 5 + i, 6 + i, 600, ms, ms, start, {{1}}, true},
            {SLICE("Logs"),
             (int32_t)i,
             QUEUE_OF_BATCHES,
             0,
             9,
             800,
             ms,
             ms,
             start + 600,
             {{2}},
             true},
        };
        struct tier_commit commit = {start + 4096, shares, 2, data_bytes, 2, 1, 300};
        buf_clear(table);
        manifest_add_segment(m, &(struct segment_id){0xa1, start, 1, 2 + i, UINT64_MAX}, &commit,
                             table);
    }
    manifest_fork(m, 0xb2, MANIFEST_NUMBER_MAX);
    return m;
}

static void expect_fixture(struct buf *bytes, const char *name)
{
    struct buf fixture = test_fixture(name);
    EXPECT(slice_eq(buf_slice(bytes), buf_slice(&fixture)));
    buf_done(&fixture);
    buf_done(bytes);
}

TEST(tier_manifest, writes_version_1)
{
    struct buf bytes = BUF_EMPTY;
    struct manifest *m = make_sample(&bytes);
    expect_fixture(&bytes, "tier/queue-table-v1.bin");
    EXPECT_OK(manifest_encode(m, &bytes));
    expect_fixture(&bytes, "tier/manifest-v1.bin");
    closing_encode(&(struct closing){0xb2, 7}, &bytes);
    expect_fixture(&bytes, "tier/closing-v1.bin");
    manifest_unref(&m);
}

TEST(tier_manifest, reads_only_a_whole_identity_of_version_1)
{
    struct buf bytes = test_fixture("tier/identity-v1.bin");
    struct tier_identity id;
    EXPECT(tier_identity_decode(buf_slice(&bytes), &id));
    EXPECT(id.file.inode == 11 && id.file.birth_ns == 12 && id.record_id == 13);
    EXPECT(id.fork.lineage == 0xb2 && id.fork.takes_over && !id.is_forking);
    EXPECT(id.source_count == 1 && id.sources[0].lineage == 0xa1 && id.sources[0].owned_up_to == 4);
    for (size_t size = 0; size < bytes.n; size++)
        EXPECT(!tier_identity_decode(slice_of(bytes.p, size), &id));
    buf_done(&bytes);
}

TEST(tier_manifest, reads_version_1)
{
    struct buf bytes = test_fixture("tier/manifest-v1.bin");
    struct buf table = test_fixture("tier/queue-table-v1.bin");
    struct manifest *m;
    struct queue_row row;
    EXPECT_OK(manifest_decode(buf_slice(&bytes), &m));
    EXPECT(m->header.position.number == 5 && m->header.log_end == 8192);
    EXPECT(manifest_find_ancestor(m, 0xa1));
    const struct manifest_topic *topic = manifest_find_topic(m, SLICE("Orders"));
    const struct manifest_queue *q = manifest_find_queue(m, topic, 3);
    EXPECT_EQ(manifest_topic_size(m, topic).bytes, 1200);
    EXPECT(queue_table_is_valid(buf_slice(&table), &m->segments[1]));
    EXPECT(queue_table_find(buf_slice(&table), q->row.serial, &row));
    EXPECT(q->min_offset == 5 && row.before_end == 6 && row.end_offset == 7);
    manifest_unref(&m);
    buf_done(&bytes);
    buf_done(&table);
}

TEST(tier_manifest, refuses_truncated_bytes_and_a_later_version)
{
    struct buf bytes = test_fixture("tier/manifest-v1.bin");
    struct manifest *m;
    for (size_t size = 0; size < bytes.n; size++)
        EXPECT_ERR(manifest_decode(slice_of(bytes.p, size), &m), ERR_CORRUPT);
    bytes.p[7]++;
    EXPECT_ERR(manifest_decode(buf_slice(&bytes), &m), ERR_NOT_SUPPORTED);
    buf_done(&bytes);
}

TEST(tier_manifest, a_queue_that_reuses_its_offsets_drops_only_its_own_earlier_messages)
{
    struct buf table = BUF_EMPTY, bytes = BUF_EMPTY;
    struct manifest *m = make_sample(&table);
    int64_t ms = 1700000000002, data_bytes = 700;
    int64_t serial = manifest_find_queue(m, manifest_find_topic(m, SLICE("Logs")), 0)->row.serial;
    struct tier_share share = {SLICE("Logs"), 0,   QUEUE_OF_BATCHES, 0, 2, 100, ms, ms, 8192,
                               {{1}},         true};
    struct tier_commit commit = {12288, &share, 1, &data_bytes, 1, 1, 300};
    buf_clear(&table);
    manifest_add_segment(m, &(struct segment_id){0xb2, 8192, 1, 4, 1}, &commit, &table);
    EXPECT_OK(manifest_encode(m, &bytes));
    manifest_unref(&m);
    EXPECT_OK(manifest_decode(buf_slice(&bytes), &m));
    const struct manifest_topic *topic = manifest_find_topic(m, SLICE("Logs"));
    const struct manifest_queue *q = manifest_find_queue(m, topic, 0);
    EXPECT(q->min_offset == 0 && q->row.before_end == 0 && q->row.end_offset == 2);
    EXPECT(q->row.serial != serial && m->segments[0].needs_review);
    EXPECT_EQ(manifest_find_queue(m, topic, 1)->row.end_offset, 9);
    EXPECT_EQ(manifest_topic_size(m, topic).bytes, 800 + 100);
    manifest_unref(&m);
    buf_done(&bytes);
    buf_done(&table);
}

TEST(tier_manifest, has_stable_keys)
{
    char key[OBJECT_KEY_BYTES];
    struct segment_id id = {0xa1, 4096, 1, 3, 0xff};
    tier_key_of_object("c/b/", &id, SEGMENT_INDEX_OBJECT + 2, key);
    EXPECT_TEXT(slice_text(key), "c/b/tier/00000000000000a1/segments/"
                                 "00000000000000004096-1-3-00000000000000ff/index-2");
    struct tier_key parsed = tier_key_parse("c/b/", key);
    EXPECT(parsed.kind == KEY_OBJECT && parsed.object == SEGMENT_INDEX_OBJECT + 2);
    EXPECT(!memcmp(&parsed.id, &id, sizeof id));
    EXPECT_EQ(tier_key_parse("c/b2/", key).kind, KEY_UNKNOWN);
}

TEST(tier_manifest, hides_the_topic_of_timers_from_release_0_3_0)
{
    struct slice name = SLICE("rmq_sys_wheel_timer");
    struct buf table = BUF_EMPTY, bytes = BUF_EMPTY;
    struct manifest *m = make_sample(&table);
    int64_t ms = 1700000000002, data_bytes = 700;
    struct tier_share share = {name, 0, QUEUE_OF_SINGLES, 0, 2, 100, ms, ms, 8192, {{1}}, true};
    struct tier_commit commit = {12288, &share, 1, &data_bytes, 1, 1, 300};
    buf_clear(&table);
    manifest_add_segment(m, &(struct segment_id){0xb2, 8192, 1, 4, 1}, &commit, &table);
    EXPECT_OK(manifest_encode(m, &bytes));
    manifest_unref(&m);
    EXPECT(!memmem(bytes.p, bytes.n, name.p, name.n));
    EXPECT_OK(manifest_decode(buf_slice(&bytes), &m));
    EXPECT(manifest_find_topic(m, name));
    manifest_unref(&m);
    buf_done(&bytes);
    buf_done(&table);
}

TEST(tier_manifest, a_queue_table_has_the_sizes_of_the_objects_and_no_impossible_number)
{
    enum { LAST_SIZE_AT = QUEUE_TABLE_HEADER_BYTES - 8 };
    static const size_t corrupted[] = {LAST_SIZE_AT, QUEUE_TABLE_HEADER_BYTES + QUEUE_ROW_BYTES};
    struct buf table = BUF_EMPTY;
    struct manifest *m = make_sample(&table);
    EXPECT_EQ(queue_table_object_bytes(buf_slice(&table), &(struct object_set){{2}}), 900);
    EXPECT_EQ(queue_table_object_bytes(buf_slice(&table), &(struct object_set){{3}}), 1600);
    for (size_t i = 0; i < sizeof corrupted / sizeof *corrupted; i++) {
        table.p[corrupted[i]] ^= 0x80;
        EXPECT(!queue_table_is_valid(buf_slice(&table), &m->segments[1]));
        table.p[corrupted[i]] ^= 0x80;
    }
    manifest_unref(&m);
    buf_done(&table);
}

TEST(tier_manifest, owns_the_segments_of_an_ancestor_up_to_a_number)
{
    struct manifest *m = manifest_new();
    m->header.position = (struct tier_position){0xa1, 4};
    manifest_fork(m, 0xb2, 4);
    EXPECT(manifest_owns(m, &(struct segment_id){0xa1, .number = 4}));
    EXPECT(!manifest_owns(m, &(struct segment_id){0xa1, .number = 5}));
    EXPECT(manifest_owns(m, &(struct segment_id){0xb2, .number = 5}));
    manifest_unref(&m);
}

TEST(tier_inventory, connects_two_manifests_of_a_lineage_if_all_between_them_are_listed)
{
    char key[OBJECT_KEY_BYTES];
    struct tier_inventory inventory = {"c/b/"};
    struct tier_position from = {0xa1, 1};
    for (int64_t number = 1; number <= 3; number++) {
        tier_inventory_manifest_key(&inventory, (struct tier_position){0xa1, number}, key);
        tier_inventory_add(&inventory, key, 100);
    }
    EXPECT(tier_inventory_connects(&inventory, from, (struct tier_position){0xa1, 4}));
    EXPECT(!tier_inventory_connects(&inventory, from, (struct tier_position){0xa1, 5}));
    EXPECT(!tier_inventory_connects(&inventory, from, (struct tier_position){0xb2, 2}));
    tier_inventory_done(&inventory);
}

TEST(tier_inventory, names_the_one_missing_object_of_a_large_segment)
{
    enum { OBJECTS = 100, MISSING = 70 };
    char key[OBJECT_KEY_BYTES];
    struct tier_inventory inventory = {"c/b/"};
    struct tier_segment segment = {
        .id = {0xa1}, .data_objects = OBJECTS, .live = object_set_below(OBJECTS)};
    struct slice segments = slice_of(&segment, sizeof segment);
    struct segment_presence presence;
    for (uint32_t i = 0; i <= OBJECTS; i++) {
        tier_key_of_object("c/b/", &segment.id, i < OBJECTS ? i : TIER_TABLE_OBJECT, key);
        if (i != MISSING) tier_inventory_add(&inventory, key, 100);
    }
    EXPECT(tier_inventory_next(&inventory, &segments, &presence));
    EXPECT_EQ(presence.missing_objects, 1);
    tier_key_of_object("c/b/", &segment.id, MISSING, key);
    EXPECT_TEXT(slice_text(presence.key), key);
    tier_inventory_done(&inventory);
}
