#include "store/replication/pair_fixture.h"

enum { KEPT = 80, ALL = 200 };

static err_t truncate_to(struct store_fixture *f, int64_t log_offset)
{
    return store_truncate(&f->options, sim_fs_disk(f->disk), log_offset);
}

static void open_compacted(struct store_fixture *f)
{
    store_fixture_open(f);
    EXPECT_OK(store_set_compacted(f->store, SLICE("T"), true, false));
}

/* Returns a closed store with ALL messages in four files, and the offset after KEPT of them. */
static struct store_fixture *closed_store(uint64_t seed, bool all_confirmed, int64_t *out_offset)
{
    struct pair p = pair_new(seed, STORE_FAILOVER);
    struct store_fixture *f = p.leader;
    store_fixture_free(p.replica);
    f->options.compaction = (struct compaction_options){
        .on = true,
        .log_file_bytes = 16 << 10,
        .entry_file_bytes = 46 * 50,
        .interval_ms = 900000,
        .map_bytes = 1 << 16,
    };
    open_compacted(f);
    pair_append(f, "T", 0, KEPT);
    *out_offset = store_log_max(f->store);
    pair_append(f, "T", 0, ALL - KEPT);
    pair_append(f, "Late", 0, 3);
    pair_confirm(f, all_confirmed ? store_log_max(f->store) : *out_offset);
    pair_checkpoint(f);
    store_fixture_close(f);
    return f;
}

/* New records take the removed offsets, and nothing of the old ones may show after a power cut. */
static void expect_truncated(struct store_fixture *f, int64_t log_offset, int64_t kept)
{
    EXPECT_EQ(store_log_max(f->store), log_offset);
    EXPECT_EQ(store_log_confirmed(f->store), log_offset);
    EXPECT_EQ(store_fixture_max(f, "T", 0), kept);
    EXPECT_EQ(store_fixture_append(f, "Other", 0, "shifts the offsets").log_offset, log_offset);
    pair_append(f, "Other", 0, ALL);
    struct message m = store_fixture_message("T", 0, "new");
    struct appended at;
    m.properties = SLICE("KEYS\001new\002");
    EXPECT_OK(store_fixture_try(f, &m, &at));
    pair_confirm(f, INT64_MAX);
    pair_checkpoint(f);
    store_fixture_cut_power(f);
    open_compacted(f);
    EXPECT_EQ(store_fixture_max(f, "T", 0), kept + 1);
    EXPECT_EQ(store_fixture_max(f, "Late", 0), 0);
    store_fixture_expect(f, "T", 0, kept, "new");
    EXPECT_EQ(pair_count_key(f, "T", "m79"), kept > 0);
    EXPECT_EQ(pair_count_key(f, "T", "m80"), 0);
    EXPECT_EQ(pair_count_key(f, "T", "new"), 1);
    EXPECT_EQ(store_counts(f->store).damaged, 0);
}

TEST(truncate, removes_the_records_and_all_that_was_derived_from_them)
{
    for (int all_confirmed = 0; all_confirmed < 2; all_confirmed++) {
        int64_t offset;
        struct store_fixture *f = closed_store(1, all_confirmed, &offset);
        EXPECT_OK(truncate_to(f, offset));
        open_compacted(f);
        EXPECT(store_last_record(f->store) > offset - 200);
        expect_truncated(f, offset, KEPT);
        store_fixture_free(f);
    }
}

TEST(truncate, to_the_start_of_a_file_keeps_the_blank_before_it)
{
    int64_t offset;
    struct store_fixture *f = closed_store(1, true, &offset);
    EXPECT_OK(truncate_to(f, PAIR_FILE_BYTES));
    store_fixture_open(f);
    EXPECT_EQ(store_log_visible(f->store), PAIR_FILE_BYTES);
    EXPECT_EQ(store_fixture_append(f, "T", 0, "next").log_offset, PAIR_FILE_BYTES);
    store_fixture_free(f);
}

TEST(truncate, refuses_an_open_store_and_an_offset_inside_a_record)
{
    int64_t offset;
    struct store_fixture *f = closed_store(1, true, &offset);
    EXPECT_ERR(truncate_to(f, offset + 1), ERR_INVALID);
    EXPECT_ERR(truncate_to(f, PAIR_FILE_BYTES - 1), ERR_INVALID);
    EXPECT_OK(truncate_to(f, 100 * PAIR_FILE_BYTES));
    store_fixture_open(f);
    EXPECT_ERR(truncate_to(f, offset), ERR_LOCKED);
    EXPECT_EQ(store_fixture_max(f, "T", 0), ALL);
    store_fixture_free(f);
}

