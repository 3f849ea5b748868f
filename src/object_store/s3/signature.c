#include "object_store/s3/signature.h"

#include "base/hex.h"
#include "base/text.h"

#include <assert.h>
#include <ctype.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <time.h>

enum { HASH_BYTES = SHA256_DIGEST_LENGTH };

static const struct scheme {
    const char *name, *scope, *hash_header, *date_header;
} amazon = {"AWS4", "s3/aws4_request", "x-amz-content-sha256", "x-amz-date"},
  google = {"GOOG4", "storage/goog4_request", "x-goog-content-sha256", "x-goog-date"};

void s3_escape(struct slice text, bool keeps_slashes, struct buf *out)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c && isascii(c) && (isalnum(c) || strchr(keeps_slashes ? "-_.~/" : "-_.~", c)))
            buf_put_u8(out, c);
        else
            buf_printf(out, "%%%02X", c);
    }
}

void s3_add_header(struct buf *headers, const char *name, struct slice value)
{
    buf_printf(headers, "%s:", name);
    buf_put_slice(headers, value);
    buf_put_u8(headers, 0);
}

static void put_hash(const uint8_t *hash, struct buf *out)
{
    hex_encode(slice_of(hash, HASH_BYTES), HEX_LOWER, buf_take(out, (size_t)2 * HASH_BYTES));
}

static void put_header_names(struct slice headers, struct buf *out)
{
    for (struct slice line, name; text_next_item(&headers, 0, &line);) {
        if (slice_split(&line, ':', &name)) buf_printf(out, "%.*s;", SLICE_ARG(name));
    }
    out->n--;
}

static void put_request_hash(const struct s3_signing *signing, struct slice headers,
                             struct buf *out)
{
    struct buf text = BUF_EMPTY;
    uint8_t hash[HASH_BYTES];
    buf_printf(&text, "%s\n%.*s\n", signing->method, SLICE_ARG(signing->path));
    buf_put_slice(&text, signing->query);
    buf_put_u8(&text, '\n');
    for (size_t i = 0; i < headers.n; i++)
        buf_put_u8(&text, headers.p[i] ? headers.p[i] : '\n');
    buf_put_u8(&text, '\n');
    put_header_names(headers, &text);
    buf_printf(&text, "\n%s", signing->payload_hash);
    put_hash(SHA256(text.p, text.n, hash), out);
    buf_wipe(&text);
}

/* Replaces the key with the HMAC of the text. */
static void chain(struct buf *key, struct slice text)
{
    uint8_t code[HASH_BYTES];
    const uint8_t *result = HMAC(EVP_sha256(), key->p, (int)key->n, text.p, text.n, code, NULL);
    assert(result);
    buf_wipe(key);
    buf_put(key, code, sizeof code);
}

void s3_sign(const struct s3_signing *signing, struct buf *headers)
{
    const struct s3_credentials *credentials = signing->credentials;
    const struct scheme *scheme = signing->is_google ? &google : &amazon;
    char date[sizeof "20060102T150405Z"], scope[2 * S3_REGION_BYTES];
    struct tm fields;
    strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){signing->time_s}, &fields));
    snprintf(scope, sizeof scope, "%.8s/%s/%s", date, signing->region, scheme->scope);
    s3_add_header(headers, scheme->hash_header, slice_text(signing->payload_hash));
    s3_add_header(headers, scheme->date_header, slice_text(date));
    if (*credentials->token && !signing->is_google)
        s3_add_header(headers, "x-amz-security-token", slice_text(credentials->token));
    if (signing->last_header)
        buf_put(headers, signing->last_header, strlen(signing->last_header) + 1);

    struct buf key = BUF_EMPTY, text = BUF_EMPTY;
    buf_printf(&key, "%s%s", scheme->name, credentials->secret_key);
    for (struct slice rest = slice_text(scope), part; slice_split(&rest, '/', &part);)
        chain(&key, part);
    buf_printf(&text, "%s-HMAC-SHA256\n%s\n%s\n", scheme->name, date, scope);
    put_request_hash(signing, buf_slice(headers), &text);
    chain(&key, buf_slice(&text));

    buf_clear(&text);
    buf_printf(&text, "%s-HMAC-SHA256 Credential=%s/%s, SignedHeaders=", scheme->name,
               credentials->access_key, scope);
    put_header_names(buf_slice(headers), &text);
    buf_put_text(&text, ", Signature=");
    put_hash(key.p, &text);
    s3_add_header(headers, "authorization", buf_slice(&text));
    buf_done(&text);
    buf_done(&key);
}
