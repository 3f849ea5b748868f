#include "net/uv_sync.h"

#include "net/uv_internal.h"
#include "os/file.h"

#include <assert.h>
#include <errno.h>
#include <linux/aio_abi.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The kernel syncs on the caller's processor. A loop that has been awake for this long needs that
 * processor itself, and would be late to start the next sync. */
enum { AWAKE_MAX_NS = 500000 };

static void finish_sync(struct uv_sync *sync, err_t e)
{
    struct sync_request *request = sync->running;
    sync->running = NULL;
    sync->step = UV_SYNC_IDLE;
    request->done(request, e);
}

/* With `min_events` 1, it waits for the sync. */
static void collect_result(struct uv_sync *sync, long min_events)
{
    struct io_event event = {0};
    long count = 0;
    do {
        count = syscall(SYS_io_getevents, sync->context, min_events, 1L, &event, NULL);
    } while (count < 0 && errno == EINTR);
    assert(count >= 0); /* open_context() has tried the call. */
    if (!count) return;
    finish_sync(sync, event.res ? fs_real_sync_error(sync->running->file, (int)-event.res) : NULL);
}

static void on_completion(uv_poll_t *handle, int status, int events)
{
    (void)status, (void)events;
    struct uv_sync *sync = handle->data;
    eventfd_t count = 0;
    uv_note_awake(handle->loop);
    if (!eventfd_read(sync->event_descriptor, &count)) collect_result(sync, 0);
}

/* It fails without CONFIG_AIO, under a system-call filter, and at the limit fs.aio-max-nr. */
static bool open_context(struct uv_sync *sync, uv_loop_t *loop)
{
    struct io_event event;
    sync->event_descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (sync->event_descriptor < 0) return false;
    if (syscall(SYS_io_setup, 1L, &sync->context)) {
        close(sync->event_descriptor);
        return false;
    }
    if (syscall(SYS_io_getevents, sync->context, 0L, 1L, &event, NULL)) return false;
    if (uv_poll_init(loop, &sync->completion, sync->event_descriptor)) return false;
    sync->completion.data = sync;
    sync->woke_ns = uv_hrtime();
    return !uv_poll_start(&sync->completion, UV_READABLE, on_completion);
}

bool uv_sync_start(struct uv_sync *sync, uv_loop_t *loop, struct sync_request *request)
{
    if (sync->running || request->file->fs != fs_real()) return false;
    if (sync->state == UV_SYNC_UNUSED)
        sync->state = open_context(sync, loop) ? UV_SYNC_READY : UV_SYNC_REFUSED;
    if (sync->state == UV_SYNC_REFUSED || uv_hrtime() - sync->woke_ns > AWAKE_MAX_NS) return false;
    sync->running = request;
    sync->step = UV_SYNC_ACCEPTED;
    return true;
}

/* Thread: worker. */
static void sync_on_worker(struct work *work)
{
    struct uv_sync *sync = LIST_OWNER(work, struct uv_sync, work);
    sync->worker_error = file_sync(sync->running->file);
}

static void worker_synced(struct work *work)
{
    struct uv_sync *sync = LIST_OWNER(work, struct uv_sync, work);
    finish_sync(sync, sync->worker_error);
}

void uv_sync_submit(struct uv_sync *sync, struct tasks *tasks)
{
    if (sync->step != UV_SYNC_ACCEPTED) return;
    struct file *file = sync->running->file;
    struct iocb command = {
        .aio_lio_opcode = IOCB_CMD_FDSYNC,
        .aio_fildes = (uint32_t)file->fs->ops->descriptor(file),
        .aio_flags = IOCB_FLAG_RESFD,
        .aio_resfd = (uint32_t)sync->event_descriptor,
    };
    struct iocb *commands[] = {&command};
    sync->step = UV_SYNC_IN_KERNEL;
    if (syscall(SYS_io_submit, sync->context, 1L, commands) == 1) return;
    /* Linux before 4.18 answers EINVAL. */
    if (errno != EAGAIN && errno != ENOMEM) sync->state = UV_SYNC_REFUSED;
    sync->step = UV_SYNC_ON_WORKER;
    sync->work = (struct work){.run = sync_on_worker, .done = worker_synced};
    tasks_work(tasks, &sync->work);
}

void uv_sync_stop(struct uv_sync *sync, struct tasks *tasks)
{
    sync->state = UV_SYNC_REFUSED;
    uv_sync_submit(sync, tasks);
    while (sync->step == UV_SYNC_IN_KERNEL)
        collect_result(sync, 1);
}

void uv_sync_done(struct uv_sync *sync)
{
    if (!sync->context) return;
    syscall(SYS_io_destroy, sync->context);
    close(sync->event_descriptor);
}
