#include "proxy/consume/prefetch.h"

#include "kit/test.h"

enum { CACHE_MAX = 1024, STEP_MS = 5 };

struct job {
    int64_t delivered_ms, position, done_ms;
};

/* A consumer with an endless backlog. */
struct consumer {
    int64_t threads;
    struct prefetch prefetch;
    struct job jobs[CACHE_MAX];
    int64_t held, now_ms, started;
};

typedef int64_t job_time(int64_t number);

static void finish_jobs(struct consumer *c)
{
    int64_t kept = 0;
    for (int64_t i = 0; i < c->held; i++) {
        const struct job *job = &c->jobs[i];
        if (!job->done_ms || job->done_ms > c->now_ms) {
            c->jobs[kept++] = *job;
            continue;
        }
        struct finished_message message = {c->now_ms - job->delivered_ms, job->position};
        for (int64_t k = 0; k < kept; k++)
            message.overtaken += c->jobs[k].delivered_ms <= job->delivered_ms - 100;
        prefetch_note_finish(&c->prefetch, &message, c->now_ms);
    }
    c->held = kept;
}

/* Returns the percentage of the time that the threads have worked. */
static int64_t run(struct consumer *c, job_time *time_of, int64_t span_ms)
{
    int64_t busy = 0;
    for (int64_t end_ms = c->now_ms + span_ms; c->now_ms < end_ms; c->now_ms += STEP_MS) {
        finish_jobs(c);
        int64_t room = prefetch_room(&c->prefetch, c->held, c->now_ms);
        for (; room && c->held < CACHE_MAX; room--, c->held++) {
            prefetch_note_delivery(&c->prefetch, c->held, c->now_ms);
            c->jobs[c->held] = (struct job){c->now_ms, c->held + 1};
        }
        for (int64_t i = 0; i < c->held && i < c->threads; i++, busy++)
            if (!c->jobs[i].done_ms) c->jobs[i].done_ms = c->now_ms + time_of(c->started++);
    }
    return 100 * busy * STEP_MS / (c->threads * span_ms);
}

static int64_t fast(int64_t number)
{
    return 10 + number % 2;
}

static int64_t medium(int64_t number)
{
    return 300 + number % 2;
}

static int64_t slow(int64_t number)
{
    return 5000 + number % 2;
}

static int64_t varied(int64_t number)
{
    return 1 + number * 7919 % 10000;
}

static int64_t rarely_slow(int64_t number)
{
    return number % 10 ? 1 : 10000;
}

TEST(prefetch, keeps_all_threads_busy_whatever_the_jobs_take)
{
    job_time *const kinds[] = {fast, medium, slow, varied, rarely_slow};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        for (int64_t threads = 2; threads <= 200; threads *= 10) {
            struct consumer c = {.threads = threads};
            run(&c, kinds[i], 25000);
            EXPECT(run(&c, kinds[i], 30000) >= 99);
        }
    }
}

TEST(prefetch, a_slow_consumer_holds_few_messages_for_each_thread_for_good)
{
    job_time *const kinds[] = {slow, varied};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct consumer c = {.threads = 20};
        run(&c, kinds[i], 1200000);
        EXPECT(c.held <= 3 * c.threads);
    }
}

TEST(prefetch, a_fast_consumer_fills_its_cache_within_a_second)
{
    struct consumer c = {.threads = 20};
    run(&c, fast, 1000);
    EXPECT(c.held > CACHE_MAX - PREFETCH_MIN);
}

TEST(prefetch, follows_a_consumer_that_becomes_slow)
{
    for (int64_t threads = 20; threads <= 200; threads *= 10) {
        struct consumer c = {.threads = threads};
        run(&c, fast, 5000);
        run(&c, slow, 300000);
        EXPECT(run(&c, slow, 30000) >= 99);
        EXPECT(c.held <= 4 * threads);
    }
}

TEST(prefetch, only_a_delivery_to_a_stuck_consumer_doubles_the_wait_for_the_next)
{
    static const struct {
        int64_t held, now_ms, wait_ms;
    } rows[] = {
        {PREFETCH_MIN, 10000, 20000},
        {PREFETCH_MIN, 9999, 10000},
        {PREFETCH_MIN - 1, 10000, 10000},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct prefetch prefetch = {0};
        prefetch_note_delivery(&prefetch, rows[i].held, rows[i].now_ms);
        EXPECT_EQ(prefetch_probe_ms(&prefetch) - rows[i].now_ms, rows[i].wait_ms);
    }
}
