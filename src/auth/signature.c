/* Whether a request comes from who it says: it carries a code that only he can make who knows the secret. */
#include "auth/internal.h"

#include "base/hex.h"

#include <openssl/crypto.h>

/* --- requests --- */

err_t signature_check_account(struct slice name, const struct account *account)
{
    enum { SHOWN_BYTES = 256 };
    if (!name.n) return err_new(ERR_NO_PERMISSION, "username cannot be null.");
    if (name.n > SHOWN_BYTES) name.n = SHOWN_BYTES;
    if (!account) return err_new(ERR_NO_PERMISSION, "User:%.*s is not found.", SLICE_ARG(name));
    if (account->disabled) return err_new(ERR_NO_PERMISSION, "User:%.*s is disabled.", SLICE_ARG(name));
    return NULL;
}

/* In two overlapping pieces, because OpenSSL compares 16 bytes at once and other sizes bytewise. */
bool signature_is_same(const uint8_t *given, const char *right)
{
    enum { PIECE = 16, LAST = SIGNATURE_TEXT - 1 - PIECE };
    _Static_assert(LAST >= 0 && LAST <= PIECE, "the pieces cover a signature");
    return !(CRYPTO_memcmp(given, right, PIECE) | CRYPTO_memcmp(given + LAST, right + LAST, PIECE));
}

err_t signature_check_frame(const struct mac_key *key, const struct frame *frame,
                            struct slice body, struct slice signature)
{
    char right[SIGNATURE_TEXT];
    if (signature.n == SIGNATURE_TEXT - 1) {
        mac_sign_frame(key, frame, body, right);
        if (signature_is_same(signature.p, right)) return NULL;
    }
    return err_new(ERR_NO_PERMISSION, "check signature failed.");
}

err_t auth_check_frame(const struct auth *a, const struct frame *frame, struct slice body, struct slice *out_user)
{
    struct slice name = frame_get(frame, SLICE("AccessKey")), given = frame_get(frame, SLICE("Signature"));
    const struct account *account = auth_find(a, name);
    err_t e = signature_check_account(name, account);
    if (!e) e = signature_check_frame(&stored(account)->key, frame, body, given);
    if (!e) *out_user = name;
    return e;
}

/* --- calls --- */

static bool read_hex(struct slice text, uint8_t out[static HMAC_BYTES])
{
    if (text.n != 2 * HMAC_BYTES) return false;
    for (size_t i = 0; i < HMAC_BYTES; i++) {
        int high = hex_digit(text.p[2 * i]), low = hex_digit(text.p[2 * i + 1]);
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

err_t signature_read_metadata(struct slice authorization, struct slice date_time,
                              struct slice *out_name, struct slice *out_signature)
{
    struct slice name = {NULL, 0}, signature = {NULL, 0};
    if (authorization.n && !date_time.n) return err_new(ERR_NO_PERMISSION, "datetime is null.");
    err_t e = authorization.n ? read_authorization(authorization, &name, &signature) : NULL;
    if (e) return e;
    *out_name = name;
    *out_signature = signature;
    return NULL;
}

err_t signature_check_date(const struct mac_key *key, struct slice date_time,
                           struct slice signature)
{
    uint8_t right[HMAC_BYTES], given[HMAC_BYTES];
    mac_sign_text(key, date_time, right);
    if (!read_hex(signature, given) || CRYPTO_memcmp(given, right, HMAC_BYTES)) return err_new(ERR_NO_PERMISSION, "check signature failed.");
    return NULL;
}

err_t auth_check_metadata(const struct auth *a, struct slice authorization, struct slice date_time, struct slice *out_user)
{
    struct slice name, signature;
    err_t e = signature_read_metadata(authorization, date_time, &name, &signature);
    if (e) return e;
    const struct account *account = auth_find(a, name);
    e = signature_check_account(name, account);
    if (!e) e = signature_check_date(&stored(account)->key, date_time, signature);
    if (!e) *out_user = name;
    return e;
}
