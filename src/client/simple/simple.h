/* simple.h - a simple consumer: its user asks for messages and acknowledges each. The room's own.
 * Shape    consumer > topics; consumer > sources, one for each topic at each broker. A receive pops one source after the other
 *          without waiting. An empty source is watched by one request that leases nothing, however many receives wait: so no
 *          receive stays empty while a message is anywhere, and nothing is leased that nobody asked for (C13)
 * Threads  loop
 * Owns     a source that was dropped stays until its requests have ended */
#ifndef SKYLARK_CLIENT_SIMPLE_H
#define SKYLARK_CLIENT_SIMPLE_H

#include "client/errand.h"
#include "client/pop.h"

struct sky_simple_consumer_options {
    char *group; /* NULL: none was given */
    bool from_first, ordered;
    int32_t max_reconsume_times;
};

struct simple_topic {
    struct sky_simple_consumer *consumer;
    struct selection selection;
    struct route_wait route; /* linked while it is asked for */
    struct timer ask_again;
    struct sky_error *failure; /* why it has no route */
};

struct sky_simple_consumer {
    struct member member;
    struct sky_simple_consumer_options options; /* the group is the member's */
    struct map topics;                          /* struct simple_topic */
    struct list sources;                        /* the one whose turn it is first */
    struct list receives;
    struct timer serve;
    uint64_t receives_begun;
    int64_t received; /* messages handed to the user */
};

/* Makes the sources of a topic anew from its route. */
void sources_renew(struct simple_topic *t);
void sources_drop(struct simple_topic *t);
/* Receives go on as far as they can: in a turn of its own, or now. */
void receives_wake(struct sky_simple_consumer *s);
void receives_serve(void *consumer);

#endif
