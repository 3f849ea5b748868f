#include "base/buf.h"
#include "base/log.h"
#include "base/prefetch.h"
#include "net/client_limits.h"
#include "net/input_budget.h"
#include "net/uv_internal.h"
#include "net/uv_names.h"
#include "os/refusal_log.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <unistd.h>

enum {
    BACKLOG = 1024,
    ENDS_PER_TURN = 64,
    GATHER_BYTES = 512 << 10,
    GATHER_MIN_PARTS = 8,
    GATHER_MAX_MEAN_BYTES = 2048,
    PREFETCH_PARTS = 4,
};

struct uv_stream_one {
    struct stream stream;
    uv_tcp_t tcp;
    uv_write_t write;
    uv_shutdown_t shutdown;
    const struct stream_events *events;
    void *ctx;
    struct list_node ended_node;
    int end_status;
    uint64_t offered_bytes; /* Given to the kernel or to libuv so far. */
    bool writing;
    bool was_full;   /* The socket did not take all of the last write at once. */
    bool closed;
    bool admitted;   /* It counts towards maxConnections. */
    bool first_read; /* It was accepted, and nothing has been read yet. */
};

struct uv_listener_one {
    struct listener listener;
    uv_tcp_t tcp;
    struct listener_events events;
    bool dual_stack; /* It is bound to [::] and stands for 0.0.0.0. */
};

struct uv_connect_one {
    struct connect connect;
    struct name_query query;        /* if the host is a name */
    size_t next;                    /* The first of its addresses that was not tried yet. */
    uv_connect_t request;
    struct uv_stream_one *stream;   /* NULL while the name is resolved */
    struct timer timeout;
    int64_t timeout_ms;
    uint16_t port;
    connect_done *done;
    void *ctx;
    bool cancelled;                 /* `done` has run, or must not run */
    bool resolving;
};

/* --- addresses --- */

struct addr addr_of_sockaddr(const struct sockaddr_storage *s)
{
    struct addr a = {.v6 = s->ss_family == AF_INET6};
    if (!a.v6) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)s;
        memcpy(a.ip, &in->sin_addr, 4);
        a.port = ntohs(in->sin_port);
        return a;
    }
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)s;
    a.port = ntohs(in6->sin6_port);
    a.scope = in6->sin6_scope_id;
    if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) {
        a.v6 = false;
        memcpy(a.ip, in6->sin6_addr.s6_addr + 12, 4);
    } else {
        memcpy(a.ip, in6->sin6_addr.s6_addr, 16);
    }
    return a;
}

void sockaddr_of_addr(const struct addr *a, struct sockaddr_storage *out)
{
    memset(out, 0, sizeof *out);
    if (!a->v6) {
        struct sockaddr_in *in = (struct sockaddr_in *)out;
        in->sin_family = AF_INET;
        in->sin_port = htons(a->port);
        memcpy(&in->sin_addr, a->ip, 4);
        return;
    }
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)out;
    in6->sin6_family = AF_INET6;
    in6->sin6_port = htons(a->port);
    in6->sin6_scope_id = a->scope;
    memcpy(&in6->sin6_addr, a->ip, 16);
}

/* --- streams --- */

static struct uv_stream_one *one(struct stream *s) { return (struct uv_stream_one *)s; }

static const struct stream_ops uv_stream_ops;

static struct uv_stream_one *stream_new(struct loop *l)
{
    struct uv_stream_one *s = must_zero(sizeof *s);
    s->stream = (struct stream){l, &uv_stream_ops};
    uv_tcp_init(&uv_of(l)->uv, &s->tcp);
    s->tcp.data = s;
    list_node_init(&s->ended_node);
    return s;
}

static void free_stream(uv_handle_t *handle) { free(handle->data); }

static void close_stream(struct stream *stream)
{
    struct uv_stream_one *s = one(stream);
    if (s->closed) return;
    s->closed = true;
    list_remove(&s->ended_node);
    if (s->admitted) client_limits_leave();
    /* A request that was given up must not arrive after its retry, when the link returns. */
    uv_socket_reset_on_close(&s->tcp, uv_socket_is_cut_off(&s->tcp));
    uv_close((uv_handle_t *)&s->tcp, free_stream);
}

static void give_buffer(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    (void)suggested;
    uv_note_awake(handle->loop);
    struct uv_stream_one *s = handle->data;
    /* A sniffer copies the first bytes before any budget counts them, so they are kept few. */
    unsigned size = s->first_read ? INPUT_RESERVE_FROM_BYTES : READ_BUFFER_BYTES;
    s->first_read = false;
    *out = uv_buf_init(uv_of(s->stream.loop)->read_buffer, size);
}

