/* round.h - a client with a member of each kind, as a user has them, at the real server of $NAMESRV.
 * Errors   but for that of round_exchange(), each ends the program with status 1 */
#ifndef SKYLARK_TESTS_CLIENT_ROUND_H
#define SKYLARK_TESTS_CLIENT_ROUND_H

#include <skylark/skylark.h>

#include <semaphore.h>

struct round {
    const char *topic;       /* set by the test; its groups are named after it */
    const char *servers;     /* NULL: $NAMESRV, or $ENDPOINTS */
    sky_consume_fn *consume; /* called with the round; NULL: as round_exchange() needs it */
    bool ordered;
    bool grpc;      /* through the proxy at $ENDPOINTS, signed and batched, without a pull consumer */
    bool tls;       /* trusts the certificate in $TRUST */
    int32_t number; /* of its message */
    struct sky_client *client;
    struct sky_producer *producer;
    struct sky_push_consumer *push;
    struct sky_pull_consumer *pull;
    struct sky_simple_consumer *simple;
    sem_t pushed;
};

/* The ways besides plain remoting, to the server at $ONE_PORT: rounds.py starts it. */
enum { ROUND_WAYS = 3 };
struct round round_by_way(int way, int32_t number);

void round_open(struct round *r);
void round_subscribe(struct round *r);
struct sky_error *round_send(struct round *r);
/* Sends a compressed message, subscribes, and waits until each consumer has had it intact. */
struct sky_error *round_exchange(struct round *r);
void round_close(struct round *r);

void must_succeed(struct sky_error *e);
#define REQUIRE(condition) require(condition, #condition)
void require(bool condition, const char *what);

#endif
