/* One connection in front of two servers of the process, on the simulated network. */
#include "kit/caller.h"
#include "kit/test.h"

#include "codec/remoting/requests.h"
#include "net/loop.h"
#include "rpc/relay.h"
#include "rpc/relay_flags.h"

#include <stdio.h>
#include <stdlib.h>

enum { SERVERS = 2, PORT = 9876, FIRST = 7, SECOND = 107, BIG = 8, HOLD = 9, ASK = 10, EVERYBODY = 18, NOBODY = 12, AWAY = 13, MERGED = 17, BIG_BYTES = 100000 };
enum { SESSION = 15, INTRODUCTION = 16, FAR_PORT = 7000, QUERY = REQUEST_QUERY_CONSUMER_OFFSET };
enum { MEMBERS = REQUEST_GET_CONSUMER_LIST_BY_GROUP };

struct server {
    struct loop *loop;
    struct rpc_listener *listener;
    int calls, gone, reconnects;
    int32_t first_code;
    struct rpc_conn *conn;       /* of the last call; not referenced */
    struct buf kept;             /* struct call *, of HOLD */
    int answers;                 /* to questions of ours */
    char remote[ADDR_TEXT_MAX];
};

struct scene {
    struct sim *sim;
    struct loop *edge, *client;
    struct server servers[SERVERS];
    struct rpc_relay *relay;
    struct listener *listener;
    bool has_moved;              /* Server 0 is at the place of server 1. */
};

static void handle(void *ctx, struct call *call)
{
    static uint8_t big[BIG_BYTES];
    struct server *s = ctx;
    if (!s->calls++) s->first_code = call->code;
    s->conn = call->conn;
    addr_format_ip(rpc_conn_remote(call->conn), s->remote);
    s->reconnects += call->frame->flag & FRAME_FLAG_RECONNECTS && slice_eq(call->body, SLICE("me"));
    if (call->code == HOLD || call->code == MEMBERS || call->code == QUERY || call->code == REQUEST_PULL_MESSAGE) buf_put(&s->kept, &call, sizeof call);
    else call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, call->code == BIG ? slice_of(big, sizeof big) : call->body);
}

static void closed(void *ctx, struct rpc_conn *conn)
{
    (void)conn;
    ((struct server *)ctx)->gone++;
}

static void accepted(void *ctx, struct stream *stream, const struct addr *remote) { rpc_relay_take(((struct scene *)ctx)->relay, stream, remote); }

static void choose(void *ctx, const struct frame *f, struct slice body, struct relay_choice *out)
{
    (void)ctx, (void)body;
    out->servers[0] = f->code > 100;
    out->count = 1;
    if (f->code == EVERYBODY) {
        out->servers[1] = 1;
        out->count = 2;
    } else if (f->code == NOBODY) {
        out->count = 0;
        out->code = RESPONSE_SYSTEM_ERROR;
        snprintf(out->remark, sizeof out->remark, "for nobody");
    } else if (f->code == AWAY || ((f->code == QUERY || f->code == MEMBERS) && f->count)) {
        out->servers[0] = 2;
    }
    if (f->code == MERGED) *out = (struct relay_choice){.servers = {0, 1}, .count = 2, .merges = true};
    if (f->code == SESSION) out->session = RELAY_SESSION_REPLACE;
}

static struct local_port *place(void *ctx, size_t server, struct slice *out_address)
{
    struct scene *s = ctx;
    *out_address = SLICE("10.0.0.9:1");   /* there is nobody */
    if (s->has_moved && !server) server = 1;
    return server < SERVERS ? rpc_listener_port(s->servers[server].listener) : NULL;
}

static enum relay_merge merge(int32_t code, const struct frame *reply, struct buf *body)
{
    (void)code;
    buf_put_slice(body, reply->body);
    buf_put_u8(body, '!');
    return RELAY_MERGE_ADDED;
}

static void listen_server(void *ctx)
{
    struct server *s = ctx;
    s->listener = rpc_listen_local(s->loop, 0, &(struct rpc_service){handle, closed, s}, NULL);
}

static void close_server(void *ctx) { rpc_listener_close(((struct server *)ctx)->listener); }