static void report_end(struct uv_stream_one *s)
{
    uv_of(s->stream.loop)->ends_left--;
    list_remove(&s->ended_node);
    s->events->end(s->ctx, s->end_status == UV_EOF ? NULL : uv_error(s->end_status, "read"));
}

void uv_report_ends(void *loop)
{
    struct uv_loop *l = loop;
    l->ends_left += ENDS_PER_TURN;
    for (struct list_node *node; l->ends_left > 0 && (node = list_first(&l->ended));)
        report_end(LIST_OWNER(node, struct uv_stream_one, ended_node));
    if (!list_empty(&l->ended)) timer_start(&l->loop.tasks, &l->next_ends, 0);
}

/* A close costs ten times the read that finds the end, and libuv reads all ready sockets at once. */
static void note_end(struct uv_stream_one *s, int status)
{
    struct uv_loop *l = uv_of(s->stream.loop);
    if (list_linked(&s->ended_node)) return;
    s->end_status = status;
    if (l->ends_left > 0 && !l->next_ends.armed) {
        report_end(s);
        return;
    }
    list_add(&l->ended, &s->ended_node);
    if (!l->next_ends.armed) timer_start(&l->loop.tasks, &l->next_ends, 0);
}

static void on_read(uv_stream_t *handle, ssize_t n, const uv_buf_t *buf)
{
    struct uv_stream_one *s = handle->data;
    if (s->closed || n == 0) return;
    if (n > 0) s->events->data(s->ctx, (uint8_t *)buf->base, (size_t)n);
    else note_end(s, (int)n);
}

static void start_stream(struct stream *stream, const struct stream_events *events, void *ctx)
{
    struct uv_stream_one *s = one(stream);
    s->events = events;
    s->ctx = ctx;
    uv_read_start((uv_stream_t *)&s->tcp, give_buffer, on_read);
}

static void pause_stream(struct stream *stream, bool paused)
{
    struct uv_stream_one *s = one(stream);
    if (paused) uv_read_stop((uv_stream_t *)&s->tcp);
    else uv_read_start((uv_stream_t *)&s->tcp, give_buffer, on_read);
}

static void on_written(uv_write_t *req, int status)
{
    uv_note_awake(req->handle->loop);
    struct uv_stream_one *s = req->data;
    s->writing = false;
    if (s->closed) return;
    if (status) s->events->end(s->ctx, uv_error(status, "write"));
    else s->events->written(s->ctx);
}

/* The kernel copies scattered records one by one, and waits for memory at each. Copying them
 * together first costs less (decision 3). Output that has waited for a full socket is left to the
 * kernel: its pages may be evicted, and a failure to read them back would be a signal here. */
static bool should_gather(const struct uv_stream_one *s, size_t count, size_t bytes)
{
    return count >= GATHER_MIN_PARTS && bytes <= GATHER_BYTES && bytes <= count * GATHER_MAX_MEAN_BYTES && !s->was_full;
}

/* Whole parts are prefetched: a record is too short for the processor to get ahead of the copy. */
static int try_write_gathered(struct uv_stream_one *s, const uv_buf_t *parts, size_t count)
{
    struct uv_loop *loop = uv_of(s->stream.loop);
    if (!loop->gather_buffer) loop->gather_buffer = must_alloc(GATHER_BYTES);
    uv_buf_t all = {.base = loop->gather_buffer};
    for (size_t i = 0, ahead = 0; i < count; i++) {
        for (; ahead < count && ahead <= i + PREFETCH_PARTS; ahead++) prefetch_to_read(parts[ahead].base, parts[ahead].len);
        if (parts[i].len) memcpy(all.base + all.len, parts[i].base, parts[i].len);
        all.len += parts[i].len;
    }
    return uv_try_write((uv_stream_t *)&s->tcp, &all, 1);
}

