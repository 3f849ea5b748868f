#include "base/buf.h"
#include "base/tsan_hints.h"
#include "net/client_limits.h"
#include "net/uv_internal.h"
#include "net/uv_names.h"
#include "os/heap_trim.h"
#include "os/refusal_log.h"
#include "os/server_clock.h"
#include "os/threads.h"

#include <assert.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>

/* Of the whole process. They wait for disks: eight for reads of the past, and one for each kind of job that a store has besides. */
#define WORKERS "16"

static struct uv_loop *of_tasks(struct tasks *t) { return (struct uv_loop *)t; }

err_t uv_error(int number, const char *what)
{
    return err_new(number == UV_ETIMEDOUT ? ERR_TIMEOUT : ERR_NETWORK, "%s: %s", what, uv_strerror(number));
}

/* --- time --- */

static int64_t loop_wall_ms(struct tasks *t)
{
    struct uv_loop *l = of_tasks(t);
    if (!l->wall_ms) l->wall_ms = server_clock_now_ms(server_clock_of_process());
    return l->wall_ms;
}

static int64_t loop_mono_ms(struct tasks *t) { return (int64_t)uv_now(&of_tasks(t)->uv); }

/* Idle time counts from the first call, because libuv measures it by polling twice before each
 * sleep. Setting the option again changes nothing. */
static int64_t loop_idle_us(struct tasks *t)
{
    struct uv_loop *l = of_tasks(t);
    uv_loop_configure(&l->uv, UV_METRICS_IDLE_TIME);
    return (int64_t)((uv_metrics_idle_time(&l->uv) + l->spin.spent_ns) / 1000);
}

static void loop_refresh(struct tasks *t)
{
    struct uv_loop *l = of_tasks(t);
    uv_update_time(&l->uv);
    l->wall_ms = 0;
}

/* --- timers: a heap, and one libuv timer for its top --- */

enum { HEAP_CHILDREN = 4 };

/* It repeats the timer's order, so that sifting reads no timer: most are not in the CPU's cache. */
struct heap_item {
    int64_t due_ms;
    uint64_t sequence;
    struct timer *timer;
};

static bool is_before(struct heap_item a, struct heap_item b)
{
    return a.due_ms != b.due_ms ? a.due_ms < b.due_ms : a.sequence < b.sequence;
}

static void heap_set(struct uv_loop *l, size_t at, struct heap_item item)
{
    l->heap[at] = item;
    item.timer->impl = (void *)(uintptr_t)at;
}

/* Fills the free place `at`, moving the item up or down from there. */
static void heap_fill(struct uv_loop *l, size_t at, struct heap_item item)
{
    for (; at && is_before(item, l->heap[(at - 1) / HEAP_CHILDREN]); at = (at - 1) / HEAP_CHILDREN)
        heap_set(l, at, l->heap[(at - 1) / HEAP_CHILDREN]);
    for (size_t first; (first = at * HEAP_CHILDREN + 1) < l->timers;) {
        size_t least = first;
        for (size_t i = first + 1; i < first + HEAP_CHILDREN && i < l->timers; i++)
            if (is_before(l->heap[i], l->heap[least])) least = i;
        if (!is_before(l->heap[least], item)) break;
        heap_set(l, at, l->heap[least]);
        at = least;
    }
    heap_set(l, at, item);
}

static void heap_remove(struct uv_loop *l, struct timer *timer)
{
    struct heap_item last = l->heap[--l->timers];
    timer->armed = false;
    if (last.timer != timer) heap_fill(l, (size_t)(uintptr_t)timer->impl, last);
}

static void fire_due(uv_timer_t *handle)
{
    struct uv_loop *l = handle->data;
    int64_t now = (int64_t)uv_now(&l->uv);
    uint64_t newest = l->timer_sequence;   /* a timer started by a timer waits for the next turn */
    l->arm_later = true;                   /* libuv fires what is due and armed meanwhile in the same turn, for ever if need be */
    while (l->timers && l->heap[0].due_ms <= now && l->heap[0].sequence <= newest) {
        struct timer *timer = l->heap[0].timer;
        heap_remove(l, timer);
        timer->fire(timer->ctx);
    }
}

