/* Options that change while the store is open. */
#include "store/replica.h"
#include "store/store_fixture.h"

enum { RECORD = 200 };

static struct store_fixture *with_two_messages(void)
{
    struct store_fixture *f = store_fixture_new(1);
    store_fixture_open(f);
    store_fixture_append_sized(f, "T", 2, RECORD);
    return f;
}

TEST(reconfigure, a_shorter_flush_interval_applies_at_once_and_a_longer_one_delays_no_sync)
{
    static const struct {
        int64_t interval_ms, synced_after_ms;
    } cases[] = {{100, 100}, {9000, 500}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct store_fixture *f = with_two_messages();
        f->options.flush_interval_ms = cases[i].interval_ms;
        store_reconfigure(f->store, &f->options);
        store_fixture_pass(f, cases[i].synced_after_ms - 1, 100);
        EXPECT_EQ(store_log_flushed(f->store), 0);
        store_fixture_pass(f, 1, 1);
        EXPECT_EQ(store_log_flushed(f->store), 2 * RECORD);
        store_fixture_free(f);
    }
}

static bool is_far_behind(struct store_fixture *f)
{
    struct read_result got;
    store_fixture_read_all(f, &(struct read_request){SLICE("T"), 0, 0, 1, 1, 1}, &got);
    EXPECT_EQ(got.behind_bytes, RECORD);
    read_result_release(&got);
    return got.far_behind;
}

TEST(reconfigure, the_share_of_memory_decides_which_readers_are_far_behind)
{
    struct store_fixture *f = with_two_messages();
    EXPECT(!is_far_behind(f));
    f->options.recent_percent = 0;
    store_reconfigure(f->store, &f->options);
    EXPECT(is_far_behind(f));
    store_fixture_free(f);
}

TEST(reconfigure, a_store_that_becomes_a_master_waits_for_its_slaves)
{
    struct store_fixture *f = with_two_messages();
    struct message m = store_fixture_message("T", 0, "body");
    f->options.replication = STORE_CLASSIC;
    store_reconfigure(f->store, &f->options);
    EXPECT_OK(store_append(f->store, &m, 1, STORE_WAIT_REPLICAS, store_fixture_done, f,
                           &(struct appended){0}));
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 2);
    store_confirm(f->store, store_log_max(f->store));
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 3);
    store_fixture_free(f);
}
