#include "console/login.h"

#include "base/json.h"
#include "codec/bytes/base64.h"
#include "console/api/api.h"
#include "console/path_prefix.h"
#include "console/same_site.h"

#include <stdio.h>
#include <strings.h>

#define SECURE_PREFIX "__Secure-"

enum { COOKIE_NAME_TEXT = 48 };

static bool fits(struct slice text, size_t size_bytes)
{
    return text.p && text.n && text.n < size_bytes && !memchr(text.p, 0, text.n);
}

static bool keep_credentials(struct slice name, struct slice password,
                             struct admin_credentials *out)
{
    if (!fits(name, sizeof out->access_key) || !fits(password, sizeof out->secret_key))
        return false;
    *out = (struct admin_credentials){.source = "the console's login"};
    memcpy(out->access_key, name.p, name.n);
    memcpy(out->secret_key, password.p, password.n);
    return true;
}

/* A text with escapes has been copied into the arena. */
static void wipe_if_copied(struct slice text, struct slice body)
{
    uintptr_t offset = (uintptr_t)text.p - (uintptr_t)body.p;
    if (text.p && offset >= body.n) explicit_bzero((void *)text.p, text.n);
}

bool login_read_json(struct slice body, struct admin_credentials *out)
{
    struct arena arena = ARENA_EMPTY;
    struct slice name = {0}, password = {0};
    struct json json;
    json_begin(&json, body, &arena);
    for (bool is_object = json_object(&json); is_object && json_next(&json);) {
        struct slice key = json_key(&json);
        struct slice *field = slice_eq(key, SLICE("username"))   ? &name
                              : slice_eq(key, SLICE("password")) ? &password
                                                                 : NULL;
        if (field && !field->p && json_peek(&json) == JSON_TEXT)
            *field = json_text(&json);
        else
            json_fail(&json, "unexpected field");
    }
    err_t e = json_end(&json, "login");
    bool is_valid = !e && keep_credentials(name, password, out);
    err_free(e); /* Its text might quote the password. */
    wipe_if_copied(password, body);
    arena_done(&arena);
    return is_valid;
}

bool login_read_basic(struct slice value, struct admin_credentials *out)
{
    struct slice scheme = SLICE("Basic "), name;
    struct buf pair = BUF_EMPTY;
    if (value.n < scheme.n || strncasecmp((const char *)value.p, "Basic ", scheme.n) != 0)
        return false;
    bool is_valid = base64_decode(BASE64_STANDARD, slice_trim(slice_skip(value, scheme.n)), &pair);
    struct slice rest = buf_slice(&pair);
    is_valid = is_valid && slice_split(&rest, ':', &name) && keep_credentials(name, rest, out);
    buf_wipe(&pair);
    return is_valid;
}

/* Cookies ignore ports, so the port in the name keeps two consoles of one host apart. */
static struct slice name_cookie(const struct http_request *request, bool is_secure,
                                char text[static COOKIE_NAME_TEXT])
{
    struct slice host, port = SLICE("");
    same_site_split_host(http_field(request, "Host"), &host, &port);
    snprintf(text, COOKIE_NAME_TEXT, "%sskylark_session%s%.*s=", is_secure ? SECURE_PREFIX : "",
             port.n ? "_" : "", SLICE_ARG(port));
    return slice_text(text);
}

static struct slice find_cookie(const struct http_request *request, bool is_secure)
{
    char text[COOKIE_NAME_TEXT];
    struct slice name = name_cookie(request, is_secure, text);
    for (struct slice rest = http_field(request, "Cookie"), pair; slice_split(&rest, ';', &pair);) {
        pair = slice_trim(pair);
        if (slice_starts(pair, name)) return slice_skip(pair, name.n);
    }
    return SLICE("");
}

struct slice login_find_token(const struct http_request *request)
{
    if (!http_field(request, "Cookie").n) return SLICE("");
    struct slice token = find_cookie(request, true);
    return token.n ? token : find_cookie(request, false);
}

/* Origin reveals TLS that a proxy has ended. */
void login_set_token(struct http_call *call, const struct http_request *request,
                     const char *path_prefix, const char *token)
{
    char name[COOKIE_NAME_TEXT], cookie[256 + PATH_PREFIX_MAX_BYTES];
    bool is_secure =
        request->is_tls || slice_starts(http_field(request, "Origin"), SLICE("https:"));
    name_cookie(request, is_secure, name);
    snprintf(cookie, sizeof cookie, "%s%s; Path=%s" API_PREFIX "; HttpOnly; SameSite=Strict%s%s",
             name, token, path_prefix, is_secure ? "; Secure" : "", *token ? "" : "; Max-Age=0");
    http_add_header(call, "Set-Cookie", slice_text(cookie));
    explicit_bzero(cookie, sizeof cookie);
}
