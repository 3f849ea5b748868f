#include "kit/http_client.h"

#include "kit/test.h"

#include <stdlib.h>

struct order {
    struct http_client *client;
    const char *text; /* The host, or what to send. */
    uint16_t port;
};

static void on_data(void *ctx, uint8_t *p, size_t n)
{
    struct http_client *client = ctx;
    buf_put(&client->received, p, n);
}

static void on_end(void *ctx, err_t e)
{
    struct http_client *client = ctx;
    client->has_ended = true;
    err_free(e);
}

static void on_connected(void *ctx, err_t e, struct stream *stream)
{
    static const struct stream_events events = {.data = on_data, .end = on_end};
    struct http_client *client = ctx;
    EXPECT_OK(e);
    client->stream = stream;
    stream_start(stream, &events, client);
}

static void start_connecting(void *ctx)
{
    const struct order *order = ctx;
    struct connect *connect;
    EXPECT_OK(loop_connect(order->client->loop, slice_text(order->text), order->port, 1000,
                           on_connected, order->client, &connect));
}

void http_client_open(struct http_client *client, struct sim *sim, struct loop *loop,
                      const char *host, uint16_t port)
{
    *client = (struct http_client){.sim = sim, .loop = loop};
    sim_call(loop, start_connecting, &(struct order){client, host, port});
    sim_run_for(sim, HTTP_CLIENT_STEP_MS);
    EXPECT(client->stream);
}

static void close_stream(void *stream)
{
    stream_close(stream);
}

void http_client_close(struct http_client *client)
{
    sim_call(client->loop, close_stream, client->stream);
    buf_done(&client->received);
    sim_run_for(client->sim, HTTP_CLIENT_STEP_MS);
}

static void write_text(void *ctx)
{
    const struct order *order = ctx;
    struct iovec part = {(void *)order->text, strlen(order->text)};
    EXPECT_EQ(stream_write(order->client->stream, &part, 1), WRITE_DONE);
}

void http_client_send(struct http_client *client, const char *text)
{
    client->received.n = 0;
    sim_call(client->loop, write_text, &(struct order){client, text});
    sim_run_for(client->sim, HTTP_CLIENT_STEP_MS);
}

int http_client_status(const struct http_client *client)
{
    const char *line = http_client_find(client, "HTTP/1.1 ");
    return line ? (int)strtol(line + strlen("HTTP/1.1 "), NULL, 10) : 0;
}

const char *http_client_find(const struct http_client *client, const char *text)
{
    const struct buf *received = &client->received;
    return received->n ? memmem(received->p, received->n, text, strlen(text)) : NULL;
}
