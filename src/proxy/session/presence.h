/* presence.h: gives the messages of a killed, frozen or excluded push consumer to the others.
 *
 * A consumer counts as killed if its calls were cut off, and it has made no other for 5 s; the SDKs
 * reconnect after 1 s. It counts as frozen after 35 s without a call; the SDKs send a heartbeat
 * every 10 s, or every 30 s (Rust). The client itself stays known, and goes on if it returns.
 *
 * A consumer that its group excludes (`group exclude`) gets 10 s to finish what it holds. In a FIFO
 * group it gets 60 s, as long as the lock of an orderly pull consumer lasts.
 * Thread: proxy loop.
 */
#ifndef SKYLARK_PROXY_SESSION_PRESENCE_H
#define SKYLARK_PROXY_SESSION_PRESENCE_H

#include "base/slice.h"

struct group_facts;
struct proxy;

/* How soon an exclusion, or its end, is noticed. */
enum { EXCLUSION_CHECK_MS = 3000 };

/* Returns whether the group, which may be NULL, excludes the client with this key. */
bool presence_is_excluded(const struct proxy *proxy, const struct group_facts *group,
                          struct slice client_key);

/* Scans the clients once a second, until no message is renewed any more. */
void presence_watch(struct proxy *proxy);

#endif
