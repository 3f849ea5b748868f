#include "net/io_loops.h"

#include "base/stream_tap.h"
#include "net/handover.h"
#include "net/input_budget.h"
#include "net/output_claim.h"
#include "net/replay.h"
#include "net/tls_internal.h"

#include <assert.h>
#include <stdlib.h>

enum {
    INPUT_WINDOW = 128 << 10,
    CLIENT_OUTPUT_WINDOW = 128 << 10,
    REPLICA_OUTPUT_WINDOW = 1 << 20, /* Enough for all that one iteration appends to the log. */
    /* Beyond this sum of all connections' waiting input, each must claim its own in the budget. */
    UNCLAIMED_INPUT_BYTES = 16 << 20,
    UNCLAIMED_PARTS_OF_BUDGET = 32,
    TLS_AHEAD_BYTES = 96 << 10,
    SAMPLE_EVERY_BYTES = 256 << 10,
};

struct io_loops {
    atomic_size_t next;
    atomic_size_t waiting_input_bytes;
    size_t count;
    struct loop *loops[];
};

/* One loop's part in the signalling. `is_mailed` and `is_closed` are under the link's lock. */
struct side {
    struct loop *loop;
    struct mail mail;
    bool is_mailed;
    bool is_closed; /* Its loop may be gone. */
};

struct link {
    /* The owner's loop. */
    struct stream stream;
    struct addr local;
    const struct stream_events *events;
    void *ctx;
    struct buf rest; /* struct iovec: what the window has not taken of a write. */
    size_t rest_first;
    bool has_reported_end;

    /* The connection loop. The first four are for its start. */
    struct detached_socket detached;
    SSL *session;
    struct buf first;
    bool is_attached;
    struct stream *socket; /* NULL if it could not be attached, and after its close. */
    struct buf writing;    /* Not empty while the socket's write waits. */
    size_t unsampled_bytes;
    uint64_t received_bytes;
    bool is_reading, has_half_closed;
    struct input_claim input_claim;
    struct output_claim output_claim;

    /* Constant. */
    struct io_loops *io_loops;
    bool is_client; /* Else it is a replica, whose traffic must pass when budgets are used up. */

    struct stream_tap *_Atomic tap; /* The owner sets it once. */

    pthread_mutex_t lock; /* A leaf, held while bytes are copied. It guards the rest. */
    unsigned references;  /* Open sides, and messages in flight. */
    struct side owner, connection;
    struct buf input, output;
    char *certificate_name;
    bool is_paused;
    bool reader_waits, writer_waits; /* For room in `input`, and in `output`. */
    bool wants_half_close, wants_sample;
    bool has_ended, is_broken;
    err_t error; /* For the owner. */
    uint64_t delivered_bytes;
    int64_t cut_off_ms;
};

struct io_loops *io_loops_new(struct loop *const *connection_loops, size_t count)
{
    assert(count);
    struct io_loops *io_loops = must_zero(sizeof *io_loops + count * sizeof(struct loop *));
    io_loops->count = count;
    for (size_t i = 0; i < count; i++)
        io_loops->loops[i] = connection_loops[i];
    return io_loops;
}

void io_loops_free(struct io_loops *io_loops)
{
    free(io_loops);
}

/* --- shared by both loops --- */

static void lock(struct link *link)
{
    pthread_mutex_lock(&link->lock);
}

static void unlock(struct link *link)
{
    pthread_mutex_unlock(&link->lock);
}

/* Under the lock. */
static void wake(struct link *link, struct side *side)
{
    if (side->is_closed || side->is_mailed) return;
    side->is_mailed = true;
    link->references++;
    tasks_post(&side->loop->tasks, &side->mail);
}

static void release(struct link *link)
{
    lock(link);
    bool is_last = !--link->references;
    unlock(link);
    if (!is_last) return;
    if (link->tap) link->tap->free(link->tap);
    buf_done(&link->output);
    err_free(link->error);
    free(link->certificate_name);
    pthread_mutex_destroy(&link->lock);
    free(link);
}

/* Under the lock. */
static struct buf take_input(struct link *link)
{
    struct buf input = link->input;
    link->input = BUF_EMPTY;
    link->io_loops->waiting_input_bytes -= input.n;
    return input;
}

/* --- the connection loop --- */

/* Takes e. A clean end may be followed by a failed write. */
static void on_socket_end(void *ctx, err_t e)
{
    struct link *link = ctx;
    lock(link);
    if (link->is_broken) {
        err_drop(e, "the first error is reported");
    } else if (e) {
        link->error = e;
        link->is_broken = true;
    }
    link->has_ended = true;
    wake(link, &link->owner);
    unlock(link);
    if (link->socket) stream_pause(link->socket, true);
    link->is_reading = false;
}

