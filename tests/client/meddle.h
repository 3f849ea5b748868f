/* meddle.h - stands between clients and real servers: sees each request, and may answer in the server's place.
 * Shape    programs that have it are linked with --wrap=rpc_peer_request
 * Threads  owner */
#ifndef SKYLARK_TESTS_CLIENT_MEDDLE_H
#define SKYLARK_TESTS_CLIENT_MEDDLE_H

#include "rpc/rpc.h"

/* True: the server never sees the request, and the answer has that code and body. */
typedef bool meddler(void *ctx, const struct rpc_request *r, int32_t *code, struct buf *body);
/* NULL: nobody meddles. */
void meddle(meddler *f, void *ctx);

/* A meddler that counts the requests of one code, and refuses the next `times` of them. */
struct refusal {
    int32_t request, response;
    int times, seen;
};
meddler refuse;

#endif
