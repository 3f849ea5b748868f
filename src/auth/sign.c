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

/* Short texts are collected, because SHA-1 is much faster on a run of blocks than on one at a time. */
enum { GATHERED_BYTES = 32 * SHA_CBLOCK, LENGTH_BYTES = 8 };

/* A hash that has taken a key's block. `state` only gets whole blocks. */
struct hashing {
    SHA_CTX state;
    size_t hashed_bytes;
    uint8_t bytes[GATHERED_BYTES + 2 * SHA_CBLOCK]; /* The padding follows the text. */
};

static void begin_hash(struct hashing *h, const SHA_CTX *keyed)
{
    h->state = *keyed;
    h->hashed_bytes = SHA_CBLOCK;
}

/* Adds a text to the `used` bytes that wait, and returns how many wait then. */
static size_t gather(struct hashing *h, size_t used, struct slice text)
{
    size_t room = GATHERED_BYTES - used;
    if (rarely(text.n > room)) {
        size_t whole = (text.n - room) / SHA_CBLOCK * SHA_CBLOCK;
        memcpy(h->bytes + used, text.p, room);
        SHA1_Update(&h->state, h->bytes, GATHERED_BYTES);
        SHA1_Update(&h->state, text.p + room, whole);
        h->hashed_bytes += GATHERED_BYTES + whole;
        text = slice_of(text.p + room + whole, text.n - room - whole);
        used = 0;
    }
    slice_move(h->bytes + used, text);
    return used + text.n;
}

/* Pads the text (RFC 3174, section 4) within its run of blocks, where SHA1_Final() would start another. */
static void end_hash(struct hashing *h, size_t used, uint8_t out[static HMAC_BYTES])
{
    size_t end = (used + LENGTH_BYTES) / SHA_CBLOCK * SHA_CBLOCK + SHA_CBLOCK;
    memset(h->bytes + used, 0, SHA_CBLOCK);
    h->bytes[used] = 0x80;
    put_be64(h->bytes + end - LENGTH_BYTES, 8 * (uint64_t)(h->hashed_bytes + used));
    SHA1_Update(&h->state, h->bytes, end);
    const SHA_LONG words[] = {h->state.h0, h->state.h1, h->state.h2, h->state.h3, h->state.h4};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) put_be32(out + 4 * i, words[i]);
}

static void mac_end(const struct mac_key *key, struct hashing *h, size_t used, uint8_t out[static HMAC_BYTES])
{
    end_hash(h, used, h->bytes);
    begin_hash(h, &key->outer);
    end_hash(h, HMAC_BYTES, out);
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

/* Gathers the values that are signed, in the order of their names. The list also grows at its
 * front, where AccessKey belongs. */
static size_t gather_values(struct hashing *h, const struct frame *f)
{
    uint64_t keys[2 * FRAME_FIELDS_MAX], *first = keys + FRAME_FIELDS_MAX, *end = first;
    size_t used = 0;
    for (size_t i = 0, count = f->count; i < count; i++) {
        struct slice name = f->fields[i].name;
        if (name.n != 1 && !is_signed(f, name)) continue;
        uint64_t key = sort_key(name, i);
        if (first == end || !sorts_after(f, end[-1], key)) {
            *end++ = key;
        } else if (sorts_after(f, *first, key)) {
            *--first = key;
        } else {
            uint64_t *at = end++;
            for (; at > first && sorts_after(f, at[-1], key); at--) *at = at[-1];
            *at = key;
        }
    }
    for (; first < end; first++) used = gather(h, used, f->fields[(uint8_t)*first].value);
    return used;
}

HOT_PATH void mac_sign_frame(const struct mac_key *key, const struct frame *frame, struct slice body,
                             char out[static SIGNATURE_TEXT])
{
    struct hashing h;
    uint8_t code[HMAC_BYTES];
    begin_hash(&h, &key->inner);
    mac_end(key, &h, gather(&h, gather_values(&h, frame), body), code);
    EVP_EncodeBlock((uint8_t *)out, code, HMAC_BYTES);
}

void mac_sign_text(const struct mac_key *key, struct slice text, uint8_t out[static HMAC_BYTES])
{
    struct hashing h;
    begin_hash(&h, &key->inner);
    mac_end(key, &h, gather(&h, 0, text), out);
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