static void listen_edge(void *ctx)
{
    struct scene *s = ctx;
    struct rpc_relay_options o = {.choose = choose, .place = place, .merge = merge, .ctx = s, .idle_close_ms = 120000};
    s->relay = rpc_relay_new(s->edge, &o);
    EXPECT_OK(loop_listen(s->edge, &(struct addr){.port = PORT}, &(struct listener_events){accepted, s}, &s->listener));
}

static void close_edge(void *ctx)
{
    struct scene *s = ctx;
    listener_close(s->listener);
    rpc_relay_free(s->relay);
}

static struct scene *start(uint64_t seed)
{
    struct scene *s = must_zero(sizeof *s);
    struct sim_options options = sim_options_default(seed);
    s->sim = sim_new(&options);
    struct sim_process *p = sim_process_new(s->sim, "10.0.0.1");
    for (int i = 0; i < SERVERS; i++) {
        s->servers[i].loop = sim_loop_new(p);
        sim_call(s->servers[i].loop, listen_server, &s->servers[i]);
    }
    s->edge = sim_loop_new(p);
    s->client = sim_loop_new(sim_process_new(s->sim, "10.0.0.2"));
    sim_call(s->edge, listen_edge, s);
    return s;
}

static void stop(struct scene *s)
{
    sim_call(s->edge, close_edge, s);
    sim_run_for(s->sim, 1000);
    for (int i = 0; i < SERVERS; i++) {
        sim_call(s->servers[i].loop, close_server, &s->servers[i]);
        buf_done(&s->servers[i].kept);
    }
    sim_run_for(s->sim, 1000);
    sim_free(s->sim);
    free(s);
}

TEST(relay, each_request_goes_to_the_server_of_its_code_and_both_answer_by_one_connection)
{
    struct scene *s = start(1);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    for (int i = 0; i < 20; i++) {
        char text[20];
        snprintf(text, sizeof text, "body %d", i);
        caller_use(c, i % 3 ? FRAME_JSON : FRAME_BINARY);
        struct answer *a = caller_call(c, i % 2 ? FIRST : SECOND, NULL, NULL, slice_text(text));
        EXPECT_TEXT(a->frame.body, text);
        answer_free(a);
    }
    EXPECT_EQ(s->servers[0].calls, 10);
    EXPECT_EQ(s->servers[1].calls, 10);
    EXPECT_TEXT(slice_text(s->servers[0].remote), "10.0.0.2");   /* the client's, not ours */
    caller_close(c);
    sim_run_for(s->sim, 1000);
    EXPECT_EQ(s->servers[0].gone, 1);
    EXPECT_EQ(s->servers[1].gone, 1);
    stop(s);
}

static void note_answer(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct server *s = ctx;
    EXPECT_OK(e);
    EXPECT_TEXT(reply->frame->body, "mine");
    s->answers++;
}

static void ask_client(void *ctx)
{
    struct server *s = ctx;
    struct rpc_request r = {.code = ASK, .body = SLICE("?"), .timeout_ms = 3000, .done = note_answer, .ctx = s};
    rpc_conn_request(s->conn, &r);
}

TEST(relay, what_a_server_asks_is_answered_to_it)
{
    struct scene *s = start(2);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    answer_free(caller_call(c, FIRST, NULL, NULL, SLICE("x")));
    sim_call(s->servers[0].loop, ask_client, &s->servers[0]);
    struct answer *asked = caller_asked(c, ASK, 5000);
    answer_free(caller_call(c, SECOND, NULL, NULL, SLICE("x")));   /* the other one's reply comes in between */
    caller_answer(c, asked, RESPONSE_SUCCESS, (struct slice){NULL, 0}, SLICE("mine"));
    sim_run_for(s->sim, 1000);
    EXPECT_EQ(s->servers[0].answers, 1);
    answer_free(asked);
    caller_close(c);
    stop(s);
}

