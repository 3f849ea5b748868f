/* connections.h: lists and closes the connections of clients, also those at a proxy.
 *
 * Facts: docs/internals/protocol/connections.md. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CONNECTIONS_CONNECTIONS_H
#define SKYLARK_BROKER_CONNECTIONS_CONNECTIONS_H

#include "broker/state.h"

/* Notes whose connection it is. Call it for each request that was admitted. */
void connections_note_request(struct broker *b, const struct call *call);

#endif
