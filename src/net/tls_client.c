/* The client's side of TLS: whom it trusts, and whom it talks to. */
#include "net/tls.h"
#include "net/tls_internal.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>

static bool trust(SSL_CTX *c, struct slice pem)
{
    BIO *text = BIO_new_mem_buf(pem.p, (int)pem.n);
    size_t count = 0;
    for (X509 *one; text && (one = PEM_read_bio_X509(text, NULL, NULL, NULL)); X509_free(one))
        count += X509_STORE_add_cert(SSL_CTX_get_cert_store(c), one) == 1;
    BIO_free(text);
    return count && tls_pem_has_ended();
}

err_t tls_use_trusted(SSL_CTX *c, struct slice trusted)
{
    if (trusted.p ? trust(c, trusted) : SSL_CTX_set_default_verify_paths(c) == 1) return NULL;
    return tls_error(ERR_CONFIG, "the trusted certificates cannot be read");
}

static SSL_CTX *context_new(void)
{
    static const unsigned char protocols[] = {2, 'h', '2'};
    SSL_CTX *c = SSL_CTX_new(TLS_client_method());
    if (!c || SSL_CTX_set_alpn_protos(c, protocols, sizeof protocols)) {
        SSL_CTX_free(c);
        return NULL;
    }
    SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION);
    SSL_CTX_set_options(c, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_mode(c, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_verify(c, SSL_VERIFY_PEER, NULL);
    return c;
}

err_t tls_client_new(struct slice trusted, struct tls **out)
{
    SSL_CTX *c = context_new();
    if (!c) return tls_error(ERR_OUT_OF_MEMORY, "TLS");
    err_t e = tls_use_trusted(c, trusted);
    if (e) {
        SSL_CTX_free(c);
        return e;
    }
    struct tls *t = tls_allocate();
    t->context = c;
    *out = t;
    return NULL;
}

void tls_client_configure(struct tls *t, const struct tls_client_policy *policy)
{
    if (policy->server_name) snprintf(t->server_name, sizeof t->server_name, "%s", policy->server_name);
    if (policy->unverified) SSL_CTX_set_verify(t->context, SSL_VERIFY_NONE, NULL);
    if (policy->without_h2) SSL_CTX_set_alpn_protos(t->context, NULL, 0);
    t->any_name = policy->any_name;
    if (policy->partial_chain)
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(t->context), X509_V_FLAG_PARTIAL_CHAIN);
}

err_t tls_client_restrict(struct tls *t, const struct tls_algorithms *algorithms)
{
    return tls_use_algorithms(t->context, algorithms);
}

err_t tls_client_identify(struct tls *t, struct slice certificates, struct slice key,
                          const char *password)
{
    return tls_use_certificate(t->context, certificates, key, password);
}

/* A name is told to the server too, an address is not. */
static bool expect(SSL *ssl, const char *host)
{
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1) return true;
    ERR_clear_error();
    return SSL_set1_host(ssl, host) == 1 && SSL_set_tlsext_host_name(ssl, host) == 1;
}

struct stream *tls_stream_connect(const struct tls *t, struct stream *below, const char *host)
{
    SSL *ssl = SSL_new(t->context);
    if (!ssl) return tls_stream_of(NULL, tls_error(ERR_OUT_OF_MEMORY, "TLS"), below);
    SSL_set_connect_state(ssl);
    if (t->any_name) return tls_stream_of(ssl, NULL, below);
    if (expect(ssl, *t->server_name ? t->server_name : host)) return tls_stream_of(ssl, NULL, below);
    SSL_free(ssl);
    return tls_stream_of(NULL, tls_error(ERR_NETWORK, "the host name is not valid for TLS "
                                         "certificate verification"), below);
}

struct stream *tls_stream_connect_to(const struct tls *t, struct stream *below, const char *address)
{
    struct slice host;
    uint16_t port;
    err_t e = addr_split(slice_text(address), &host, &port);
    if (e) return tls_stream_of(NULL, e, below);
    char *name = must_dup(host);
    struct stream *s = tls_stream_connect(t, below, name);
    free(name);
    return s;
}
