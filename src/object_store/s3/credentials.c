#include "object_store/s3/credentials.h"

#include "base/json.h"
#include "base/text.h"
#include "object_store/s3/reply.h"

#include <ctype.h>
#include <time.h>

enum { TIME_BYTES = 64, CODE_BYTES_MAX = 48 };
enum field { ACCESS_KEY, SECRET_KEY, SESSION_TOKEN, TOKEN, EXPIRATION, VERSION, FIELDS };

static const char *const field_names[FIELDS] = {"AccessKeyId", "SecretAccessKey", "SessionToken",
                                                "Token",       "Expiration",      "Version"};

static bool fits_header(struct slice text, size_t capacity)
{
    for (size_t i = 0; i < text.n; i++) {
        if (!isgraph(text.p[i])) return false;
    }
    return text.n < capacity;
}

err_t s3_credentials_set(struct slice access_key, struct slice secret_key, struct slice token,
                         struct s3_credentials *out)
{
    if (!access_key.n || !secret_key.n)
        return err_new(ERR_CONFIG, "an access key and a secret key need each other");
    if (!fits_header(access_key, S3_KEY_BYTES) || !fits_header(token, S3_TOKEN_BYTES) ||
        secret_key.n >= S3_KEY_BYTES)
        return err_new(ERR_CONFIG,
                       "a key or token is too long, or has a blank or control character");
    *slice_move((uint8_t *)out->access_key, access_key) = 0;
    *slice_move((uint8_t *)out->secret_key, secret_key) = 0;
    *slice_move((uint8_t *)out->token, token) = 0;
    out->expiry_s = INT64_MAX;
    return NULL;
}

/* Reads RFC 3339. A time without a zone is UTC. */
static bool parse_time(struct slice text, int64_t *out_s)
{
    char copy[TIME_BYTES] = "";
    struct tm date = {0}, zone = {0};
    if (text.n >= sizeof copy) return false;
    memcpy(copy, text.p, text.n);
    const char *rest = strptime(copy, "%Y-%m-%d", &date);
    if (rest) rest = strptime(rest + (*rest == 'T'), " %H:%M:%S", &date);
    if (rest && *rest == '.') rest += 1 + strspn(rest + 1, "0123456789");
    if (rest && *rest) rest = *rest == 'Z' ? rest + 1 : strptime(rest, "%z", &zone);
    if (!rest || *rest) return false;
    *out_s = (int64_t)timegm(&date) - zone.tm_gmtoff;
    return true;
}

static err_t set_fields(const struct slice fields[static FIELDS], struct s3_credentials *out)
{
    int64_t expiry_s = INT64_MAX;
    if (!fields[ACCESS_KEY].n || !fields[SECRET_KEY].n)
        return err_new(ERR_CONFIG, "the answer lacks AccessKeyId or SecretAccessKey");
    if (fields[EXPIRATION].n && !parse_time(fields[EXPIRATION], &expiry_s))
        return err_new(ERR_CONFIG, "Expiration must be a time like 2030-01-31T12:00:00Z");
    err_t e = s3_credentials_set(fields[ACCESS_KEY], fields[SECRET_KEY],
                                 fields[fields[SESSION_TOKEN].n ? SESSION_TOKEN : TOKEN], out);
    if (!e) out->expiry_s = expiry_s;
    return e;
}

static void read_member(struct json *json, struct slice fields[static FIELDS])
{
    struct slice name = json_key(json);
    for (int i = 0; i < FIELDS; i++) {
        if (!text_eq_nocase(name, field_names[i])) continue;
        fields[i] = json_text(json);
        return;
    }
    json_skip(json);
}

err_t s3_credentials_parse_json(struct slice text, bool needs_version, struct s3_credentials *out)
{
    if (!text.n) return err_new(ERR_CONFIG, "the answer is empty");
    struct slice fields[FIELDS] = {0};
    struct arena arena = ARENA_EMPTY;
    struct json json;
    json_begin(&json, text, &arena);
    for (bool is_object = json_object(&json); is_object && json_next(&json);)
        read_member(&json, fields);
    err_t syntax = json_end(&json, "credentials");
    err_t e = syntax ? err_new(ERR_CONFIG, "the answer is not a JSON object of credentials") : NULL;
    err_free(syntax); /* Its text might quote a secret. */
    if (!e && needs_version && !slice_eq(fields[VERSION], SLICE("1")))
        e = err_new(ERR_CONFIG, "the answer's Version must be 1");
    if (!e) e = set_fields(fields, out);
    arena_done(&arena);
    return e;
}

err_t s3_credentials_parse_sts(struct slice text, struct s3_credentials *out)
{
    struct slice fields[FIELDS], credentials = s3_xml_element(text, "Credentials");
    for (int i = 0; i < FIELDS; i++)
        fields[i] = slice_trim(s3_xml_element(credentials, field_names[i]));
    return set_fields(fields, out);
}

err_t s3_credentials_refusal(int status, struct slice text)
{
    struct slice code = s3_xml_element(text, "Code");
    bool is_word = code.n && code.n <= CODE_BYTES_MAX;
    for (size_t i = 0; is_word && i < code.n; i++)
        is_word = isalpha(code.p[i]);
    if (!is_word) return err_new(ERR_NETWORK, "HTTP %d", status);
    return err_new(ERR_NETWORK, "HTTP %d %.*s", status, SLICE_ARG(code));
}
