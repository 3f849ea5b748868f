/* cluster.h: this broker's part in a cluster with MQTT (README.md).
 *
 * All functions also work on a slave, which knows nothing. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MQTT_CLUSTER_CLUSTER_H
#define SKYLARK_BROKER_MQTT_CLUSTER_CLUSTER_H

#include "broker/state.h"

/* For a gateway that attaches. Errors: NOT_AVAILABLE, if this broker has recorded another one as
 * the session broker. */
err_t mqtt_cluster_check_attach(const struct broker *b) MUST_CHECK;

/* Returns whether this broker sends its producers' MQTT messages to another broker. */
bool mqtt_cluster_is_feeding(const struct broker *b);

/* Messages on their way to another broker. */
struct mqtt_transfer_status {
    /* Of the feed: bytes of the commit log that it has not passed. Of the outbox: messages, as an
     * upper bound while a topic is held back. */
    int64_t backlog;
    int64_t oldest_ms;     /* Store time of the oldest message that is known to wait; else 0. */
    int64_t sent, dropped; /* Messages since the broker's start. */
    const char *error;     /* Why messages wait, as a sentence; NULL after a success. */
};

/* The texts are valid within the turn. */
struct mqtt_cluster_status {
    struct slice session_broker;        /* Empty: none is recorded. */
    int64_t generation;                 /* 1, plus the number of moves. */
    const char *conflict;               /* What a gateway has lately reported, or NULL. */
    const char *lookup_error;           /* Why the cluster's topics cannot be listed, or NULL. */
    struct mqtt_transfer_status feed;   /* From this broker to the session broker. */
    struct mqtt_transfer_status outbox; /* From the session broker to other brokers. */
    int64_t held_topics;                /* Of the outbox: topics that wait for their broker. */
};

struct mqtt_cluster_status mqtt_cluster_status(const struct broker *b);

#endif
