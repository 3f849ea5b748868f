/* Computes signatures. Separate from verifying them, so that the client library links no accounts. */
#include "auth/auth.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/params.h>
#include <openssl/core_names.h>

#include <assert.h>

/* HMAC-SHA1 of parts. */
static EVP_MAC_CTX *mac_begin(struct slice secret)
{
    EVP_MAC *algorithm = EVP_MAC_fetch(NULL, "HMAC", NULL);
    EVP_MAC_CTX *mac = algorithm ? EVP_MAC_CTX_new(algorithm) : NULL;
    EVP_MAC_free(algorithm); /* the context holds its own reference */
    OSSL_PARAM how[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, "SHA1", 0), OSSL_PARAM_construct_end()};
    int begun = mac && EVP_MAC_init(mac, secret.n ? secret.p : (const uint8_t *)"", secret.n, how);
    assert(begun); /* it only lacks when the library is not whole */
    return mac;
}

static void mac_end(EVP_MAC_CTX *mac, uint8_t out[static HMAC_BYTES])
{
    size_t n;
    int ended = EVP_MAC_final(mac, out, &n, HMAC_BYTES);
    assert(ended && n == HMAC_BYTES);
    EVP_MAC_CTX_free(mac);
}

/* Those that are signed, in the order of their names. Clients before 4.9.4 sign without a field that they add afterwards. */
static size_t signed_fields(const struct frame *f, const struct frame_field *out[static FRAME_FIELDS_MAX])
{
    size_t n = 0;
    for (size_t i = 0; i < f->count; i++) {
        const struct frame_field *field = &f->fields[i];
        if (slice_eq(field->name, SLICE("Signature"))) continue;
        if (f->version < VERSION_4_9_4 && slice_eq(field->name, SLICE("_UNIQUE_KEY_QUERY"))) continue;
        size_t at = n++;
        for (; at > 0 && slice_compare(out[at - 1]->name, field->name) > 0; at--) out[at] = out[at - 1];
        out[at] = field;
    }
    return n;
}

void auth_sign_frame(const struct frame *frame, struct slice body, struct slice secret, char out[static SIGNATURE_TEXT])
{
    const struct frame_field *fields[FRAME_FIELDS_MAX];
    uint8_t code[HMAC_BYTES];
    size_t n = signed_fields(frame, fields);
    EVP_MAC_CTX *mac = mac_begin(secret);
    for (size_t i = 0; i < n; i++)
        if (fields[i]->value.n) EVP_MAC_update(mac, fields[i]->value.p, fields[i]->value.n);
    if (body.n) EVP_MAC_update(mac, body.p, body.n);
    mac_end(mac, code);
    EVP_EncodeBlock((uint8_t *)out, code, HMAC_BYTES);
}

void auth_sign_text(struct slice text, struct slice secret, uint8_t out[static HMAC_BYTES])
{
    EVP_MAC_CTX *mac = mac_begin(secret);
    EVP_MAC_update(mac, text.p, text.n);
    mac_end(mac, out);
}
