/* easy.h: a libcurl easy handle with the settings of all outgoing calls: HTTP/1.1, TLS 1.2 or
 * later, no redirect, no proxy, and no name lookup of its own. Thread: the engine's. */
#ifndef SKYLARK_HTTP_TARGET_EASY_H
#define SKYLARK_HTTP_TARGET_EASY_H

#include "http_target/libcurl.h"
#include "http_target/url.h"
#include "os/network.h"

struct easy {
    const struct libcurl *curl;
    CURL *handle;
    struct curl_slist *headers, *addresses;
    char error_text[CURL_ERROR_SIZE];
};

struct easy_request {
    const char *method, *url;
    const struct url_target *target;
    const struct resolved *addresses; /* NULL if the target is a literal address. */
    struct slice header_lines;        /* In libcurl's notation, each followed by a NUL. */
    bool has_body;
    struct slice body;      /* Borrowed until easy_close(). */
    const char *trust_path; /* NULL: the system's CA certificates. */
    int64_t timeout_ms;
};

#define EASY_SET(easy, option, value)                                                              \
    ((easy)->curl->easy_setopt((easy)->handle, CURLOPT_##option, value) == CURLE_OK)

/* Prepares a zeroed struct whose `curl` is set. It needs easy_close(), also if this fails. */
bool easy_open(struct easy *easy, const struct easy_request *request);
void easy_close(struct easy *easy);

/* Returns the status of the newest response, or 0. */
int easy_status(const struct easy *easy);
/* Describes a failure without quoting the response. `trust_key` is the setting for a private CA. */
err_t easy_failure(const struct easy *easy, CURLcode code, const struct url_target *target,
                   const char *trust_key) MUST_CHECK;

/* Checks the file that the setting `trust_key` names. Blocks. Thread: any. Errors: CONFIG. */
err_t easy_check_trust_file(const char *trust_key, const char *path) MUST_CHECK;

#endif
