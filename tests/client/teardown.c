/* Consumers with real threads that end at bad moments, against the server at $NAMESRV. */
#include "round.h"

#include "kit/test.h"

#include <pthread.h>
#include <stdatomic.h>

struct scene {
    struct round round; /* first: the callback finds the scene by it */
    sem_t progress, go_on;
    atomic_int entered, returned, farewells;
    pthread_t threads[4];
};

static void begin(struct scene *s, int messages)
{
    sem_init(&s->progress, 0, 0);
    sem_init(&s->go_on, 0, 0);
    round_open(&s->round);
    for (int i = 0; i < messages; i++) must_succeed(round_send(&s->round));
    round_subscribe(&s->round);
}

/* Takes e. */
static bool is(struct sky_error *e, enum sky_code code)
{
    bool same = sky_error_code(e) == code;
    sky_error_free(e);
    return same;
}

/* --- threads that work until they are told SKY_CLOSED --- */

static void *keep_receiving(void *ctx)
{
    struct scene *s = ctx;
    for (struct sky_messages *list = NULL; !is(sky_simple_consumer_receive(s->round.simple, 1, 60000, 600000, &list), SKY_CLOSED);
         list = NULL) {
        sky_error_free(sky_simple_consumer_ack_async(s->round.simple, sky_messages_at(list, 0), NULL, NULL));
        sky_messages_free(list);
        sem_post(&s->progress);
    }
    return NULL;
}

static void *keep_polling(void *ctx)
{
    struct scene *s = ctx;
    if (!s->round.pull) return NULL;
    for (struct sky_messages *list = NULL; !is(sky_pull_consumer_poll(s->round.pull, 1, 600000, &list), SKY_CLOSED);
         list = NULL) {
        sky_error_free(sky_pull_consumer_commit(s->round.pull));
        sky_messages_free(list);
    }
    return NULL;
}

static void *keep_sending(void *ctx)
{
    struct scene *s = ctx;
    while (!is(round_send(&s->round), SKY_CLOSED)) sem_post(&s->progress);
    return NULL;
}

static void *shut_client_down(void *ctx)
{
    must_succeed(sky_client_shutdown(((struct round *)ctx)->client));
    return NULL;
}

/* The client and its members are shut down at the same time, after so many steps of work. */
static void work_and_end(struct scene *s, int steps)
{
    void *(*const work[])(void *) = {keep_receiving, keep_polling, keep_sending};
    for (int i = 0; i < 3; i++) pthread_create(&s->threads[i], NULL, work[i], s);
    while (steps--) sem_wait(&s->progress);
    pthread_create(&s->threads[3], NULL, shut_client_down, s);
    sky_push_consumer_free(s->round.push);
    s->round.push = NULL;
    must_succeed(sky_simple_consumer_shutdown(s->round.simple));
    if (s->round.pull) must_succeed(sky_pull_consumer_shutdown(s->round.pull));
    for (int i = 0; i < 4; i++) pthread_join(s->threads[i], NULL);
    round_close(&s->round);
}

TEST(teardown, during_consumption_every_blocked_call_returns)
{
    for (int i = 0; i < 16; i++) {
        struct scene s = {.round = {.topic = "Teardown", .number = i, .ordered = i % 4 >= 2}};
        begin(&s, 2);
        work_and_end(&s, i);
    }
}

TEST(teardown, while_connections_are_tried_again_every_blocked_call_returns)
{
    for (int i = 0; i < 8; i++) {
        struct scene s = {.round = {.topic = "Teardown", .servers = "127.0.0.1:1;localhost:1", .number = i}};
        begin(&s, 0);
        work_and_end(&s, i);
    }
}

TEST(teardown, over_grpc_and_tls_after_an_exchange_and_amid_work_every_blocked_call_returns)
{
    for (int way = 0; way < ROUND_WAYS; way++) {
        struct round first = round_by_way(way, 0);
        round_open(&first);
        must_succeed(round_exchange(&first));
        round_close(&first);
        for (int i = 1; i < 4; i++) {
            struct scene s = {.round = round_by_way(way, i)};
            begin(&s, i - 1); /* the first one ends while it shakes hands */
            work_and_end(&s, 4 * (i - 1));
        }
    }
}

TEST(teardown, while_no_proxy_is_there_every_blocked_call_returns)
{
    for (int i = 0; i < 4; i++) {
        struct scene s = {.round = {.topic = "Teardown", .servers = "127.0.0.1:1;localhost:1", .grpc = true, .tls = i >= 2, .number = i}};
        begin(&s, 0);
        work_and_end(&s, i);
    }
}

/* --- callbacks --- */

static void farewell(void *user, const struct sky_error *e)
{
    struct scene *s = user;
    REQUIRE(!e && s->entered == s->returned);
    s->farewells++;
}

static enum sky_consumed linger(void *user, struct sky_consume_context *x, const struct sky_message *const *messages,
                                size_t count)
{
    struct scene *s = user;
    (void)x, (void)messages, (void)count;
    if (++s->entered == 2) must_succeed(sky_push_consumer_shutdown_async(s->round.push, farewell, s));
    REQUIRE(is(sky_client_shutdown(s->round.client), SKY_STATE));
    sem_post(&s->progress);
    sem_wait(&s->go_on);
    s->returned++;
    return SKY_CONSUMED;
}

TEST(teardown, begun_by_a_callback_it_waits_for_those_that_run_and_begins_no_other)
{
    struct scene s = {.round = {.topic = "TeardownInside", .consume = linger}};
    begin(&s, 10);
    for (int i = 0; i < 2; i++) sem_wait(&s.progress);
    must_succeed(round_send(&s.round)); /* the loop has heard of the shutdown by now */
    EXPECT_EQ(s.farewells, 0);
    for (int i = 0; i < 10; i++) sem_post(&s.go_on);
    must_succeed(sky_push_consumer_shutdown(s.round.push));
    EXPECT(s.farewells == 1 && s.returned == 2);
    round_close(&s.round);
}
