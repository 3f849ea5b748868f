/* capacity.h: the connections that a service with `serve` may have beyond HTTP_SERVE_CONNS_MAX.
 * They share the process's open files, and need 64 KiB of the memory budget each. Thread: loop. */
#ifndef SKYLARK_HTTP_CAPACITY_H
#define SKYLARK_HTTP_CAPACITY_H

#include "http/http.h"

enum { HTTP_EXTRA_CONNS_MAX = 16384 };

/* Without this call, a server has no further connections. */
void http_allow_extra_conns(struct http_server *server);
/* Returns how many the call's server can have now, those that are open included. */
int64_t http_extra_capacity(const struct http_call *call);

#endif
