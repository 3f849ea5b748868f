/* client.h: one connection of a script. It sends requests, answers those of the server, and fails
 * the input for a broken frame or a reply that nobody awaits. */
#ifndef SKYLARK_TESTS_FUZZ_REQUESTS_CLIENT_H
#define SKYLARK_TESTS_FUZZ_REQUESTS_CLIENT_H

#include "fuzz/requests/catalog.h"
#include "fuzz/requests/values.h"
#include "kit/sim_loop.h"

enum { SCRIPT_LINES_MAX = 250 };

/* The owner sets the first group of members, and zeroes the rest. */
struct script_client {
    struct sim *sim;
    struct loop *loop;
    struct values *values;
    const char *ip;
    uint16_t port;
    struct slice user;   /* It signs the requests. Empty: nobody does. */
    struct slice answer; /* "CODE BODY" for the server's requests, or "none". */

    struct stream *stream;
    bool is_connecting;
    struct buf input;
    int32_t sent;
    struct request_type *awaited[SCRIPT_LINES_MAX]; /* By opaque. */
};

/* Connects if necessary, and sends the request with the rest of its line. Unless the line says
 * otherwise, it waits a short while for the reply. */
void client_request(struct script_client *client, struct request_type *type, struct slice line);

/* Runs the world until all requests are answered. Returns one that is not in time, or NULL. */
const struct request_type *client_await(struct script_client *client, int64_t limit_ms);

/* Keeps the server from closing the connection as idle, which would hide a missing reply. */
void client_keep_alive(struct script_client *client);

/* Closes the connection, if there is one, and forgets its requests. */
void client_close(struct script_client *client);

#endif
