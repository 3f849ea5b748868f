#include "meta/meta_fixture.h"
#include "meta/offsets_adoption.h"
#include "meta/offsets_snapshot.h"

#include <stdio.h>
#include <stdlib.h>

#define T SLICE("T")
#define G SLICE("G")
#define CLIENT SLICE("10.0.0.1:5")

static struct meta_fixture *start(void)
{
    struct meta_fixture *f = meta_fixture_new(3);
    meta_fixture_open(f);
    return f;
}

TEST(offsets, what_was_committed_is_answered)
{
    struct meta_fixture *f = start();
    EXPECT_EQ(offsets_query(f->offsets, T, G, 0), -1);
    offsets_commit(f->offsets, CLIENT, T, G, 0, 5);
    offsets_commit(f->offsets, CLIENT, T, G, 3, 7);
    offsets_commit(f->offsets, CLIENT, T, SLICE("H"), 0, 1);
    EXPECT_EQ(offsets_query(f->offsets, T, G, 0), 5);
    EXPECT_EQ(offsets_query(f->offsets, T, G, 3), 7);
    EXPECT_EQ(offsets_query(f->offsets, T, G, 1), -1);
    EXPECT_EQ(offsets_query(f->offsets, T, SLICE("H"), 0), 1);
    meta_fixture_free(f);
}

TEST(offsets, queue_ids_of_any_size_and_order_have_their_place)
{
    static const int32_t ids[] = {2147483647, 5, -2147483647 - 1, 0, 1, -1, 4, 3, 2};
    struct meta_fixture *f = start();
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) offsets_commit(f->offsets, CLIENT, T, G, ids[i], (int64_t)i);
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) EXPECT_EQ(offsets_query(f->offsets, T, G, ids[i]), i);
    const struct group_offsets *g = offsets_find(f->offsets, T, G);
    for (size_t i = 1; i < g->count; i++) EXPECT(g->queues[i - 1].queue_id < g->queues[i].queue_id);
    meta_fixture_free(f);
}

TEST(offsets, a_long_list_of_queues_stays_sorted_in_any_order_of_arrival)
{
    enum { QUEUES = 1009 };
    static const int32_t steps[] = {1, QUEUES - 1, 389};
    for (size_t k = 0; k < sizeof steps / sizeof *steps; k++) {
        struct meta_fixture *f = start();
        for (int32_t i = 0; i < QUEUES; i++) {
            int32_t id = (90 + i * steps[k]) % QUEUES;
            offsets_commit(f->offsets, CLIENT, T, G, id, id + 7);
        }
        const struct group_offsets *g = offsets_find(f->offsets, T, G);
        EXPECT_EQ(g->count, QUEUES);
        for (int32_t id = 0; id < QUEUES; id++) EXPECT(g->queues[id].queue_id == id && g->queues[id].committed == id + 7);
        meta_fixture_free(f);
    }
}

TEST(offsets, names_that_cannot_be_are_ignored)
{
    struct meta_fixture *f = start();
    uint8_t *name = must_zero(100000);
    memset(name, 'x', 100000);
    offsets_commit(f->offsets, CLIENT, slice_of(name, 100000), G, 0, 5);
    offsets_commit(f->offsets, CLIENT, T, slice_of(name, 256), 0, 5);
    offsets_commit(f->offsets, CLIENT, SLICE(""), G, 0, 5);
    EXPECT_EQ(offsets_query(f->offsets, T, slice_of(name, 256), 0), -1);
    offsets_commit(f->offsets, CLIENT, slice_of(name, 255), slice_of(name, 255), 0, 5);
    EXPECT_EQ(offsets_query(f->offsets, slice_of(name, 255), slice_of(name, 255), 0), 5);
    size_t at = 0;
    EXPECT(offsets_next(f->offsets, &at));
    EXPECT(!offsets_next(f->offsets, &at));
    free(name);
    meta_fixture_free(f);
}

TEST(offsets, a_reset_wins_until_one_pull_took_it)
{
    struct meta_fixture *f = start();
    offsets_commit(f->offsets, CLIENT, T, G, 0, 100);
    EXPECT(!offsets_reset_pending(f->offsets, T, G, 0));
    EXPECT_EQ(offsets_take_reset(f->offsets, T, G, 0), -1);
    offsets_reset(f->offsets, T, G, 0, 10);
    EXPECT(offsets_reset_pending(f->offsets, T, G, 0));
    EXPECT_EQ(offsets_query(f->offsets, T, G, 0), 10);
    EXPECT_EQ(offsets_take_reset(f->offsets, T, G, 0), 10);
    EXPECT(!offsets_reset_pending(f->offsets, T, G, 0));
    EXPECT_EQ(offsets_query(f->offsets, T, G, 0), 10);
    meta_fixture_free(f);
}

