/* The origin that a service sees, by each way that a request can take. */
#include "kit/sim_loop.h"
#include "kit/test.h"
#include "net/sniff.h"
#include "net/tls.h"
#include "rpc/relay.h"
#include "rpc/rpc.h"

struct scene {
    struct sim *sim;
    struct loop *server, *client;
    struct tls *server_tls, *client_tls;
    struct rpc_listener *direct, *local;
    struct listener *front; /* Port 2: a sniffer, and then a relay to `local`. */
    struct sniffer sniffer;
    struct rpc_relay *relay;
    struct rpc_conn *conn; /* Of the last request. */
};

static void handle(void *ctx, struct call *call)
{
    struct scene *s = ctx;
    if (s->conn) rpc_conn_unref(s->conn);
    s->conn = rpc_conn_ref(call->conn);
    call_reply_ok(call);
}

static void choose(void *ctx, const struct frame *f, struct slice body, struct relay_choice *out)
{
    (void)ctx, (void)f, (void)body;
    out->count = 1;
}

static struct local_port *place(void *ctx, size_t server, struct slice *out_address)
{
    (void)server, (void)out_address;
    return rpc_listener_port(((struct scene *)ctx)->local);
}

static void on_found(void *ctx, const struct sniffed *what)
{
    rpc_relay_take(((struct scene *)ctx)->relay, what->stream, &what->remote);
}

static void on_refused(void *ctx, const struct addr *remote, err_t e)
{
    (void)ctx, (void)remote;
    EXPECT_OK(e);
}

static void on_accepted(void *ctx, struct stream *stream, const struct addr *remote)
{
    sniffer_take(&((struct scene *)ctx)->sniffer, stream, remote);
}

/* Both sides present and trust one certificate, whose common name is "ann". */
static void open_tls(struct scene *s)
{
    struct buf both = BUF_EMPTY;
    EXPECT_OK(tls_make_certificate("ann", &both, &both));
    struct slice pem = buf_slice(&both);
    s->server_tls = tls_new_later(pem, pem);
    tls_server_configure(s->server_tls,
                         &(struct tls_server_policy){NULL, TLS_CLIENT_AUTH_OPTIONAL, true, pem});
    EXPECT_OK(tls_client_new(pem, &s->client_tls));
    tls_client_configure(s->client_tls, &(struct tls_client_policy){.any_name = true});
    EXPECT_OK(tls_client_identify(s->client_tls, pem, pem, NULL));
    buf_done(&both);
}

static void scene_start(struct scene *s)
{
    struct sim_options sim_options = sim_options_default(1);
    *s = (struct scene){.sim = sim_new(&sim_options)};
    s->server = sim_loop_new(sim_process_new(s->sim, "10.0.0.1"));
    s->client = sim_loop_new(sim_process_new(s->sim, "10.0.0.2"));
    open_tls(s);
    struct rpc_service service = {.handle = handle, .ctx = s};
    struct rpc_options options = rpc_options_default();
    options.server_tls = s->server_tls;
    options.tls_mode = TLS_PERMISSIVE;
    EXPECT_OK(rpc_listen(s->server, &(struct addr){.port = 1}, 0, &service, &options, &s->direct));
    s->local = rpc_listen_local(s->server, 0, &service, NULL);
    struct rpc_relay_options relay = {.choose = choose, .place = place, .ctx = s};
    s->relay = rpc_relay_new(s->server, &relay);
    sniffer_init(&s->sniffer, s->server, s->server_tls, TLS_PERMISSIVE, on_found, on_refused, s);
    EXPECT_OK(loop_listen(s->server, &(struct addr){.port = 2},
                          &(struct listener_events){on_accepted, s}, &s->front));
}

static void scene_stop(struct scene *s)
{
    rpc_conn_unref(s->conn);
    listener_close(s->front);
    sniffer_done(&s->sniffer);
    rpc_relay_free(s->relay);
    rpc_listener_close(s->local);
    rpc_listener_close(s->direct);
    sim_run_for(s->sim, 1000);
    sim_free(s->sim);
    tls_free(s->server_tls);
    tls_free(s->client_tls);
}

/* Makes one request and frees the peer, so that the origin is read from a closed connection. */
static void call_once(struct scene *s, struct rpc_peer *peer)
{
    uint64_t id_before = s->conn ? rpc_conn_id(s->conn) : 0;
    rpc_peer_request(peer, &(struct rpc_request){.code = 1, .timeout_ms = 1000});
    sim_run_for(s->sim, 1000);
    rpc_peer_free(peer);
    sim_run_for(s->sim, 1000);
    EXPECT(s->conn && rpc_conn_origin(s->conn).connection_id > id_before);
}

static void expect_origin(const struct scene *s, const char *ip, const char *name, bool is_own)
{
    char text[ADDR_TEXT_MAX];
    struct origin origin = rpc_conn_origin(s->conn);
    EXPECT_TEXT(slice_text(addr_format_ip(&origin.source, text)), ip);
    EXPECT_TEXT(slice_text(origin.certificate_name ? origin.certificate_name : "-"), name);
    EXPECT_EQ(origin.is_own_process, is_own);
}

TEST(origin, a_client_keeps_its_address_and_name_directly_and_through_a_relay)
{
    struct scene s;
    scene_start(&s);
    for (int way = 0; way < 4; way++) {
        struct rpc_options options = rpc_options_default();
        options.tls = way % 2 ? s.client_tls : NULL;
        struct slice address = way < 2 ? SLICE("10.0.0.1:1") : SLICE("10.0.0.1:2");
        call_once(&s, rpc_peer_new(s.client, address, NULL, &options));
        expect_origin(&s, "10.0.0.2", options.tls ? "ann" : "-", false);
    }
    scene_stop(&s);
}

TEST(origin, the_process_calls_as_itself_until_it_names_a_client)
{
    struct scene s;
    scene_start(&s);
    call_once(&s, rpc_peer_new_local(s.server, rpc_listener_port(s.local), NULL, NULL));
    expect_origin(&s, "127.0.0.1", "-", true);
    rpc_conn_set_origin(s.conn, &(struct addr){.ip = {192, 0, 2, 7}}, "bob");
    expect_origin(&s, "192.0.2.7", "bob", false);
    rpc_conn_set_origin(s.conn, &(struct addr){.ip = {192, 0, 2, 8}}, NULL);
    expect_origin(&s, "192.0.2.8", "-", false);
    scene_stop(&s);
}