static enum write_result write_stream(struct stream *stream, const struct iovec *parts, size_t count)
{
    _Static_assert(sizeof(uv_buf_t) == sizeof(struct iovec), "libuv's buffers are the kernel's on this system");
    struct uv_stream_one *s = one(stream);
    const uv_buf_t *bufs = (const uv_buf_t *)parts;
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) bytes += parts[i].iov_len;
    s->offered_bytes += bytes;
    int taken = should_gather(s, count, bytes) ? try_write_gathered(s, bufs, count)
                                               : uv_try_write((uv_stream_t *)&s->tcp, bufs, (unsigned)count);
    size_t skip = taken > 0 ? (size_t)taken : 0;
    while (count && skip >= bufs->len) {
        skip -= bufs->len;
        bufs++;
        count--;
    }
    s->was_full = count > 0;
    if (!count) return WRITE_DONE;
    /* A socket that is broken tells it through the callback, like one that is full. */
    uv_buf_t first = uv_buf_init(bufs->base + skip, (unsigned)(bufs->len - skip));
    uv_buf_t *rest = must_alloc(count * sizeof *rest);
    memcpy(rest, bufs, count * sizeof *rest);
    rest[0] = first;
    s->write.data = s;
    s->writing = true;
    uv_write(&s->write, (uv_stream_t *)&s->tcp, rest, (unsigned)count, on_written);
    free(rest);
    return WRITE_LATER;
}

static size_t send_file(struct stream *stream, const struct iovec *parts, size_t count, int descriptor, int64_t offset)
{
    uv_os_fd_t to;
    if (uv_fileno((uv_handle_t *)&one(stream)->tcp, &to)) return 0;
    size_t head_bytes = 0;
    for (size_t i = 0; i + 1 < count; i++) head_bytes += parts[i].iov_len;
    if (head_bytes) {
        /* MSG_MORE lets the head leave in one packet with the bytes of the file. */
        struct msghdr head = {.msg_iov = (struct iovec *)parts, .msg_iovlen = count - 1};
        ssize_t taken = sendmsg(to, &head, MSG_MORE | MSG_NOSIGNAL);
        if (taken > 0) one(stream)->offered_bytes += (size_t)taken;
        if (taken != (ssize_t)head_bytes) return taken > 0 ? (size_t)taken : 0;
    }
    off_t at = offset;
    ssize_t sent = sendfile(to, descriptor, &at, parts[count - 1].iov_len);
    if (sent > 0) one(stream)->offered_bytes += (size_t)sent;
    return head_bytes + (sent > 0 ? (size_t)sent : 0);
}

/* The kernel's queue is left out: it takes megabytes from us even if the other end reads nothing. */
static uint64_t count_delivered_bytes(struct stream *stream)
{
    struct uv_stream_one *s = one(stream);
    uv_os_fd_t descriptor;
    int in_kernel = 0;
    if (uv_fileno((uv_handle_t *)&s->tcp, &descriptor) || ioctl(descriptor, TIOCOUTQ, &in_kernel)) in_kernel = 0;
    uint64_t queued = s->tcp.write_queue_size + (uint64_t)in_kernel;
    return s->offered_bytes > queued ? s->offered_bytes - queued : 0;
}

static int64_t measure_cut_off_ms(struct stream *stream) { return uv_socket_cut_off_ms(&one(stream)->tcp); }

static void on_shutdown(uv_shutdown_t *req, int status) { (void)req, (void)status; }

/* A connection that is broken tells it to the reader. */
static bool half_close_stream(struct stream *stream)
{
    struct uv_stream_one *s = one(stream);
    uv_shutdown(&s->shutdown, (uv_stream_t *)&s->tcp, on_shutdown);
    return true;
}

static struct addr addr_of_stream(struct stream *stream)
{
    struct sockaddr_storage s = {0};
    int length = sizeof s;
    uv_tcp_getsockname(&one(stream)->tcp, (struct sockaddr *)&s, &length);
    return addr_of_sockaddr(&s);
}

static err_t detach_stream(struct stream *accepted, struct detached_socket *out);

static const struct stream_ops uv_stream_ops = {
    .start = start_stream, .pause = pause_stream, .write = write_stream, .close = close_stream, .local = addr_of_stream,
    .half_close = half_close_stream, .send_file = send_file, .delivered_bytes = count_delivered_bytes,
    .cut_off_ms = measure_cut_off_ms, .detach = detach_stream,
};

/* --- listeners --- */

static bool admit_stream(struct uv_listener_one *listener, struct uv_stream_one *s,
                         const struct addr *from)
{
    uv_os_fd_t descriptor = 0;
    uv_fileno((uv_handle_t *)&s->tcp, &descriptor);
    s->stream.budget = s->stream.loop->budget;
    s->first_read = true;
    if (listener->events.own_connection_limit) return true;
    s->admitted = client_limits_admit(from, descriptor);
    if (!s->admitted)
        refusal_log_add_connection(&s->stream.loop->tasks, "TCP", from, "the process has reached maxConnections");
    return s->admitted;
}

