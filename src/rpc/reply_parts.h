/* reply_parts.h: replies that are larger than a frame, between Skylark processes.
 *
 * A caller that reads whole tables sets FRAME_FLAG_ACCEPTS_PARTS in the `extra_flags` of its
 * requests, which holds for the rest of the connection. A large body then comes in consecutive
 * frames: all but the last have FRAME_FLAG_PART, and the last has the reply's code and fields. The
 * caller's callback gets one reply. Apache RocketMQ and Skylark 0.2.0 ignore the flag.
 */
#ifndef SKYLARK_RPC_REPLY_PARTS_H
#define SKYLARK_RPC_REPLY_PARTS_H

#include "rpc/rpc.h"

enum { FRAME_FLAG_ACCEPTS_PARTS = 1 << 12, FRAME_FLAG_PART = 1 << 13 };
enum { REPLY_PART_BYTES = 8 << 20, REPLY_IN_PARTS_MAX_BYTES = 512 << 20 };
/* A table takes at most this many times the size of its JSON when it is decoded and listed. */
enum { REPLY_DECODED_FACTOR = 16 };

/* Returns the size of the largest body that the caller is known to accept. */
size_t call_max_reply_bytes(const struct call *call);

/* In the callback of a reply: takes the buffer of its last frame, so that a large body needs no
 * copy. It is empty if the frame has none of its own. */
struct buf rpc_peer_take_frame(struct rpc_peer *peer);

#endif