static void arm(struct uv_loop *l)
{
    if (!l->timers) {
        uv_timer_stop(&l->next_timer);
        return;
    }
    int64_t delay = l->heap[0].due_ms - (int64_t)uv_now(&l->uv);
    uv_timer_start(&l->next_timer, fire_due, delay > 0 ? (uint64_t)delay : 0, 0);
}

static void loop_timer_stop(struct tasks *t, struct timer *timer)
{
    if (timer->armed) heap_remove(of_tasks(t), timer);   /* an early wake-up of the libuv timer is harmless */
}

static void loop_timer_start(struct tasks *t, struct timer *timer, int64_t delay_ms)
{
    struct uv_loop *l = of_tasks(t);
    loop_timer_stop(t, timer);
    if (l->timers == l->timers_cap) {
        l->timers_cap = l->timers_cap ? l->timers_cap * 2 : 64;
        l->heap = must_realloc(l->heap, l->timers_cap * sizeof *l->heap);
    }
    timer->due_ms = (int64_t)uv_now(&l->uv) + (delay_ms > 0 ? delay_ms : 0);
    timer->sequence = ++l->timer_sequence;
    timer->armed = true;
    heap_fill(l, l->timers++, (struct heap_item){timer->due_ms, timer->sequence, timer});
    if (l->heap[0].timer == timer && !l->arm_later) arm(l);
}

/* --- workers --- */

static void run_work(uv_work_t *req)
{
    struct work *w = req->data;
    w->run(w);
    heap_trim_if_due((int64_t)(uv_hrtime() / 1000000));
}

static void work_done(uv_work_t *req, int status)
{
    (void)status;
    struct work *w = req->data;
    uv_note_awake(req->loop);
    free(req);
    w->done(w);
}

static void loop_work(struct tasks *t, struct work *w)
{
    uv_work_t *req = must_alloc(sizeof *req);
    req->data = w;
    w->impl = req;
    int failed = uv_queue_work(&of_tasks(t)->uv, req, run_work, work_done);
    assert(!failed);   /* it fails for wrong arguments only */
    (void)failed;
}

static bool loop_sync_file(struct tasks *t, struct sync_request *request)
{
    struct uv_loop *l = of_tasks(t);
    return uv_sync_start(&l->sync, &l->uv, request);
}

/* --- mail --- */

static void deliver_all(struct uv_loop *l)
{
    struct mail *in_order = NULL;
    struct mail *newest = atomic_exchange(&l->mail, NULL);
    tsan_hint_acquire(&l->mail);
    for (struct mail *m = newest, *next; m; m = next) {
        next = m->next;
        m->next = in_order;
        in_order = m;
    }
    for (struct mail *m = in_order, *next; m; m = next) {
        next = m->next;
        m->deliver(m);
    }
}

static void deliver_own_mail(uv_idle_t *handle)
{
    uv_idle_stop(handle);   /* before: letters may bring forth others */
    deliver_all(handle->data);
}

static _Thread_local struct uv_loop *running;

static void loop_post(struct tasks *t, struct mail *m)
{
    struct uv_loop *l = of_tasks(t);
    struct mail *newest = atomic_load(&l->mail);
    tsan_hint_release(&l->mail);
    do m->next = newest;
    while (!atomic_compare_exchange_weak(&l->mail, &newest, m));
    if (running == l) uv_idle_start(&l->own_mail, deliver_own_mail);
    else uv_async_send(&l->wake);
}

static void deliver_mail(uv_async_t *handle)
{
    struct uv_loop *l = handle->data;
    uv_note_awake(&l->uv);
    deliver_all(l);
    if (atomic_load(&l->stopping)) uv_stop(&l->uv);
}