static void on_connection(uv_stream_t *server, int status)
{
    uv_note_awake(server->loop);
    struct uv_listener_one *listener = server->data;
    if (status < 0) {
        log_warn("conn.accept_failed why=\"%s\"", uv_strerror(status));
        return;
    }
    struct uv_loop *loop = uv_of(listener->listener.loop);
    if (loop->next_ends.armed) loop->ends_left++; /* Closing keeps up with accepting. */
    struct uv_stream_one *s = stream_new(listener->listener.loop);
    struct sockaddr_storage remote;
    int length = sizeof remote;
    if (uv_accept(server, (uv_stream_t *)&s->tcp) || uv_tcp_getpeername(&s->tcp, (struct sockaddr *)&remote, &length)) {
        close_stream(&s->stream);
        return;
    }
    struct addr from = addr_of_sockaddr(&remote);
    if (!admit_stream(listener, s, &from)) {
        close_stream(&s->stream);
        return;
    }
    uv_socket_tune(&s->tcp, false);
    uv_socket_reset_on_close(&s->tcp, true);
    listener->events.accepted(listener->events.ctx, &s->stream, &from);
}

static void free_listener(uv_handle_t *handle) { free(handle->data); }
static void close_listener(struct listener *l) { uv_close((uv_handle_t *)&((struct uv_listener_one *)l)->tcp, free_listener); }

static err_t listen_at(struct loop *loop, const struct addr *at, const struct listener_events *events, struct listener **out)
{
    struct uv_listener_one *l = must_zero(sizeof *l);
    l->listener.loop = loop;
    l->events = *events;
    uv_tcp_init(&uv_of(loop)->uv, &l->tcp);
    l->tcp.data = l;
    struct sockaddr_storage s;
    sockaddr_of_addr(at, &s);
    bool wildcard = addr_eq(at, &(struct addr){.port = at->port});
    l->dual_stack = wildcard && uv_socket_bind_dual_stack(&l->tcp, at->port);
    int failed = l->dual_stack ? 0 : uv_tcp_bind(&l->tcp, (struct sockaddr *)&s, 0);
    if (!failed) failed = uv_listen((uv_stream_t *)&l->tcp, BACKLOG, on_connection);
    if (failed) {
        char text[ADDR_TEXT_MAX];
        close_listener(&l->listener);
        return err_new(failed == UV_EADDRNOTAVAIL ? ERR_ADDRESS : ERR_NETWORK, "cannot listen on %s: %s", addr_format(at, text),
                       failed == UV_EADDRINUSE ? "the port is in use" : uv_strerror(failed));
    }
    *out = &l->listener;
    return NULL;
}

static struct addr addr_of_listener(const struct listener *l)
{
    struct sockaddr_storage s = {0};
    int length = sizeof s;
    uv_tcp_getsockname(&((const struct uv_listener_one *)l)->tcp, (struct sockaddr *)&s, &length);
    struct addr at = addr_of_sockaddr(&s);
    return ((const struct uv_listener_one *)l)->dual_stack ? (struct addr){.port = at.port} : at;
}

/* --- moving a connection to another loop --- */

