/* tls_stream_test.c: the three streams over TLS. */
#include "replication/stream_fixture.h"

#include "net/tls.h"

enum stream_kind { CLASSIC, WITH_EPOCHS, AUTOSWITCH, KINDS };

struct secured {
    struct stream_fixture *f;
    struct tls *server, *client;
    struct tls_endpoint endpoint;
};

static bool admit_by_name(void *ctx, const struct replica_link *link)
{
    return !((struct node *)ctx)->refuses_followers &&
           slice_eq(slice_text(link->certificate_name), SLICE("replica"));
}

/* Both nodes present and trust one certificate. The leader has records to send. */
static void secure(struct secured *s, enum stream_kind kind, enum tls_mode mode)
{
    struct buf text = BUF_EMPTY;
    EXPECT_OK(tls_make_certificate("replica", &text, &text));
    struct slice pem = buf_slice(&text);
    struct tls_server_policy policy = {NULL, TLS_CLIENT_AUTH_REQUIRE, true, pem};
    s->server = tls_new_later(pem, pem);
    tls_server_configure(s->server, &policy);
    EXPECT_OK(tls_prepare(s->server));
    EXPECT_OK(tls_client_new(pem, &s->client));
    EXPECT_OK(tls_client_identify(s->client, pem, pem, NULL));
    tls_client_configure(s->client, &(struct tls_client_policy){.server_name = "replica"});
    buf_done(&text);
    s->endpoint = (struct tls_endpoint){s->server, mode, "tls.replication.mode", s->client};
    s->f = stream_fixture_new(kind == CLASSIC ? STORE_CLASSIC : STORE_FAILOVER, 1);
    struct sender_options *sender = &s->f->leader.sender_options;
    struct receiver_options *receiver = &s->f->follower.receiver_options;
    sender->is_autoswitch = receiver->is_autoswitch = kind == AUTOSWITCH;
    sender->tls = receiver->tls = &s->endpoint;
    node_append(&s->f->leader, 100);
}

static void finish(struct secured *s)
{
    stream_fixture_free(s->f);
    tls_free(s->server);
    tls_free(s->client);
}

static void expect_refusal(struct secured *s, const char *why)
{
    stream_fixture_connect(s->f);
    stream_fixture_expect_log(s->f, why);
    EXPECT(!node_link(&s->f->leader));
    EXPECT_EQ(s->f->leader.counters.sent_bytes, 0);
    EXPECT(s->f->follower.ended != ERR_NONE);
}

TEST(tls_stream, each_stream_copies_the_log_and_admit_sees_the_certificate)
{
    for (enum stream_kind kind = 0; kind < KINDS; kind++) {
        struct secured s;
        secure(&s, kind, TLS_ENFORCING);
        if (kind != CLASSIC) s.f->leader.sender_options.admit = admit_by_name;
        stream_fixture_connect(s.f);
        node_append(&s.f->leader, 100);
        sim_run_for(s.f->sim, SETTLE_MS);
        stream_fixture_expect_copy(s.f);
        EXPECT_EQ(s.f->leader.acknowledged, 200);
        EXPECT_TEXT(slice_text(node_link(&s.f->leader)->certificate_name), "replica");
        finish(&s);
    }
}

TEST(tls_stream, a_certificate_does_not_replace_admission)
{
    for (enum stream_kind kind = 0; kind < KINDS; kind++) {
        struct secured s;
        secure(&s, kind, TLS_ENFORCING);
        s.f->leader.refuses_followers = true;
        expect_refusal(&s, FOLLOWER_IP);
        finish(&s);
    }
}

TEST(tls_stream, a_classic_stranger_is_closed_before_its_handshake)
{
    struct secured s;
    secure(&s, CLASSIC, TLS_ENFORCING);
    s.f->leader.refuses_followers = true;
    node_start_sender(&s.f->leader);
    struct script *stranger = script_connect(s.f);
    sim_run_for(s.f->sim, SETTLE_MS);
    EXPECT(stranger->closed);
    stream_fixture_expect_log(s.f, "not known as a slave");
    finish(&s);
}

TEST(tls_stream, the_mode_decides_between_plaintext_and_tls)
{
    for (enum stream_kind kind = 0; kind < KINDS; kind++) {
        struct secured s;
        secure(&s, kind, TLS_DISABLED);
        expect_refusal(&s, "TLS is disabled (tls.replication.mode)");
        s.endpoint.mode = TLS_ENFORCING;
        s.endpoint.client = NULL;
        sim_run_for(s.f->sim, 60000); /* Repeated faults are logged only now and then. */
        expect_refusal(&s, "only TLS is allowed (tls.replication.mode=enforcing)");
        s.endpoint.mode = TLS_PERMISSIVE;
        stream_fixture_connect(s.f);
        stream_fixture_expect_copy(s.f);
        EXPECT(!node_link(&s.f->leader)->certificate_name);
        finish(&s);
    }
}