TEST(offsets, are_on_disk_after_the_interval_and_survive_a_power_cut)
{
    struct meta_fixture *f = start();
    offsets_commit(f->offsets, CLIENT, T, G, 0, 5);
    fake_tasks_advance(&f->tasks, 5000);
    fake_tasks_settle(&f->tasks);
    offsets_commit(f->offsets, CLIENT, T, G, 0, 6);
    meta_fixture_crash(f);
    meta_fixture_open(f);
    EXPECT_EQ(offsets_query(f->offsets, T, G, 0), 5);
    meta_fixture_free(f);
}

TEST(offsets, the_file_has_the_state_of_the_flush_whatever_changes_before_the_worker_runs)
{
    struct meta_fixture *f = start();
    fake_tasks_settle(&f->tasks);
    offsets_commit(f->offsets, CLIENT, T, G, 0, 5);
    offsets_commit(f->offsets, CLIENT, T, SLICE("H"), 0, 7);
    offsets_flush(f->offsets);
    offsets_remove_group(f->offsets, SLICE("H"));
    for (int32_t id = 0; id < 100; id++) offsets_commit(f->offsets, CLIENT, T, G, id, 6);
    fake_tasks_settle(&f->tasks);
    meta_fixture_crash(f);
    meta_fixture_open(f);
    EXPECT_EQ(offsets_query(f->offsets, T, G, 0), 5);
    EXPECT_EQ(offsets_query(f->offsets, T, G, 1), -1);
    EXPECT_EQ(offsets_query(f->offsets, T, SLICE("H"), 0), 7);
    meta_fixture_free(f);
}

TEST(offsets, nothing_is_written_when_nothing_changed)
{
    struct meta_fixture *f = start();
    offsets_commit(f->offsets, CLIENT, T, G, 0, 5);
    fake_tasks_advance(&f->tasks, 5000);
    fake_tasks_settle(&f->tasks);
    uint64_t jobs = f->tasks.jobs_given;
    for (int i = 0; i < 10; i++) {
        offsets_commit(f->offsets, CLIENT, T, G, 0, 5);
        fake_tasks_advance(&f->tasks, 5000);
        fake_tasks_settle(&f->tasks);
    }
    EXPECT_EQ(f->tasks.jobs_given, jobs);
    meta_fixture_free(f);
}

TEST(offsets, the_file_reads_as_the_original_writes_it)
{
    struct meta_fixture *f = start();
    offsets_commit(f->offsets, CLIENT, T, G, 0, 5);
    offsets_commit(f->offsets, CLIENT, T, G, 1, 6);
    offsets_note_pull(f->offsets, T, G, 0, 9, &(struct pull_note){.at_ms = 1});
    meta_fixture_close(f);
    struct buf text = meta_fixture_read(f, "consumerOffset.json");
    EXPECT_TEXT(buf_slice(&text), "{\n\t\"dataVersion\":{\n\t\t\"counter\":0,\n\t\t\"stateVersion\":0,\n\t\t\"timestamp\":1700000000000\n\t},\n"
                                  "\t\"groupTopicMap\":{\n\t\t\"G\":[\n\t\t\t\"T\"\n\t\t]\n\t},\n"
                                  "\t\"offsetTable\":{\n\t\t\"T@G\":{\n\t\t\t0:5,\n\t\t\t1:6\n\t\t}\n\t},\n"
                                  "\t\"pullOffsetTable\":{\n\t\t\"T@G\":{\n\t\t\t0:9\n\t\t}\n\t}\n}");
    buf_done(&text);
    meta_fixture_open(f);
    EXPECT_EQ(offsets_query(f->offsets, T, G, 1), 6);
    EXPECT_EQ(offsets_query_pulled(f->offsets, T, G, 0), 9);
    struct snapshot snapshot = {0};
    offsets_snapshot_for_reply(f->offsets, false, &snapshot);
    struct buf reply = snapshot_take_text(&snapshot, offsets_snapshot_render);
    EXPECT_TEXT(buf_slice(&reply), "{\"dataVersion\":{\"counter\":0,\"stateVersion\":0,\"timestamp\":1700000000000},"
                                   "\"groupTopicMap\":{\"G\":[\"T\"]},\"offsetTable\":{\"T@G\":{0:5,1:6}}}");
    buf_done(&reply);
    meta_fixture_free(f);
}

TEST(offsets, the_version_moves_on_after_so_many_commits)
{
    struct meta_fixture *f = start();
    for (int i = 0; i < 1499; i++) offsets_commit(f->offsets, CLIENT, T, G, 0, i);
    EXPECT_EQ(offsets_version(f->offsets).counter, 2);
    meta_fixture_free(f);
}

