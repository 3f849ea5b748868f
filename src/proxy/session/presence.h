/* presence.h: gives the messages of a killed, frozen or excluded push consumer to the others.
 * presence.c has the rule. Thread: proxy loop.
 */
#ifndef SKYLARK_PROXY_SESSION_PRESENCE_H
#define SKYLARK_PROXY_SESSION_PRESENCE_H

#include "base/slice.h"

struct group_facts;
struct presence;
struct proxy;

/* How soon an exclusion, or its end, is noticed. */
enum { EXCLUSION_CHECK_MS = 3000 };

/* What one scan finds out about a client. */
struct presence_facts {
    bool is_excluded, is_fifo; /* by its group */
    bool holds_messages;
    bool is_spread;     /* Some of its calls go to other proxies. */
    bool has_open_call; /* a stream or a receive */
    bool has_group;
    bool may_release; /* The scan has not reached its limit of clients. */
};

enum presence_action {
    PRESENCE_KEEP,
    PRESENCE_RELEASE_EXCLUDED,
    PRESENCE_RELEASE_UNLESS_MOVED, /* A broker knows whether it has gone to another proxy. */
    PRESENCE_RELEASE_FROZEN,
};

struct presence_verdict {
    enum presence_action action;
    bool unlists; /* The brokers are to hear that this proxy has lost the client. */
};

/* Counts one second, and decides about the client's messages. No I/O. */
struct presence_verdict presence_tick(struct presence *presence,
                                      const struct presence_facts *facts);

/* Returns whether the group, which may be NULL, excludes the client with this key. */
bool presence_is_excluded(const struct proxy *proxy, const struct group_facts *group,
                          struct slice client_key);

/* Scans the clients once a second, until no message is renewed any more. */
void presence_watch(struct proxy *proxy);

#endif
