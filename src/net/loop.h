/* loop.h - an event loop: everything that waits, waits here. Two implementations run the same rooms above: libuv
 * (net/uv_loop), and the simulated one of tests/kit with a virtual clock and a network in memory.
 * Shape    a turn: read everything readable, handle it, then the turn hooks (stores write, connections send)
 * Threads  loop_new/free/run: the thread that runs it; loop_stop and tasks_post: any; the rest: loop
 * Owns     a listener or stream belongs to who made it, until …_close(); its callbacks do not run after that */
#ifndef SKYLARK_NET_LOOP_H
#define SKYLARK_NET_LOOP_H

#include "base/addr.h"
#include "os/tasks.h"

#include <sys/uio.h>

struct input_budget;
struct loop;
struct io_loops;
struct stream_ops;
struct stream_tap;

/* One connection's bytes, both ways. Implementations of these three begin with the loop. A stream may stand on another one (net/tls). */
struct stream {
    struct loop *loop;
    const struct stream_ops *ops;
    struct input_budget *budget; /* Set on accepted streams and those on top of them; else NULL. */
    const char *certificate_name; /* As in struct origin; final before the first `data`. */
    bool is_own_process;          /* As in struct origin. */
    bool is_tls;                  /* As in struct origin; final before the first `data`. */
};
struct listener {
    struct loop *loop;
};
/* A connection attempt under way. */
struct connect {
    struct loop *loop;
};

/* What happens to a stream. Inside a callback the stream may be closed. */
struct stream_events {
    /* Bytes came in; they may be changed in place and are gone when it returns. */
    void (*data)(void *ctx, uint8_t *p, size_t n);
    /* The other end closed (e NULL) or the connection broke. The stream still must be closed. Takes e. */
    void (*end)(void *ctx, err_t e);
    /* The write that was WRITE_LATER is done, or failed (then `end` follows). */
    void (*written)(void *ctx);
};

enum write_result { WRITE_DONE, WRITE_LATER };

struct listener_events {
    /* A connection was accepted; the receiver owns the stream and calls stream_start. */
    void (*accepted)(void *ctx, struct stream *s, const struct addr *remote);
    void *ctx;
    bool own_connection_limit; /* The receiver limits connections; maxConnections does not apply. */
};

/* e NULL: connected, the stream is the receiver's. Takes e. Runs exactly once, unless the connect is cancelled. */
typedef void connect_done(void *ctx, err_t e, struct stream *s);

/* A connection that belongs to no loop (net/handover.h). Its holder must attach it exactly once. */
struct detached_socket {
    int descriptor;
    bool is_admitted; /* It counts towards maxConnections. */
    void *simulated;  /* The simulated loop's, in place of these two. */
};

struct stream_ops {
    void (*start)(struct stream *, const struct stream_events *, void *ctx);
    void (*pause)(struct stream *, bool paused);
    enum write_result (*write)(struct stream *, const struct iovec *parts, size_t count);
    void (*close)(struct stream *);
    struct addr (*local)(struct stream *);
    bool (*half_close)(struct stream *);   /* NULL: it cannot */
    /* Writes the parts, of which the last lies in the file at the offset, as far as that needs no
     * wait. Returns the bytes taken; stream_write() sends the rest and reports errors. May be NULL. */
    size_t (*send_file)(struct stream *, const struct iovec *parts, size_t count, int descriptor, int64_t offset);
    uint64_t (*delivered_bytes)(struct stream *); /* May be NULL. */
    int64_t (*cut_off_ms)(struct stream *);       /* May be NULL. */
    err_t (*detach)(struct stream *, struct detached_socket *out); /* NULL unless it is a socket. */
    bool (*set_tap)(struct stream *, struct stream_tap *tap);      /* May be NULL. */
};

struct loop_ops {
    err_t (*listen)(struct loop *, const struct addr *at, const struct listener_events *, struct listener **out);
    struct addr (*listener_addr)(const struct listener *);
    void (*listener_close)(struct listener *);
    err_t (*connect)(struct loop *, struct slice host, uint16_t port, int64_t timeout_ms, connect_done *, void *ctx,
                     struct connect **out);
    void (*connect_cancel)(struct connect *);
    void (*resolve_ahead)(struct loop *, struct slice address); /* May be NULL. */
    err_t (*attach)(struct loop *, struct detached_socket, struct stream **out);
};

/* Implementations begin with this, and `tasks` with the loop's services. */
struct loop {
    struct tasks tasks;
    const struct loop_ops *ops;
    struct input_budget *budget; /* For the streams that it accepts. NULL: none. */
    struct io_loops *io_loops;     /* The loops that can serve those streams (net/io_loops.h). NULL: none. */
};

