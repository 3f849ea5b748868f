/* repair_test.c: a store takes corrupt records back from another one. The test plays the owner. */
#include "store/replication/pair_fixture.h"

#include "codec/stored/record.h"

enum { MAGIC_AT = 5 };

struct outcome {
    bool is_known;
    enum err_code code;
    int64_t records;
};

static void note_outcome(void *ctx, err_t e, int64_t records)
{
    *(struct outcome *)ctx = (struct outcome){true, err_code(e), records};
    err_free(e);
}

static struct outcome repair_with(struct store_fixture *f, int64_t log_offset, struct slice bytes)
{
    struct outcome outcome = {0};
    store_repair(f->store, log_offset, bytes, note_outcome, &outcome);
    fake_tasks_settle(&f->tasks);
    EXPECT(outcome.is_known);
    return outcome;
}

static struct outcome repair_from(struct store_fixture *f, struct store_fixture *source,
                                  int64_t log_offset)
{
    struct pinned copy;
    EXPECT(store_read_log(source->store, log_offset, PAIR_FILE_BYTES, &copy));
    struct outcome outcome = repair_with(f, log_offset, copy.bytes);
    pin_release(&copy);
    return outcome;
}

static struct store_damage next_damage(struct store_fixture *f)
{
    struct store_damage damage;
    EXPECT(store_next_damage(f->store, &damage) || store_next_damage(f->store, &damage));
    return damage;
}

static struct store_entry entry_of(struct store_fixture *f, int64_t queue_offset)
{
    struct store_entry entry;
    EXPECT_EQ(store_entries(f->store, SLICE("T"), 0, queue_offset, 1, &entry), 1);
    return entry;
}

static bool reader_waits(struct store_fixture *f, int64_t queue_offset)
{
    struct read_request r = {.topic = SLICE("T"),
                             .offset = queue_offset,
                             .max_messages = 1,
                             .max_bytes = 1,
                             .max_scan = 1};
    struct read_result got;
    store_read(f->store, &r, &got);
    read_result_release(&got);
    bool waits = store_is_cold(f->store) && got.next_offset == queue_offset;
    store_forget_cold(f->store);
    return waits;
}

static void reopen(struct store_fixture *f)
{
    store_fixture_open(f);
    store_enable_repair(f->store);
}

static struct pair open_synchronized(int messages)
{
    struct pair p = pair_new(1, STORE_FAILOVER);
    reopen(p.leader);
    reopen(p.replica);
    pair_append(p.leader, "T", 0, messages);
    pair_synchronize(p);
    pair_checkpoint(p.leader);
    return p;
}

TEST(refetch, a_reader_waits_until_the_record_is_back_on_disk)
{
    struct pair p = open_synchronized(5);
    int64_t at = entry_of(p.leader, 2).log_offset;
    pair_flip(p.leader, at + RECORD_HEAD_BYTES, 1);
    EXPECT(reader_waits(p.leader, 2));
    EXPECT_EQ(next_damage(p.leader).log_offset, at);

    sim_fs_fail(p.leader->disk, SIM_SYNC, 1, false, ERR_IO);
    EXPECT_EQ(repair_from(p.leader, p.replica, at).code, ERR_IO);
    EXPECT(reader_waits(p.leader, 2));
    EXPECT_EQ(repair_from(p.leader, p.replica, at).records, 1);
    store_fixture_expect(p.leader, "T", 0, 2, "m2");
    EXPECT_EQ(store_counts(p.leader->store).damaged, 1);

    store_fixture_cut_power(p.leader);
    store_fixture_open(p.leader);
    pair_expect_prefix(p);
    pair_free(p);
}

TEST(refetch, a_copy_that_is_corrupt_or_belongs_elsewhere_is_refused)
{
    struct pair p = open_synchronized(5);
    struct store_entry entry = entry_of(p.leader, 2);
    struct store *store = p.leader->store;
    struct buf copy = BUF_EMPTY;
    size_t size = (size_t)entry.size;
    pair_read_log(p.replica, entry.log_offset, entry.log_offset + entry.size, &copy);
    EXPECT_EQ(store_check_copy(store, entry.log_offset, buf_slice(&copy)), size);
    EXPECT_EQ(store_check_copy(store, entry.log_offset, slice_of(copy.p, size - 1)), size);
    EXPECT_EQ(store_check_copy(store, 0, buf_slice(&copy)), 0);
    static const size_t places[] = {0, MAGIC_AT, 8, 35, RECORD_HEAD_BYTES - 1, RECORD_HEAD_BYTES};
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        copy.p[places[i]] ^= 1;
        EXPECT_EQ(store_check_copy(store, entry.log_offset, buf_slice(&copy)), 0);
        copy.p[places[i]] ^= 1;
    }
    buf_done(&copy);
    pair_free(p);
}