TEST(offsets, removing_and_cloning_touch_only_what_they_name)
{
    struct meta_fixture *f = start();
    offsets_commit(f->offsets, CLIENT, T, G, 0, 5);
    offsets_commit(f->offsets, CLIENT, SLICE("U"), G, 0, 6);
    offsets_commit(f->offsets, CLIENT, T, SLICE("H"), 0, 7);
    offsets_clone(f->offsets, G, SLICE("K"), T);
    EXPECT_EQ(offsets_query(f->offsets, T, SLICE("K"), 0), 5);
    EXPECT_EQ(offsets_query(f->offsets, SLICE("U"), SLICE("K"), 0), -1);
    offsets_remove_group(f->offsets, G);
    EXPECT_EQ(offsets_query(f->offsets, T, G, 0), -1);
    EXPECT_EQ(offsets_query(f->offsets, T, SLICE("H"), 0), 7);
    offsets_remove_topic(f->offsets, T);
    EXPECT_EQ(offsets_query(f->offsets, T, SLICE("H"), 0), -1);
    EXPECT_EQ(offsets_query(f->offsets, T, SLICE("K"), 0), -1);
    meta_fixture_free(f);
}

TEST(offsets, the_table_follows_a_plain_model_through_random_operations)
{
    enum { NAMES = 4, QUEUES = 6 };
    struct meta_fixture *f = start();
    int64_t model[NAMES][NAMES][QUEUES];
    memset(model, -1, sizeof model);
    uint64_t seed = 99;
    for (int round = 0; round < 20000; round++) {
        seed = seed * 6364136223846793005ull + 1442695040888963407ull;
        uint32_t r = (uint32_t)(seed >> 33);
        uint32_t t = r % NAMES, g = r / 4 % NAMES, q = r / 16 % QUEUES;
        char topic[8], group[8];
        snprintf(topic, sizeof topic, "t%u", t);
        snprintf(group, sizeof group, "g%u", g);
        if (r / 1000 % 50 == 0) {
            offsets_remove_group(f->offsets, slice_text(group));
            for (int i = 0; i < NAMES; i++) memset(model[i][g], -1, sizeof model[i][g]);
        } else if (r / 1000 % 500 == 1) {
            meta_fixture_close(f);
            meta_fixture_open(f);
        } else {
            offsets_commit(f->offsets, CLIENT, slice_text(topic), slice_text(group), (int32_t)q, r % 1000);
            model[t][g][q] = r % 1000;
        }
        EXPECT_EQ(offsets_query(f->offsets, slice_text(topic), slice_text(group), (int32_t)q), model[t][g][q]);
    }
    meta_fixture_free(f);
}

TEST(offsets, those_of_light_groups_are_in_a_file_with_all_others_that_the_original_reads)
{
    struct meta_fixture *f = meta_fixture_new(3);
    f->offsets_options.lmq = true;
    meta_fixture_open(f);
    offsets_commit(f->offsets, CLIENT, T, G, 1, 6);
    offsets_commit(f->offsets, CLIENT, SLICE("%LMQ%t"), SLICE("%LMQ%g"), 0, 5);
    offsets_note_pull(f->offsets, SLICE("%LMQ%t"), SLICE("%LMQ%g"), 0, 9, &(struct pull_note){.at_ms = 1});
    meta_fixture_close(f);
    struct buf text = meta_fixture_read(f, "lmqConsumerOffset.json");
    EXPECT_TEXT(buf_slice(&text), "{\n\t\"dataVersion\":{\n\t\t\"counter\":0,\n\t\t\"stateVersion\":0,\n\t\t\"timestamp\":1700000000000\n\t},\n"
                                  "\t\"groupTopicMap\":{\n\t\t\"G\":[\n\t\t\t\"T\"\n\t\t]\n\t},\n"
                                  "\t\"lmqOffsetTable\":{\n\t\t\"%LMQ%t@%LMQ%g\":5\n\t},\n"
                                  "\t\"offsetTable\":{\n\t\t\"T@G\":{\n\t\t\t1:6\n\t\t}\n\t},\n"
                                  "\t\"pullOffsetTable\":{\n\t\t\"%LMQ%t@%LMQ%g\":{\n\t\t\t0:9\n\t\t}\n\t}\n}");
    buf_done(&text);
    for (int lmq = 1; lmq >= 0; lmq--) {   /* switched off again, what is there is still read */
        f->offsets_options.lmq = lmq;
        meta_fixture_open(f);
        EXPECT_EQ(offsets_query(f->offsets, T, G, 1), 6);
        EXPECT_EQ(offsets_query(f->offsets, SLICE("%LMQ%t"), SLICE("%LMQ%g"), 0), 5);
        if (lmq) meta_fixture_close(f);
    }
    meta_fixture_free(f);
}