TEST(relay, two_servers_that_ask_at_once_each_get_an_answer)
{
    struct scene *s = start(2);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    struct answer *asked[SERVERS];
    answer_free(caller_call(c, FIRST, NULL, NULL, SLICE("x")));
    answer_free(caller_call(c, SECOND, NULL, NULL, SLICE("x")));
    for (int i = 0; i < SERVERS; i++) {
        sim_call(s->servers[i].loop, ask_client, &s->servers[i]);
        asked[i] = caller_asked(c, ASK, 1000);
    }
    for (int i = 0; i < SERVERS; i++) {
        caller_answer(c, asked[i], RESPONSE_SUCCESS, (struct slice){NULL, 0}, SLICE("mine"));
        answer_free(asked[i]);
    }
    sim_run_for(s->sim, 1000);
    for (int i = 0; i < SERVERS; i++) EXPECT_EQ(s->servers[i].answers, 1);
    caller_close(c);
    stop(s);
}

TEST(relay, a_request_may_be_for_all_for_nobody_or_for_one_who_is_away)
{
    struct scene *s = start(5);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    struct answer *a = caller_call(c, EVERYBODY, NULL, NULL, SLICE("all"));
    EXPECT_TEXT(a->frame.body, "all");
    answer_free(a);
    sim_run_for(s->sim, 1000);
    EXPECT_EQ(s->servers[0].calls, 1);
    EXPECT_EQ(s->servers[1].calls, 1);
    EXPECT_EQ(caller_unread(c), 0);   /* one answer */
    a = caller_call(c, NOBODY, NULL, NULL, SLICE(""));
    EXPECT_EQ(a->frame.code, RESPONSE_SYSTEM_ERROR);
    EXPECT_TEXT(a->frame.remark, "for nobody");
    answer_free(a);
    for (int i = 0; i < 2; i++) {
        a = caller_call(c, AWAY, NULL, NULL, SLICE(""));
        EXPECT_EQ(a->frame.code, RESPONSE_SYSTEM_ERROR);
        EXPECT(slice_starts(a->frame.remark, SLICE("the broker cannot be reached")));
        answer_free(a);
    }
    a = caller_call(c, MERGED, NULL, NULL, SLICE("seen"));
    EXPECT_TEXT(a->frame.body, "seen!seen!");
    answer_free(a);
    caller_close(c);
    stop(s);
}

TEST(relay, a_client_that_does_not_read_holds_back_its_servers_and_gets_all_in_the_end)
{
    enum { MANY = 300, BACKED_UP = 10 * 1024 * 1024 };
    struct scene *s = start(3);
    struct caller *slow = caller_open(s->sim, s->client, "10.0.0.1", PORT), *other = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    int32_t last = 0;
    caller_pause(slow, true);
    for (int i = 0; i < MANY; i++) last = caller_request(slow, BIG, NULL, NULL, SLICE(""));
    sim_run_for(s->sim, 5000);
    answer_free(caller_call(other, FIRST, NULL, NULL, SLICE("served")));
    EXPECT(rpc_relay_unsent(s->relay) < BACKED_UP);
    caller_pause(slow, false);
    answer_free(caller_reply(slow, last, 60000));
    EXPECT_EQ(caller_unread(slow), MANY - 1);
    caller_close(slow);
    caller_close(other);
    stop(s);
}

TEST(relay, a_connection_ends_with_any_of_its_ends)
{
    struct scene *s = start(4);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT), *broken = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    answer_free(caller_call(c, FIRST, NULL, NULL, SLICE("x")));
    answer_free(caller_call(broken, FIRST, NULL, NULL, SLICE("x")));
    caller_send(broken, SLICE("\0\0\0\5\0\0\0\0x"));
    EXPECT(caller_ended(broken, 1000));
    EXPECT(!caller_ended(c, 60000));
    sim_call(s->servers[0].loop, close_server, &s->servers[0]);
    EXPECT(caller_ended(c, 1000));
    caller_close(c);
    caller_close(broken);
    struct caller *idle = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    EXPECT(!caller_ended(idle, 115000));
    EXPECT(caller_ended(idle, 15000));
    caller_close(idle);
    sim_call(s->servers[0].loop, listen_server, &s->servers[0]);
    stop(s);
}

/* --- the end --- */

