/* challenge.h: lets a leader and a follower prove to each other that they know the group's secret.
 *
 * Each side sends a nonce and answers with an HMAC-SHA256 over both nonces, both epochs, the
 * follower's id and its own role. No I/O. Thread: any.
 */
#ifndef SKYLARK_REPLICATION_CHALLENGE_H
#define SKYLARK_REPLICATION_CHALLENGE_H

#include "base/addr.h"
#include "os/tasks.h"
#include "replication/epoch_frame.h"

/* The values that both proofs cover. The arrays are indexed by enum frame_source. */
struct challenge {
    int64_t follower_id;
    int32_t epoch[2];
    uint8_t nonce[2][NONCE_BYTES];
};

/* Makes a nonce that cannot be predicted without the secret. It is derived from the loop's clocks,
 * the follower's end of the connection and a serial number, so a simulation repeats exactly. */
void challenge_make_nonce(struct slice secret, struct tasks *tasks, const struct addr *follower,
                          uint64_t serial, uint8_t out[static NONCE_BYTES]);

/* Computes the proof of one side. */
void challenge_prove(const struct challenge *challenge, struct slice secret,
                     enum frame_source prover, uint8_t out[static PROOF_BYTES]);

/* Returns whether a proof is right, in constant time. */
bool challenge_verify(const struct challenge *challenge, struct slice secret,
                      enum frame_source prover, const uint8_t proof[static PROOF_BYTES]);

#endif
