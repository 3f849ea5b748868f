/* topic_peers.h: finds the other broker groups that have a topic. Thread: broker loop. */
#ifndef SKYLARK_BROKER_TOPIC_PEERS_H
#define SKYLARK_BROKER_TOPIC_PEERS_H

#include "broker/state.h"

struct topic_peers_visitor {
    /* Gets the name of one broker group, for broker_ask_sibling(). */
    void (*each)(void *ctx, struct slice broker_name);
    /* Runs last. `is_complete` is false if no name server has answered. */
    void (*done)(void *ctx, bool is_complete);
    void *ctx;
};

/* Returns whether the broker has a name server to ask, and is not stopping. */
bool topic_peers_can_ask(const struct broker *b);

/* Asks the name servers for the current route. The visitor may run before this returns, and has run
 * when the cluster client has stopped. */
void topic_peers_visit(struct broker *b, struct slice topic, struct topic_peers_visitor visitor);

/* Does the same for all other broker groups, whichever topics they have. */
void topic_peers_visit_all(struct broker *b, struct topic_peers_visitor visitor);

/* Also visits the groups that are down and not forgotten. A name may repeat. */
void topic_peers_visit_known(struct broker *b, struct topic_peers_visitor visitor);

#endif
