/* early.h - requests that came before their client's settings, and wait for them.
 * Facts    a simple consumer of the Python SDK (5.1.2) does not wait for the answer to its settings, which have a stream of their own: its
 *          first receive may overtake them. It tells them again, and beats, a second after its start
 * Threads  loop
 * Owns     a waiting request, which it frees when its client goes */
#ifndef SKYLARK_PROXY_EARLY_H
#define SKYLARK_PROXY_EARLY_H

#include "proxy/state.h"

/* Runs next when r->client is known; or with r->client NULL after 1.5 s, half of the call's time, or when the proxy leaves. */
void early_wait(struct request *r, void (*next)(struct request *r, int64_t waited_ms));
/* Those that wait for this client go on, after the caller has returned to the loop. */
void early_wake(struct proxy *p, struct slice client_id);

#endif
