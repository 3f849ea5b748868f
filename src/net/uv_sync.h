/* uv_sync.h - tasks_sync_file() of the libuv loop, by Linux's IOCB_CMD_FDSYNC (decision 4).
 * Internal. Threads  loop */
#ifndef SKYLARK_NET_UV_SYNC_H
#define SKYLARK_NET_UV_SYNC_H

#include "os/tasks.h"

#include <uv.h>

/* All zeros at first. The kernel's objects are created for the first sync. */
struct uv_sync {
    enum { UV_SYNC_UNUSED, UV_SYNC_READY, UV_SYNC_REFUSED } state;
    unsigned long context; /* An aio_context_t; 0 if there is none. */
    int event_descriptor;  /* Valid if there is a context. */
    uv_poll_t completion;
    struct sync_request *running; /* NULL if no sync is running. */
    enum { UV_SYNC_IDLE, UV_SYNC_ACCEPTED, UV_SYNC_IN_KERNEL, UV_SYNC_ON_WORKER } step;
    struct work work; /* Syncs if the kernel does not take an accepted request. */
    err_t worker_error;
    uint64_t poll_began_ns; /* 0 outside of the poll, and unless the state is READY. */
    uint64_t woke_ns;       /* When the loop's last sleep ended. */
};

/* Returns false if the caller must use a worker. */
bool uv_sync_start(struct uv_sync *sync, uv_loop_t *loop, struct sync_request *request);
/* Call it when the iteration's output is sent, because the kernel's thread preempts the loop. */
void uv_sync_submit(struct uv_sync *sync, struct tasks *tasks);
/* Waits for a sync in the kernel and calls its `done`. Later syncs are refused. */
void uv_sync_stop(struct uv_sync *sync, struct tasks *tasks);
/* Call it after the loop's handles are closed. */
void uv_sync_done(struct uv_sync *sync);

static inline void uv_sync_note_poll(struct uv_sync *sync)
{
    if (sync->state == UV_SYNC_READY) sync->poll_began_ns = uv_hrtime();
}

static inline void uv_sync_note_awake(struct uv_sync *sync)
{
    enum { SLEEP_MIN_NS = 10000 }; /* A shorter poll has found its events without sleeping. */
    if (!sync->poll_began_ns) return;
    uint64_t now_ns = uv_hrtime();
    if (now_ns - sync->poll_began_ns >= SLEEP_MIN_NS) sync->woke_ns = now_ns;
    sync->poll_began_ns = 0;
}

#endif
