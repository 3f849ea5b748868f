/* password.c: checks the passwords of protocols that send them instead of a signature. */
#include "auth/internal.h"

#include "codec/bytes/base64.h"

#include <openssl/crypto.h>

/* Compares digests, so that the time tells neither the password's length nor its bytes. */
static bool is_password(const struct account *account, struct slice given)
{
    uint8_t right_digest[HMAC_BYTES], given_digest[HMAC_BYTES];
    mac_sign_text(&stored(account)->key, account->user.password, right_digest);
    mac_sign_text(&stored(account)->key, given, given_digest);
    return !CRYPTO_memcmp(right_digest, given_digest, HMAC_BYTES);
}

static bool is_derived_password(const struct account *account, struct slice client_id,
                                struct slice given)
{
    uint8_t digest[HMAC_BYTES];
    struct buf right = BUF_EMPTY;
    mac_sign_text(&stored(account)->key, client_id, digest);
    base64_encode(BASE64_STANDARD, slice_of(digest, sizeof digest), &right);
    bool is_right = given.n == right.n && !CRYPTO_memcmp(given.p, right.p, right.n);
    buf_wipe(&right);
    return is_right;
}

err_t password_check(const struct account *account, struct slice client_id, struct slice given)
{
    if (is_password(account, given)) return NULL;
    if (client_id.n && is_derived_password(account, client_id, given)) return NULL;
    return err_new(ERR_NO_PERMISSION, "the password is wrong.");
}