static void on_socket_data(void *ctx, uint8_t *p, size_t n)
{
    struct link *link = ctx;
    const char *name = link->socket->certificate_name;
    size_t limit = memory_budget_cap(UNCLAIMED_INPUT_BYTES, UNCLAIMED_PARTS_OF_BUDGET);
    struct stream_tap *tap = link->tap;
    if (tap) tap->see(tap, link->received_bytes, slice_of(p, n));
    link->received_bytes += n;
    lock(link);
    if (name && !link->certificate_name) link->certificate_name = must_strdup(name);
    if (!link->owner.is_closed) {
        buf_put(&link->input, p, n);
        bool is_crowded = atomic_fetch_add(&link->io_loops->waiting_input_bytes, n) + n > limit;
        link->reader_waits = is_crowded || link->is_paused || link->input.n >= INPUT_WINDOW;
        wake(link, &link->owner);
    }
    size_t held_bytes = link->reader_waits ? link->input.n : 0;
    unlock(link);
    if (!held_bytes) return;
    stream_pause(link->socket, true);
    link->is_reading = false;
    err_t e = input_claim_hold(&link->input_claim, held_bytes);
    if (e) on_socket_end(link, e);
}

static void sample_delivery(struct link *link)
{
    uint64_t bytes = stream_delivered_bytes(link->socket);
    int64_t cut_off_ms = stream_cut_off_ms(link->socket);
    link->unsampled_bytes = 0;
    lock(link);
    link->delivered_bytes = bytes;
    link->cut_off_ms = cut_off_ms;
    unlock(link);
}

static void write_output(struct link *link)
{
    bool is_blocked = link->writing.n;
    lock(link);
    if (!is_blocked && !link->is_broken) {
        link->writing = link->output;
        link->output = BUF_EMPTY;
        if (link->writer_waits) wake(link, &link->owner);
        link->writer_waits = false;
    }
    size_t queued_bytes = link->output.cap;
    bool is_last = link->wants_half_close && !link->output.n && !link->is_broken;
    unlock(link);
    if (!is_blocked) {
        struct iovec part = {link->writing.p, link->writing.n};
        link->unsampled_bytes += part.iov_len;
        is_blocked = part.iov_len && stream_write(link->socket, &part, 1) == WRITE_LATER;
    }
    if (!is_blocked) buf_done(&link->writing);
    size_t held_bytes = is_blocked ? link->writing.cap + queued_bytes + TLS_AHEAD_BYTES : 0;
    /* The owner's claim decides about new output; this one ends a connection that stays stalled. */
    if (held_bytes != link->output_claim.bytes)
        output_claim_set(&link->output_claim, held_bytes, false);
    if (is_blocked || !is_last || link->has_half_closed) return;
    link->has_half_closed = true;
    if (!stream_half_close(link->socket)) on_socket_end(link, NULL);
}

static void on_socket_written(void *ctx)
{
    struct link *link = ctx;
    buf_done(&link->writing);
    write_output(link);
}

/* Input is claimed only while the server does not read. */
static bool is_blocked(void *ctx)
{
    (void)ctx;
    return true;
}

static void attach(struct link *link)
{
    static const struct stream_events events = {on_socket_data, on_socket_end, on_socket_written};
    static const struct input_claim_events claim_events = {on_socket_end, NULL, is_blocked};
    struct loop *loop = link->connection.loop;
    struct stream *socket = NULL;
    link->is_attached = true;
    err_t e = stream_attach(loop, link->detached, &socket);
    if (e) {
        SSL_free(link->session);
        on_socket_end(link, e);
    } else {
        if (!link->is_client) socket->budget = NULL;
        input_claim_init(&link->input_claim, socket->budget, &loop->tasks, &claim_events, link);
        socket = replay_stream_new(socket, buf_slice(&link->first));
        link->socket = link->session ? tls_stream_of(link->session, NULL, socket) : socket;
        output_claim_init(&link->output_claim, link->socket,
                          link->is_client ? MEMORY_OUTPUT : MEMORY_REQUESTS,
                          link->is_client ? on_socket_end : NULL, link);
        link->is_reading = true;
        stream_start(link->socket, &events, link);
    }
    buf_done(&link->first);
}

