/* peer_rule.h: decides whether another broker group keeps a gone class from expiring here.
 * peer_rule.c states the rule. No I/O. Thread: any. */
#ifndef SKYLARK_BROKER_CLASSES_PEER_RULE_H
#define SKYLARK_BROKER_CLASSES_PEER_RULE_H

#include <stdbool.h>
#include <stdint.h>

/* What one survey has learned about one other broker group, the peer, for one consumer group. */
struct peer_facts {
    bool has_failed;       /* The peer, or a name server, has given no valid answer. */
    bool lacks_feature;    /* It knows no classes at all, like a Java broker. */
    int64_t class_count;   /* in its answer */
    int64_t class_limit;   /* the most that it can have */
    bool lacks_gone_class; /* Its answer omits a class that is gone here. */
    bool has_topic;        /* A route shows it with a topic of such a class; false until asked. */
    /* On this broker. */
    int64_t own_count; /* without dropped classes */
    bool has_living_class;
};

enum peer_verdict {
    PEER_NEEDS_LISTED, /* It needs only the classes that it lists, until they expire there. */
    PEER_NEEDS_ALL,    /* The time until expiry begins anew for every class. */
    PEER_CHECK_ROUTES, /* Ask again if a route shows that it has the topic. */
};

enum peer_verdict peer_rule_decide(const struct peer_facts *facts);

/* Returns the wall time of an event that was `age_ms` ago, by a peer's answer to a request that
 * left at `asked_ms`. It is positive, and at most `asked_ms`. */
int64_t peer_rule_time_before(int64_t asked_ms, int64_t age_ms);

#endif
