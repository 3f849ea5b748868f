/* uv_internal.h - what uv_loop.c and uv_stream.c share. The room's own. */
#ifndef SKYLARK_NET_UV_INTERNAL_H
#define SKYLARK_NET_UV_INTERNAL_H

#include "base/map.h"
#include "net/loop.h"
#include "net/loop_meter.h"
#include "net/spin.h"
#include "net/uv_sync.h"

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

enum { READ_BUFFER_BYTES = 128 * 1024 };

struct uv_loop {
    struct loop loop;
    uv_loop_t uv;
    pthread_t thread;
    uv_async_t wake;              /* mail has come, or stop */
    uv_idle_t own_mail;           /* mail that the loop wrote itself: it goes on without waiting, and no kernel call is needed for that */
    uv_prepare_t before_poll;
    uv_check_t after_poll;
    uv_timer_t next_timer;
    _Atomic(struct mail *) mail;  /* newest first */
    atomic_bool stopping;
    struct list hooks;
    struct heap_item *heap;       /* by due_ms, then sequence */
    size_t timers;
    size_t timers_cap;
    uint64_t timer_sequence;
    bool arm_later;               /* timers have fired: the next one is armed before the loop polls */
    int64_t wall_ms;              /* 0: not asked yet in this turn */
    struct list ended;            /* Streams whose owners have yet to hear of their end. */
    int ends_left;                /* Until `next_ends` fires. */
    struct timer next_ends;
    struct spin spin;
    struct uv_sync sync;
    struct loop_meter *meter;     /* NULL: the loop is not measured. */
    struct map names;             /* Host name -> struct known_name (uv_names.c). */
    char *gather_buffer;          /* NULL until a stream needs it for one write (uv_stream.c). */
    char *read_buffer;            /* shared by all streams: bytes are used before the callback returns */
};

extern const struct loop_ops uv_loop_ops;

static inline struct uv_loop *uv_of(struct loop *l) { return (struct uv_loop *)l; }

/* libuv has no hook for the end of its sleep, so each callback of the poll phase calls this first. */
static inline void uv_note_awake(uv_loop_t *uv)
{
    struct uv_loop *l = LIST_OWNER(uv, struct uv_loop, uv);
    loop_meter_begin(l->meter);
    uv_sync_note_awake(&l->sync);
}

/* The `fire` of `next_ends`. */
void uv_report_ends(void *loop);

/* An error from a libuv number, with what was being done. */
err_t uv_error(int number, const char *what);
struct addr addr_of_sockaddr(const struct sockaddr_storage *s);
void sockaddr_of_addr(const struct addr *a, struct sockaddr_storage *out);

/* Sets TCP_NODELAY and keep-alive on a connected socket; an outgoing one gets a user timeout. */
void uv_socket_tune(uv_tcp_t *tcp, bool outgoing);
/* Accepted sockets reset if the process dies, because Java 4.9 fails its waiting requests only after
 * an error. A deliberate close turns that off first, or it would discard unsent replies. */
void uv_socket_reset_on_close(uv_tcp_t *tcp, bool resets);
/* Returns whether the kernel is retransmitting in vain. */
bool uv_socket_is_cut_off(uv_tcp_t *tcp);
/* See stream_cut_off_ms(). */
int64_t uv_socket_cut_off_ms(uv_tcp_t *tcp);
/* Binds `tcp` to the port on all addresses of both families. False: IPv6 is not available there,
 * and `tcp` is unchanged. */
bool uv_socket_bind_dual_stack(uv_tcp_t *tcp, uint16_t port);

#endif