static void close_socket(struct link *link)
{
    if (link->socket) {
        input_claim_close(&link->input_claim);
        output_claim_close(&link->output_claim);
        stream_close(link->socket);
    }
    link->socket = NULL;
    buf_done(&link->writing);
    lock(link);
    link->connection.is_closed = true;
    link->references--; /* The mail that is being delivered has another. */
    unlock(link);
}

/* The owner has written, read, resumed or closed. */
static void serve_connection(struct mail *mail)
{
    struct link *link = LIST_OWNER(mail, struct link, connection.mail);
    if (!link->is_attached) attach(link);
    lock(link);
    link->connection.is_mailed = false;
    bool must_close = link->owner.is_closed, wants_sample = link->wants_sample;
    bool may_read = !link->reader_waits && !link->has_ended;
    link->wants_sample = false;
    unlock(link);
    if (link->socket) write_output(link);
    if (must_close) {
        close_socket(link);
    } else if (link->socket) {
        if (wants_sample || link->unsampled_bytes >= SAMPLE_EVERY_BYTES) sample_delivery(link);
        if (may_read && !link->is_reading) {
            input_claim_release(&link->input_claim);
            link->is_reading = true;
            stream_pause(link->socket, false);
        }
    }
    release(link);
}

/* --- the owner's loop --- */

static struct link *link_of(struct stream *stream)
{
    assert_on_loop(&stream->loop->tasks);
    return LIST_OWNER(stream, struct link, stream);
}

/* Copies as much as the window takes, and returns the number of parts that are done. `*out_taken`
 * is what it took of the next one. */
static size_t queue_output(struct link *link, const struct iovec *parts, size_t count,
                           size_t *out_taken)
{
    size_t window = link->is_client ? CLIENT_OUTPUT_WINDOW : REPLICA_OUTPUT_WINDOW;
    size_t bytes = 0, done = 0;
    for (size_t i = 0; i < count && bytes < window; i++)
        bytes += parts[i].iov_len;
    lock(link);
    size_t room = link->is_broken ? 0 : window - link->output.n;
    if (bytes > room) bytes = room;
    if (bytes) {
        buf_reserve(&link->output, bytes);
        wake(link, &link->connection);
    }
    for (; done < count && parts[done].iov_len <= bytes; done++) {
        if (parts[done].iov_len) buf_put(&link->output, parts[done].iov_base, parts[done].iov_len);
        bytes -= parts[done].iov_len;
    }
    if (bytes) buf_put(&link->output, parts[done].iov_base, bytes);
    link->writer_waits = done < count;
    unlock(link);
    *out_taken = bytes;
    return done;
}

static struct iovec *first_of_rest(struct link *link)
{
    return (struct iovec *)(void *)link->rest.p + link->rest_first;
}

static void shorten(struct iovec *part, size_t bytes)
{
    *part = (struct iovec){(uint8_t *)part->iov_base + bytes, part->iov_len - bytes};
}

static enum write_result write_link(struct stream *stream, const struct iovec *parts, size_t count)
{
    struct link *link = link_of(stream);
    assert(!link->rest.n && "one write at a time");
    size_t taken, done = queue_output(link, parts, count, &taken);
    if (done == count) return WRITE_DONE;
    buf_put(&link->rest, parts + done, (count - done) * sizeof *parts);
    link->rest_first = 0;
    shorten(first_of_rest(link), taken);
    return WRITE_LATER;
}

static void write_rest(struct link *link)
{
    size_t taken, count = link->rest.n / sizeof(struct iovec) - link->rest_first;
    size_t done = queue_output(link, first_of_rest(link), count, &taken);
    link->rest_first += done;
    if (done < count) {
        shorten(first_of_rest(link), taken);
        return;
    }
    buf_done(&link->rest);
    link->events->written(link->ctx);
}

static void deliver_input(struct link *link)
{
    lock(link);
    struct buf input = link->is_paused ? BUF_EMPTY : take_input(link);
    if (link->reader_waits && !link->is_paused) {
        link->reader_waits = false;
        wake(link, &link->connection);
    }
    link->stream.certificate_name = link->certificate_name;
    unlock(link);
    if (input.n) link->events->data(link->ctx, input.p, input.n);
    buf_done(&input);
}

/* An owner that has paused may wait for a write, so it must hear of an error. */
static void deliver_end(struct link *link)
{
    lock(link);
    bool is_due = link->is_paused ? link->is_broken : link->has_ended && !link->input.n;
    err_t e = is_due ? link->error : NULL;
    if (is_due) link->error = NULL;
    unlock(link);
    link->has_reported_end = is_due;
    if (is_due) link->events->end(link->ctx, e);
}

