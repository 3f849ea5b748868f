/* Whether a request comes from who it says: it carries a code that only he can make who knows the secret. */
#include "auth/internal.h"

#include <openssl/crypto.h>

/* --- requests --- */

static err_t find_signer(const struct auth *a, struct slice name, const struct account **out)
{
    if (!name.n) return err_new(ERR_NO_PERMISSION, "username cannot be null.");
    *out = auth_find(a, name);
    if (!*out) return err_new(ERR_NO_PERMISSION, "User:%.*s is not found.", SLICE_ARG(name));
    if ((*out)->disabled) return err_new(ERR_NO_PERMISSION, "User:%.*s is disabled.", SLICE_ARG(name));
    return NULL;
}

err_t auth_check_frame(const struct auth *a, const struct frame *frame, struct slice body, struct slice *out_user)
{
    struct slice name = frame_get(frame, SLICE("AccessKey")), given = frame_get(frame, SLICE("Signature"));
    const struct account *account;
    char right[SIGNATURE_TEXT];
    err_t e = find_signer(a, name, &account);
    if (e) return e;
    auth_sign_frame(frame, body, account->user.password, right);
    if (given.n != SIGNATURE_TEXT - 1 || CRYPTO_memcmp(given.p, right, given.n)) return err_new(ERR_NO_PERMISSION, "check signature failed.");
    *out_user = name;
    return NULL;
}

/* --- calls --- */

static int digit(uint8_t c)
{
    if (c >= '0' && c <= '9') return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

static bool read_hex(struct slice text, uint8_t out[static HMAC_BYTES])
{
    if (text.n != 2 * HMAC_BYTES) return false;
    for (size_t i = 0; i < HMAC_BYTES; i++) {
        int high = digit(text.p[2 * i]), low = digit(text.p[2 * i + 1]);
        if (high < 0 || low < 0) return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

/* "ALGORITHM Credential=NAME/REGION/SERVICE, SignedHeaders=…, Signature=HEX" */
static err_t read_authorization(struct slice text, struct slice *name, struct slice *signature)
{
    struct slice rest = text, word, item;
    if (!slice_split(&rest, ' ', &word) || !rest.p) return err_new(ERR_NO_PERMISSION, "authentication header is incorrect.");
    *name = *signature = (struct slice){NULL, 0};
    while (slice_split(&rest, ',', &item)) {
        struct slice value = slice_trim(item), key;
        if (!memchr(item.p ? item.p : (const uint8_t *)"", '=', item.n) || !slice_split(&value, '=', &key))
            return err_new(ERR_NO_PERMISSION, "authentication keyValues length is incorrect, actual length=1.");
        if (slice_eq(key, SLICE("Credential")) && !slice_split(&value, '/', name)) *name = (struct slice){NULL, 0};
        if (slice_eq(key, SLICE("Signature"))) *signature = value;
    }
    return NULL;
}

err_t auth_check_metadata(const struct auth *a, struct slice authorization, struct slice date_time, struct slice *out_user)
{
    struct slice name = {NULL, 0}, signature = {NULL, 0};
    const struct account *account;
    uint8_t right[HMAC_BYTES], given[HMAC_BYTES];
    if (authorization.n && !date_time.n) return err_new(ERR_NO_PERMISSION, "datetime is null.");
    err_t e = authorization.n ? read_authorization(authorization, &name, &signature) : NULL;
    if (!e) e = find_signer(a, name, &account);
    if (e) return e;
    auth_sign_text(date_time, account->user.password, right);
    if (!read_hex(signature, given) || CRYPTO_memcmp(given, right, HMAC_BYTES)) return err_new(ERR_NO_PERMISSION, "check signature failed.");
    *out_user = name;
    return NULL;
}

bool auth_is_whitelisted(struct slice list, int32_t code)
{
    struct slice item;
    int32_t listed;
    while (slice_split(&list, ',', &item))
        if (slice_to_i32(slice_trim(item), &listed) && listed == code) return true;
    return false;
}
