#include "store/store_fixture.h"

#include <stdlib.h>

/* The loop of the fixture, with tasks_sync_file(). */
static struct tasks_ops ops;
static struct sync_request *running;
static bool refuses;

static bool start_sync(struct tasks *tasks, struct sync_request *request)
{
    (void)tasks;
    EXPECT(!running);
    if (!refuses) running = request;
    return !refuses;
}

static void finish_sync(void)
{
    struct sync_request *request = running;
    EXPECT(request);
    running = NULL;
    request->done(request, file_sync(request->file));
}

static void send_text(struct store_fixture *f, const char *body)
{
    store_fixture_append(f, "T", 0, body);
    fake_tasks_turn(&f->tasks);
}

/* The store has one message. Its sync has also covered the log's directory. */
static struct store_fixture *open_store(uint64_t seed)
{
    struct store_fixture *f = store_fixture_new(seed);
    ops = *f->tasks.tasks.ops;
    ops.sync_file = start_sync;
    f->tasks.tasks.ops = &ops;
    f->options.sync_flush = true;
    f->options.log_file_bytes = 1 << 20;
    running = NULL;
    refuses = false;
    store_fixture_open(f);
    send_text(f, "first");
    EXPECT(!running);
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 1);
    return f;
}

static bool is_marked_failed(struct store_fixture *f)
{
    struct file_info info;
    err_t e = fs_info(sim_fs_disk(f->disk), "/store/sync-failed", &info);
    err_free(e);
    return !e;
}

TEST(flush, a_lone_send_needs_no_worker_and_survives_a_power_cut)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct store_fixture *f = open_store(seed);
        uint64_t jobs = f->tasks.jobs_given;
        send_text(f, "second");
        EXPECT_EQ(f->stored, 1);
        finish_sync();
        EXPECT_EQ(f->stored, 2);
        EXPECT_EQ(f->tasks.jobs_given, jobs);
        store_fixture_cut_power(f);
        store_fixture_open(f);
        store_fixture_expect(f, "T", 0, 1, "second");
        store_fixture_free(f);
    }
}

TEST(flush, sends_during_a_sync_and_at_its_end_share_the_next_one)
{
    struct store_fixture *f = open_store(1);
    send_text(f, "second");
    send_text(f, "during");
    finish_sync();
    EXPECT_EQ(f->stored, 2);
    send_text(f, "at its end");
    finish_sync();
    EXPECT_EQ(f->stored, 4);
    store_fixture_free(f);
}

TEST(flush, a_worker_takes_queued_writes_large_writes_and_refused_syncs)
{
    enum { QUEUED = 5, LARGE_BYTES = 12 << 10 };
    struct store_fixture *f = open_store(1);
    for (int i = 0; i < 1 + QUEUED; i++)
        send_text(f, "queued");
    finish_sync();
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 2 + QUEUED);

    char *large = memset(must_zero(LARGE_BYTES + 1), 'x', LARGE_BYTES);
    for (int i = 0; i < 3; i++)
        store_fixture_append(f, "T", 0, large);
    free(large);
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 5 + QUEUED);

    refuses = true;
    send_text(f, "refused");
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 6 + QUEUED);

    refuses = false;
    send_text(f, "light again");
    finish_sync();
    store_fixture_free(f);
}

TEST(flush, a_failed_sync_without_a_worker_is_marked_and_fails_its_sends)
{
    struct store_fixture *f = open_store(1);
    const char *why = NULL;
    send_text(f, "in doubt");
    sim_fs_fail(f->disk, SIM_SYNC, 1, true, ERR_IO);
    finish_sync();
    send_text(f, "before the mark");
    EXPECT(!running);
    fake_tasks_settle(&f->tasks);
    EXPECT(is_marked_failed(f));
    EXPECT_EQ(f->stored, 1);
    EXPECT_EQ(f->failed, 2);
    EXPECT(!store_is_writable(f->store, &why));

    sim_fs_heal(f->disk);
    fake_tasks_advance(&f->tasks, 1000);
    fake_tasks_settle(&f->tasks);
    EXPECT(store_is_writable(f->store, &why));
    EXPECT(!is_marked_failed(f));
    store_fixture_free(f);
}

TEST(flush, the_store_may_close_during_a_sync_without_a_worker)
{
    struct store_fixture *f = open_store(1);
    send_text(f, "second");
    EXPECT_OK(store_close(f->store));
    f->store = NULL;
    finish_sync();
    fake_tasks_settle(&f->tasks);
    store_fixture_cut_power(f);
    store_fixture_open(f);
    store_fixture_expect(f, "T", 0, 1, "second");
    store_fixture_free(f);
}