static void expect_in_file(struct meta_fixture *f, const char *part)
{
    EXPECT_OK(offsets_write_now(f->offsets));
    struct buf text = meta_fixture_read(f, "consumerOffset.json");
    EXPECT(memmem(text.p, text.n, part, strlen(part)));
    buf_done(&text);
}

static int64_t end_of_log(void *ctx) { return ctx != NULL; }

TEST(offsets, each_kind_of_change_reaches_a_row_that_was_saved_before)
{
    struct meta_fixture *f = start();
    offsets_follow_log(f->offsets, end_of_log, NULL);
    offsets_commit(f->offsets, CLIENT, T, G, 3, 10);
    expect_in_file(f, "3:10");
    offsets_commit(f->offsets, CLIENT, T, G, 1, 11);
    expect_in_file(f, "1:11,");
    offsets_commit(f->offsets, CLIENT, T, G, 3, 12);
    expect_in_file(f, "3:12");
    offsets_note_pull(f->offsets, T, G, 3, 13, &(struct pull_note){.at_ms = 1});
    expect_in_file(f, "3:13");
    offsets_reset(f->offsets, T, G, 1, 14);
    expect_in_file(f, "1:14,");
    offsets_apply_change(f->offsets, &(struct offset_change){T, G, false, 3, 15, -1});
    expect_in_file(f, "3:15");
    offsets_note_since(f->offsets, T, G, 99);
    expect_in_file(f, "\"T@G\":99");
    meta_fixture_free(f);
}

TEST(offsets, a_slave_adopts_only_the_rows_that_differed)
{
    struct meta_fixture *f = start();
    const char *tables[] = {
        "{\"offsetTable\":{\"T@G\":{0:1},\"moved@G\":{0:1},\"less@G\":{0:1,1:1},\"more@G\":{0:1},\"gone@G\":{0:1}}}",
        "{\"offsetTable\":{\"T@G\":{0:1},\"moved@G\":{0:2},\"less@G\":{0:1},\"more@G\":{0:1,1:3}}}"};
    for (int i = 0; i < 2; i++) {
        struct offsets_diff *diff = offsets_diff_new(f->offsets);
        offsets_commit(f->offsets, CLIENT, T, G, 0, 9);
        EXPECT_OK(offsets_diff_compare(diff, slice_text(tables[i])));
        offsets_diff_apply(diff, f->offsets);
        offsets_diff_free(diff);
        EXPECT_EQ(offsets_query(f->offsets, T, G, 0), i ? 9 : 1);
    }
    EXPECT_EQ(offsets_query(f->offsets, SLICE("moved"), G, 0), 2);
    EXPECT_EQ(offsets_query(f->offsets, SLICE("less"), G, 1), -1);
    EXPECT_EQ(offsets_query(f->offsets, SLICE("more"), G, 1), 3);
    EXPECT(!offsets_find(f->offsets, SLICE("gone"), G));
    meta_fixture_free(f);
}

TEST(offsets, no_file_has_a_part_of_a_copy)
{
    struct meta_fixture *f = start();
    struct offsets_diff *diff = offsets_diff_new(f->offsets);
    EXPECT_OK(offsets_diff_compare(diff, SLICE("{\"offsetTable\":{\"T@G\":{0:1},\"U@G\":{0:22}}}")));
    EXPECT(offsets_adopt_part(f->offsets, diff, 1));
    EXPECT_EQ(offsets_count(f->offsets), 1);
    expect_in_file(f, "0:22");
    offsets_diff_apply(diff, f->offsets);
    offsets_diff_free(diff);
    meta_fixture_free(f);
}

TEST(offsets, a_deletion_spares_the_other_names_of_its_bucket)
{
    enum { COUNT = 1000 };
    struct meta_fixture *f = start();
    static char names[COUNT][16];
    for (int i = 0; i < COUNT; i++) {
        snprintf(names[i], sizeof names[i], "n%d", i);
        offsets_commit(f->offsets, CLIENT, slice_text(names[i]), G, 0, 1);
        offsets_commit(f->offsets, CLIENT, T, slice_text(names[i]), 0, 1);
    }
    for (int left = COUNT; left--;) {
        offsets_remove_topic(f->offsets, slice_text(names[left]));
        offsets_remove_group(f->offsets, slice_text(names[left]));
        EXPECT_EQ(offsets_count(f->offsets), 2 * left);
    }
    meta_fixture_free(f);
}