/* --- turns --- */

static void end_turn(struct uv_loop *l)
{
    turn_hooks_run(&l->hooks);
    uv_sync_submit(&l->sync, &l->loop.tasks);
    l->wall_ms = 0;
}

/* The event stays where it is, for libuv. */
static bool has_event(struct uv_loop *l) { return poll(&(struct pollfd){.fd = uv_backend_fd(&l->uv), .events = POLLIN}, 1, 0) != 0; }

static void look_before_sleep(struct uv_loop *l)
{
    struct spin *s = &l->spin;
    if (!s->limit_ns || !uv_backend_timeout(&l->uv) || !spin_is_due(s, uv_hrtime()) || has_event(l)) return;
    uint64_t ns = 0;
    for (bool found = false; !found && ns < s->limit_ns; ns = uv_hrtime() - s->asked_ns) found = has_event(l);
    spin_ended(s, ns);
}

static void on_prepare(uv_prepare_t *handle)
{
    struct uv_loop *l = handle->data;
    end_turn(l);
    if (l->arm_later) {
        l->arm_later = false;
        arm(l);
    }
    heap_trim_if_due((int64_t)uv_now(&l->uv));
    loop_meter_end(l->meter);
    look_before_sleep(l);
    uv_sync_note_poll(&l->sync);
}

static void on_check(uv_check_t *handle)
{
    uv_note_awake(handle->loop);
    end_turn(handle->data);
}

static void loop_on_turn_end(struct tasks *t, struct turn_hook *hook) { list_add(&of_tasks(t)->hooks, &hook->node); }

static void loop_off_turn_end(struct tasks *t, struct turn_hook *hook)
{
    (void)t;
    list_remove(&hook->node);
}

static bool loop_on_loop(struct tasks *t) { return pthread_equal(of_tasks(t)->thread, pthread_self()); }

static const struct tasks_ops uv_tasks_ops = {
    .wall_ms = loop_wall_ms, .mono_ms = loop_mono_ms, .idle_us = loop_idle_us, .refresh = loop_refresh,
    .timer_start = loop_timer_start, .timer_stop = loop_timer_stop, .work = loop_work, .spread = threads_spread, .post = loop_post,
    .on_turn_end = loop_on_turn_end, .off_turn_end = loop_off_turn_end, .on_loop = loop_on_loop, .sync_file = loop_sync_file,
};

/* --- the loop itself --- */

err_t real_loop_new(struct loop **out)
{
    setenv("UV_THREADPOOL_SIZE", WORKERS, 0);   /* heeded when the first job is given away */
    signal(SIGPIPE, SIG_IGN);
    err_t e = real_loop_new_quiet(out);
    if (!e) (*out)->tasks.refusals = refusal_log_of_process();
    return e;
}

err_t real_loop_new_quiet(struct loop **out)
{
    struct uv_loop *l = must_zero(sizeof *l);
    int failed = uv_loop_init(&l->uv);
    if (failed) {
        free(l);
        return uv_error(failed, "start an event loop");
    }
    l->loop.tasks.ops = &uv_tasks_ops;
    l->loop.ops = &uv_loop_ops;
    l->loop.budget = client_limits_input_budget();
    l->thread = pthread_self();
    l->read_buffer = must_alloc(READ_BUFFER_BYTES);
    list_init(&l->hooks);
    list_init(&l->ended);
    timer_init(&l->next_ends, uv_report_ends, l);
    uv_async_init(&l->uv, &l->wake, deliver_mail);
    uv_idle_init(&l->uv, &l->own_mail);
    uv_prepare_init(&l->uv, &l->before_poll);
    uv_check_init(&l->uv, &l->after_poll);
    uv_timer_init(&l->uv, &l->next_timer);
    l->wake.data = l->own_mail.data = l->before_poll.data = l->after_poll.data = l->next_timer.data = l;
    uv_prepare_start(&l->before_poll, on_prepare);
    uv_check_start(&l->after_poll, on_check);
    *out = &l->loop;
    return NULL;
}

