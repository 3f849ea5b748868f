#include "object_store/names.h"

#include "base/hex.h"
#include "object_store/object_store.h"

#include <ctype.h>
#include <openssl/sha.h>

enum { LEVEL_BYTES_MAX = 255, HASH_DIGITS = 32 };

static bool is_plain(uint8_t c, size_t at)
{
    return (isascii(c) && isalnum(c)) || c == '-' || c == '_' || (c == '.' && at);
}

void object_name_escape(struct slice name, struct buf *out)
{
    size_t start = out->n;
    if (!name.n) buf_put_u8(out, '=');
    for (size_t i = 0; i < name.n; i++) {
        if (is_plain(name.p[i], i))
            buf_put_u8(out, name.p[i]);
        else
            buf_printf(out, "=%02X", name.p[i]);
    }
    if (out->n - start <= OBJECT_NAME_MAX) return;
    uint8_t hash[SHA256_DIGEST_LENGTH];
    SHA256(name.p, name.n, hash);
    out->n = start + OBJECT_NAME_MAX - HASH_DIGITS - 2;
    buf_put_text(out, "==");
    hex_encode(slice_of(hash, HASH_DIGITS / 2), HEX_LOWER, buf_take(out, HASH_DIGITS));
}

void object_group_prefix(const char *cluster, const char *broker_name,
                         char out[static OBJECT_PREFIX_BYTES])
{
    struct buf prefix = BUF_EMPTY;
    object_name_escape(slice_text(cluster), &prefix);
    buf_put_u8(&prefix, '/');
    object_name_escape(slice_text(broker_name), &prefix);
    buf_put_u8(&prefix, '/');
    slice_place(&out, buf_slice(&prefix));
    buf_done(&prefix);
}

bool object_key_is_valid(struct slice key, bool is_prefix)
{
    size_t level_bytes = 0;
    for (size_t i = 0; i < key.n; i++) {
        if (key.p[i] == '/' && level_bytes) {
            level_bytes = 0;
            continue;
        }
        if (key.p[i] != '=' && !is_plain(key.p[i], level_bytes)) return false;
        if (++level_bytes > LEVEL_BYTES_MAX) return false;
    }
    return key.n < OBJECT_KEY_BYTES && is_prefix == !level_bytes;
}