static void quiesce(void *ctx) { rpc_relay_quiesce(((struct scene *)ctx)->relay); }

static bool is_settled(void *ctx)
{
    struct scene *s = ctx;
    return rpc_relay_settle(s->relay);
}

struct settled {
    struct scene *scene;
    bool over;
};

static void settle(void *ctx)
{
    struct settled *x = ctx;
    x->over = is_settled(x->scene);
}

static void answer_kept(void *ctx)
{
    struct server *s = ctx;
    struct call *call;
    EXPECT_EQ(s->kept.n, sizeof call);
    memcpy(&call, s->kept.p, sizeof call);
    buf_clear(&s->kept);
    call_reply_ok(call);
}

static void send_kept_away(void *ctx)
{
    struct server *s = ctx;
    EXPECT_EQ(s->kept.n, sizeof(struct call *));
    call_reply(*(struct call **)(void *)s->kept.p, RESPONSE_GO_AWAY, NULL, NULL, NULL, SLICE(""));
    buf_clear(&s->kept);
}

TEST(relay, go_away_from_a_server_counts_as_its_close)
{
    struct scene *s = start(7);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    int32_t held = caller_request(c, HOLD, NULL, NULL, SLICE(""));
    sim_run_for(s->sim, 100);
    sim_call(s->servers[0].loop, send_kept_away, &s->servers[0]);
    EXPECT(caller_ended(c, 100));
    EXPECT(!caller_reply(c, held, 0));
    caller_close(c);
    stop(s);
}

TEST(relay, at_the_end_what_came_in_is_answered_and_who_is_owed_nothing_is_told_at_once)
{
    struct scene *s = start(7);
    struct settled x = {.scene = s};
    struct caller *waits = caller_open(s->sim, s->client, "10.0.0.1", PORT), *idle = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    int32_t held = caller_request(waits, HOLD, NULL, NULL, (struct slice){NULL, 0});
    answer_free(caller_call(idle, FIRST, NULL, NULL, SLICE("x")));
    sim_run_for(s->sim, 100);
    int calls = s->servers[0].calls;
    sim_call(s->edge, quiesce, s);
    caller_request(idle, FIRST, NULL, NULL, SLICE("late"));
    sim_call(s->edge, settle, &x);
    EXPECT(!x.over);
    EXPECT(caller_ended(idle, 100));
    EXPECT_EQ(s->servers[0].calls, calls);
    sim_call(s->servers[0].loop, answer_kept, &s->servers[0]);
    struct answer *a = caller_reply(waits, held, 1000);
    EXPECT(a && a->frame.code == RESPONSE_SUCCESS);
    answer_free(a);
    sim_call(s->edge, settle, &x);
    EXPECT(caller_ended(waits, 100));
    caller_close(waits);
    caller_close(idle);
    sim_run_for(s->sim, 100);
    sim_call(s->edge, settle, &x);
    EXPECT(x.over);
    stop(s);
}

/* --- a server that moves --- */

static void move_first_server(void *ctx)
{
    struct scene *s = ctx;
    s->has_moved = true;
    rpc_relay_server_moved(s->relay, 0);
}

static void expect_reply(struct scene *s, struct caller *c, int32_t opaque, int32_t code)
{
    struct answer *a = caller_reply(c, opaque, 2000);
    EXPECT(a);
    EXPECT_EQ(a->frame.code, code);
    answer_free(a);
    sim_run_for(s->sim, 100);
}