TEST(refetch, an_intact_record_is_never_overwritten)
{
    enum { FLAG_AT = 19 }; /* No checksum covers it. */
    struct pair p = open_synchronized(100);
    struct buf before = BUF_EMPTY;
    struct buf after = BUF_EMPTY;
    uint8_t blank[RECORD_BLANK_BYTES];
    int64_t at = entry_of(p.leader, 2).log_offset;
    pair_read_log(p.leader, 0, PAIR_FILE_BYTES, &before);
    pair_flip(p.leader, at + RECORD_HEAD_BYTES, 1);
    pair_flip(p.replica, entry_of(p.leader, 3).log_offset + FLAG_AT, 1);
    record_encode_blank(PAIR_FILE_BYTES - at, blank);
    EXPECT_EQ(repair_with(p.leader, at, slice_of(blank, sizeof blank)).code, ERR_CORRUPT);
    EXPECT_EQ(repair_from(p.leader, p.replica, at).records, 1);
    pair_read_log(p.leader, 0, PAIR_FILE_BYTES, &after);
    EXPECT(slice_eq(buf_slice(&before), buf_slice(&after)));
    buf_done(&before);
    buf_done(&after);
    pair_free(p);
}

/* The replica copies a record without its magic number. The leader's is intact again afterwards. */
static struct pair open_with_copied_damage(int64_t *out_offset)
{
    struct pair p = open_synchronized(2);
    int64_t at = store_log_max(p.leader->store);
    pair_append(p.leader, "T", 0, 3);
    pair_confirm(p.leader, store_log_max(p.leader->store));
    pair_flip(p.leader, at + MAGIC_AT, 1);
    store_confirm(p.replica->store, store_log_max(p.leader->store));
    pair_copy(p, 1000);
    pair_flip(p.leader, at + MAGIC_AT, 1);
    *out_offset = at;
    return p;
}

TEST(refetch, a_replica_builds_no_entries_past_a_corrupt_record_also_when_it_is_closed)
{
    int64_t at;
    struct pair p = open_with_copied_damage(&at);
    EXPECT_EQ(store_log_visible(p.replica->store), at);
    store_fixture_close(p.replica);
    reopen(p.replica);
    pair_confirm(p.replica, INT64_MAX);
    EXPECT_EQ(store_log_visible(p.replica->store), at);
    EXPECT_EQ(next_damage(p.replica).log_offset, at);
    EXPECT_EQ(repair_from(p.replica, p.leader, at).records, 1);
    pair_expect_same_queue(p, "T", 0);
    EXPECT_EQ(pair_count_key(p.replica, "T", "m2"), 1);
    pair_free(p);
}

TEST(refetch, a_record_that_was_given_up_gets_its_queue_entry_after_a_later_repair)
{
    int64_t at;
    struct buf body = BUF_EMPTY;
    struct pair p = open_with_copied_damage(&at);
    struct store_damage damage = next_damage(p.replica);
    EXPECT(store_give_up_repair(p.replica->store, &damage));
    fake_tasks_settle(&p.replica->tasks);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 5);
    EXPECT_EQ(store_fixture_read(p.replica, "T", 0, 2, &body), READ_MESSAGE_GONE);

    store_retry_repairs(p.replica->store);
    EXPECT(reader_waits(p.replica, 2));
    EXPECT_EQ(repair_from(p.replica, p.leader, at).records, 1);
    store_fixture_expect(p.replica, "T", 0, 2, "m2");
    pair_free(p);
}

TEST(refetch, a_store_may_close_while_it_writes)
{
    struct pair p = open_synchronized(5);
    struct outcome outcome = {0};
    struct buf copy = BUF_EMPTY;
    pair_read_log(p.replica, 0, store_log_max(p.replica->store), &copy);
    pair_flip(p.leader, RECORD_HEAD_BYTES, 1);
    store_repair(p.leader->store, 0, buf_slice(&copy), note_outcome, &outcome);
    buf_done(&copy);
    store_fixture_close(p.leader);
    EXPECT(!outcome.is_known);
    pair_free(p);
}

