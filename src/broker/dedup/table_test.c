#include "broker/dedup/table.h"

#include "kit/test.h"
#include "os/random.h"

enum { ENTRIES = 60000, PER_SECOND = 100 };

static uint64_t hash_of(int number)
{
    struct random random;
    random_init(&random, (uint64_t)number);
    return random_u64(&random);
}

static void expect_small(const struct dedup_table *table)
{
    if (table->count != 1) assert_in_range(table->bytes, 0, 48 * table->count);
}

static void fill(struct dedup_table *table)
{
    for (int i = 0; i < ENTRIES; i++) {
        dedup_table_add(table, hash_of(i), i, 1 + i / PER_SECOND);
        expect_small(table);
    }
}

static void expire(struct dedup_table *table, uint32_t before_s)
{
    for (int pass = 0; pass < 2; pass += !table->next_expired) {
        dedup_table_expire(table, before_s, 0);
        expect_small(table);
    }
}

TEST(dedup_table, has_48_bytes_for_an_entry_while_it_grows_and_expires)
{
    struct dedup_table table = {0};
    fill(&table);
    for (int gone = 0; gone <= ENTRIES; gone += PER_SECOND) {
        expire(&table, 1 + gone / PER_SECOND);
        EXPECT_EQ(table.count, ENTRIES - gone);
        for (int i = gone % 97; i < ENTRIES; i += 97)
            EXPECT_EQ(dedup_table_find(&table, hash_of(i)), i < gone ? DEDUP_NO_OFFSET : i);
    }
}

TEST(dedup_table, an_eviction_keeps_all_that_is_later_than_the_forgotten_time)
{
    struct dedup_table table = {0};
    fill(&table);
    while (table.count > ENTRIES / 2)
        dedup_table_evict(&table);
    EXPECT(table.forgotten_s < ENTRIES / PER_SECOND * 3 / 4);
    for (int i = (int)table.forgotten_s * PER_SECOND; i < ENTRIES; i++)
        EXPECT_EQ(dedup_table_find(&table, hash_of(i)), i);
    while (table.count) {
        dedup_table_evict(&table);
        expect_small(&table);
    }
}

TEST(dedup_table, the_last_offset_of_a_hash_counts_whatever_its_time)
{
    struct dedup_table table = {0};
    fill(&table);
    dedup_table_add(&table, hash_of(-1), 1, 9001);
    dedup_table_add(&table, hash_of(-1), 2, 9000);
    expire(&table, 9000);
    EXPECT_EQ(dedup_table_find(&table, hash_of(-1)), 2);
    dedup_table_done(&table);
}

TEST(dedup_table, only_the_last_content_of_an_id_counts)
{
    struct dedup_table table = {0};
    uint64_t open = hash_of(-1), closed = open ^ DEDUP_CONTENT_BITS;
    dedup_table_add(&table, open, 1, 1);
    dedup_table_add(&table, closed, 2, 1);
    EXPECT(!dedup_table_has_twice(&table, closed));
    dedup_table_add(&table, closed, 3, 1);
    fill(&table);
    EXPECT_EQ(dedup_table_find(&table, open), DEDUP_NO_OFFSET);
    EXPECT_EQ(dedup_table_find(&table, closed), 3);
    EXPECT(dedup_table_has_twice(&table, closed) && !dedup_table_has_twice(&table, open));
    dedup_table_done(&table);
}

TEST(dedup_table, is_split_while_it_is_large_and_keeps_the_offsets_of_a_repeated_id)
{
    struct dedup_table table = {0};
    for (int i = 0; i < 20000; i++)
        dedup_table_add(&table, hash_of(i == 5 ? 0 : i), i, 1 + i / PER_SECOND);
    EXPECT_EQ(table.part_count, 64);
    EXPECT_EQ(dedup_table_oldest_offset(&table), 0);
    expire(&table, 50);
    EXPECT_EQ(table.part_count, 64);
    expire(&table, 150);
    EXPECT_EQ(table.part_count, 1);
    dedup_table_done(&table);
}