/* While a loop does not run its time stands still, and whoever is started on it may block (recovery of a store, say): timers count from
 * now on, or a time limit would be over before what it limits has begun. */
static void skip_time(struct uv_loop *l)
{
    int64_t before = (int64_t)uv_now(&l->uv);
    uv_update_time(&l->uv);
    int64_t skipped = (int64_t)uv_now(&l->uv) - before;
    for (size_t i = 0; i < l->timers; i++) l->heap[i].timer->due_ms = l->heap[i].due_ms += skipped;
    l->wall_ms = 0;
    arm(l);
}

void real_loop_run(struct loop *loop)
{
    struct uv_loop *l = uv_of(loop);
    real_loop_adopt(loop);
    skip_time(l);
    running = l;
    while (!atomic_load(&l->stopping)) uv_run(&l->uv, UV_RUN_DEFAULT);
    running = NULL;
    atomic_store(&l->stopping, false);
}

void real_loop_spin(struct loop *loop, int32_t us) { uv_of(loop)->spin.limit_ns = (uint64_t)us * 1000; }

static int64_t read_clock_ns(clockid_t clock)
{
    struct timespec now = {0};
    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

void real_loop_measure(struct loop *loop, const char *name) { uv_of(loop)->meter = loop_meter_new(name, read_clock_ns); }

void real_loop_adopt(struct loop *loop) { uv_of(loop)->thread = pthread_self(); }

void real_loop_stop(struct loop *loop)
{
    struct uv_loop *l = uv_of(loop);
    atomic_store(&l->stopping, true);
    /* uv_async_send() returns at once if a plain load finds a wake-up pending, and arm64 may run that load before the store above.
     * This pairs with the exchange in deliver_all(): the loop sees `stopping`, or we see that it has taken its wake-up. */
    atomic_fetch_add(&l->mail, 0);
    uv_async_send(&l->wake);
}

struct signal_watch {
    uv_signal_t handle;
    void (*fire)(void *ctx, int number);
    void *ctx;
};

static void free_watch(uv_handle_t *handle) { free(handle); }

static void close_left_open(uv_handle_t *handle, void *ctx)
{
    (void)ctx;
    if (uv_is_closing(handle)) return;
    assert(handle->type != UV_TCP);   /* somebody's listener, stream or connect: its owner would be called back after its end */
    uv_close(handle, handle->type == UV_SIGNAL ? free_watch : NULL);
}

void real_loop_free(struct loop *loop)
{
    if (!loop) return;
    struct uv_loop *l = uv_of(loop);
    loop_meter_free(l->meter);
    l->meter = NULL;
    uv_sync_stop(&l->sync, &loop->tasks);
    while (atomic_load(&l->mail)) deliver_all(l);   /* letters own what they bring */
    end_turn(l);   /* connections that were closed after the last turn are freed by their hook */
    uv_names_done(loop);
    uv_walk(&l->uv, close_left_open, NULL);
    while (uv_loop_close(&l->uv) == UV_EBUSY) uv_run(&l->uv, UV_RUN_DEFAULT);
    uv_sync_done(&l->sync);
    free(l->heap);
    free(l->gather_buffer);
    free(l->read_buffer);
    free(l);
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct signal_watch *watch = (struct signal_watch *)handle;
    watch->fire(watch->ctx, number);
}

err_t real_loop_on_signal(struct loop *loop, int number, void (*fire)(void *ctx, int number), void *ctx)
{
    struct signal_watch *watch = must_zero(sizeof *watch);
    watch->fire = fire;
    watch->ctx = ctx;
    uv_signal_init(&uv_of(loop)->uv, &watch->handle);
    int failed = uv_signal_start(&watch->handle, on_signal, number);
    if (!failed) return NULL;
    uv_close((uv_handle_t *)&watch->handle, free_watch);
    return uv_error(failed, "install a signal handler");
}
