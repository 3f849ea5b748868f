/* A service that takes every method and bodies, on the simulated network. */
#include "kit/http_client.h"
#include "kit/test.h"

#include "http/http.h"

#include <stdlib.h>

enum { PORT = 8082, SMALL_BYTES = 16, LARGE_BYTES = 1 << 20, PIECE_BYTES = 8192 };

#define POST(path) "POST " path " HTTP/1.1\r\nHost: x\r\n"
#define CHUNKED "Transfer-Encoding: chunked\r\n\r\n"
#define NEXT "GET /next HTTP/1.1\r\nHost: x\r\n\r\n"

struct site {
    struct sim *sim;
    struct loop *loop, *visitors;
    struct http_server *server;
    struct http_call *call; /* The last one. */
    int request_count, body_count;
    struct http_client client;
};

static void echo_body(void *ctx, int status, const char *why, struct slice body)
{
    struct site *site = ctx;
    site->body_count++;
    http_reply(site->call, status ? status : 200, "text/plain", status ? slice_text(why) : body);
}

static void read_small_body(void *ctx)
{
    struct site *site = ctx;
    http_read_body(site->call, SMALL_BYTES, echo_body, site);
}

static void serve(void *ctx, struct http_call *call, const struct http_request *request)
{
    struct site *site = ctx;
    site->call = call;
    site->request_count++;
    if (slice_eq(request->path, SLICE("/small"))) {
        read_small_body(site);
    } else if (slice_eq(request->path, SLICE("/large"))) {
        http_read_body(call, LARGE_BYTES, echo_body, site);
    } else if (!slice_eq(request->path, SLICE("/later"))) {
        http_add_header(call, "Method", request->method);
        http_add_header(call, "Query", request->query);
        http_add_header(call, "Color", http_field(request, "color"));
        http_add_header(call, "Lines", SLICE("a\r\nb"));
        http_reply(call, 200, "text/plain", request->path);
    }
}

static void refuse(void *ctx, struct http_call *call, int status, const char *why)
{
    (void)ctx;
    http_reply_text(call, status, why);
}

static void start_listening(void *ctx)
{
    struct site *site = ctx;
    struct http_service service = {.serve = serve, .refuse = refuse, .ctx = site};
    struct addr at = {.ip = {10, 0, 0, 1}, .port = PORT};
    EXPECT_OK(http_listen(site->loop, &at, &service, &site->server));
}

static void stop_listening(void *ctx)
{
    struct site *site = ctx;
    http_close(site->server);
    site->server = NULL;
}

static void connect_client(struct site *site, struct http_client *client)
{
    http_client_open(client, site->sim, site->visitors, "10.0.0.1", PORT);
}

static struct site *site_new(void)
{
    struct sim_options options = sim_options_default(1);
    options.window_min_bytes = options.window_max_bytes = LARGE_BYTES;
    struct site *site = must_zero(sizeof *site);
    site->sim = sim_new(&options);
    site->loop = sim_loop_new(sim_process_new(site->sim, "10.0.0.1"));
    site->visitors = sim_loop_new(sim_process_new(site->sim, "10.0.0.2"));
    sim_call(site->loop, start_listening, site);
    connect_client(site, &site->client);
    return site;
}

static void site_free(struct site *site)
{
    http_client_close(&site->client);
    sim_call(site->loop, stop_listening, site);
    sim_free(site->sim);
    free(site);
}

/* Sends the text on a new connection, and returns the status. */
static int ask(struct site *site, const char *text)
{
    http_client_close(&site->client);
    connect_client(site, &site->client);
    http_client_send(&site->client, text);
    return http_client_status(&site->client);
}

static void expect_refusal(struct site *site, const char *text, int status)
{
    int got = ask(site, text);
    if (got != status || !site->client.has_ended) fail_msg("%d for %s", got, text);
}

static char *repeat_letter(size_t count)
{
    return memset(must_zero(count + 1), 'a', count);
}