TEST(truncate, an_unreadable_note_keeps_the_store_closed)
{
    int64_t offset;
    struct store_fixture *f = closed_store(1, true, &offset);
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/store/truncate-to", SLICE("12x\n")));
    EXPECT_ERR(store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &f->store),
               ERR_CORRUPT);
    store_fixture_free(f);
}

/* Returns false if the truncation and the next open both ended before the nth change. */
static bool crash_at_step(uint64_t nth, bool empties)
{
    int64_t offset;
    struct store_fixture *f = closed_store(nth, true, &offset);
    if (empties) offset = 0;
    uint64_t calls = sim_fs_calls(f->disk, SIM_CHANGES);
    sim_fs_fail(f->disk, SIM_CHANGES, nth, true, ERR_IO);
    err_t e = truncate_to(f, offset);
    bool noted = !e;
    if (!e) e = store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &f->store);
    err_free(e);
    bool interrupted = sim_fs_calls(f->disk, SIM_CHANGES) - calls >= nth;
    (nth % 3 ? store_fixture_cut_power : store_fixture_kill)(f);
    open_compacted(f);
    if (noted || store_fixture_max(f, "Late", 0) == 0) {
        expect_truncated(f, offset, empties ? 0 : KEPT);
    } else {
        store_fixture_expect(f, "T", 0, ALL - 1, "m199");
    }
    store_fixture_free(f);
    return interrupted;
}

TEST(truncate, a_crash_at_any_step_leaves_the_old_log_or_the_truncated_one)
{
    for (int empties = 0; empties < 2; empties++) {
        uint64_t nth = 1;
        while (crash_at_step(nth, empties))
            nth++;
        EXPECT(nth > 20);
    }
}

TEST(truncate, undoes_a_topic_deletion_above_the_offset_and_no_other)
{
    struct pair p = pair_open(STORE_FAILOVER);
    struct store_fixture *f = p.leader;
    pair_append(f, "Gone", 0, 5);
    pair_append(f, "T", 0, 100);
    int64_t offset = store_log_max(f->store);
    pair_confirm(f, offset);
    pair_append(f, "T", 0, 1);
    store_delete_topic(f->store, SLICE("Gone"));
    store_delete_topic(f->store, SLICE("T"));
    pair_append(f, "T", 0, 2);
    store_fixture_close(f);
    EXPECT_OK(truncate_to(f, offset));
    for (int run = 0; run < 2; run++) {
        store_fixture_open(f);
        EXPECT_EQ(store_fixture_max(f, "T", 0), 100);
        store_fixture_expect(f, "T", 0, 0, "m0");
        EXPECT_EQ(store_fixture_max(f, "Gone", 0), 0);
        store_fixture_cut_power(f);
    }
    pair_free(p);
}

TEST(truncate, of_two_truncations_before_an_open_the_lower_offset_holds)
{
    for (int is_lower_first = 0; is_lower_first < 2; is_lower_first++) {
        int64_t lower, higher = 2 * PAIR_FILE_BYTES;
        struct store_fixture *f = closed_store(1, true, &lower);
        EXPECT_OK(truncate_to(f, is_lower_first ? lower : higher));
        EXPECT_OK(truncate_to(f, is_lower_first ? higher : lower));
        open_compacted(f);
        expect_truncated(f, lower, KEPT);
        store_fixture_free(f);
    }
}

TEST(truncate, a_repetition_restores_the_size_of_a_file_that_a_crash_has_left_short)
{
    static const char path[] = "/store/commitlog/00000000000000008192";
    int64_t offset;
    struct store_fixture *f = closed_store(1, true, &offset);
    struct file *file;
    EXPECT_OK(truncate_to(f, offset));
    EXPECT_OK(fs_open(sim_fs_disk(f->disk), path, FILE_WRITE, &file));
    EXPECT_OK(file_set_size(file, offset - PAIR_FILE_BYTES));
    file_close(file);
    EXPECT_OK(truncate_to(f, offset));
    EXPECT_EQ(sim_fs_peek(f->disk, path).n, PAIR_FILE_BYTES);
    store_fixture_free(f);
}
