/* tls_settings.h: interprets the TLS keys of a configuration.
 *
 * The tls.* keys are the system properties of Apache RocketMQ's TlsSystemConfig; tlsCertPath and
 * its siblings come from its proxy. An empty value counts as not set. Thread: any; reading files
 * blocks.
 */
#ifndef SKYLARK_APP_TLS_SETTINGS_H
#define SKYLARK_APP_TLS_SETTINGS_H

#include "base/config.h"
#include "net/tls.h"

/* What a server presents and what it asks of its clients. The texts belong to the configuration. */
struct tls_server_settings {
    const char *certificate_path; /* NULL: a certificate is generated */
    const char *key_path;
    const char *key_password; /* NULL: none */
    const char *trust_path;   /* NULL: no file of authorities is needed */
    enum tls_client_auth client_auth;
    bool verify_clients;
};

/* Finds the settings of one server: CONFIG_NAMESRV, CONFIG_BROKER or CONFIG_PROXY. Reads no file.
 * Errors: CONFIG. */
err_t tls_settings_for_server(const struct config *c, enum config_owner server,
                              struct tls_server_settings *out) MUST_CHECK;

/* Sets up TLS for outgoing connections. *out is NULL if they use plaintext. Errors: CONFIG. */
err_t tls_settings_open_client(const struct config *c, struct tls **out) MUST_CHECK;

/* Reads a PEM file of at most 1 MiB; does nothing if path is NULL. Errors: CONFIG. */
err_t tls_settings_read_pem(const char *path, struct buf *out) MUST_CHECK;

#endif
