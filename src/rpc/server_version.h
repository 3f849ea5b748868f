/* server_version.h: which requests a release of Apache RocketMQ 4 lacks.
 *
 * Its name servers, and its brokers before 4.9.1, leave an unknown request unanswered. So a peer's
 * connection remembers the version in its server's replies, and answers in the server's place
 * (R15). A version is an ordinal of Java's MQVersion; 0 means unknown. Thread: any.
 *
 * The highest version in the replies counts, and a new connection starts without one. If such a
 * request has waited 200 ms before any reply has arrived, the peer sends one version probe. A long
 * poll causes no probe.
 */
#ifndef SKYLARK_RPC_SERVER_VERSION_H
#define SKYLARK_RPC_SERVER_VERSION_H

#include "codec/remoting/frame.h"

enum {
    VERSION_4_4_0 = 293,
    VERSION_PROBE_DELAY_MS = 200,
    /* Java ignores this flag. Skylark drops such a request, because it answers all others. */
    FRAME_FLAG_VERSION_PROBE = 1 << 20,
};

static inline bool version_is_before_5(int32_t version)
{
    return version > 0 && version < VERSION_5_0_0;
}

/* Returns false for version 5 and later, whose servers refuse an unknown request themselves. */
bool version_lacks_request(int32_t version, int32_t code);

/* Appends a request that every release of the server for `code` answers. It is not signed, because
 * a refusal carries the version too, and its opaque matches no pending request. */
void version_probe_encode(int32_t code, struct buf *out);

#endif