TEST(relay, a_client_follows_a_moved_server_with_its_session_and_loses_no_reply)
{
    enum { ANSWERS, IS_SILENT, CLOSES };
    for (int former = ANSWERS; former <= CLOSES; former++) {
        struct scene *s = start(8);
        struct server *old = &s->servers[0];
        struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
        for (int i = 0; i < 2; i++) answer_free(caller_call(c, SESSION, NULL, NULL, SLICE("me")));
        int32_t held = caller_request(c, HOLD, NULL, NULL, SLICE(""));
        sim_run_for(s->sim, 100);
        sim_call(s->edge, move_first_server, s);
        sim_run_for(s->sim, 100);
        EXPECT_EQ(s->servers[1].calls, 1);
        expect_reply(s, c, caller_request(c, FIRST, NULL, NULL, SLICE("")), RESPONSE_SUCCESS);
        EXPECT_EQ(s->servers[1].calls, 2);
        if (former == ANSWERS) sim_call(old->loop, answer_kept, old);
        if (former == CLOSES) sim_call(old->loop, close_server, old);
        int32_t code = former == ANSWERS ? RESPONSE_SUCCESS : RESPONSE_SERVICE_NOT_AVAILABLE;
        expect_reply(s, c, held, code);
        if (former != ANSWERS) sim_call(old->loop, answer_kept, old);
        if (former == CLOSES) sim_call(old->loop, listen_server, old);
        EXPECT(!caller_ended(c, 2000));
        EXPECT_EQ(old->gone, 1);
        EXPECT_EQ(caller_unread(c), 0);
        caller_close(c);
        stop(s);
    }
}

TEST(relay, the_offset_query_of_an_old_java_client_gets_no_error_code)
{
    struct scene *s = start(8);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    struct query_offset_header away = {.consumer_group = SLICE("G"), .topic = SLICE("Away")};
    expect_reply(s, c, caller_request_as_java(c, VERSION_5_0_0, QUERY, &query_offset_kind, &away),
                 RESPONSE_SYSTEM_ERROR);
    expect_reply(s, c, caller_request_as_java(c, VERSION_4_9_4, QUERY, &query_offset_kind, &away),
                 RESPONSE_SUCCESS);
    int32_t query = caller_request_as_java(c, VERSION_4_9_4, QUERY, NULL, NULL);
    sim_run_for(s->sim, 100);
    sim_call(s->edge, move_first_server, s);
    expect_reply(s, c, query, RESPONSE_SUCCESS);
    EXPECT_EQ(caller_unread(c), 0);
    sim_call(s->servers[0].loop, answer_kept, &s->servers[0]);
    caller_close(c);
    stop(s);
}

TEST(relay, a_client_whose_session_is_too_large_reconnects_after_a_move)
{
    static uint8_t large[1 << 20];
    struct scene *s = start(9);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    answer_free(caller_call(c, SESSION, NULL, NULL, slice_of(large, sizeof large)));
    sim_call(s->edge, move_first_server, s);
    EXPECT(caller_ended(c, 1000));
    caller_close(c);
    stop(s);
}

/* --- servers that are reached by a socket --- */

static int introductions_answered;
static bool distrusts;

static struct local_port *place_far(void *ctx, size_t server, struct slice *out_address)
{
    const struct scene *s = ctx;
    *out_address = server || s->has_moved ? SLICE("10.0.0.1:7001") : SLICE("10.0.0.1:7000");
    return NULL;
}

static void introduce(void *ctx, const struct origin *client, int32_t opaque, struct buf *out)
{
    char ip[ADDR_TEXT_MAX];
    struct frame_writer w;
    (void)ctx;
    EXPECT_TEXT(slice_text(addr_format_ip(&client->source, ip)), "10.0.0.2");
    frame_begin(&w, out, &(struct frame_head){.code = INTRODUCTION, .opaque = opaque});
    frame_end(&w, 0);
}

static bool introduced(void *ctx, const struct frame *f)
{
    (void)ctx;
    introductions_answered += f->code == RESPONSE_SUCCESS;
    return !distrusts;
}

static void listen_far(void *ctx)
{
    static struct rpc_service services[SERVERS];
    struct scene *s = ctx;
    introductions_answered = 0;
    struct rpc_relay_options o = {.choose = choose, .place = place_far, .introduce = introduce,
                                  .introduced = introduced, .ctx = s};
    rpc_relay_free(s->relay);
    s->relay = rpc_relay_new(s->edge, &o);
    for (int i = 0; i < SERVERS; i++) {
        struct server *server = &s->servers[i];
        services[i] = (struct rpc_service){.handle = handle, .ctx = server};
        server->loop = s->edge;
        EXPECT_OK(rpc_listen(s->edge, &(struct addr){.port = (uint16_t)(FAR_PORT + i)}, 0,
                             &services[i], NULL, &server->listener));
    }
}

