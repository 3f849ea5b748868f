/* When rounds of cleaning run, how much each does, and what they measure. */
#include "store/cleaning/cleaning_fixture.h"
#include "store/cleaning/cutoff.h"
#include "store/cleaning/sizes.h"
#include "store/state.h"
#include "store/topic_retention.h"

static struct store_fixture *start(void)
{
    struct store_fixture *f = cleaning_fixture_new();
    cleaning_fixture_start(f);
    return f;
}

static int64_t local_bytes(struct store_fixture *f)
{
    return store_topic_size(f->store, SLICE("T")).local_bytes;
}

TEST(rounds, an_idle_store_has_one_for_each_interval_also_after_a_request_or_a_restart)
{
    struct store_fixture *f = start();
    EXPECT_EQ(cleaning_fixture_count_rounds(f, 2L * ROUND_MS), 2);
    store_clean_now(f->store);
    EXPECT_EQ(cleaning_fixture_count_rounds(f, ROUND_MS / 2), 1);
    store_fixture_close(f);
    store_fixture_open(f);
    EXPECT_EQ(cleaning_fixture_count_rounds(f, ROUND_MS / 2), 1);
    EXPECT_EQ(local_bytes(f), 13 * RECORD);
    store_fixture_free(f);
}

TEST(rounds, the_search_for_old_files_in_many_long_queues_takes_several)
{
    struct store_fixture *f = cleaning_fixture_new();
    f->options.log_file_bytes = 64 << 10;
    store_fixture_open(f);
    for (int i = 0; i < 3 * 70; i++)
        store_fixture_append(f, "T", i % 70, "body");
    EXPECT_EQ(cleaning_fixture_count_rounds(f, 500), 2);
    store_fixture_free(f);
}

TEST(rounds, each_deletes_one_batch_of_files_and_the_next_follows_soon)
{
    struct store_fixture *f = start();
    f->options.clean.batch = 2;
    store_set_clean_rules(f->store, &f->options.clean);
    sim_fs_set_used(f->disk, NEEDS_FORCE);
    cleaning_fixture_run_rounds(f, 1);
    EXPECT_EQ(cleaning_fixture_deleted(f), 2);
    store_fixture_pass(f, 100, 100);
    EXPECT_EQ(cleaning_fixture_deleted(f), 3);
    EXPECT_EQ(local_bytes(f), RECORD);
    store_fixture_pass(f, 100, 100);
    EXPECT_EQ(sim_fs_mapped(f->disk), 1);
    store_fixture_free(f);
}

TEST(rounds, the_fuller_of_the_two_disks_counts)
{
    static const char *const full[] = {"/store", "/store/commitlog"};
    for (int i = 0; i < 2; i++) {
        struct store_fixture *f = start();
        sim_fs_set_full(f->disk, full[i]);
        cleaning_fixture_run_rounds(f, 1);
        EXPECT_EQ(store_counts(f->store).disk_used_percent, 99);
        store_fixture_free(f);
    }
}

TEST(rounds, old_queue_files_whose_topic_is_deleted_meanwhile_are_no_failure)
{
    struct store_fixture *f = start();
    sim_fs_set_used(f->disk, NEEDS_FORCE);
    cleaning_fixture_run_rounds(f, 1);
    store_fixture_pass(f, 100, 100); /* This round lists the files for the next one. */
    EXPECT(store_fixture_exists(f, "/store/consumequeue/T/0/00000000000000000000"));
    store_delete_topic(f->store, SLICE("T"));
    cleaning_fixture_run_rounds(f, 1);
    EXPECT_EQ(store_fixture_count_said(f, "store.cleaning_failed"), 0);
    store_fixture_free(f);
}

TEST(rounds, a_topic_that_loses_messages_before_its_own_time_is_reported_once)
{
    struct store_fixture *f = cleaning_fixture_new();
    f->options.clean.forces_held = true;
    f->options.clean.batch = 1;
    store_fixture_open(f);
    for (int32_t queue_id = 0; queue_id < 2; queue_id++)
        store_fixture_append(f, "Long", queue_id, "body");
    store_fixture_append_sized(f, "T", 13, RECORD);
    store_reserve(f->store, SLICE("Long"), 100L * HOUR_MS);
    sim_fs_set_used(f->disk, NEEDS_FORCE);
    cleaning_fixture_run_rounds(f, 5);
    EXPECT_EQ(cleaning_fixture_deleted(f), 3);
    EXPECT_EQ(store_fixture_count_said(f, "retention.cut_short topic=\"Long\""), 1);
    store_fixture_free(f);
}

TEST(rounds, a_new_rule_hides_messages_at_once_and_keeping_them_until_consumed_shows_them_again)
{
    struct store_fixture *f = start();
    uint64_t expiries = store_expiry_count(f->store);
    store_reserve(f->store, SLICE("T"), 1000);
    store_fixture_pass(f, 100, 100);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 13);
    EXPECT_EQ(store_hidden_from(f->store, SLICE("T"), 0), 0);
    EXPECT_EQ(store_expiry_count(f->store), expiries + 1);
    cleaning_fixture_run_rounds(f, 2);
    EXPECT_EQ(store_expiry_count(f->store), expiries + 1);
    store_set_retention(f->store, SLICE("T"),
                        (struct retention_rule){.reserved_ms = 1000, .until_consumed = true});
    EXPECT_EQ(store_fixture_min(f, "T", 0), 0);
    store_fixture_free(f);
}

