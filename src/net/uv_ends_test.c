/* Many real connections that end at once. */
#include "kit/test.h"
#include "net/loop.h"

enum { COUNT = 400, CONNECT_MS = 10000 };

static struct {
    struct loop *loop;
    struct stream *servers[COUNT], *clients[COUNT];
    int accepted, connected, ended, ended_in_turn, most_in_turn;
} crowd;

static void close_server(struct stream **server)
{
    stream_close(*server);
    *server = NULL;
    if (++crowd.ended == COUNT) real_loop_stop(crowd.loop);
}

static void on_end(void *ctx, err_t e)
{
    struct stream **server = ctx;
    EXPECT_OK(e);
    if (++crowd.ended_in_turn > crowd.most_in_turn) crowd.most_in_turn = crowd.ended_in_turn;
    close_server(server);
    /* An owner may close a stream whose end still waits. */
    if (crowd.servers[COUNT / 2]) close_server(&crowd.servers[COUNT / 2]);
}

static void close_clients_when_ready(void)
{
    if (crowd.accepted < COUNT || crowd.connected < COUNT) return;
    for (int i = 0; i < COUNT; i++)
        stream_close(crowd.clients[i]);
}

static void on_accepted(void *ctx, struct stream *stream, const struct addr *remote)
{
    static const struct stream_events events = {.end = on_end};
    (void)ctx;
    (void)remote;
    crowd.servers[crowd.accepted] = stream;
    stream_start(stream, &events, &crowd.servers[crowd.accepted++]);
    close_clients_when_ready();
}

static void on_connected(void *ctx, err_t e, struct stream *stream)
{
    (void)ctx;
    EXPECT_OK(e);
    crowd.clients[crowd.connected++] = stream;
    close_clients_when_ready();
}

static void on_turn_end(void *ctx)
{
    (void)ctx;
    crowd.ended_in_turn = 0;
}

TEST(uv, the_ends_of_many_streams_are_reported_over_several_turns)
{
    struct listener_events events = {on_accepted, .own_connection_limit = true};
    struct turn_hook hook = {.run = on_turn_end};
    struct listener *listener;
    struct connect *connect;
    EXPECT_OK(real_loop_new(&crowd.loop));
    EXPECT_OK(loop_listen(crowd.loop, &(struct addr){.ip = {127, 0, 0, 1}}, &events, &listener));
    tasks_on_turn_end(&crowd.loop->tasks, &hook);
    for (int i = 0; i < COUNT; i++)
        EXPECT_OK(loop_connect(crowd.loop, SLICE("127.0.0.1"), listener_addr(listener).port,
                               CONNECT_MS, on_connected, NULL, &connect));
    real_loop_run(crowd.loop);
    EXPECT(crowd.most_in_turn <= COUNT / 4);
    listener_close(listener);
    real_loop_free(crowd.loop);
}
