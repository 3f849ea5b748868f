/* What a handshake agrees on and proves: versions, suites, and the client's name. */
#include "kit/test.h"
#include "net/tls_internal.h"

#include <openssl/err.h>
#include <openssl/pem.h>

enum { DAY_S = 86400 };

struct identity {
    struct buf certificate, key;
};

struct scene {
    struct identity server_identity, client_identity;
    struct tls *server, *client;
    time_t verify_at;     /* The server's clock while it verifies; 0: the real one. */
    SSL_SESSION *session; /* Of the last handshake, which the next one tries to resume. */
    bool was_resumed;
    int version;
    const char *suite;
    char *name;
};

static void append_bio(BIO *text, struct buf *out)
{
    char *p;
    long n = BIO_get_mem_data(text, &p);
    buf_put(out, p, (size_t)n);
    BIO_free(text);
}

/* Creates a self-signed certificate with these common names, valid from 9 days ago. */
static struct identity identity_new(const struct slice *names, size_t count, int days_left)
{
    struct identity made = {BUF_EMPTY, BUF_EMPTY};
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *x = X509_new();
    X509_NAME *subject = X509_get_subject_name(x);
    X509_NAME_add_entry_by_txt(subject, "O", MBSTRING_ASC, (const uint8_t *)"Tests", -1, -1, 0);
    for (size_t i = 0; i < count; i++)
        EXPECT(X509_NAME_add_entry_by_NID(subject, NID_commonName, V_ASN1_UTF8STRING, names[i].p,
                                          (int)names[i].n, -1, 0));
    X509_set_issuer_name(x, subject);
    X509_gmtime_adj(X509_getm_notBefore(x), -9L * DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(x), (long)days_left * DAY_S);
    X509_set_pubkey(x, key);
    EXPECT(X509_sign(x, key, EVP_sha256()));
    BIO *certificate_text = BIO_new(BIO_s_mem());
    BIO *key_text = BIO_new(BIO_s_mem());
    PEM_write_bio_X509(certificate_text, x);
    PEM_write_bio_PrivateKey(key_text, key, NULL, NULL, 0, NULL, NULL);
    append_bio(certificate_text, &made.certificate);
    append_bio(key_text, &made.key);
    X509_free(x);
    EVP_PKEY_free(key);
    return made;
}

/* Takes the client's identity. */
static struct scene scene_new(struct identity client)
{
    struct scene s = {.server_identity = identity_new(NULL, 0, 1), .client_identity = client};
    struct slice certificate = buf_slice(&s.server_identity.certificate);
    s.server = tls_new_later(certificate, buf_slice(&s.server_identity.key));
    EXPECT_OK(tls_client_new(certificate, &s.client));
    EXPECT_OK(tls_client_identify(s.client, buf_slice(&client.certificate), buf_slice(&client.key),
                                  NULL));
    return s;
}

static struct scene scene_of_ann(int days_left)
{
    struct slice name = SLICE("ann");
    return scene_new(identity_new(&name, 1, days_left));
}

static void scene_done(struct scene *s)
{
    buf_done(&s->server_identity.certificate);
    buf_done(&s->server_identity.key);
    buf_done(&s->client_identity.certificate);
    buf_done(&s->client_identity.key);
    tls_free(s->server);
    tls_free(s->client);
    SSL_SESSION_free(s->session);
    free(s->name);
}

static err_t configure(struct scene *s, struct tls_server_policy policy)
{
    tls_server_configure(s->server, &policy);
    return tls_prepare(s->server);
}

static void trust(struct scene *s, const struct identity *authority)
{
    EXPECT_OK(configure(s, (struct tls_server_policy){NULL, TLS_CLIENT_AUTH_OPTIONAL, true,
                                                      buf_slice(&authority->certificate)}));
}

static void note_outcome(struct scene *s, SSL *server, SSL *client)
{
    free(s->name);
    s->name = tls_client_name_new(server);
    s->was_resumed = SSL_session_reused(server);
    s->version = SSL_version(server);
    s->suite = SSL_CIPHER_get_name(SSL_get_current_cipher(server));
    SSL_SESSION_free(s->session);
    s->session = SSL_get1_session(client);
    SSL_shutdown(client); /* Otherwise OpenSSL would not resume the session. */
}

