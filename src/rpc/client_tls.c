#include "rpc/client_tls.h"

#include "net/tls.h"

err_t rpc_client_tls_new(struct slice trusted, bool checks_names, struct tls **out)
{
    struct tls_client_policy policy = {
        .any_name = !checks_names,
        .partial_chain = true,
        .without_h2 = true,
    };
    err_t e = tls_client_new(trusted.n ? trusted : (struct slice){NULL, 0}, out);
    if (!e) tls_client_configure(*out, &policy);
    return e;
}

void rpc_client_tls_free(struct tls *tls)
{
    if (tls) tls_free(tls);
}
