#include "http_target/engine.h"

#include "base/buf.h"
#include "os/process.h"
#include "os/threads.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    EVENTS_MAX = 128,
    KEPT_CONNECTIONS_MAX = 1024,
    IDLE_CLOSE_MS = 60 * 1000,
    RESOLVING_CHECK_MS = 50,
};

struct engine {
    struct engine_options options;
    const struct libcurl *curl;
    struct thread *thread;
    int epoll_fd, wake_fd;

    struct lock lock;
    struct list submitted, cancelled; /* Guarded by the lock, like is_stopping. */
    bool is_stopping;

    /* The engine's thread owns the rest. */
    struct resolver *resolver;
    struct list resolving, transferring;
    CURLM *multi;        /* NULL while idle: freeing it closes the kept connections. */
    int64_t curl_due_ms; /* INT64_MAX: libcurl has no timer. */
    int64_t last_finished_ms;
};

static int64_t now_ms(void)
{
    return process_mono_us() / 1000;
}

static struct engine_job *job_of(struct list_node *node)
{
    return LIST_OWNER(node, struct engine_job, node);
}

static void finish(struct engine *engine, struct engine_job *job, CURLcode code, err_t error)
{
    if (job->easy.handle) engine->curl->multi_remove_handle(engine->multi, job->easy.handle);
    easy_close(&job->easy);
    list_remove(&job->node);
    lock_take(&engine->lock);
    job->is_finished = true;
    list_remove(&job->cancel_node);
    lock_give(&engine->lock);
    engine->last_finished_ms = now_ms();
    engine->options.finished(job, code, error);
}

/* Takes the error. */
static void fail(struct engine *engine, struct engine_job *job, err_t error)
{
    finish(engine, job, CURLE_OK, error);
}

/* --- libcurl's sockets and timer --- */

static int watch_socket(CURL *easy, curl_socket_t fd, int what, void *ctx, void *socket_ctx)
{
    (void)easy;
    (void)socket_ctx;
    const struct engine *engine = ctx;
    struct epoll_event event = {.data.fd = fd};
    if (what & CURL_POLL_IN) event.events |= EPOLLIN;
    if (what & CURL_POLL_OUT) event.events |= EPOLLOUT;
    /* If the socket cannot be watched, its call ends by its timeout. */
    if (what == CURL_POLL_REMOVE)
        epoll_ctl(engine->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    else if (epoll_ctl(engine->epoll_fd, EPOLL_CTL_ADD, fd, &event) && errno == EEXIST)
        epoll_ctl(engine->epoll_fd, EPOLL_CTL_MOD, fd, &event);
    return 0;
}

static int set_timer(CURLM *multi, long delay_ms, void *ctx)
{
    (void)multi;
    struct engine *engine = ctx;
    engine->curl_due_ms = delay_ms < 0 ? INT64_MAX : now_ms() + delay_ms;
    return 0;
}

static err_t open_multi(struct engine *engine)
{
    const struct libcurl *curl = engine->curl;
    engine->multi = curl->multi_init();
    if (!engine->multi) return err_new(ERR_INTERNAL, "libcurl cannot start");
    curl->multi_setopt(engine->multi, CURLMOPT_SOCKETFUNCTION, watch_socket);
    curl->multi_setopt(engine->multi, CURLMOPT_SOCKETDATA, engine);
    curl->multi_setopt(engine->multi, CURLMOPT_TIMERFUNCTION, set_timer);
    curl->multi_setopt(engine->multi, CURLMOPT_TIMERDATA, engine);
    curl->multi_setopt(engine->multi, CURLMOPT_MAXCONNECTS, (long)KEPT_CONNECTIONS_MAX);
    return NULL;
}

static void close_multi(struct engine *engine)
{
    if (engine->multi) engine->curl->multi_cleanup(engine->multi);
    engine->multi = NULL;
    engine->curl_due_ms = INT64_MAX;
}

static void drive_socket(struct engine *engine, const struct epoll_event *event)
{
    int running = 0, ready = 0;
    if (event->events & (EPOLLIN | EPOLLHUP)) ready |= CURL_CSELECT_IN;
    if (event->events & EPOLLOUT) ready |= CURL_CSELECT_OUT;
    if (event->events & EPOLLERR) ready |= CURL_CSELECT_ERR;
    engine->curl->multi_socket_action(engine->multi, event->data.fd, ready, &running);
}

static void drive_timer(struct engine *engine)
{
    if (now_ms() < engine->curl_due_ms) return;
    int running = 0;
    engine->curl_due_ms = INT64_MAX;
    engine->curl->multi_socket_action(engine->multi, CURL_SOCKET_TIMEOUT, 0, &running);
}

static void finish_transfers(struct engine *engine)
{
    int left = 0;
    for (const CURLMsg *message; (message = engine->curl->multi_info_read(engine->multi, &left));) {
        char *job = NULL;
        engine->curl->easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &job);
        finish(engine, (void *)job, message->data.result, NULL);
    }
}