/* Only this loop sets `owner.is_closed`, so it reads it without the lock. */
static bool is_listening(const struct link *link)
{
    return !link->owner.is_closed && link->events && !link->has_reported_end;
}

/* There is input, room for output, or an end. Each event may close the stream. */
static void serve_owner(struct mail *mail)
{
    struct link *link = LIST_OWNER(mail, struct link, owner.mail);
    lock(link);
    link->owner.is_mailed = false;
    unlock(link);
    if (link->rest.n) write_rest(link);
    if (is_listening(link)) deliver_input(link);
    if (is_listening(link)) deliver_end(link);
    release(link);
}

static void start_link(struct stream *stream, const struct stream_events *events, void *ctx)
{
    struct link *link = link_of(stream);
    link->events = events;
    link->ctx = ctx;
    lock(link);
    if (link->input.n || link->has_ended) wake(link, &link->owner);
    unlock(link);
}

/* The connection loop notices a pause at its next read. */
static void pause_link(struct stream *stream, bool is_paused)
{
    struct link *link = link_of(stream);
    if (link->is_paused == is_paused) return;
    lock(link);
    link->is_paused = is_paused;
    if (!is_paused && (link->input.n || link->has_ended)) wake(link, &link->owner);
    unlock(link);
}

static bool half_close_link(struct stream *stream)
{
    struct link *link = link_of(stream);
    lock(link);
    link->wants_half_close = true;
    wake(link, &link->connection);
    unlock(link);
    return true;
}

static uint64_t count_delivered_bytes(struct stream *stream)
{
    struct link *link = link_of(stream);
    lock(link);
    uint64_t bytes = link->delivered_bytes;
    link->wants_sample = true;
    wake(link, &link->connection);
    unlock(link);
    return bytes;
}

static int64_t measure_cut_off_ms(struct stream *stream)
{
    struct link *link = link_of(stream);
    lock(link);
    int64_t ms = link->cut_off_ms;
    link->wants_sample = true;
    wake(link, &link->connection);
    unlock(link);
    return ms;
}

static bool set_tap(struct stream *stream, struct stream_tap *tap)
{
    if (tap) link_of(stream)->tap = tap;
    return true;
}

static struct addr local_address(struct stream *stream)
{
    return link_of(stream)->local;
}

static void close_link(struct stream *stream)
{
    struct link *link = link_of(stream);
    buf_done(&link->rest);
    lock(link);
    struct buf unread = take_input(link);
    link->owner.is_closed = true;
    wake(link, &link->connection);
    unlock(link);
    buf_done(&unread);
    release(link);
}

bool io_loops_can_take(const struct stream *stream)
{
    return stream->loop->io_loops && stream->ops->detach;
}

static struct link *link_new(struct stream *socket, bool is_tls)
{
    static const struct stream_ops ops = {
        .start = start_link,
        .pause = pause_link,
        .write = write_link,
        .close = close_link,
        .local = local_address,
        .half_close = half_close_link,
        .delivered_bytes = count_delivered_bytes,
        .cut_off_ms = measure_cut_off_ms,
        .set_tap = set_tap,
    };
    struct io_loops *io_loops = socket->loop->io_loops;
    struct link *link = must_zero(sizeof *link);
    link->stream = (struct stream){socket->loop, &ops, socket->budget, .is_tls = is_tls};
    link->local = stream_local(socket);
    link->io_loops = io_loops;
    link->is_client = socket->budget;
    link->owner = (struct side){socket->loop, {.deliver = serve_owner}};
    link->connection = (struct side){io_loops->loops[io_loops->next++ % io_loops->count],
                                     {.deliver = serve_connection}};
    link->references = 1;
    pthread_mutex_init(&link->lock, NULL);
    return link;
}

struct stream *io_loops_take(struct stream *socket, const struct tls *tls, struct slice first)
{
    struct link *link = link_new(socket, tls);
    /* The session is made here, because the owner may free `tls` once it has closed the stream. */
    err_t e = tls ? tls_session_new((struct tls *)tls, &link->session) : NULL;
    if (link->session) SSL_set_accept_state(link->session);
    buf_put_slice(&link->first, first);
    if (e)
        stream_close(socket);
    else
        e = stream_detach(socket, &link->detached);
    if (e) {
        SSL_free(link->session);
        buf_done(&link->first);
        link->connection.is_closed = link->has_ended = link->is_broken = true;
        link->error = e;
        return &link->stream;
    }
    lock(link);
    link->references++;
    wake(link, &link->connection);
    unlock(link);
    return &link->stream;
}
