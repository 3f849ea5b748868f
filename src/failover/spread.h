/* spread.h: decides when the leader of a shard hands over to the replica that the shard prefers.
 *
 * No I/O. Durations are in ms. Thread: any.
 */
#ifndef SKYLARK_FAILOVER_SPREAD_H
#define SKYLARK_FAILOVER_SPREAD_H

#include "failover/record.h"

enum {
    SPREAD_SETTLE_SILENCES = 50, /* One minute by default, which outlasts DNS caches. */
    SPREAD_BACKOFF_STEPS = 4,    /* Each multiplies the wait by four. */
    SPREAD_FORGET_MS = 24 * 3600000,
    SPREAD_ETCD_MAX_MS = 250,
};

/* What a leader knows about the replica that its shard prefers. */
struct spread_facts {
    bool is_leader;     /* The preferred replica is the leader itself. */
    bool declines;      /* As in the record. */
    bool is_healthy;    /* It is in the in-sync set, connected and keeping up. */
    bool is_slow;       /* It has stored the log slowly within PACE_RECOVERY_MS. */
    bool is_registered; /* It has disk space, and reaches a name server. */
    bool lacks_tier;
    int64_t etcd_ms;    /* How long its reads from etcd take. */
    int64_t fit_ms;     /* The time since it connected, or since the last SPREAD_UNFIT. */
    int64_t silence_ms; /* replicaSilenceMillis */
    int32_t handovers;  /* The leader's recent attempts to spread this shard. */
};

enum spread_verdict { SPREAD_STAY, SPREAD_UNFIT, SPREAD_WAIT, SPREAD_HAND_OVER };

/* Returns the member that shard number `shard` prefers as its leader. */
const struct group_member *spread_preferred(const struct group_record *record, size_t shard);

/* Returns what the leader should do now. */
enum spread_verdict spread_decide(const struct spread_facts *facts);

#endif
