/* connections.h: lets brokers list and close the proxy's gRPC connections.
 *
 * The proxy begins each connection to a broker with ATTACH_PROXY. The broker then knows that it is
 * a shared one, and passes requests back over it after it has judged and audited them. Thread:
 * loop.
 */
#ifndef SKYLARK_PROXY_SESSION_CONNECTIONS_H
#define SKYLARK_PROXY_SESSION_CONNECTIONS_H

#include "proxy/proxy.h"

struct broker_peer;

void proxy_connections_init(struct proxy *proxy);
/* The gRPC servers must have ended. */
void proxy_connections_done(struct proxy *proxy);
/* Copies the proxy's name. Without one, the proxy attaches to no broker. */
void proxy_connections_set_name(struct proxy *proxy, const char *name);

/* Counts a call that has passed authentication. */
void proxy_connections_note_call(struct proxy *proxy, const struct grpc_call *call,
                                 const struct principal *principal);
/* Attaches the proxy unless that was done on the current connection. It precedes every request. */
void proxy_connections_attach(struct broker_peer *broker);
/* Keeps the proxy attached to its brokers while it has clients. */
void proxy_connections_scan(struct proxy *proxy);

void proxy_connections_close_all(struct proxy *proxy);

/* These serve a broker's GET_CONNECTIONS and CLOSE_CONNECTION. */
void proxy_connections_list(struct proxy *proxy, struct call *call);
void proxy_connections_close(struct proxy *proxy, struct call *call);

#endif
