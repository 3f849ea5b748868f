/* Output that lies in a file, on the libuv loop over loopback. The memory that stands for the
 * file's mapping has its bytes in lower case and the file in upper case, so the reader sees which
 * way each byte came. */
#include "net/conn.h"
#include "net/tls.h"

#include "kit/test.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum { FILE_BYTES = 1 << 20, PART_BYTES = 40001, CONNECT_MS = 10000 };

struct transfer {
    struct loop *loop;
    struct conn_group group;
    struct conn *sender, *receiver;
    struct file_mapping mapping;
    size_t parts;
    size_t released;
    struct buf expected, received;
};

static void release_part(void *owner)
{
    ((struct transfer *)owner)->released++;
}

/* Every third part has no header, and the output ends with bytes that are not in the file. */
static void send_parts(void *ctx, uint8_t *p, size_t n)
{
    struct transfer *t = ctx;
    (void)p;
    (void)n;
    for (size_t i = 0; i < t->parts; i++) {
        struct slice header = i % 3 == 2 ? SLICE("") : SLICE("<1234>");
        size_t offset = i * 7919 % (FILE_BYTES - PART_BYTES);
        struct slice bytes = slice_of(t->mapping.base + offset, PART_BYTES);
        buf_put_slice(conn_out(t->sender), header);
        conn_out_pinned(t->sender, &(struct pinned){bytes, release_part, t, &t->mapping});
        buf_put_slice(&t->expected, header);
        buf_put_slice(&t->expected, bytes);
    }
    buf_put_slice(conn_out(t->sender), SLICE("."));
    buf_put_slice(&t->expected, SLICE("."));
    conn_sent(t->sender);
}

static void receive(void *ctx, uint8_t *p, size_t n)
{
    struct transfer *t = ctx;
    buf_put(&t->received, p, n);
    if (t->received.n >= t->expected.n) real_loop_stop(t->loop);
}

static void fail_on_end(void *ctx, err_t e)
{
    (void)ctx;
    fail_msg("the connection ended: %s", e ? err_text(e) : "closed");
}

static const struct conn_limits limits = {(size_t)1 << 30, 30000};

static void on_accepted(void *ctx, struct stream *stream, const struct addr *remote)
{
    static const struct conn_events events = {conn_unframed, send_parts, fail_on_end};
    struct transfer *t = ctx;
    (void)remote;
    stream = tls_stream_accept(NULL, TLS_DISABLED, stream);
    t->sender = conn_new(&t->group, stream, &events, &limits, t);
}

static void on_connected(void *ctx, err_t e, struct stream *stream)
{
    static const struct conn_events events = {conn_unframed, receive, fail_on_end};
    struct transfer *t = ctx;
    EXPECT_OK(e);
    t->receiver = conn_new(&t->group, stream, &events, &limits, t);
    buf_put_u8(conn_out(t->receiver), '?');
    conn_sent(t->receiver);
}

static void run_transfer(struct transfer *t)
{
    struct listener *listener;
    struct connect *connect;
    EXPECT_OK(real_loop_new(&t->loop));
    conn_group_init(&t->group, t->loop);
    EXPECT_OK(loop_listen(t->loop, &(struct addr){.ip = {127, 0, 0, 1}},
                          &(struct listener_events){on_accepted, t}, &listener));
    EXPECT_OK(loop_connect(t->loop, SLICE("127.0.0.1"), listener_addr(listener).port, CONNECT_MS,
                           on_connected, t, &connect));
    real_loop_run(t->loop);
    conn_close(t->sender);
    conn_close(t->receiver);
    listener_close(listener);
    conn_group_done(&t->group);
    real_loop_free(t->loop);
}

/* Checks that everything arrives in order, and returns how many bytes came from the file. */
static size_t count_bytes_from_file(size_t parts, bool is_readable)
{
    uint8_t *memory = must_alloc(FILE_BYTES);
    FILE *file = tmpfile();
    EXPECT(file);
    for (size_t i = 0; i < FILE_BYTES; i++) {
        memory[i] = (uint8_t)('a' + (i + i / 251) % 26);
        fputc(toupper(memory[i]), file);
    }
    EXPECT_EQ(fflush(file), 0);
    struct transfer t = {.mapping = {memory, is_readable ? fileno(file) : -1}, .parts = parts};
    run_transfer(&t);
    size_t from_file = 0;
    for (size_t i = 0; i < t.received.n; i++) {
        from_file += isupper(t.received.p[i]) != 0;
        t.received.p[i] = (uint8_t)tolower(t.received.p[i]);
    }
    EXPECT(slice_eq(buf_slice(&t.received), buf_slice(&t.expected)));
    EXPECT_EQ(t.released, parts);
    buf_done(&t.received);
    buf_done(&t.expected);
    fclose(file);
    free(memory);
    return from_file;
}

TEST(send_file, parts_in_a_file_are_sent_from_it)
{
    EXPECT(count_bytes_from_file(3, true) > 0);
}

TEST(send_file, what_a_full_socket_does_not_take_follows_from_memory)
{
    enum { PARTS = 600 };
    size_t from_file = count_bytes_from_file(PARTS, true);
    EXPECT(from_file > 0 && from_file < (size_t)PARTS * PART_BYTES);
}

TEST(send_file, a_file_that_cannot_be_sent_is_sent_from_memory)
{
    EXPECT_EQ(count_bytes_from_file(3, false), 0);
}