static bool shake_hands(struct scene *s)
{
    SSL *server = NULL;
    SSL *client = SSL_new(s->client->context);
    BIO *ends[2];
    char byte;
    EXPECT_OK(tls_session_new(s->server, &server));
    BIO_new_bio_pair(&ends[0], 0, &ends[1], 0);
    SSL_set_bio(server, ends[0], ends[0]);
    SSL_set_bio(client, ends[1], ends[1]);
    SSL_set_accept_state(server);
    SSL_set_connect_state(client);
    if (s->session) SSL_set_session(client, s->session);
    if (s->verify_at) X509_VERIFY_PARAM_set_time(SSL_get0_param(server), s->verify_at);
    bool is_done = false;
    for (int round = 0; round < 4; round++) {
        SSL_read(client, &byte, 1);
        is_done = SSL_do_handshake(server) == 1;
    }
    if (is_done) note_outcome(s, server, client);
    SSL_free(server);
    SSL_free(client);
    ERR_clear_error();
    return is_done;
}

/* --- the client's name --- */

TEST(tls_name, a_verified_certificate_names_its_client_also_when_resumed)
{
    const char *protocols[] = {"TLSv1.2", "TLSv1.3"};
    for (size_t i = 0; i < 2; i++) {
        struct scene s = scene_of_ann(1);
        EXPECT_OK(tls_client_restrict(s.client, &(struct tls_algorithms){protocols[i]}));
        trust(&s, &s.client_identity);
        for (int attempt = 0; attempt < 3; attempt++) {
            EXPECT(shake_hands(&s));
            EXPECT_EQ(s.was_resumed, attempt > 0);
            EXPECT_TEXT(slice_text(s.name), "ann");
        }
        scene_done(&s);
    }
}

TEST(tls_name, an_unverified_certificate_names_nobody)
{
    struct scene s = scene_of_ann(1);
    struct slice own = buf_slice(&s.client_identity.certificate);
    EXPECT_OK(configure(&s, (struct tls_server_policy){NULL, TLS_CLIENT_AUTH_REQUIRE, false, own}));
    EXPECT(shake_hands(&s) && !s.name);
    EXPECT(shake_hands(&s) && s.was_resumed && !s.name);
    scene_done(&s);
}

TEST(tls_name, the_authorities_of_the_system_name_nobody)
{
    struct scene s = scene_of_ann(1);
    EXPECT_OK(configure(&s, (struct tls_server_policy){NULL, TLS_CLIENT_AUTH_REQUIRE, true}));
    /* The certificate joins those of the system, so that it is verified. */
    EXPECT_OK(tls_use_trusted(s.server->context, buf_slice(&s.client_identity.certificate)));
    EXPECT(shake_hands(&s) && !s.name);
    scene_done(&s);
}

TEST(tls_name, a_missing_ambiguous_or_unprintable_name_names_nobody)
{
    char long_name[256];
    memset(long_name, 'a', sizeof long_name);
    const struct {
        size_t count;
        struct slice names[2];
    } subjects[] = {
        {0},
        {2, {SLICE("ann"), SLICE("root")}},
        {1, {SLICE("root\0.ann")}},
        {1, {SLICE("root\n")}},
        {1, {SLICE("root ")}},
        {1, {SLICE("")}},
        {1, {slice_of(long_name, sizeof long_name)}},
    };
    for (size_t i = 0; i < sizeof subjects / sizeof *subjects; i++) {
        struct scene s = scene_new(identity_new(subjects[i].names, subjects[i].count, 1));
        trust(&s, &s.client_identity);
        EXPECT(shake_hands(&s) && !s.name);
        scene_done(&s);
    }
}

TEST(tls_name, a_session_does_not_outlive_its_certificate)
{
    struct scene s = scene_of_ann(-1);
    trust(&s, &s.client_identity);
    s.verify_at = time(NULL) - 2L * DAY_S;
    EXPECT(shake_hands(&s) && s.name);
    s.verify_at = 0;
    EXPECT(!shake_hands(&s));
    scene_done(&s);
}

