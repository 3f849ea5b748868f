#include "server/loop_pool.h"

#include "net/loop_meter.h"
#include "net/io_loops.h"
#include "os/threads.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum { LOOPS_FROM_CPUS = 4, DEFAULT_LOOPS_MAX = 4, THREAD_NAME_BYTES = 16 };

struct loop_pool {
    size_t count;
    struct loop *loops[LOOP_POOL_MAX];
    struct thread *threads[LOOP_POOL_MAX];
    struct io_loops *io_loops;
    pthread_mutex_t lock; /* Guards `is_done` of a call. */
    pthread_cond_t has_returned;
};

struct pool_call {
    struct mail mail;
    struct loop_pool *pool;
    void (*function)(void *ctx);
    void *ctx;
    bool is_done;
};

/* edgeLoops also counts the proxy's own loop. By default, half of the processors get a connection
 * loop, and the others are left to the broker, the proxy, the workers and the kernel. With fewer
 * than four, a loop would only add wake-ups. Four loops do more than one broker's loop can use. */
size_t loop_pool_size_for(int32_t edge_loops, int cpus)
{
    if (edge_loops) return (size_t)edge_loops - 1;
    if (cpus < LOOPS_FROM_CPUS) return 0;
    return cpus / 2 < DEFAULT_LOOPS_MAX ? (size_t)cpus / 2 : DEFAULT_LOOPS_MAX;
}

err_t loop_pool_new(size_t count, struct loop_pool **out)
{
    assert(count <= LOOP_POOL_MAX);
    if (!count) {
        *out = NULL;
        return NULL;
    }
    struct loop_pool *pool = must_zero(sizeof *pool);
    pthread_mutex_init(&pool->lock, NULL);
    pthread_cond_init(&pool->has_returned, NULL);
    for (size_t i = 0; i < count; i++) {
        char name[sizeof "connections " + I64_TEXT_MAX];
        err_t e = real_loop_new(&pool->loops[i]);
        if (e) {
            loop_pool_free(pool);
            return e;
        }
        snprintf(name, sizeof name, "connections %zu", ++pool->count);
        real_loop_measure(pool->loops[i], name);
    }
    pool->io_loops = io_loops_new(pool->loops, count);
    *out = pool;
    return NULL;
}

static void run_loop(void *ctx)
{
    real_loop_run(ctx);
}

err_t loop_pool_run(struct loop_pool *pool)
{
    for (size_t i = 0; i < loop_pool_count(pool); i++) {
        char name[THREAD_NAME_BYTES];
        snprintf(name, sizeof name, "sky-edge-%u", (unsigned)(uint16_t)(i + 1));
        err_t e = thread_start(name, run_loop, pool->loops[i], &pool->threads[i]);
        if (e) {
            err_drop(e, "the error below says what to do");
            return err_new(ERR_IO, "cannot start the thread of an edge loop; lower edgeLoops, or "
                                   "check the task and memory limits");
        }
    }
    return NULL;
}

void loop_pool_free(struct loop_pool *pool)
{
    if (!pool) return;
    for (size_t i = 0; i < pool->count; i++) {
        if (pool->threads[i]) real_loop_stop(pool->loops[i]);
        thread_join(pool->threads[i]);
        real_loop_adopt(pool->loops[i]);
        real_loop_free(
            pool->loops[i]); /* This delivers the remaining mail, which closes sockets. */
    }
    io_loops_free(pool->io_loops);
    pthread_cond_destroy(&pool->has_returned);
    pthread_mutex_destroy(&pool->lock);
    free(pool);
}

size_t loop_pool_count(const struct loop_pool *pool)
{
    return pool ? pool->count : 0;
}

struct io_loops *loop_pool_io_loops(const struct loop_pool *pool)
{
    return pool ? pool->io_loops : NULL;
}

struct loop *loop_pool_loop(const struct loop_pool *pool, size_t index)
{
    assert(index < pool->count);
    return pool->loops[index];
}

/* --- calls --- */

static void run_call(struct mail *mail)
{
    struct pool_call *call = LIST_OWNER(mail, struct pool_call, mail);
    struct loop_pool *pool = call->pool;
    if (call->function) call->function(call->ctx);
    pthread_mutex_lock(&pool->lock);
    call->is_done = true;
    pthread_cond_signal(&pool->has_returned);
    pthread_mutex_unlock(&pool->lock);
}

void loop_pool_call(struct loop_pool *pool, size_t index, void (*function)(void *ctx), void *ctx)
{
    struct pool_call call = {{.deliver = run_call}, pool, function, ctx};
    if (!pool->threads[index]) {
        run_call(&call.mail); /* The start has failed, so this thread still owns the loop. */
        return;
    }
    tasks_post(&pool->loops[index]->tasks, &call.mail);
    pthread_mutex_lock(&pool->lock);
    while (!call.is_done)
        pthread_cond_wait(&pool->has_returned, &pool->lock);
    pthread_mutex_unlock(&pool->lock);
}

void loop_pool_flush(struct loop_pool *pool)
{
    for (size_t i = 0; i < loop_pool_count(pool); i++)
        loop_pool_call(pool, i, NULL, NULL);
}

/* --- for operators --- */

/* The owners' loops count the metrics of these connections. */
static void scrape_nothing(void *ctx, struct scrape *scrape)
{
    (void)ctx;
    scrape_done(scrape);
}

/* A loop that answers is alive. Whether a service is ready is for its own loop to say. */
static void report_alive(void *ctx, struct health *out)
{
    (void)ctx;
    out->ready = true;
}

size_t loop_pool_ops_sources(const struct loop_pool *pool, struct ops_source *out)
{
    for (size_t i = 0; i < loop_pool_count(pool); i++)
        out[i] = (struct ops_source){.name = "connection loop",
                                     .tasks = &pool->loops[i]->tasks,
                                     .scrape = scrape_nothing,
                                     .health = report_alive};
    return loop_pool_count(pool);
}
