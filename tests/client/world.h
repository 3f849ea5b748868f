/* world.h - a simulated cluster of the real name server and two real brokers, a producer, and push consumers of a group.
 * Threads  owner
 * Owns     everything; world_stop frees what was not */
#ifndef SKYLARK_TESTS_CLIENT_WORLD_H
#define SKYLARK_TESTS_CLIENT_WORLD_H

#include "client/meddle.h"
#include "client/odd.h"
#include "kit/caller.h"
#include "sim/cluster.h"

enum { WORLD_CONSUMERS = 3, WORLD_MESSAGES = 4096 };

struct world;

/* One message that came to a callback. */
struct got {
    int consumer;
    int number;                  /* of the message; -1: not one of world_send() */
    char topic[32], broker[16];
    int32_t queue_id, reconsume_times;
    int64_t offset, at_ms;
};

struct member_of_group {
    struct world *world;
    int number;
    struct sim_fs *disk;         /* stays when the member leaves */
    struct sky_client *client;
    struct sky_push_consumer *consumer;
    size_t count;
    /* What the callback does; NULL: succeeds. */
    enum sky_consumed (*behave)(struct member_of_group *m, struct sky_consume_context *x, const struct sky_message *const *messages, size_t count);
    void *more;
    bool fails;       /* without `behave` */
    int64_t takes_ms; /* each call of the callback */
};

struct world {
    struct sim *sim;
    struct history *history;
    struct cluster *cluster;
    struct sky_client *client;   /* of the producer */
    struct sky_producer *producer;
    int sent, failed;
    const char *endpoints;                       /* of clients that are made from now on; NULL: they speak remoting */
    const char *name_servers;                    /* of those that do */
    struct sky_push_consumer_options *options;   /* of members that join from now on */
    struct member_of_group members[WORLD_CONSUMERS];
    struct got got[WORLD_MESSAGES];
    size_t count;
};

struct world *world_start(uint64_t seed);
void world_stop(struct world *w);
/* Begins to send so many messages to "Orders", with numbers from `first`; tag may be NULL. */
void world_send(struct world *w, int first, int count, const char *tag);
/* A member of the group that subscribes to "Orders"; it is members[number]. */
struct member_of_group *world_join(struct world *w, int number, const char *tags);
/* Shuts the member down, and waits for it. */
void world_leave(struct member_of_group *m);
/* Waits until so many were received, or fails. */
void world_await(struct world *w, size_t count);
/* How often a message was received. */
int world_times(const struct world *w, int number);
/* Each of these was received, and so often. */
void world_each(const struct world *w, int first, int count, int times);
struct sky_push_consumer_statistics world_statistics(const struct member_of_group *m);

/* A client that the test ends (and waits for) and frees itself. */
struct sky_client *world_client(struct world *w, const char *ip, int number);
void world_end_client(struct world *w, struct sky_client *c);

/* A request of an administrator to a broker. */
struct answer *world_ask(struct world *w, int broker, int32_t code, const struct header_kind *kind, const void *header,
                         struct slice body);
/* "PULL" or "POP", for the group and "Orders". */
void world_set_mode(struct world *w, const char *mode);
int64_t world_dead_letters(struct world *w);

/* How an asynchronous call ended: the `user` of these callbacks. */
struct outcome {
    bool over;
    enum sky_code code;
    struct sky_messages *messages; /* the test's; freed by the next use */
};
sky_done_fn outcome_done;
sky_received_fn outcome_received;
/* Waits for it, and notes its messages in `got`. It may be used again then. */
enum sky_code world_outcome(struct world *w, struct outcome *o);

#endif
