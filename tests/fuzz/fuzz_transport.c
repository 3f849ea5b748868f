/* What servers send to the client library besides remoting frames: HTTP/2 to a channel, gRPC responses, a page with name servers.
 */
#include "fuzz/fuzz.h"

#include "client/v2/internal.h"
#include "grpc/channel.h"
#include "http/get.h"
#include "kit/sim_loop.h"
#include "net/conn.h"

static void try_http(struct slice bytes)
{
    struct http_url url;
    struct slice body = {NULL, 0};
    err_free(http_url_read(bytes, &url));
    err_free(http_response_read(bytes, bytes.n & 1, &body));
    err_free(addresses_check(body, "name server"));
}

static void try_responses(struct slice bytes)
{
    struct arena arena = ARENA_EMPTY;
    struct buf text = BUF_EMPTY;
    struct v2_query_route_response route = {.status = NULL};
    struct v2_receive_message_response part = {.status = NULL};
    err_t e = pb_decode(&v2_query_route_response_pb, bytes, &arena, &route);
    if (!e) sky_error_free(v2_error_of(route.status));
    if (!e) sky_error_free(v2_route_text(&route, &text));
    err_free(e);
    e = pb_decode(&v2_receive_message_response_pb, bytes, &arena, &part);
    struct sky_message *m = e ? NULL : v2_message_read(part.message, SLICE("T"), "b");
    if (m) message_open(m);
    sky_message_free(m);
    err_free(e);
    buf_done(&text);
    arena_done(&arena);
}

/* --- a server that answers the client's first bytes with the input --- */

struct run {
    struct loop *loop;
    struct slice bytes;
    struct listener *listener;
    struct conn_group group;
    struct conn *conn;
    struct channel *channel;
    int ended;
};

static void on_request(void *ctx, uint8_t *p, size_t n)
{
    struct run *r = ctx;
    (void)p, (void)n;
    if (!r->bytes.n) return;
    /* SETTINGS, and HEADERS with status 200 on stream 1. */
    buf_put_slice(conn_out(r->conn), SLICE("\0\0\0\4\0\0\0\0\0\0\0\1\1\4\0\0\0\1\x88"));
    buf_put_slice(conn_out(r->conn), r->bytes);
    conn_sent(r->conn);
    r->bytes.n = 0;
}

static void on_closed(void *ctx, err_t e)
{
    struct run *r = ctx;
    if (r->conn) conn_close(r->conn);
    r->conn = NULL;
    err_free(e);
}

static void on_accepted(void *ctx, struct stream *s, const struct addr *remote)
{
    static const struct conn_events events = {.size = conn_unframed, .unit = on_request, .end = on_closed};
    struct run *r = ctx;
    (void)remote;
    r->conn = conn_new(&r->group, s, &events, &(struct conn_limits){1 << 20, 30000}, r);
}

static void on_message(void *ctx, struct slice bytes)
{
    (void)ctx;
    FUZZ_EXPECT(bytes.n <= 1000);
    try_responses(bytes);
}

static void on_end(void *ctx, enum grpc_status status, const char *text)
{
    FUZZ_EXPECT(status <= GRPC_UNAUTHENTICATED && text);
    ((struct run *)ctx)->ended++;
}

static void start(void *ctx)
{
    static const struct channel_events events = {on_message, on_end};
    struct run *r = ctx;
    conn_group_init(&r->group, r->loop);
    FUZZ_EXPECT(!loop_listen(r->loop, &(struct addr){.port = 1}, &(struct listener_events){on_accepted, r}, &r->listener));
    r->channel = channel_new(r->loop, &(struct channel_options){SLICE("10.0.0.1:1"), NULL, 1000, 1000, false});
    for (int last = 0; last < 2; last++)
        channel_send(channel_begin(r->channel, "/S/M", NULL, 1000, &events, r), SLICE("?"), last);
}

static void stop(void *ctx)
{
    struct run *r = ctx;
    channel_close(r->channel);
    on_closed(r, NULL);
    conn_group_done(&r->group);
    listener_close(r->listener);
}

static void try_channel(struct slice bytes)
{
    struct sim_options options = sim_options_default(bytes.n);
    struct sim *sim = sim_new(&options);
    struct run r = {.loop = sim_loop_new(sim_process_new(sim, "10.0.0.1")), .bytes = bytes};
    sim_call(r.loop, start, &r);
    sim_run_for(sim, 7000);
    FUZZ_EXPECT(r.ended == 2);
    sim_call(r.loop, stop, &r);
    sim_free(sim);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    log_set_level(LOG_SILENT);
    try_http(slice_of(p, n));
    try_responses(slice_of(p, n));
    try_channel(slice_of(p, n));
    return 0;
}
