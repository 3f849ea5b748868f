#include "kit/test.h"
#include "net/loop.h"
#include "os/heap_trim.h"
#include "os/threads.h"

#include <stdatomic.h>

static _Thread_local int own_trims;
static atomic_int all_trims;

static void count_trim(void)
{
    own_trims++;
    all_trims++;
}

/* A new thread has never trimmed. */
static void run_on_new_thread(void (*run)(void *ctx), void *ctx)
{
    struct thread *thread = NULL;
    all_trims = 0;
    heap_trim_set(count_trim);
    EXPECT_OK(thread_start("test", run, ctx, &thread));
    thread_join(thread);
    heap_trim_set(NULL);
}

static void ask_for_three_intervals(void *ctx)
{
    (void)ctx;
    for (int now_ms = 0; now_ms < 3 * HEAP_TRIM_INTERVAL_MS; now_ms++)
        heap_trim_if_due(now_ms);
}

TEST(uv_trim, each_thread_trims_once_in_an_interval)
{
    for (int i = 0; i < 2; i++) {
        run_on_new_thread(ask_for_three_intervals, NULL);
        EXPECT_EQ(all_trims, 3);
    }
}

struct job {
    struct work work;
    struct loop *loop;
    int loop_trims;
};

static void do_nothing(struct work *work)
{
    (void)work;
}

static void stop_loop(struct work *work)
{
    real_loop_stop(LIST_OWNER(work, struct job, work)->loop);
}

static void run_job(void *ctx)
{
    struct job *job = ctx;
    real_loop_adopt(job->loop);
    tasks_work(&job->loop->tasks, &job->work);
    real_loop_run(job->loop);
    real_loop_free(job->loop);
    job->loop_trims = own_trims;
}

TEST(uv_trim, a_loop_and_a_worker_trim_their_own_heaps)
{
    struct job job = {.work = {.run = do_nothing, .done = stop_loop}};
    EXPECT_OK(real_loop_new(&job.loop));
    run_on_new_thread(run_job, &job);
    EXPECT(job.loop_trims > 0);
    EXPECT_EQ(all_trims - job.loop_trims, 1);
}
