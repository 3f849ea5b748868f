/* review.h: ends what was admitted earlier, once its user is revoked or has lost the right.
 *
 * Thread: proxy loop.
 */
#ifndef SKYLARK_PROXY_ACCESS_REVIEW_H
#define SKYLARK_PROXY_ACCESS_REVIEW_H

#include "proxy/state.h"

/* Ends waiting receives and pulls, and telemetry streams, with UNAUTHORIZED. It forgets their
 * clients, whose renewed messages return to their groups. The proxy must enforce security. */
void review_calls_and_clients(struct proxy *proxy);
/* Ends the stream if its user is revoked and the proxy enforces security. Returns whether it did.
 */
bool review_stream(struct proxy *proxy, struct stream_of_client *stream);

#endif