/* libuv cannot release a descriptor without closing it, so the connection lives on in a duplicate. */
static err_t detach_stream(struct stream *accepted, struct detached_socket *out)
{
    struct uv_stream_one *s = one(accepted);
    uv_os_fd_t descriptor = -1;
    uv_fileno((uv_handle_t *)&s->tcp, &descriptor);
    int duplicate = fcntl(descriptor, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    err_t e = duplicate < 0 ? uv_error(-errno, "move a connection to another loop") : NULL;
    if (!e) {
        *out = (struct detached_socket){.descriptor = duplicate, .is_admitted = s->admitted};
        s->admitted = false;
    }
    close_stream(accepted);
    return e;
}

static err_t attach_stream(struct loop *loop, struct detached_socket detached, struct stream **out)
{
    struct uv_stream_one *s = stream_new(loop);
    s->stream.budget = loop->budget;
    s->first_read = true;
    s->admitted = detached.is_admitted;
    int failed = uv_tcp_open(&s->tcp, detached.descriptor);
    if (failed) {
        close(detached.descriptor);
        close_stream(&s->stream);
        return uv_error(failed, "take a connection from another loop");
    }
    uv_socket_reset_on_close(&s->tcp, true);
    *out = &s->stream;
    return NULL;
}

/* --- connecting --- */

static void connect_free(struct uv_connect_one *c)
{
    timer_stop(&c->connect.loop->tasks, &c->timeout);
    free(c);
}

/* Ends an attempt that has not been told to anybody yet. */
static void connect_finish(struct uv_connect_one *c, err_t e)
{
    connect_done *done = c->done;
    void *ctx = c->ctx;
    struct stream *s = e ? NULL : &c->stream->stream;
    if (e && c->stream) close_stream(&c->stream->stream);
    connect_free(c);
    done(ctx, e, s);
}

static int connect_next(struct uv_connect_one *c);

static void on_connected(uv_connect_t *req, int status)
{
    uv_note_awake(req->handle->loop);
    struct uv_connect_one *c = req->data;
    if (c->cancelled) {
        connect_free(c);
        return;
    }
    if (status && !connect_next(c)) return;
    if (!status) uv_socket_tune(&c->stream->tcp, true);
    connect_finish(c, status ? uv_error(status, "connect") : NULL);
}

static int begin_connect(struct uv_connect_one *c, const struct sockaddr *to)
{
    c->stream = stream_new(c->connect.loop);
    c->request.data = c;
    return uv_tcp_connect(&c->request, &c->stream->tcp, to, on_connected);
}

/* A name may have several addresses, not all of them in use ("localhost" in both families): one after the other is tried. */
static int connect_next(struct uv_connect_one *c)
{
    int failed = UV_EAI_NODATA;
    while (c->next < c->query.found.count && failed) {
        if (c->stream) close_stream(&c->stream->stream);
        union name_address *to = &c->query.found.items[c->next++];
        if (to->any.sa_family == AF_INET6) to->v6.sin6_port = htons(c->port);
        else to->v4.sin_port = htons(c->port);
        failed = begin_connect(c, &to->any);
    }
    return failed;
}

static void on_resolved(struct name_query *query, int status)
{
    struct uv_connect_one *c = LIST_OWNER(query, struct uv_connect_one, query);
    c->resolving = false;
    int failed = status ? status : connect_next(c);
    if (status == UV_ETIMEDOUT) connect_finish(c, err_new(ERR_TIMEOUT, "the DNS lookup timed out"));
    else if (failed) connect_finish(c, uv_error(failed, "connect"));
    else timer_start(&c->connect.loop->tasks, &c->timeout, c->timeout_ms);
}

/* Once there is a stream, libuv calls back later in any case, so the attempt is freed there. */
static void cancel_connect(struct connect *connect)
{
    struct uv_connect_one *c = (struct uv_connect_one *)connect;
    if (c->resolving) {
        uv_names_cancel(&c->query);
        connect_free(c);
        return;
    }
    c->cancelled = true;
    timer_stop(&c->connect.loop->tasks, &c->timeout);
    close_stream(&c->stream->stream);
}

static void connect_timeout(void *ctx)
{
    struct uv_connect_one *c = ctx;
    connect_done *done = c->done;
    void *done_ctx = c->ctx;
    cancel_connect(&c->connect);
    done(done_ctx, err_new(ERR_TIMEOUT, "the connection attempt timed out"), NULL);
}

static err_t connect_to(struct loop *loop, struct slice host, uint16_t port, int64_t timeout_ms, connect_done *done, void *ctx,
                        struct connect **out)
{
    struct uv_connect_one *c = must_zero(sizeof *c);
    c->connect.loop = loop;
    c->done = done;
    c->ctx = ctx;
    c->timeout_ms = timeout_ms;
    timer_init(&c->timeout, connect_timeout, c);
    char *name = must_dup(host);
    struct sockaddr_storage literal;
    int failed;
    if (!uv_ip4_addr(name, port, (struct sockaddr_in *)&literal) || !uv_ip6_addr(name, port, (struct sockaddr_in6 *)&literal)) {
        failed = begin_connect(c, (struct sockaddr *)&literal);
    } else {
        c->port = port;
        c->resolving = true;
        c->query.done = on_resolved;
        failed = uv_names_query(loop, host, &c->query);
    }
    free(name);
    if (failed) {
        if (c->stream) close_stream(&c->stream->stream);
        connect_free(c);
        return uv_error(failed, "connect");
    }
    if (!c->resolving) timer_start(&loop->tasks, &c->timeout, timeout_ms);
    *out = &c->connect;
    return NULL;
}

const struct loop_ops uv_loop_ops = {
    .listen = listen_at, .listener_addr = addr_of_listener, .listener_close = close_listener, .connect = connect_to,
    .connect_cancel = cancel_connect, .resolve_ahead = uv_names_resolve_ahead, .attach = attach_stream,
};