TEST(serve, passes_on_the_method_the_query_and_the_fields)
{
    struct site *site = site_new();
    EXPECT_EQ(ask(site, "PATCH /a%2Fb?c=%20?&d HTTP/1.1\r\nCOLOR: \t dark red \r\n\r\n"), 200);
    EXPECT(http_client_find(&site->client, "\r\nMethod: PATCH\r\nQuery: c=%20?&d\r\n"
                                           "Color: dark red\r\nLines: a  b\r\n\r\n/a%2Fb"));
    EXPECT_EQ(ask(site, "GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"), 200);
    EXPECT(http_client_find(&site->client, "Connection: keep-alive") && !site->client.has_ended);
    site_free(site);
}

static const char three_requests[] = POST("/small") "Content-Length: 3\r\n\r\none" POST("/small")
    CHUNKED "1;a=b\r\nt\r\n00F\r\nwo-of-the-three\r\n0\r\nSum: 1\r\n\r\n" NEXT;

TEST(serve, reads_pipelined_bodies_of_both_kinds)
{
    struct site *site = site_new();
    EXPECT_EQ(ask(site, three_requests), 200);
    EXPECT(http_client_find(&site->client, "\r\n\r\noneHTTP/1.1 200 "));
    EXPECT(http_client_find(&site->client, "\r\n\r\ntwo-of-the-threeHTTP/1.1 200 "));
    EXPECT(http_client_find(&site->client, "\r\n\r\n/next") && !site->client.has_ended);
    site_free(site);
}

TEST(serve, requests_may_be_split_at_any_byte)
{
    struct site *site = site_new();
    for (size_t at = 1; at < sizeof three_requests - 1; at++) {
        char *first = must_dup(slice_of(three_requests, at));
        site->request_count = site->body_count = 0;
        http_client_send(&site->client, first);
        http_client_send(&site->client, three_requests + at);
        EXPECT(site->request_count == 3 && site->body_count == 2);
        EXPECT(http_client_find(&site->client, "/next") && !site->client.has_ended);
        free(first);
    }
    site_free(site);
}

TEST(serve, asks_for_a_body_only_when_the_service_does)
{
    struct site *site = site_new();
    EXPECT_EQ(ask(site, POST("/later") "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n"), 0);
    sim_call(site->loop, read_small_body, site);
    sim_run_for(site->sim, HTTP_CLIENT_STEP_MS);
    EXPECT_TEXT(buf_slice(&site->client.received), "HTTP/1.1 100 Continue\r\n\r\n");
    http_client_send(&site->client, "ok");
    EXPECT(http_client_find(&site->client, "\r\n\r\nok"));
    expect_refusal(site, POST("/small") "Expect: 100-continue\r\nContent-Length: 17\r\n\r\n", 413);
    site_free(site);
}

TEST(serve, an_unread_body_is_never_taken_for_a_request)
{
    struct site *site = site_new();
    expect_refusal(site, POST("/") "Content-Length: 31\r\n\r\n" NEXT, 200);
    expect_refusal(site, POST("/") CHUNKED NEXT, 200);
    expect_refusal(site, POST("/small") "Content-Length: 31\r\n\r\n" NEXT, 413);
    expect_refusal(site, POST("/small") CHUNKED "1\r\nab" NEXT, 400);
    EXPECT_EQ(site->request_count, 4);
    site_free(site);
}

TEST(serve, refuses_heads_that_a_proxy_could_read_differently)
{
    struct site *site = site_new();
    expect_refusal(site, POST("/") "Content-Length: 5\r\n" CHUNKED NEXT, 400);
    expect_refusal(site, POST("/") "Content-Length: 0\r\nContent-Length: 5\r\n\r\n" NEXT, 400);
    expect_refusal(site, POST("/") "Transfer-Encoding: gzip\r\n" CHUNKED NEXT, 400);
    expect_refusal(site, POST("/") "Transfer-Encoding: gzip, chunked\r\n\r\n" NEXT, 501);
    expect_refusal(site, POST("/") "Transfer-Encoding : chunked\r\n\r\n" NEXT, 400);
    expect_refusal(site, POST("/") "Content-Length: +5\r\n\r\n" NEXT, 400);
    expect_refusal(site, POST("/") "Content-Length:\r\n\r\n" NEXT, 400);
    expect_refusal(site, POST("/") "A: b\nContent-Length: 5\r\n\r\n" NEXT, 400);
    expect_refusal(site, POST("/") "A: b\r\n Content-Length: 5\r\n\r\n" NEXT, 400);
    expect_refusal(site, "POST / HTTP/1.0\r\n" CHUNKED NEXT, 400);
    EXPECT_EQ(site->request_count, 0);
    site_free(site);
}