TEST(tls_name, a_session_does_not_outlive_the_trust_in_its_authority)
{
    struct scene s = scene_of_ann(1);
    trust(&s, &s.client_identity);
    EXPECT(shake_hands(&s) && s.name);
    trust(&s, &s.server_identity);
    EXPECT(!shake_hands(&s));
    scene_done(&s);
}

/* --- files --- */

TEST(tls_pem, a_chain_or_trust_file_that_is_cut_short_is_refused)
{
    struct scene s = scene_of_ann(1);
    struct buf *chain = &s.server_identity.certificate;
    struct tls *refused = NULL;
    buf_put(chain, s.client_identity.certificate.p, s.client_identity.certificate.n / 2);
    EXPECT_ERR(tls_load(s.server, buf_slice(chain), buf_slice(&s.server_identity.key)), ERR_CONFIG);
    EXPECT_ERR(tls_client_new(buf_slice(chain), &refused), ERR_CONFIG);
    scene_done(&s);
}

/* --- protocols and ciphers --- */

TEST(tls_algorithms, either_side_limits_version_and_suite)
{
    const struct {
        struct tls_algorithms limits;
        int version;
        const char *suite;
    } cases[] = {
        {{" tlsv1.2 ,", "ECDHE-ECDSA-AES128-GCM-SHA256,TLS_AES_128_GCM_SHA256"},
         TLS1_2_VERSION,
         "ECDHE-ECDSA-AES128-GCM-SHA256"},
        {{NULL, "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, TLS_EMPTY_RENEGOTIATION_INFO_SCSV"},
         TLS1_2_VERSION,
         "ECDHE-ECDSA-AES128-GCM-SHA256"},
        {{"TLSv1.2,TLSv1.3", "TLS_CHACHA20_POLY1305_SHA256"},
         TLS1_3_VERSION,
         "TLS_CHACHA20_POLY1305_SHA256"},
    };
    for (size_t i = 0; i < 2 * (sizeof cases / sizeof *cases); i++) {
        struct scene s = scene_of_ann(1);
        const struct tls_algorithms *limits = &cases[i / 2].limits;
        EXPECT_OK(i % 2 ? tls_client_restrict(s.client, limits)
                        : configure(&s, (struct tls_server_policy){.algorithms = *limits}));
        EXPECT(shake_hands(&s));
        EXPECT_EQ(s.version, cases[i / 2].version);
        EXPECT_TEXT(slice_text(s.suite), cases[i / 2].suite);
        scene_done(&s);
    }
}

TEST(tls_algorithms, a_version_without_a_listed_suite_is_off)
{
    struct scene s = scene_of_ann(1);
    EXPECT_OK(
        configure(&s, (struct tls_server_policy){.algorithms.ciphers = "TLS_AES_128_GCM_SHA256"}));
    EXPECT_OK(tls_client_restrict(s.client, &(struct tls_algorithms){"TLSv1.2"}));
    EXPECT(!shake_hands(&s));
    scene_done(&s);
}

TEST(tls_algorithms, unknown_weak_and_contradictory_words_are_refused)
{
    const struct tls_algorithms wrong[] = {
        {"TLSv1.1,TLSv1.2"},
        {","},
        {NULL, ","},
        {NULL, "TLS_AES_128_GCM_SHA256,TYPO"},
        {NULL, "HIGH"},
        {NULL, "TLS_RSA_WITH_NULL_SHA256"},
        {NULL, "TLS_DH_anon_WITH_AES_128_GCM_SHA256"},
        {"TLSv1.2", "TLS_AES_128_GCM_SHA256"},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        EXPECT_ERR(tls_algorithms_check(&wrong[i]), ERR_CONFIG);
    struct scene s = scene_of_ann(1);
    struct tls_algorithms for_rsa = {.ciphers = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"};
    EXPECT_ERR(configure(&s, (struct tls_server_policy){.algorithms = for_rsa}), ERR_CONFIG);
    EXPECT_OK(tls_client_restrict(s.client, &for_rsa));
    scene_done(&s);
}
