/* http_client.h: a connection on the simulated network that sends HTTP as text, and keeps what it
 * receives. Each call runs the world for HTTP_CLIENT_STEP_MS. Thread: the simulator's. */
#ifndef SKYLARK_TESTS_KIT_HTTP_CLIENT_H
#define SKYLARK_TESTS_KIT_HTTP_CLIENT_H

#include "base/buf.h"
#include "kit/sim_loop.h"

enum { HTTP_CLIENT_STEP_MS = 200 };

struct http_client {
    struct sim *sim;
    struct loop *loop;
    struct stream *stream;
    struct buf received; /* Since the last http_client_send(). */
    bool has_ended;
};

/* The client must not move until it is closed. */
void http_client_open(struct http_client *client, struct sim *sim, struct loop *loop,
                      const char *host, uint16_t port);
void http_client_close(struct http_client *client);
void http_client_send(struct http_client *client, const char *text);
/* Returns the status of the first answer in `received`; 0 if there is none. */
int http_client_status(const struct http_client *client);
/* Returns the place of the text in `received`; NULL if it is not there. */
const char *http_client_find(const struct http_client *client, const char *text);

#endif
