/* inner.h: the identity that the proxy shows to brokers and name servers.
 *
 * The proxy signs with the inner credentials, except towards servers of its own process. Thread:
 * proxy loop.
 */
#ifndef SKYLARK_PROXY_ACCESS_INNER_H
#define SKYLARK_PROXY_ACCESS_INNER_H

#include "proxy/state.h"

/* Sets the `amend` hook of a peer to the address. */
void inner_prepare_peer(const struct proxy *proxy, struct slice address,
                        struct rpc_options *options);

/* Sends `request`, which has a `done`, and names the client and user of `r` in it, so that a
 * Skylark broker charges their quota, judges the record that it reaches and ends its wait. `r` must
 * live until `done` runs. */
void inner_request_for(struct request *r, struct broker_peer *broker,
                       const struct rpc_request *request);

/* Returns whether the reply refuses a user or a signature. Brokers use the same response code for
 * the permission bits of topics and groups. */
bool inner_is_refusal(const struct frame *reply);
/* Logs an error if the reply refuses a request that the proxy made in its own name. */
void inner_log_refusal(const char *server, const struct frame *reply);
/* Returns the error for a name server's failed reply, and logs a refusal of the credentials. */
err_t inner_name_server_error(const struct frame *reply) MUST_CHECK;

/* Returns the status code for a broker's failure: UNAUTHORIZED if it has refused the user of `r`.
 */
int32_t inner_status_code(const struct request *r, const struct frame *reply);

/* Appends the signed DECLARE_ORIGIN request that names a relayed client to a server. */
void inner_write_origin(const struct signer *signer, const struct origin *client, int32_t opaque,
                        struct buf *out);

#endif
