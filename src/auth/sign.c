/* Computes signatures. Separate from verifying them, so that the client library links no accounts. */
/* OpenSSL 3 deprecates SHA1_Init(), but its EVP functions allocate whenever a state is copied. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "auth/mac.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdatomic.h>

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
    static atomic_ullong last_id;
    key->id = ++last_id;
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

/* Short texts are collected, because SHA-1 is much faster on a run of blocks than on one at a time. */
enum { GATHERED_BYTES = 32 * SHA_CBLOCK };

/* Adds a text to the `used` bytes that wait for `state`, and returns how many wait then. */
static size_t gather(SHA_CTX *state, uint8_t bytes[static GATHERED_BYTES], size_t used, struct slice text)
{
    size_t room = GATHERED_BYTES - used;
    if (usually(text.n <= room)) {
        slice_move(bytes + used, text);
        return used + text.n;
    }
    memcpy(bytes + used, text.p, room);
    SHA1_Update(state, bytes, GATHERED_BYTES);
    SHA1_Update(state, text.p + room, text.n - room);
    return 0;
}

/* Clients before 4.9.4 sign without a field that they add afterwards. */
static bool is_signed(const struct frame *f, struct slice name)
{
    if (slice_eq(name, SLICE("Signature"))) return false;
    return f->version >= VERSION_4_9_4 || !slice_eq(name, SLICE("_UNIQUE_KEY_QUERY"));
}

/* A sort key has the start of a field's name, and in its lowest byte the field's index. */
_Static_assert(FRAME_FIELDS_MAX <= UINT8_MAX + 1, "an index is a byte");

static uint64_t sort_key(struct slice name, size_t index)
{
    if (name.n == 1) return (uint64_t)name.p[0] << 56 | index;   /* as in a send */
    if (name.n >= 8) return (get_be64(name.p) & ~(uint64_t)UINT8_MAX) | index;
    uint64_t key = index;
    for (size_t i = 0; i < name.n; i++) key |= (uint64_t)name.p[i] << (56 - 8 * i);
    return key;
}

static bool sorts_after(const struct frame *f, uint64_t a, uint64_t b)
{
    if (usually((a ^ b) > UINT8_MAX)) return a > b;
    return slice_compare(f->fields[(uint8_t)a].name, f->fields[(uint8_t)b].name) > 0;
}

/* Lists the values that are signed, in the order of their names. */
static size_t signed_values(const struct frame *f, struct slice out[static FRAME_FIELDS_MAX])
{
    uint64_t keys[FRAME_FIELDS_MAX];
    size_t n = 0;
    for (size_t i = 0; i < f->count; i++) {
        if (!is_signed(f, f->fields[i].name)) continue;
        uint64_t key = sort_key(f->fields[i].name, i);
        size_t at = n++;
        for (; at > 0 && sorts_after(f, keys[at - 1], key); at--) keys[at] = keys[at - 1];
        keys[at] = key;
    }
    for (size_t i = 0; i < n; i++) out[i] = f->fields[(uint8_t)keys[i]].value;
    return n;
}

HOT_PATH static void hash_frame(const struct frame *frame, struct slice body, SHA_CTX *state)
{
    struct slice values[FRAME_FIELDS_MAX];
    uint8_t bytes[GATHERED_BYTES];
    size_t count = signed_values(frame, values), used = 0;
    for (size_t i = 0; i < count; i++) used = gather(state, bytes, used, values[i]);
    used = gather(state, bytes, used, body);
    SHA1_Update(state, bytes, used);
}

void mac_begin_frame(const struct mac_key *key, const struct frame *frame, SHA_CTX *out_state)
{
    *out_state = key->inner;
    hash_frame(frame, SLICE(""), out_state);
}

void mac_add(SHA_CTX *state, struct slice piece) { SHA1_Update(state, piece.p, piece.n); }

void mac_end_frame(const struct mac_key *key, SHA_CTX *state, char out[static SIGNATURE_TEXT])
{
    uint8_t code[HMAC_BYTES];
    mac_end(key, state, code);
    EVP_EncodeBlock((uint8_t *)out, code, HMAC_BYTES);
}

void mac_sign_frame(const struct mac_key *key, const struct frame *frame, struct slice body,
                    char out[static SIGNATURE_TEXT])
{
    SHA_CTX state = key->inner;
    hash_frame(frame, body, &state);
    mac_end_frame(key, &state, out);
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
