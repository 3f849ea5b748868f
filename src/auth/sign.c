/* Computes signatures. Separate from verifying them, so that the client library links no accounts. */
/* OpenSSL 3 deprecates SHA1_Init(), but its EVP functions allocate whenever a state is copied. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "auth/mac.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

static void absorb_key(SHA_CTX *state, const uint8_t key[static SHA_CBLOCK], uint8_t pad)
{
    uint8_t block[SHA_CBLOCK];
    for (size_t i = 0; i < SHA_CBLOCK; i++) block[i] = key[i] ^ pad;
    SHA1_Init(state);
    SHA1_Update(state, block, sizeof block);
    OPENSSL_cleanse(block, sizeof block);
}

void mac_key_init(struct mac_key *key, struct slice secret)
{
    uint8_t block[SHA_CBLOCK] = {0};
    if (secret.n > SHA_CBLOCK) {
        SHA1_Init(&key->inner);
        SHA1_Update(&key->inner, secret.p, secret.n);
        SHA1_Final(block, &key->inner);
    } else if (secret.n) {
        memcpy(block, secret.p, secret.n);
    }
    absorb_key(&key->inner, block, 0x36);
    absorb_key(&key->outer, block, 0x5c);
    OPENSSL_cleanse(block, sizeof block);
}

void mac_key_done(struct mac_key *key) { OPENSSL_cleanse(key, sizeof *key); }

static void mac_end(const struct mac_key *key, SHA_CTX *state, uint8_t out[static HMAC_BYTES])
{
    SHA1_Final(out, state);
    *state = key->outer;
    SHA1_Update(state, out, HMAC_BYTES);
    SHA1_Final(out, state);
}

/* Collects short texts. SHA-1 is much faster on a run of blocks than on one block at a time. */
struct gatherer {
    SHA_CTX state;
    size_t used;
    uint8_t bytes[32 * SHA_CBLOCK];
};

static void gather(struct gatherer *g, struct slice text)
{
    size_t room = sizeof g->bytes - g->used;
    if (text.n <= room) {
        slice_move(g->bytes + g->used, text);
        g->used += text.n;
        return;
    }
    memcpy(g->bytes + g->used, text.p, room);
    SHA1_Update(&g->state, g->bytes, sizeof g->bytes);
    SHA1_Update(&g->state, text.p + room, text.n - room);
    g->used = 0;
}

/* The first byte decides for nearly all names of a send. */
static bool sorts_after(struct slice a, struct slice b)
{
    if (a.n && b.n && a.p[0] != b.p[0]) return a.p[0] > b.p[0];
    return slice_compare(a, b) > 0;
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
        for (; at > 0 && sorts_after(out[at - 1]->name, field->name); at--) out[at] = out[at - 1];
        out[at] = field;
    }
    return n;
}

void mac_sign_frame(const struct mac_key *key, const struct frame *frame, struct slice body,
                    char out[static SIGNATURE_TEXT])
{
    const struct frame_field *fields[FRAME_FIELDS_MAX];
    uint8_t code[HMAC_BYTES];
    size_t n = signed_fields(frame, fields);
    struct gatherer g;
    g.state = key->inner;
    g.used = 0;
    for (size_t i = 0; i < n; i++) gather(&g, fields[i]->value);
    gather(&g, body);
    SHA1_Update(&g.state, g.bytes, g.used);
    mac_end(key, &g.state, code);
    EVP_EncodeBlock((uint8_t *)out, code, HMAC_BYTES);
}

void mac_sign_text(const struct mac_key *key, struct slice text, uint8_t out[static HMAC_BYTES])
{
    SHA_CTX state = key->inner;
    if (text.n) SHA1_Update(&state, text.p, text.n);
    mac_end(key, &state, out);
}

void auth_sign_frame(const struct frame *frame, struct slice body, struct slice secret, char out[static SIGNATURE_TEXT])
{
    struct mac_key key;
    mac_key_init(&key, secret);
    mac_sign_frame(&key, frame, body, out);
    mac_key_done(&key);
}

void auth_sign_text(struct slice text, struct slice secret, uint8_t out[static HMAC_BYTES])
{
    struct mac_key key;
    mac_key_init(&key, secret);
    mac_sign_text(&key, text, out);
    mac_key_done(&key);
}