TEST(relay, each_connection_by_socket_waits_for_its_introduction_also_after_a_move)
{
    struct scene *s = start(9);
    for (int i = 0; i < SERVERS; i++) sim_call(s->servers[i].loop, close_server, &s->servers[i]);
    sim_call(s->edge, listen_far, s);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    answer_free(caller_call(c, SESSION, NULL, NULL, SLICE("me")));
    sim_call(s->edge, move_first_server, s);
    sim_run_for(s->sim, 100);
    for (int i = 0; i < SERVERS; i++) {
        EXPECT_EQ(s->servers[i].first_code, INTRODUCTION);
        EXPECT_EQ(s->servers[i].calls, 2);
    }
    EXPECT_EQ(introductions_answered, SERVERS);
    distrusts = true;
    expect_reply(s, c, caller_request(c, SECOND, NULL, NULL, SLICE("")), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(s->servers[1].calls, 3);   /* The introduction alone has arrived. */
    distrusts = false;
    expect_reply(s, c, caller_request(c, SECOND, NULL, NULL, SLICE("")), RESPONSE_SUCCESS);
    EXPECT_EQ(caller_unread(c), 0);
    caller_close(c);
    stop(s);
}

/* --- pulls that would stay unanswered --- */

static int32_t begin_pull(struct scene *s, struct caller *c)
{
    struct pull_header pull = {.consumer_group = SLICE("G"), .topic = SLICE("T"), .queue_offset = 42, .sys_flag = 2};
    int32_t opaque = caller_request(c, REQUEST_PULL_MESSAGE, &pull_kind, &pull, SLICE(""));
    sim_run_for(s->sim, 20);
    return opaque;
}

static void close_caller(void *ctx) { rpc_conn_close(((struct server *)ctx)->conn, "test"); }

static void disconnect_client(void *ctx)
{
    rpc_conn_request(((struct server *)ctx)->conn, &(struct rpc_request){REQUEST_CLOSE_CONNECTION});
}

TEST(relay, a_client_outlives_the_connection_to_its_server_unless_that_disconnects_it)
{
    struct scene *s = start(9);
    struct server *server = &s->servers[0];
    for (int i = 0; i < SERVERS; i++) sim_call(s->servers[i].loop, close_server, &s->servers[i]);
    sim_call(s->edge, listen_far, s);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    answer_free(caller_call(c, SESSION, NULL, NULL, SLICE("me")));
    answer_free(caller_call(c, SECOND, NULL, NULL, SLICE("")));
    int32_t pull = begin_pull(s, c);
    for (int i = 0; i < SERVERS; i++) sim_call(s->edge, close_caller, &s->servers[i]);
    expect_reply(s, c, pull, RESPONSE_SERVICE_NOT_AVAILABLE);
    sim_call(s->edge, answer_kept, server);
    server->calls = s->servers[1].calls = 0;
    expect_reply(s, c, caller_request(c, FIRST, NULL, NULL, SLICE("")), RESPONSE_SUCCESS);
    expect_reply(s, c, caller_request(c, SECOND, NULL, NULL, SLICE("")), RESPONSE_SUCCESS);
    EXPECT_EQ(server->calls, 3);       /* introduction, session and request */
    EXPECT_EQ(s->servers[1].calls, 2); /* It has never had the session. */
    sim_call(s->edge, close_caller, server);
    sim_run_for(s->sim, 1500);
    EXPECT_EQ(server->calls, 5); /* The session of an idle client returns too. */
    sim_call(s->edge, disconnect_client, server);
    EXPECT(caller_ended(c, 100));
    EXPECT_EQ(caller_unread(c), 0);
    caller_close(c);
    stop(s);
}

TEST(relay, a_pull_at_a_frozen_former_server_is_repeated_at_the_same_offset)
{
    struct scene *s = start(9);
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    int32_t pull = begin_pull(s, c);
    sim_call(s->edge, move_first_server, s);
    struct answer *a = caller_reply(c, pull, 2000);
    EXPECT(a && a->frame.code == RESPONSE_PULL_RETRY_IMMEDIATELY);
    struct pull_reply_header header;
    EXPECT_OK(header_decode(&pull_reply_kind, &a->frame, &header));
    EXPECT_EQ(header.next_begin_offset, 42);
    answer_free(a);
    sim_call(s->servers[0].loop, answer_kept, &s->servers[0]);
    caller_close(c);
    stop(s);
}

TEST(relay, a_stop_fails_the_waiting_pull_and_the_one_that_follows_a_reply)
{
    struct scene *s = start(9);
    struct server *server = &s->servers[0];
    struct settled x = {.scene = s};
    struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
    int32_t answered = begin_pull(s, c);
    sim_call(server->loop, answer_kept, server);
    answer_free(caller_reply(c, answered, 20));
    int32_t waiting = begin_pull(s, c);
    sim_call(s->edge, quiesce, s);
    sim_call(s->edge, settle, &x);
    sim_call(server->loop, answer_kept, server);
    expect_reply(s, c, begin_pull(s, c), RESPONSE_SERVICE_NOT_AVAILABLE);
    expect_reply(s, c, waiting, RESPONSE_SERVICE_NOT_AVAILABLE);
    sim_call(s->edge, settle, &x);
    EXPECT(caller_ended(c, 100));
    EXPECT_EQ(caller_unread(c), 0);
    caller_close(c);
    stop(s);
}

/* --- consumer lists --- */

TEST(relay, a_stop_announces_only_the_clients_that_are_still_connected)
{
    struct scene *s = start(9);
    for (int i = 0; i < SERVERS; i++) sim_call(s->servers[i].loop, close_server, &s->servers[i]);
    sim_call(s->edge, listen_far, s);
    struct caller *callers[2];
    for (int i = 0; i < 2; i++) {
        callers[i] = caller_open(s->sim, s->client, "10.0.0.1", PORT);
        answer_free(caller_call(callers[i], SESSION, NULL, NULL, SLICE("me")));
        answer_free(caller_call(callers[i], SECOND, NULL, NULL, SLICE("")));
    }
    caller_close(callers[0]);
    sim_run_for(s->sim, 100);
    sim_call(s->edge, quiesce, s);
    sim_call(s->edge, settle, &(struct settled){.scene = s});
    sim_run_for(s->sim, 100);
    EXPECT_EQ(s->servers[0].reconnects, 1);
    EXPECT_EQ(s->servers[1].reconnects, 0);
    caller_close(callers[1]);
    stop(s);
}

static void fail_kept(void *ctx)
{
    struct server *s = ctx;
    call_reply(*(struct call **)(void *)s->kept.p, RESPONSE_SERVICE_NOT_AVAILABLE, NULL, NULL, NULL, SLICE(""));
    buf_clear(&s->kept);
}

TEST(relay, go_gets_no_temporary_error_in_place_of_a_consumer_list)
{
    enum { ANSWERS, FAILS, FREEZES, IS_AWAY, FATES };
    for (int i = 0; i < 2 * FATES; i++) {
        int fate = i / 2, is_go = i % 2;
        struct scene *s = start(9);
        struct server *server = &s->servers[0];
        struct caller *c = caller_open(s->sim, s->client, "10.0.0.1", PORT);
        struct buf request = BUF_EMPTY;
        struct frame_writer w;
        frame_begin(&w, &request, &(struct frame_head){.code = MEMBERS, .language = is_go ? LANGUAGE_GO : LANGUAGE_JAVA});
        if (fate == IS_AWAY) frame_put(&w, SLICE("bname"), SLICE("away"));
        frame_end(&w, 0);
        caller_send(c, buf_slice(&request));
        buf_done(&request);
        sim_run_for(s->sim, 100);
        if (fate <= FAILS) sim_call(server->loop, fate == FAILS ? fail_kept : answer_kept, server);
        if (fate == FREEZES) sim_call(s->edge, move_first_server, s);
        EXPECT(!caller_ended(c, 5000));
        EXPECT_EQ(caller_unread(c), !is_go || fate == ANSWERS);
        if (fate == FREEZES) sim_call(server->loop, answer_kept, server);
        caller_close(c);
        stop(s);
    }
}
