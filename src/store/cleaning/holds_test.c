/* Holds on the log of a store without a tier (S31). */
#include "store/cleaning/holds.h"

#include "store/cleaning/cleaning_fixture.h"
#include "store/hold.h"
#include "store/keep.h"

struct holder {
    struct store_fixture *f;
    void (*hold)(struct store *s, const char *kind, int64_t offset);
    int64_t offset;
};

/* The lowest offset is neither the first nor the last. */
static void list_holds(void *ctx)
{
    const struct holder *h = ctx;
    if (!h->hold) return;
    h->hold(h->f->store, "a timer", h->offset + FILE_BYTES);
    h->hold(h->f->store, "a timer", h->offset);
    h->hold(h->f->store, "a timer", h->offset + FILE_BYTES);
}

static struct store_fixture *start(struct holder *h)
{
    h->f = cleaning_fixture_new();
    cleaning_fixture_start(h->f);
    store_on_cleaning(h->f->store, list_holds, h);
    return h->f;
}

static void hold_message(struct store *s, const char *kind, int64_t queue_offset)
{
    store_hold_message(s, kind, SLICE("T"), 0, queue_offset);
}

TEST(holds, the_lowest_offset_counts_and_only_a_recent_hold_gives_way_to_a_full_disk)
{
    const struct {
        struct holder holder;
        int64_t deleted_by_force;
    } cases[] = {
        {{.hold = store_hold_log, .offset = FILE_BYTES}, 1},
        {{.hold = hold_message, .offset = 5}, 1},
        {{.hold = store_hold_backlog, .offset = FILE_BYTES}, 1},
        {{.hold = store_hold_tiered_backlog, .offset = FILE_BYTES}, 1},
        {{.hold = store_hold_recent, .offset = FILE_BYTES}, 3},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct holder h = cases[i].holder;
        struct store_fixture *f = start(&h);
        cleaning_fixture_run_rounds(f, 1);
        EXPECT_EQ(store_held_from(f->store), FILE_BYTES);
        sim_fs_set_used(f->disk, NEEDS_FORCE);
        cleaning_fixture_run_rounds(f, 2);
        EXPECT_EQ(cleaning_fixture_deleted(f), cases[i].deleted_by_force);
        store_fixture_free(f);
    }
}

TEST(holds, on_a_full_disk_a_backlog_keeps_only_what_has_not_expired)
{
    struct holder h = {.hold = store_hold_backlog};
    struct store_fixture *f = start(&h);
    int64_t old_ms = f->tasks.wall_ms;
    store_fixture_pass(f, 2L * HOUR_MS, HOUR_MS);
    EXPECT(holds_keep_segment(f->store, FILE_BYTES, old_ms));
    sim_fs_set_time(f->disk, f->tasks.wall_ms);
    store_fixture_append_sized(f, "T", 8, RECORD);
    cleaning_fixture_run_rounds(f, 2);
    EXPECT_EQ(cleaning_fixture_deleted(f), 0);
    sim_fs_set_used(f->disk, NEEDS_FORCE);
    cleaning_fixture_run_rounds(f, 2);
    EXPECT_EQ(cleaning_fixture_deleted(f), 3);
    EXPECT(!holds_keep_segment(f->store, FILE_BYTES, old_ms));
    EXPECT(holds_keep_segment(f->store, FILE_BYTES, f->tasks.wall_ms));
    store_fixture_free(f);
}

/* The round begins before the new record is synced. */
static void run_round_after_a_write(struct store_fixture *f)
{
    store_fixture_pass(f, ROUND_MS - 100, 100);
    store_fixture_append(f, "T", 0, "a delivery");
    store_fixture_pass(f, 100, 100);
}

TEST(holds, one_ends_when_the_log_is_synced_as_far_as_it_reached_then_also_under_load)
{
    struct holder h = {.hold = store_hold_log};
    struct store_fixture *f = start(&h);
    sim_fs_set_used(f->disk, NEEDS_FORCE);
    cleaning_fixture_run_rounds(f, 1);
    h.hold = NULL;
    run_round_after_a_write(f);
    EXPECT_EQ(cleaning_fixture_deleted(f), 0);
    run_round_after_a_write(f);
    EXPECT_EQ(cleaning_fixture_deleted(f), 3);
    store_fixture_free(f);
}

TEST(holds, a_request_to_clean_ends_after_one_round_if_they_are_current)
{
    struct holder h = {.hold = store_hold_log};
    struct store_fixture *f = start(&h);
    store_clean_now(f->store);
    EXPECT_EQ(cleaning_fixture_count_rounds(f, ROUND_MS / 2), 1);
    store_fixture_free(f);
}

TEST(holds, a_refused_send_and_the_list_of_holds_name_what_keeps_the_disk_full)
{
    struct holder h = {.hold = store_hold_log};
    struct store_fixture *f = start(&h);
    struct log_hold holds[KEEPERS];
    sim_fs_set_used(f->disk, TOO_FULL);
    cleaning_fixture_run_rounds(f, 1);
    cleaning_fixture_expect_refusal(f, "its oldest file is kept for a timer;");
    EXPECT_EQ(store_list_holds(f->store, holds), 1);
    EXPECT_TEXT(slice_text(holds[0].reason), "a timer");
    EXPECT_EQ(holds[0].bytes, 3 * FILE_BYTES);
    EXPECT(holds[0].is_blocking);
    store_fixture_free(f);
}

TEST(holds, a_masters_answer_lapses_after_ten_minutes_if_the_log_has_grown_by_a_file)
{
    static const struct {
        enum hold_source source;
        int records, minutes;
        bool lapses;
    } cases[] = {
        {HOLD_FROM_REQUEST, 5, 11, true},
        {HOLD_FROM_REQUEST, 5, 9, false},
        {HOLD_FROM_REQUEST, 1, 11, false},
        {HOLD_FROM_LOG, 5, 11, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct store_fixture *f = cleaning_fixture_new();
        cleaning_fixture_start(f);
        store_follow_hold(f->store, 0, cases[i].source);
        store_fixture_append_sized(f, "T", cases[i].records, RECORD);
        sim_fs_set_used(f->disk, NEEDS_FORCE);
        store_fixture_pass(f, cases[i].minutes * 60000L, 60000);
        EXPECT_EQ(cleaning_fixture_deleted(f) > 0, cases[i].lapses);
        store_fixture_free(f);
    }
}

TEST(holds, a_list_of_waiting_messages_counts_once_the_log_is_final_up_to_its_end)
{
    static const struct {
        int64_t listed, log_end, log_final, in_force;
    } rounds[] = {
        {1, 100, 100, 1}, {2, 200, 100, 1}, {3, 300, 199, 1}, {4, 400, 200, 2}, {5, 400, 400, 5}};
    struct waiting_lists lists = {0};
    for (size_t i = 0; i < sizeof rounds / sizeof *rounds; i++) {
        waiting_add(&lists, SLICE("queue"), rounds[i].listed, INT64_MAX);
        waiting_end_list(&lists, rounds[i].log_end, rounds[i].log_final);
        EXPECT_EQ(waiting_cutoff(&lists, SLICE("queue")).unconsumed_from, rounds[i].in_force);
    }
    waiting_done(&lists);
}