/* 0.0.0.0 takes IPv4 and IPv6 clients, as in a JVM; IPv4 clients keep plain IPv4 addresses.
 * Port 0 takes a free one; listener_addr tells. Errors: ADDRESS, NETWORK (in use, not permitted), with the address. */
static inline err_t loop_listen(struct loop *l, const struct addr *at, const struct listener_events *events, struct listener **out)
{
    return l->ops->listen(l, at, events, out);
}
static inline struct addr listener_addr(const struct listener *l) { return l->loop->ops->listener_addr(l); }
static inline void listener_close(struct listener *l) { l->loop->ops->listener_close(l); }

/* host is a name or a literal address; names are resolved by a worker. *out is valid until `done` runs.
 * timeout_ms counts from the answer of the resolver, which has 15 s of its own. */
static inline err_t loop_connect(struct loop *l, struct slice host, uint16_t port, int64_t timeout_ms, connect_done *done, void *ctx,
                                 struct connect **out)
{
    return l->ops->connect(l, host, port, timeout_ms, done, ctx, out);
}
static inline void connect_cancel(struct connect *c) { c->loop->ops->connect_cancel(c); }
/* Looks up the host of "HOST:PORT" in the background, so that a later loop_connect() succeeds even
 * if DNS fails then. It may be called often: a known name is looked up every 30 s at most. */
static inline void loop_resolve_ahead(struct loop *l, struct slice address)
{
    if (l->ops->resolve_ahead) l->ops->resolve_ahead(l, address);
}

/* Begins reading. ctx is given to every event. */
static inline void stream_start(struct stream *s, const struct stream_events *events, void *ctx) { s->ops->start(s, events, ctx); }
/* No `data` while paused. */
static inline void stream_pause(struct stream *s, bool paused) { s->ops->pause(s, paused); }
/* Writes in order. WRITE_DONE: all taken. WRITE_LATER: the bytes must stay until `written` (or stream_close's return);
 * no other write before it. */
static inline enum write_result stream_write(struct stream *s, const struct iovec *parts, size_t count)
{
    return s->ops->write(s, parts, count);
}
/* Gives the stream its one tap (base/stream_tap.h), which the caller may use until it closes the
 * stream. Returns false, and takes nothing, unless another thread has time to run it. With a NULL
 * tap it only asks. */
static inline bool stream_set_tap(struct stream *s, struct stream_tap *tap)
{
    return s->ops->set_tap && s->ops->set_tap(s, tap);
}
/* Returns how many bytes the other end has received so far, also of a write in progress; 0 if the
 * stream cannot tell. It may take a system call. */
static inline uint64_t stream_delivered_bytes(struct stream *s)
{
    return s->ops->delivered_bytes ? s->ops->delivered_bytes(s) : 0;
}
/* While the kernel retransmits in vain, returns the time since the other end's last packet; else 0.
 * A process that only stops reading is not cut off: its kernel answers. It may take a system call. */
static inline int64_t stream_cut_off_ms(struct stream *s)
{
    return s->ops->cut_off_ms ? s->ops->cut_off_ms(s) : 0;
}
/* Nothing is called back after it; bytes of a WRITE_LATER under way are no longer needed. */
static inline void stream_close(struct stream *s) { s->ops->close(s); }

/* Tells the other end, behind what was written, that nothing more comes; reading goes on. No write after it, nor while one is WRITE_LATER. A close
 * while bytes are unread makes the kernel throw away what the other end has not got yet: so who has said his last word half-closes, reads until the
 * end, and closes then. False: this kind of stream cannot. */
static inline bool stream_half_close(struct stream *s) { return s->ops->half_close && s->ops->half_close(s); }

/* The address at this end. */
static inline struct addr stream_local(struct stream *s) { return s->ops->local(s); }

/* --- the libuv loop --- */
err_t real_loop_new(struct loop **out) MUST_CHECK;
/* The same for a library, which leaves signals and environment of its process alone: the thread that runs it must block SIGPIPE. */
err_t real_loop_new_quiet(struct loop **out) MUST_CHECK;
/* While events follow each other within so many microseconds, the loop stays awake for the next one. 0, as at first: never. Before it runs. */
void real_loop_spin(struct loop *l, int32_t us);
void real_loop_run(struct loop *l);      /* until loop_stop */
/* The calling thread owns the loop from here on: its former one has ended. */
void real_loop_adopt(struct loop *l);
void real_loop_stop(struct loop *l);     /* Thread: any */
/* Listeners, streams and connects have been closed; jobs under way end first. NULL is fine. */
void real_loop_free(struct loop *l);
/* Calls `fire(ctx, number)` on the loop when the process gets the signal. */
err_t real_loop_on_signal(struct loop *l, int number, void (*fire)(void *ctx, int number), void *ctx) MUST_CHECK;

#endif
