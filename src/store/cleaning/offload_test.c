/* Rounds of cleaning in a store with a tier. */
#include "store/cleaning/cleaning_fixture.h"
#include "store/cleaning/cutoff.h"
#include "store/hold.h"
#include "store/keep.h"
#include "store/tier/tier_fixture.h"
#include "store/tier/upload.h"
#include "store/tiered_waiting.h"
#include "store/topic_retention.h"

#include <inttypes.h>

static struct store_fixture *prepare(struct fake_bucket_link *link)
{
    struct store_fixture *f = cleaning_fixture_new();
    struct clean_options clean = f->options.clean;
    *link = (struct fake_bucket_link){fake_bucket_new(1), .delay_ms = 1};
    tier_fixture_attach(f, link);
    f->options.clean = clean;
    return f;
}

static struct store_fixture *start(struct fake_bucket_link *link)
{
    struct store_fixture *f = prepare(link);
    cleaning_fixture_start(f);
    return f;
}

static void finish(struct store_fixture *f, struct fake_bucket_link *link)
{
    link->is_down = false;
    store_fixture_close(f);
    store_fixture_pass(f, 1000, 100);
    store_fixture_free(f);
    fake_bucket_free(link->bucket);
}

static void let_files_expire(struct store_fixture *f)
{
    store_fixture_pass(f, HOUR_MS, HOUR_MS);
    store_fixture_pass(f, 3000, 100);
}

TEST(offload, while_uploads_fail_rounds_run_at_least_each_second_and_the_wait_keeps_its_start)
{
    static const struct {
        int64_t interval_ms;
        int rounds;
    } cases[] = {{ROUND_MS, 4}, {200, 20}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fake_bucket_link link;
        struct store_fixture *f = prepare(&link);
        f->options.clean.interval_ms = cases[i].interval_ms;
        cleaning_fixture_start(f);
        link.is_down = true;
        int64_t due_ms = f->tasks.wall_ms + HOUR_MS;
        let_files_expire(f);
        EXPECT_EQ(cleaning_fixture_count_rounds(f, 4000), cases[i].rounds);
        EXPECT_EQ(store_upload_status(f->store).due_since_ms, due_ms);
        finish(f, &link);
    }
}

TEST(offload, uploaded_files_wait_for_their_hour_or_a_request_and_do_not_count_as_local)
{
    struct fake_bucket_link link;
    struct store_fixture *f = prepare(&link);
    f->options.clean.hours = 0;
    cleaning_fixture_start(f);
    let_files_expire(f);
    cleaning_fixture_run_rounds(f, 2);
    EXPECT_EQ(cleaning_fixture_deleted(f), 0);
    EXPECT_EQ(store_topic_size(f->store, SLICE("T")).local_bytes, RECORD);
    store_clean_now(f->store);
    cleaning_fixture_run_rounds(f, 2);
    EXPECT_EQ(cleaning_fixture_deleted(f), 3);

    store_fixture_append_sized(f, "T", 8, RECORD);
    cleaning_fixture_run_rounds(f, 2);
    let_files_expire(f);
    EXPECT_EQ(cleaning_fixture_deleted(f), 3);
    finish(f, &link);
}

TEST(offload, the_copy_of_the_groups_state_keeps_its_file)
{
    struct fake_bucket_link link;
    struct store_fixture *f = start(&link);
    store_keep_log(f->store, KEEPER_REPLICATED_STATE, FILE_BYTES);
    let_files_expire(f);
    EXPECT_EQ(cleaning_fixture_deleted(f), 1);
    finish(f, &link);
}

static void hold_delayed_messages(void *store)
{
    struct waiting_queue queue = {SLICE(DELAY_LEVELS_TOPIC), 0, INT64_MAX, 0};
    store_hold_waiting(store, "a delayed message", &queue);
}

TEST(offload, a_full_disk_is_blamed_on_the_upload_and_not_on_a_message_that_the_tier_can_hold)
{
    struct fake_bucket_link link;
    struct store_fixture *f = start(&link);
    store_on_cleaning(f->store, hold_delayed_messages, f->store);
    link.is_down = true;
    sim_fs_set_used(f->disk, TOO_FULL);
    cleaning_fixture_run_rounds(f, 2);
    cleaning_fixture_expect_refusal(f, "its oldest file is kept for tiered storage");
    finish(f, &link);
}

TEST(offload, a_leader_knows_which_deleted_files_had_waiting_messages)
{
    struct fake_bucket_link link;
    struct store_fixture *f = start(&link);
    store_on_cleaning(f->store, hold_delayed_messages, f->store);
    store_fixture_append_sized(f, DELAY_LEVELS_TOPIC, 4, RECORD);
    cleaning_fixture_run_rounds(f, 2);
    EXPECT(!store_lacks_waiting_files(f->store));
    let_files_expire(f);
    EXPECT_EQ(cleaning_fixture_deleted(f), 4);
    EXPECT(store_lacks_waiting_files(f->store));
    EXPECT(store_waiting_log_min(f->store) <= 3L * FILE_BYTES);
    finish(f, &link);
}

TEST(offload, a_file_that_is_dropped_before_its_upload_is_reported_with_its_times)
{
    struct fake_bucket_link link;
    struct store_fixture *f = prepare(&link);
    int64_t stored_ms = f->tasks.wall_ms;
    f->options.clean.drops_not_uploaded = true;
    cleaning_fixture_start(f);
    link.is_down = true;
    sim_fs_set_used(f->disk, NEEDS_FORCE);
    cleaning_fixture_run_rounds(f, 1);
    store_fixture_expect_said(
        f, "log_from=0 log_to=4096 stored_from_ms=%" PRId64 " stored_to_ms=%" PRId64, stored_ms,
        stored_ms);
    finish(f, &link);
}

TEST(offload, a_shorter_rule_can_be_undone_for_180_rounds_if_the_disk_needs_space)
{
    struct fake_bucket_link link;
    struct store_fixture *f = start(&link);
    EXPECT_EQ(store_undo_ms(f->store, true), 180 * ROUND_MS);
    EXPECT_EQ(store_undo_ms(f->store, false), HOUR_MS);
    store_reserve(f->store, SLICE("T"), 50L * HOUR_MS);
    store_fixture_pass(f, 200L * ROUND_MS, 100L * ROUND_MS);
    EXPECT(cutoff_can_be_undone(f->store, SLICE("T")));
    sim_fs_set_used(f->disk, NEEDS_FORCE);
    cleaning_fixture_run_rounds(f, 2);
    EXPECT(!cutoff_can_be_undone(f->store, SLICE("T")));
    finish(f, &link);
}