/* --- the stages of a job --- */

static err_t start_transfer(struct engine *engine, struct engine_job *job,
                            const struct resolved *found)
{
    int64_t left_ms = job->deadline_ms - now_ms();
    err_t e = engine->multi ? NULL : open_multi(engine);
    if (!e) e = engine->options.open(job, found, left_ms > 0 ? left_ms : 1);
    if (!e && (!EASY_SET(&job->easy, PRIVATE, job) ||
               engine->curl->multi_add_handle(engine->multi, job->easy.handle) != CURLM_OK))
        e = err_new(ERR_INTERNAL, "libcurl cannot start the call");
    return e;
}

static void advance(struct engine *engine, struct engine_job *job)
{
    const struct url_target *target = job->target;
    const struct resolved *found = NULL;
    err_t e = NULL;
    if (!target->is_address) e = resolver_find(engine->resolver, target->host, now_ms(), &found);
    bool can_connect = target->is_address || found;
    list_remove(&job->node);
    list_add(can_connect ? &engine->transferring : &engine->resolving, &job->node);
    if (!e && can_connect) e = start_transfer(engine, job, found);
    if (e) fail(engine, job, e);
}

static void on_lookup_ended(void *ctx, const char *host, err_t error)
{
    struct engine *engine = ctx;
    struct list waiting;
    list_init(&waiting);
    LIST_EACH(&engine->resolving, node) {
        if (strcmp(job_of(node)->target->host, host) != 0) continue;
        list_remove(node);
        list_add(&waiting, node);
    }
    LIST_EACH(&waiting, node) {
        if (error)
            fail(engine, job_of(node), err_new(ERR_ADDRESS, "%s", err_text(error)));
        else
            advance(engine, job_of(node));
    }
}

static void expire_resolving(struct engine *engine)
{
    int64_t now = now_ms();
    LIST_EACH(&engine->resolving, node) {
        struct engine_job *job = job_of(node);
        if (job->deadline_ms > now) continue;
        fail(engine, job,
             err_new(ERR_TIMEOUT, "the name %s was not resolved in time", job->target->host));
    }
}

/* Returns a cancelled job, or NULL. The job may be in `submitted`, and so leaves its list here. */
static struct engine_job *next_cancelled(struct engine *engine)
{
    lock_take(&engine->lock);
    struct list_node *node = list_first(&engine->cancelled);
    struct engine_job *job = node ? LIST_OWNER(node, struct engine_job, cancel_node) : NULL;
    if (job) list_remove(&job->node);
    lock_give(&engine->lock);
    return job;
}

/* Returns false if the engine must stop. */
static bool take_orders(struct engine *engine)
{
    eventfd_t count = 0;
    eventfd_read(engine->wake_fd, &count);
    for (struct engine_job *job; (job = next_cancelled(engine));)
        fail(engine, job, err_new(ERR_CLOSED, NULL));
    struct list batch;
    lock_take(&engine->lock);
    bool is_stopping = engine->is_stopping;
    if (!is_stopping) list_move(&engine->submitted, &batch);
    lock_give(&engine->lock);
    if (is_stopping) return false;
    LIST_EACH(&batch, node)
        advance(engine, job_of(node));
    resolver_collect(engine->resolver, now_ms(), on_lookup_ended, engine);
    return true;
}

