#include "replication/challenge.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

/* Signs the text and releases it. The first byte of every text says what it is signed for. */
static void sign_text(struct slice secret, struct buf *text, uint8_t out[static PROOF_BYTES])
{
    const void *key = secret.n ? (const void *)secret.p : "";
    const uint8_t *signature = HMAC(EVP_sha256(), key, (int)secret.n, text->p, text->n, out, NULL);
    assert(signature);
    buf_done(text);
}

void challenge_make_nonce(struct slice secret, struct tasks *tasks, const struct addr *follower,
                          uint64_t serial, uint8_t out[static NONCE_BYTES])
{
    char address[ADDR_TEXT_MAX];
    uint8_t signature[PROOF_BYTES];
    struct buf text = BUF_EMPTY;
    buf_put_u8(&text, 'N');
    buf_put_be64(&text, (uint64_t)tasks_wall_ms(tasks));
    buf_put_be64(&text, (uint64_t)tasks_mono_ms(tasks));
    buf_put_be64(&text, serial);
    buf_put_text(&text, addr_format(follower, address));
    sign_text(secret, &text, signature);
    memcpy(out, signature, NONCE_BYTES);
}

void challenge_prove(const struct challenge *challenge, struct slice secret,
                     enum frame_source prover, uint8_t out[static PROOF_BYTES])
{
    struct buf text = BUF_EMPTY;
    buf_put_u8(&text, prover == FROM_LEADER ? 'L' : 'F');
    buf_put_be64(&text, (uint64_t)challenge->follower_id);
    buf_put_be32(&text, (uint32_t)challenge->epoch[FROM_FOLLOWER]);
    buf_put_be32(&text, (uint32_t)challenge->epoch[FROM_LEADER]);
    buf_put(&text, challenge->nonce[FROM_FOLLOWER], NONCE_BYTES);
    buf_put(&text, challenge->nonce[FROM_LEADER], NONCE_BYTES);
    sign_text(secret, &text, out);
}

bool challenge_verify(const struct challenge *challenge, struct slice secret,
                      enum frame_source prover, const uint8_t proof[static PROOF_BYTES])
{
    uint8_t expected[PROOF_BYTES];
    challenge_prove(challenge, secret, prover, expected);
    return CRYPTO_memcmp(expected, proof, PROOF_BYTES) == 0;
}
