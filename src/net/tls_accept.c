/* A server's stream that becomes TLS or stays plaintext, depending on the client's first byte. */
#include "net/io_loops.h"
#include "net/replay.h"
#include "net/tls.h"

#include <stdlib.h>

/* The type of a TLS handshake record (RFC 8446, 5.1). A remoting frame starts with its length,
 * and this first byte would make it longer than 350 MiB. */
enum { TLS_HANDSHAKE = 22 };

struct accept_stream {
    struct stream stream;
    struct stream *below; /* the socket, or the TLS stream on top of it */
    const struct tls *tls;
    enum tls_mode mode;
    const char *mode_key;
    const struct stream_events *events;
    void *ctx;
};

static struct accept_stream *of(struct stream *s)
{
    return (struct accept_stream *)s;
}

/* Connects the owner directly to the stream below, so that later reads cost nothing extra. */
static void hand_over(void *ctx, uint8_t *p, size_t n)
{
    struct accept_stream *a = ctx;
    a->stream.certificate_name = a->below->certificate_name;
    stream_start(a->below, a->events, a->ctx);
    a->events->data(a->ctx, p, n);
}

static void pass_end(void *ctx, err_t e)
{
    struct accept_stream *a = ctx;
    a->events->end(a->ctx, e);
}

static void pass_written(void *ctx)
{
    struct accept_stream *a = ctx;
    a->events->written(a->ctx);
}

/* Takes e. */
static void refuse(struct accept_stream *a, err_t e)
{
    stream_pause(a->below, true);
    pass_end(a, e);
}

static void end_before_data(void *ctx, err_t e)
{
    if (e)
        refuse(ctx, err_new(ERR_FRAME, "%s", err_text(e)));
    else
        pass_end(ctx, NULL);
    err_free(e);
}

static void begin_tls(struct accept_stream *a, struct slice first)
{
    static const struct stream_events events = {hand_over, end_before_data, pass_written};
    stream_pause(a->below, true);
    a->stream.is_tls = true;
    a->below = io_loops_can_take(a->below)
                   ? io_loops_take(a->below, a->tls, first)
                   : tls_stream_new(a->tls, replay_stream_new(a->below, first));
    stream_start(a->below, &events, a);
}

static void begin_plaintext(struct accept_stream *a, uint8_t *p, size_t n)
{
    if (!io_loops_can_take(a->below)) {
        hand_over(a, p, n);
        return;
    }
    a->below = io_loops_take(a->below, NULL, slice_of(p, n));
    stream_start(a->below, a->events, a->ctx);
}

static void on_first_data(void *ctx, uint8_t *p, size_t n)
{
    struct accept_stream *a = ctx;
    bool wants_tls = p[0] == TLS_HANDSHAKE;
    if (wants_tls && a->mode == TLS_DISABLED)
        refuse(a, err_new(ERR_FRAME, "TLS is disabled (%s)", a->mode_key));
    else if (wants_tls)
        begin_tls(a, slice_of(p, n));
    else if (a->mode != TLS_ENFORCING)
        begin_plaintext(a, p, n);
    else
        refuse(a, err_new(ERR_FRAME, "only TLS is allowed (%s=enforcing)", a->mode_key));
}

static void op_start(struct stream *s, const struct stream_events *events, void *ctx)
{
    static const struct stream_events first = {on_first_data, pass_end, pass_written};
    struct accept_stream *a = of(s);
    a->events = events;
    a->ctx = ctx;
    stream_start(a->below, &first, a);
}

static void op_pause(struct stream *s, bool paused)
{
    stream_pause(of(s)->below, paused);
}
static struct addr op_local(struct stream *s)
{
    return stream_local(of(s)->below);
}
static uint64_t op_delivered_bytes(struct stream *stream)
{
    return stream_delivered_bytes(of(stream)->below);
}

static int64_t op_cut_off_ms(struct stream *stream)
{
    return stream_cut_off_ms(of(stream)->below);
}

static bool op_set_tap(struct stream *stream, struct stream_tap *tap)
{
    return stream_set_tap(of(stream)->below, tap);
}

static bool op_half_close(struct stream *s)
{
    return stream_half_close(of(s)->below);
}

static enum write_result op_write(struct stream *s, const struct iovec *parts, size_t count)
{
    return stream_write(of(s)->below, parts, count);
}

static size_t op_send_file(struct stream *s, const struct iovec *parts, size_t count,
                           int descriptor, int64_t offset)
{
    struct stream *below = of(s)->below;
    if (!below->ops->send_file) return 0;
    return below->ops->send_file(below, parts, count, descriptor, offset);
}

static void op_close(struct stream *s)
{
    stream_close(of(s)->below);
    free(of(s));
}

struct stream *tls_endpoint_accept(const struct tls_endpoint *endpoint, struct stream *below)
{
    static const struct stream_ops ops = {
        .start = op_start,
        .pause = op_pause,
        .write = op_write,
        .close = op_close,
        .local = op_local,
        .half_close = op_half_close,
        .delivered_bytes = op_delivered_bytes,
        .cut_off_ms = op_cut_off_ms,
        .send_file = op_send_file,
        .set_tap = op_set_tap,
    };
    if (!endpoint) return io_loops_can_take(below) ? io_loops_take(below, NULL, SLICE("")) : below;
    struct accept_stream *a = must_zero(sizeof *a);
    a->stream = (struct stream){below->loop, &ops, below->budget, NULL, below->is_own_process};
    a->below = below;
    a->tls = endpoint->server;
    a->mode = endpoint->server ? endpoint->mode : TLS_DISABLED;
    a->mode_key = endpoint->mode_key;
    return &a->stream;
}

struct stream *tls_stream_accept(const struct tls *t, enum tls_mode mode, struct stream *below)
{
    struct tls_endpoint endpoint = {.server = t, .mode = mode, .mode_key = "tls.server.mode"};
    return tls_endpoint_accept(&endpoint, below);
}
