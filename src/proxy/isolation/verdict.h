/* verdict.h: decides whether a proxy is cut off from its cluster, and when it serves again.
 * verdict.c has the rule. No I/O. Thread: any.
 */
#ifndef SKYLARK_PROXY_ISOLATION_VERDICT_H
#define SKYLARK_PROXY_ISOLATION_VERDICT_H

#include "proxy/proxy.h"

enum {
    ISOLATION_TICK_MS = 250,
    /* Replicas are probed only while most name servers have been silent this long. */
    ISOLATION_SUSPECT_TICKS = 2,
    ISOLATION_NAME_SERVER_TICKS = 9,
    ISOLATION_REPLICA_TICKS = 6,
    /* A former leader needs a moment to learn of its successor. The wait doubles with each cut
     * that follows another within ISOLATION_CALM_TICKS. */
    ISOLATION_RETURN_TICKS = 12,
    ISOLATION_RETURN_TICKS_MAX = 96,
    ISOLATION_CALM_TICKS = 240,
    /* By then, stock remoting clients have polled a route that names another proxy. */
    ISOLATION_EXPLAIN_TICKS = 140,
};

/* The replicas of one broker group. */
struct group_contact {
    size_t replicas, answering;
    bool only_own_answers; /* No answer is from another process. */
};

struct cluster_contact {
    size_t name_servers, silent_name_servers;
    const struct group_contact *groups;
    size_t group_count;
    bool has_other_proxy;
    bool has_own_replica; /* This process runs a replica, which cannot work alone. */
};

/* Zeroed at first. */
struct isolation_verdict {
    enum proxy_admission admission;
    int64_t ticks;         /* since the proxy last began or ceased to serve */
    int64_t contact_ticks; /* in a row */
    int64_t return_ticks;
};

/* Returns whether another proxy can probably serve clients that this one cannot. */
bool isolation_is_cut_off(const struct cluster_contact *contact);
/* Advances the verdict by one tick. */
void isolation_verdict_tick(struct isolation_verdict *verdict, bool is_cut_off);

#endif
