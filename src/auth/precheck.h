/* precheck.h: checks the signatures of a connection's requests before they reach the broker's loop.
 *
 * Hashing the body is that loop's largest cost for a signed send. So once a connection has proved a
 * key, a tap on its stream gets a copy of the key, and lists the frames that are signed with it.
 *
 * The list only says "the frame at this offset has a right signature for the key with this id".
 * The guard still finds the user and decides, and it checks a frame that is not listed itself. So a
 * new password, another user or a missed frame costs time, and changes no result (AU12).
 *
 * Thread: the loop that owns the stream.
 */
#ifndef SKYLARK_AUTH_PRECHECK_H
#define SKYLARK_AUTH_PRECHECK_H

#include "base/stream_tap.h"

struct mac_key;

struct stream_tap *precheck_new(void);
/* Copies the key, which applies to input that the tap has not seen yet. */
void precheck_set_key(struct stream_tap *tap, const struct mac_key *key);
/* Returns the id of the key that signed the frame at this offset of the stream, or 0 if that is
 * unknown. It forgets earlier frames. */
uint64_t precheck_take(struct stream_tap *tap, uint64_t frame_offset);

#endif