TEST(rounds, a_time_is_long_if_it_exceeds_the_brokers_or_72_hours)
{
    static const struct {
        int64_t broker_hours, topic_hours;
        bool is_long;
    } cases[] = {{10, 10, false}, {10, 11, true}, {100, 72, false}, {100, 73, true}};
    struct store_fixture *f = start();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct retention_rule rule = {.reserved_ms = cases[i].topic_hours * HOUR_MS};
        f->options.clean.reserved_ms = cases[i].broker_hours * HOUR_MS;
        store_set_clean_rules(f->store, &f->options.clean);
        EXPECT_EQ(store_is_long_retention(f->store, rule), cases[i].is_long);
    }
    store_fixture_free(f);
}

static int class_of(struct store_fixture *f, int64_t hours, bool until_consumed)
{
    store_set_retention(
        f->store, SLICE("T"),
        (struct retention_rule){.reserved_ms = hours * HOUR_MS, .until_consumed = until_consumed});
    return cutoff_of_queue(f->store, SLICE("T"), 0).retention_class;
}

TEST(rounds, times_within_a_factor_of_two_share_a_class_and_unconsumed_queues_have_higher_ones)
{
    struct store_fixture *f = start();
    EXPECT_EQ(class_of(f, 4, false), class_of(f, 7, false));
    EXPECT_EQ(class_of(f, 8, false), class_of(f, 7, false) + 1);
    EXPECT(class_of(f, 4, true) > class_of(f, 100000, false));
    store_fixture_free(f);
}

TEST(rounds, the_tier_gets_what_the_local_messages_leave_of_a_size_limit)
{
    struct store_fixture *f = start();
    store_set_retention(f->store, SLICE("T"), (struct retention_rule){-1, 20L * RECORD});
    cleaning_fixture_run_rounds(f, 1);
    EXPECT_EQ(cutoff_tier_bytes(f->store, SLICE("T")), 7 * RECORD);
    store_fixture_free(f);
}

TEST(rounds, a_size_limit_hides_messages_whose_entries_are_only_in_the_journal)
{
    struct store_fixture *f = cleaning_fixture_new();
    f->options.journal_queues = 1;
    f->options.queue_least.thorough_ms = HOUR_MS;
    f->options.log_file_bytes = 64 << 10;
    store_fixture_open(f);
    store_fixture_append_sized(f, "First", 1, RECORD);
    store_fixture_append_sized(f, "T", 10, RECORD);
    cleaning_fixture_run_rounds(f, 1);
    store_set_retention(f->store, SLICE("T"), (struct retention_rule){-1, 3L * RECORD});
    cleaning_fixture_run_rounds(f, 2);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 7);
    store_fixture_free(f);
}

TEST(rounds, a_size_stays_valid_until_the_file_of_the_queues_first_record_is_deleted)
{
    struct store_fixture *f = start();
    store_fixture_append_sized(f, "Late", 1, RECORD);
    store_fixture_close(f);
    store_fixture_open(f);
    cleaning_fixture_run_rounds(f, 1);
    const struct consume_queue *q = queues_find(&f->store->queues, SLICE("Late"), 0);
    EXPECT(size_is_current(q, 3L * FILE_BYTES));
    EXPECT(!size_is_current(q, 4L * FILE_BYTES));
    store_fixture_free(f);
}

TEST(rounds, very_many_queues_are_measured_in_several_that_follow_soon)
{
    enum { AT_ONCE = 2048 };
    struct queues queues;
    struct size_pass pass = {0};
    struct buf listed = BUF_EMPTY;
    queues_init(&queues, NULL, "/store", (const int64_t[QUEUE_KINDS]){10, 10});
    for (int32_t id = 0; id <= AT_ONCE; id++)
        queues_get(&queues, SLICE("T"), id, QUEUE_OF_SINGLES)->tally.is_partial = true;
    EXPECT(size_list_outdated(&pass, &queues, 0, 0, &listed));
    EXPECT_EQ(listed.n / sizeof(struct measured_queue), AT_ONCE);
    EXPECT(!size_list_outdated(&pass, &queues, 0, 0, &listed));
    EXPECT_EQ(listed.n / sizeof(struct measured_queue), AT_ONCE + 1);
    buf_done(&listed);
    queues_done(&queues);
}

TEST(rounds, a_step_of_the_clock_is_reported_only_by_the_start_that_accepts_it)
{
    struct store_fixture *f = cleaning_fixture_new();
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/store/clock-gap", SLICE("864000000\n0\n0\n")));
    cleaning_fixture_start(f);
    store_fixture_expect_said(f, "retention.clock_gap gap_ms=864000000 ");
    store_fixture_close(f);
    store_fixture_open(f);
    EXPECT_EQ(store_fixture_count_said(f, "retention.clock_gap"), 1);
    store_fixture_free(f);
}

TEST(rounds, a_step_that_is_taken_back_needs_no_file_to_delete)
{
    struct store_fixture *f = cleaning_fixture_new();
    struct clock_gap gap = {.is_loaded = true, .is_unsaved = true};
    EXPECT_OK(clock_gap_save(&gap, sim_fs_disk(f->disk), "/store"));
    EXPECT(!gap.is_unsaved);
    store_fixture_free(f);
}