TEST(serve, refuses_malformed_and_oversized_bodies)
{
    struct site *site = site_new();
    expect_refusal(site, POST("/small") CHUNKED "0x1\r\na\r\n0\r\n\r\n", 400);
    expect_refusal(site, POST("/small") CHUNKED "1\na\r\n0\r\n\r\n", 400);
    expect_refusal(site, POST("/small") CHUNKED "1;a\nb\r\na\r\n0\r\n\r\n", 400);
    expect_refusal(site, POST("/small") CHUNKED "\r\n", 400);
    expect_refusal(site, POST("/small") CHUNKED "8\r\n12345678\r\n9\r\n", 413);
    expect_refusal(site, POST("/small") CHUNKED "10000000000000001\r\na\r\n0\r\n\r\n", 413);
    expect_refusal(site, POST("/small") "Content-Length: 18446744073709551617\r\n\r\na", 413);

    char *padding = repeat_letter(LARGE_BYTES / 2);
    EXPECT_EQ(ask(site, POST("/small") CHUNKED "1;"), 0);
    http_client_send(&site->client, padding);
    EXPECT_EQ(http_client_status(&site->client), 413);
    expect_refusal(site, padding, 431);
    free(padding);
    site_free(site);
}

/* Sends the text every step until there is an answer. Returns the time that this took. */
static int64_t trickle(struct site *site, const char *text)
{
    int64_t begun_ms = sim_now_ms(site->sim);
    while (!http_client_status(&site->client))
        http_client_send(&site->client, text);
    return sim_now_ms(site->sim) - begun_ms;
}

TEST(serve, refuses_slow_heads_and_bodies)
{
    const char *starts[] = {POST("/") "A: ", POST("/large") "Content-Length: 1000\r\n\r\n",
                            POST("/large") CHUNKED "1;"};
    struct site *site = site_new();
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        ask(site, starts[i]);
        assert_in_range(trickle(site, "a"), HTTP_SERVE_WAIT_MS - 500, HTTP_SERVE_WAIT_MS + 500);
        EXPECT_EQ(http_client_status(&site->client), 408);
        ask(site, starts[i]);
        sim_run_for(site->sim, HTTP_SERVE_WAIT_MS);
        EXPECT(http_client_status(&site->client) == 408 && site->client.has_ended);
    }
    site_free(site);
}

TEST(serve, a_steady_body_may_take_long)
{
    struct site *site = site_new();
    char *piece = repeat_letter(PIECE_BYTES);
    ask(site, POST("/large") "Content-Length: 819200\r\n\r\n");
    EXPECT_EQ(trickle(site, piece), 100 * HTTP_CLIENT_STEP_MS);
    EXPECT_EQ(http_client_status(&site->client), 200);
    free(piece);
    site_free(site);
}

TEST(serve, an_unfinished_body_ends_once_with_its_client_or_the_server)
{
    struct site *site = site_new();
    ask(site, POST("/small") "Content-Length: 2\r\n\r\na");
    ask(site, POST("/small") "Content-Length: 2\r\n\r\na");
    EXPECT_EQ(site->body_count, 1);
    sim_call(site->loop, stop_listening, site);
    EXPECT_EQ(site->body_count, 2);
    site_free(site);
}

TEST(serve, silent_connections_yield_to_new_ones)
{
    struct site *site = site_new();
    struct http_client *others = must_zero(HTTP_SERVE_CONNS_MAX * sizeof *others);
    ask(site, POST("/later") "\r\n");
    for (size_t i = 0; i < HTTP_SERVE_CONNS_MAX; i++) {
        connect_client(site, &others[i]);
    }
    EXPECT(!site->client.has_ended && others[0].has_ended && !others[1].has_ended);
    http_client_send(&others[HTTP_SERVE_CONNS_MAX - 1], NEXT);
    EXPECT_EQ(http_client_status(&others[HTTP_SERVE_CONNS_MAX - 1]), 200);
    for (size_t i = 0; i < HTTP_SERVE_CONNS_MAX; i++) {
        http_client_close(&others[i]);
    }
    free(others);
    site_free(site);
}
