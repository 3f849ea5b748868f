/* The SHA1_* functions can copy a keyed state without an allocation, which EVP cannot. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "signature.h"

#include <openssl/evp.h>
#include <openssl/sha.h>
#include <string.h>

static SHA_CTX inner_state, outer_state;

static void hash_padded_key(SHA_CTX *state, const char *password, unsigned char pad)
{
    unsigned char block[SHA_CBLOCK];
    memset(block, pad, sizeof block);
    for (size_t i = 0; password[i]; i++)
        block[i] ^= (unsigned char)password[i];
    SHA1_Init(state);
    SHA1_Update(state, block, sizeof block);
}

bool set_signing_key(const char *password)
{
    if (strlen(password) > SHA_CBLOCK) return false;
    hash_padded_key(&inner_state, password, 0x36);
    hash_padded_key(&outer_state, password, 0x5c);
    return true;
}

void write_signature(const char *values, size_t values_size, const char *body, size_t body_size,
                     char *out)
{
    unsigned char digest[SHA_DIGEST_LENGTH], text[SIGNATURE_CHARS + 1];
    SHA_CTX state = inner_state;
    SHA1_Update(&state, values, values_size);
    SHA1_Update(&state, body, body_size);
    SHA1_Final(digest, &state);
    state = outer_state;
    SHA1_Update(&state, digest, sizeof digest);
    SHA1_Final(digest, &state);
    EVP_EncodeBlock(text, digest, sizeof digest);
    memcpy(out, text, SIGNATURE_CHARS);
}