static int64_t idle_due_ms(const struct engine *engine)
{
    bool is_idle = engine->multi && list_empty(&engine->transferring);
    return is_idle ? engine->last_finished_ms + IDLE_CLOSE_MS : INT64_MAX;
}

static int wait_ms(const struct engine *engine)
{
    int64_t now = now_ms(), due = idle_due_ms(engine);
    if (engine->curl_due_ms < due) due = engine->curl_due_ms;
    if (!list_empty(&engine->resolving) && now + RESOLVING_CHECK_MS < due)
        due = now + RESOLVING_CHECK_MS;
    if (due == INT64_MAX) return -1;
    return due > now ? (int)(due - now) : 0;
}

static void run(void *ctx)
{
    struct engine *engine = ctx;
    for (bool is_running = true; is_running;) {
        struct epoll_event events[EVENTS_MAX];
        int count = epoll_wait(engine->epoll_fd, events, EVENTS_MAX, wait_ms(engine));
        for (int i = 0; i < count; i++) {
            if (events[i].data.fd == engine->wake_fd)
                is_running = take_orders(engine);
            else
                drive_socket(engine, &events[i]);
        }
        expire_resolving(engine);
        if (!engine->multi) continue;
        drive_timer(engine);
        finish_transfers(engine);
        if (now_ms() >= idle_due_ms(engine)) close_multi(engine);
    }
    struct list *stages[] = {&engine->submitted, &engine->resolving, &engine->transferring};
    for (size_t i = 0; i < sizeof stages / sizeof stages[0]; i++)
        LIST_EACH(stages[i], node)
            fail(engine, job_of(node), err_new(ERR_CLOSED, NULL));
    close_multi(engine);
}

/* --- the client's side --- */

err_t engine_new(const struct engine_options *options, struct engine **out)
{
    struct engine *engine = must_alloc(sizeof *engine);
    *engine = (struct engine){.options = *options,
                              .curl = options->curl,
                              .epoll_fd = epoll_create1(EPOLL_CLOEXEC),
                              .wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
                              .curl_due_ms = INT64_MAX};
    lock_init(&engine->lock);
    list_init(&engine->submitted);
    list_init(&engine->cancelled);
    list_init(&engine->resolving);
    list_init(&engine->transferring);
    engine->resolver = resolver_new(options->resolve, engine->wake_fd);
    struct epoll_event wake = {.events = EPOLLIN, .data.fd = engine->wake_fd};
    err_t e = epoll_ctl(engine->epoll_fd, EPOLL_CTL_ADD, engine->wake_fd, &wake)
                  ? err_new(ERR_INTERNAL, "cannot make HTTP calls; check the limit of open files")
                  : thread_start(options->thread_name, run, engine, &engine->thread);
    if (e)
        engine_free(engine);
    else
        *out = engine;
    return e;
}

void engine_free(struct engine *engine)
{
    if (!engine) return;
    lock_take(&engine->lock);
    engine->is_stopping = true;
    lock_give(&engine->lock);
    eventfd_write(engine->wake_fd, 1);
    thread_join(engine->thread);
    resolver_free(engine->resolver);
    if (engine->epoll_fd >= 0) close(engine->epoll_fd);
    if (engine->wake_fd >= 0) close(engine->wake_fd);
    lock_done(&engine->lock);
    free(engine);
}

void engine_submit(struct engine *engine, struct engine_job *job, int64_t timeout_ms)
{
    job->deadline_ms = now_ms() + timeout_ms;
    job->easy.curl = engine->curl;
    list_node_init(&job->cancel_node);
    lock_take(&engine->lock);
    bool is_first = list_empty(&engine->submitted);
    list_add(&engine->submitted, &job->node);
    lock_give(&engine->lock);
    if (is_first) eventfd_write(engine->wake_fd, 1);
}

void engine_cancel(struct engine *engine, struct engine_job *job)
{
    lock_take(&engine->lock);
    if (!job->is_finished) list_add(&engine->cancelled, &job->cancel_node);
    lock_give(&engine->lock);
    eventfd_write(engine->wake_fd, 1);
}