TEST(refetch, wrong_offsets_from_clients_take_bounded_room_and_keep_no_record_out)
{
    struct pair p = open_synchronized(100);
    struct store *store = p.leader->store;
    int held = 0;
    for (int64_t at = 1; at < 6000; at++) {
        struct pinned record;
        err_t e = store_record_at(store, at, &record);
        if (!e) pin_release(&record);
        held += err_code(e) == ERR_NOT_IN_MEMORY;
        err_free(e);
        store_forget_cold(store);
    }
    EXPECT_EQ(held, 4096);
    EXPECT_EQ(store_counts(store).damaged, 0);
    pair_flip(p.leader, entry_of(p.leader, 90).log_offset + RECORD_HEAD_BYTES, 1);
    EXPECT(reader_waits(p.leader, 90));
    EXPECT_EQ(next_damage(p.leader).log_offset, entry_of(p.leader, 90).log_offset);
    pair_free(p);
}

TEST(refetch, a_record_that_keeps_becoming_corrupt_holds_readers_for_three_repairs)
{
    struct pair p = open_synchronized(5);
    int64_t at = entry_of(p.leader, 2).log_offset;
    for (int repairs = 0; repairs < 3; repairs++) {
        pair_flip(p.leader, at + RECORD_HEAD_BYTES, 1);
        EXPECT(reader_waits(p.leader, 2));
        EXPECT_EQ(repair_from(p.leader, p.replica, at).records, 1);
    }
    pair_flip(p.leader, at + RECORD_HEAD_BYTES, 1);
    EXPECT(!reader_waits(p.leader, 2));
    pair_free(p);
}

/* The owner waits for an absent replica only if the damage is certain. */
TEST(refetch, a_lookup_by_offset_is_certain_of_damage_only_where_a_record_has_left_traces)
{
    enum { LOG_OFFSET_AT = 35 };
    static const struct {
        int64_t flipped_at, asked_at;
        bool is_certain;
    } rows[] = {{MAGIC_AT, 0, true}, {LOG_OFFSET_AT, 0, true}, {MAGIC_AT, 1, false}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct pair p = open_synchronized(5);
        struct pinned record;
        int64_t at = entry_of(p.leader, 2).log_offset;
        pair_flip(p.leader, at + rows[i].flipped_at, 1);
        EXPECT_ERR(store_record_at(p.leader->store, at + rows[i].asked_at, &record),
                   ERR_NOT_IN_MEMORY);
        store_forget_cold(p.leader->store);
        struct store_damage damage = next_damage(p.leader);
        EXPECT_EQ(damage.log_offset, at + rows[i].asked_at);
        EXPECT_EQ(damage.is_certain, rows[i].is_certain);
        pair_free(p);
    }
}

TEST(refetch, a_replica_stops_at_the_next_corrupt_record_after_a_repair_and_can_give_that_up)
{
    struct pair p = open_synchronized(2);
    struct buf copy = BUF_EMPTY;
    pair_append(p.leader, "T", 0, 4);
    pair_confirm(p.leader, store_log_max(p.leader->store));
    struct store_entry first = entry_of(p.leader, 2), second = entry_of(p.leader, 4);
    pair_read_log(p.leader, first.log_offset, first.log_offset + first.size, &copy);
    pair_flip(p.leader, first.log_offset + MAGIC_AT, 1);
    pair_flip(p.leader, second.log_offset + MAGIC_AT, 1);
    store_confirm(p.replica->store, store_log_max(p.leader->store));
    pair_copy(p, 1000);

    EXPECT_EQ(repair_with(p.replica, first.log_offset, buf_slice(&copy)).records, 1);
    EXPECT_EQ(store_log_visible(p.replica->store), second.log_offset);
    struct store_damage damage = next_damage(p.replica);
    EXPECT(store_give_up_repair(p.replica->store, &damage));
    fake_tasks_settle(&p.replica->tasks);
    store_fixture_expect(p.replica, "T", 0, 2, "m2");
    store_fixture_expect(p.replica, "T", 0, 5, "m5");
    buf_done(&copy);
    pair_free(p);
}
