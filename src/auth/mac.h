/* mac.h: HMAC-SHA1 with a prepared key, which costs no allocation per message. Thread: any. */
#ifndef SKYLARK_AUTH_MAC_H
#define SKYLARK_AUTH_MAC_H

#include "auth/auth.h"

#include <openssl/sha.h>

/* The hash states after the inner and the outer key block (RFC 2104, section 4). It is a secret. */
struct mac_key {
    SHA_CTX inner, outer;
    uint64_t id; /* Unique in the process, and not 0. Copies share it. */
};

void mac_key_init(struct mac_key *key, struct slice secret);
/* Erases the key. */
void mac_key_done(struct mac_key *key);
/* These compute what auth_sign_text() and auth_sign_frame() do. */
void mac_sign_text(const struct mac_key *key, struct slice text, uint8_t out[static HMAC_BYTES]);
void mac_sign_frame(const struct mac_key *key, const struct frame *frame, struct slice body,
                    char out[static SIGNATURE_TEXT]);
/* The same for a body that comes in pieces: begin, add each piece, and end. */
void mac_begin_frame(const struct mac_key *key, const struct frame *frame, SHA_CTX *out_state);
void mac_add(SHA_CTX *state, struct slice piece);
void mac_end_frame(const struct mac_key *key, SHA_CTX *state, char out[static SIGNATURE_TEXT]);

#endif
