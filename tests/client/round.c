#include "round.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PATIENCE_MS = 60000 };
static const char BODY[5000] = "long enough to be compressed";

void require(bool condition, const char *what)
{
    if (condition) return;
    fprintf(stderr, "failed: %s\n", what);
    _Exit(1);
}

void must_succeed(struct sky_error *e) { require(!e, sky_error_text(e)); }

/* Messages of earlier rounds may come again. */
static bool is_awaited(const struct round *r, const struct sky_message *m)
{
    size_t bytes;
    const void *body = sky_message_body(m, &bytes);
    REQUIRE(bytes == sizeof BODY && memcmp(body, BODY, bytes) == 0);
    return (r->grpc ? atoi(sky_message_keys(m)) : sky_message_flag(m)) == r->number;
}

static enum sky_consumed consume(void *user, struct sky_consume_context *x, const struct sky_message *const *messages,
                                 size_t count)
{
    struct round *r = user;
    (void)x, (void)count;
    if (is_awaited(r, messages[0])) sem_post(&r->pushed);
    return SKY_CONSUMED;
}

static void open_consumers(struct round *r)
{
    char groups[3][80];
    for (int i = 0; i < 3; i++) snprintf(groups[i], sizeof groups[i], "%s_%d", r->topic, i);
    struct sky_push_consumer_options *push = sky_push_consumer_options_new(groups[0]);
    struct sky_pull_consumer_options *pull = sky_pull_consumer_options_new(groups[1]);
    struct sky_simple_consumer_options *simple = sky_simple_consumer_options_new(groups[2]);
    sky_push_consumer_options_set_ordered(push, r->ordered);
    must_succeed(sky_push_consumer_options_set_threads(push, 2));
    must_succeed(sky_push_consumer_options_set_start(push, r->grpc ? SKY_START_LAST : SKY_START_FIRST, 0));
    must_succeed(sky_pull_consumer_options_set_start(pull, SKY_START_FIRST, 0));
    must_succeed(sky_simple_consumer_options_set_start(simple, r->grpc ? SKY_START_LAST : SKY_START_FIRST));
    must_succeed(sky_push_consumer_open(r->client, push, r->consume ? r->consume : consume, r, &r->push));
    if (!r->grpc) must_succeed(sky_pull_consumer_open(r->client, pull, &r->pull));
    must_succeed(sky_simple_consumer_open(r->client, simple, &r->simple));
    sky_push_consumer_options_free(push);
    sky_pull_consumer_options_free(pull);
    sky_simple_consumer_options_free(simple);
}

static void use_grpc(const struct round *r, struct sky_client_options *client, struct sky_producer_options *producer)
{
    must_succeed(sky_client_options_set_endpoints(client, r->servers ? r->servers : getenv("ENDPOINTS")));
    must_succeed(sky_client_options_set_credentials(client, "ann", "secret", NULL));
    must_succeed(sky_producer_options_set_auto_batch(producer, 0, 32768));
}

static void use_tls(struct sky_client_options *client)
{
    must_succeed(sky_client_options_set_tls(client, SKY_TLS_VERIFIED));
    must_succeed(sky_client_options_set_tls_trust(client, getenv("TRUST")));
}

struct round round_by_way(int way, int32_t number)
{
    static const char *const topics[ROUND_WAYS] = {"Tls", "Grpc", "GrpcTls"};
    return (struct round){.topic = topics[way], .servers = getenv("ONE_PORT"), .grpc = way > 0, .tls = way != 1, .number = number};
}

void round_open(struct round *r)
{
    struct sky_client_options *client = sky_client_options_new();
    struct sky_producer_options *producer = sky_producer_options_new("rounds");
    sem_init(&r->pushed, 0, 0);
    if (r->grpc) use_grpc(r, client, producer);
    else must_succeed(sky_client_options_set_name_servers(client, r->servers ? r->servers : getenv("NAMESRV")));
    if (r->tls) use_tls(client);
    must_succeed(sky_client_options_set_callback_threads(client, 1));
    must_succeed(sky_client_options_set_request_timeout_ms(client, PATIENCE_MS));
    must_succeed(sky_producer_options_set_send_timeout_ms(producer, PATIENCE_MS));
    must_succeed(sky_producer_options_set_new_topic_queues(producer, 1));
    must_succeed(sky_client_open(client, &r->client));
    must_succeed(sky_producer_open(r->client, producer, &r->producer));
    sky_producer_options_free(producer);
    sky_client_options_free(client);
    open_consumers(r);
}

void round_subscribe(struct round *r)
{
    if (r->pull) must_succeed(sky_pull_consumer_subscribe(r->pull, r->topic, NULL));
    must_succeed(sky_simple_consumer_subscribe(r->simple, r->topic, NULL));
    must_succeed(sky_push_consumer_subscribe(r->push, r->topic, NULL));
}

struct sky_error *round_send(struct round *r)
{
    struct sky_message *m = sky_message_new(r->topic, BODY, sizeof BODY);
    char number[16];
    snprintf(number, sizeof number, "%d", r->number);
    if (r->grpc) must_succeed(sky_message_set_keys(m, number));
    else sky_message_set_flag(m, r->number);
    struct sky_error *e = sky_producer_send(r->producer, m, NULL, NULL);
    sky_message_free(m);
    return e;
}

static struct sky_error *settle(struct round *r, struct sky_message *m)
{
    struct sky_error *e = sky_simple_consumer_change_invisible(r->simple, m, 600000);
    return e ? e : sky_simple_consumer_ack(r->simple, m);
}

static struct sky_error *fetch(struct round *r, bool simple)
{
    struct sky_error *e = NULL;
    for (bool found = false; !found && !e;) {
        struct sky_messages *list;
        e = simple ? sky_simple_consumer_receive(r->simple, 1, 600000, PATIENCE_MS, &list)
                   : sky_pull_consumer_poll(r->pull, 1, PATIENCE_MS, &list);
        if (e) break;
        REQUIRE(sky_messages_count(list) == 1);
        found = is_awaited(r, sky_messages_at(list, 0));
        e = simple ? settle(r, sky_messages_at(list, 0)) : sky_pull_consumer_commit(r->pull);
        sky_messages_free(list);
    }
    return e;
}

struct sky_error *round_exchange(struct round *r)
{
    struct sky_error *e = round_send(r);
    round_subscribe(r);
    if (!e && r->pull) e = fetch(r, false);
    if (!e) e = fetch(r, true);
    if (!e) sem_wait(&r->pushed);
    return e;
}

/* Members go before or after their client. */
void round_close(struct round *r)
{
    if (r->number % 2) sky_client_free(r->client);
    sky_push_consumer_free(r->push);
    sky_pull_consumer_free(r->pull);
    sky_simple_consumer_free(r->simple);
    sky_producer_free(r->producer);
    if (!(r->number % 2)) sky_client_free(r->client);
    sem_destroy(&r->pushed);
}
