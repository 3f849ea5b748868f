/* names.h - the name servers of a client. One is asked until it fails; then the next one.
 * Source   a fixed list, or the first line of a page that is fetched every 2 minutes and when no server answers
 * Threads  loop
 * Owns     its connections */
#ifndef SKYLARK_CLIENT_NAMES_H
#define SKYLARK_CLIENT_NAMES_H

#include "rpc/rpc.h"

struct sky_client;

struct names {
    struct rpc_peer **peers;
    size_t count;
    size_t current;
    struct buf text;     /* the list that the peers were made from */
    unsigned generation; /* counts its changes */
    struct http_get *fetching;
    struct timer refetch;
    int64_t fetched_ms;  /* mono_ms when the last fetch began */
    struct list waiting; /* questions, until there is a first list */
};

/* Begins with one by chance, so that many clients spread. */
void names_begin(struct sky_client *c);
/* Errors: CONFIG, naming the address that is none. Thread: any. */
err_t addresses_check(struct slice addresses, const char *what) MUST_CHECK;
/* Asks each server at most once; `done` gets the first answer, whatever it says, or the last error. r->timeout_ms is that of one server. */
void names_request(struct sky_client *c, const struct rpc_request *r);
void names_done(struct sky_client *c);

#endif
