/* handover_rules.h: decides whether another replica would lead better. No I/O. Thread: any. */
#ifndef SKYLARK_FAILOVER_HANDOVER_RULES_H
#define SKYLARK_FAILOVER_HANDOVER_RULES_H

#include <stdbool.h>
#include <stdint.h>

/* A leader, and the healthy follower that would succeed it. */
struct handover_facts {
    struct {
        bool is_registered, lacks_tier, is_slow;
    } leader, next;     /* The leader is slow by in_sync_set_can_spare_leader(). */
    bool has_slow_link; /* as in struct in_sync_set */
};

/* The leader's faults that a handover would cure. Each must last for some time (handover.c). */
struct handover_faults {
    bool is_unregistered, lacks_tier, is_slow;
};

struct handover_faults handover_find_faults(const struct handover_facts *facts);

/* A leader whose flush has stalled, and one follower. Times count from the stall's start. */
struct stall_facts {
    int64_t stalled_ms;
    int64_t silence_ms;   /* replicaSilenceMillis */
    int64_t caught_up_ms; /* When the follower last had the leader's whole log. */
    bool is_ahead;        /* It has stored more than the leader. */
    bool is_healthy;
};

/* Returns whether that follower should take over now. */
bool handover_cures_stall(const struct stall_facts *facts);

#endif
