/* client_tls.h: TLS for a peer that trusts other authorities than its process does.
 *
 * Thread: the loop of the peers that use it, which it outlives.
 */
#ifndef SKYLARK_RPC_CLIENT_TLS_H
#define SKYLARK_RPC_CLIENT_TLS_H

#include "base/err.h"
#include "base/slice.h"

struct tls;

/* Creates the `tls` of rpc_options. `trusted` is PEM, or empty for the system's authorities. With
 * `checks_names` a certificate must also name the host. Errors: CONFIG. */
err_t rpc_client_tls_new(struct slice trusted, bool checks_names, struct tls **out) MUST_CHECK;
/* NULL is fine. */
void rpc_client_tls_free(struct tls *tls);

#endif
