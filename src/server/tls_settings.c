#include "server/tls_settings.h"

#include "os/file.h"

#include <strings.h>

enum { PEM_MAX_BYTES = 1 << 20 };

static const char *unless_empty(const char *text)
{
    return text && *text ? text : NULL;
}

err_t tls_settings_read_pem(const char *path, struct buf *out)
{
    if (!path) return NULL;
    err_t e = fs_read_file(fs_real(), path, PEM_MAX_BYTES, out);
    if (!e) return out->n ? NULL : err_new(ERR_CONFIG, "%s is empty", path);
    err_t wrong = err_new(ERR_CONFIG, "%s", err_text(e));
    err_free(e);
    return wrong;
}

static err_t check_pair(const char *certificate, const char *key, const char *names)
{
    if (!unless_empty(certificate) == !unless_empty(key)) return NULL;
    return err_new(ERR_CONFIG, "%s must be set together, but one is missing", names);
}

/* --- incoming connections --- */

static err_t parse_client_auth(const char *text, enum tls_client_auth *out)
{
    if (!unless_empty(text) || !strcasecmp(text, "none"))
        *out = TLS_CLIENT_AUTH_NONE;
    else if (!strcasecmp(text, "optional"))
        *out = TLS_CLIENT_AUTH_OPTIONAL;
    else if (!strcasecmp(text, "require"))
        *out = TLS_CLIENT_AUTH_REQUIRE;
    else
        return err_new(ERR_CONFIG,
                       "tls.server.need.client.auth must be none, optional or require, not \"%s\"",
                       text);
    return NULL;
}

/* Each server prefers the keys that its Java counterpart reads, and falls back on the others. */
static void choose_files(const struct config_netty *n, enum config_owner server,
                         struct tls_server_settings *s)
{
    bool proxy_keys = server == CONFIG_PROXY ? unless_empty(n->certificate_path) != NULL
                                             : unless_empty(n->server_certificate_path) == NULL;
    s->certificate_path =
        unless_empty(proxy_keys ? n->certificate_path : n->server_certificate_path);
    s->key_path = unless_empty(proxy_keys ? n->key_path : n->server_key_path);
    s->key_password = unless_empty(proxy_keys ? n->key_password : n->server_key_password);
}

/* Only the proxy reads tlsTestModeEnable, in Apache RocketMQ too. */
static err_t check_test_mode(const struct config_netty *n, enum config_owner server)
{
    if (server == CONFIG_PROXY && !n->certificate_made)
        return err_new(
            ERR_CONFIG,
            "tlsTestModeEnable=false needs a certificate: set tlsCertPath and tlsKeyPath");
    if (!n->test_mode)
        return err_new(ERR_CONFIG, "tls.test.mode.enable=false needs a certificate: set "
                                   "tls.server.certPath and tls.server.keyPath");
    return NULL;
}

err_t tls_settings_for_server(const struct config *c, enum config_owner server,
                              struct tls_server_settings *out)
{
    const struct config_netty *n = &c->netty;
    struct tls_server_settings s = {.verify_clients = n->verify_clients};
    choose_files(n, server, &s);
    err_t e = check_pair(n->certificate_path, n->key_path, "tlsCertPath and tlsKeyPath");
    if (!e)
        e = check_pair(n->server_certificate_path, n->server_key_path,
                       "tls.server.certPath and tls.server.keyPath");
    if (!e && !s.certificate_path) e = check_test_mode(n, server);
    if (!e) e = parse_client_auth(n->client_auth, &s.client_auth);
    if (e) return e;
    if (s.verify_clients) s.trust_path = unless_empty(n->server_trust_path);
    *out = s;
    return NULL;
}

/* --- outgoing connections --- */

/* Leaves *value alone if the key is not set. */
static err_t override_flag(const char *name, const char *text, bool *value)
{
    if (!unless_empty(text)) return NULL;
    *value = !strcasecmp(text, "true");
    if (*value || !strcasecmp(text, "false")) return NULL;
    return err_new(ERR_CONFIG, "%s must be true or false, not \"%s\"", name, text);
}

static err_t load_client_certificate(const struct config_netty *n, struct tls *tls)
{
    struct buf certificate = BUF_EMPTY;
    struct buf key = BUF_EMPTY;
    err_t e = check_pair(n->client_certificate_path, n->client_key_path,
                         "tls.client.certPath and tls.client.keyPath");
    if (e || !unless_empty(n->client_certificate_path)) return e;
    e = tls_settings_read_pem(n->client_certificate_path, &certificate);
    if (!e) e = tls_settings_read_pem(n->client_key_path, &key);
    if (!e)
        e = tls_client_identify(tls, buf_slice(&certificate), buf_slice(&key),
                                unless_empty(n->client_key_password));
    buf_done(&certificate);
    buf_done(&key);
    return err_in(e, "tls.client.certPath and tls.client.keyPath");
}

static err_t open_client(const struct config_netty *n, struct tls **out)
{
    const char *path = n->verify_servers ? unless_empty(n->client_trust_path) : NULL;
    struct buf trusted = BUF_EMPTY;
    err_t e = tls_settings_read_pem(path, &trusted);
    if (!e) e = tls_client_new(path ? buf_slice(&trusted) : (struct slice){NULL, 0}, out);
    buf_done(&trusted);
    if (e) return err_in(e, "tls.client.trustCertPath");
    struct tls_client_policy policy = {
        .unverified = !n->verify_servers, .any_name = true, .without_h2 = true};
    tls_client_configure(*out, &policy);
    return load_client_certificate(n, *out);
}

err_t tls_settings_open_client(const struct config *c, struct tls **out)
{
    struct tls *tls = NULL;
    bool wanted = c->netty.tls == TLS_ENFORCING;
    err_t e = override_flag("tls.enable", c->netty.tls_enable, &wanted);
    if (!e) e = override_flag("useTLS", c->netty.use_tls, &wanted);
    if (!e && wanted) e = open_client(&c->netty, &tls);
    if (e)
        tls_free(tls);
    else
        *out = tls;
    return e;
}
