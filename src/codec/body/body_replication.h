/* body_replication.h: the replication state of one broker, as GET_REPLICATION_STATUS returns it.
 *
 * Offsets count bytes in the commit log; -1 means unknown. Texts borrow, and lists lie in an arena.
 * Facts: docs/internals/protocol/replica-requests.md. Threads: any.
 */
#ifndef SKYLARK_CODEC_BODY_REPLICATION_H
#define SKYLARK_CODEC_BODY_REPLICATION_H

#include "codec/body/body_etcd.h"
#include "codec/body/body_replicas.h"

struct object_store;

enum replication_mode {
    REPLICATION_NONE,
    REPLICATION_CLASSIC,
    REPLICATION_FAILOVER,
    REPLICATION_CONTROLLER
};

enum replica_role {
    REPLICA_MASTER, /* also a broker that does not replicate */
    REPLICA_SLAVE,
    REPLICA_LEADER,
    REPLICA_FOLLOWER,
    REPLICA_CANDIDATE, /* neither leads nor follows: it is starting, electing or being promoted */
};

/* The names on the wire, in the order of the enums. Each list ends with NULL. */
extern const char *const replication_mode_names[];
extern const char *const replica_role_names[];

/* One member of a failover group, or one slave of a classic master. Only a leader or master knows
 * `connected`, `offset` and `lag_bytes`. */
struct replica_status {
    int64_t id; /* The classic stream carries no id, so this has no meaning for a slave. */
    struct slice address;
    bool connected;
    bool in_sync;
    bool removed; /* An operator keeps it out of the group. */
    int64_t offset;
    int64_t lag_bytes;
    /* Only in a failover group. */
    struct slice zone; /* p NULL: none is set */
    bool lacks_tier; /* It cannot read the group's tier, and leads only if no other replica can. */
    bool is_slow;
    int64_t delay_ms; /* The time that it takes to store an append; -1 if not measured. */
};

/* Counts since the process started. */
struct replication_totals {
    int64_t elections; /* won by this replica, including the unclean ones */
    int64_t unclean_elections;
    int64_t truncations;
    int64_t unconfirmed_sends; /* The broker fills this in itself. */
    int64_t strangers;
    int64_t impossible_reports;
    int64_t diverged;
    int64_t stale_epochs;
    int64_t corrupt_frames;
    int64_t store_failures;
    int64_t slow_replicas;
    int64_t repaired_records;
    int64_t unrepaired_records; /* No other replica had an intact copy. */
    int64_t sent_bytes;
    int64_t received_bytes;
};

/* Something that an operator should know, with its remedy. */
struct replication_finding {
    struct slice name; /* stable, for scripts: "no_leader" */
    bool is_error;     /* false: a warning */
    bool affects_sends;
    struct slice finding;
    struct slice remedy;
};

/* The tier, as one replica sees it. */
struct tier_report {
    struct slice state; /* starting, writing, following, fenced or missing; empty without a tier */
    bool is_visible;    /* The replica knows what the tier holds. */
    bool has_old_replica; /* One of 0.3.0 or Java may lack waiting messages; for the findings. */
    int64_t manifest, stored_bytes;
    int64_t log_end;               /* The tier covers the log below it. */
    int64_t due_bytes, due_age_ms; /* of log files that wait for their upload */
    struct slice error;            /* Why uploads or manifests fail now. */
    struct slice read_error;       /* Why a read has lately failed. */
    int64_t dropped_bytes, read_errors, corrupt_reads, cache_bytes;
    const struct object_store *objects; /* for the metrics only; may be NULL */
};

struct replication_status {
    int32_t mode; /* enum replication_mode */
    int32_t role; /* enum replica_role */
    int64_t id;   /* the replica id (-1: none yet); in the first two modes, brokerId */
    int32_t epoch;
    int32_t in_sync_epoch;       /* grows with each change of the group's record */
    int64_t leader_id;           /* -1: there is no leader, or it is not known */
    struct slice leader_address; /* for clients; on a classic slave, its master's */
    int32_t min_in_sync;         /* copies that an acknowledgement needs, including the leader's */
    int64_t max_offset;
    int64_t confirm_offset;
    int64_t leader_offset;     /* of a follower or slave: the end of the leader's log */
    bool connected;            /* of a follower or slave: its stream from the leader is up */
    bool diverged;             /* of a follower or slave: its log differs, so it does not copy */
    bool etcd_unreachable;     /* It does not answer, or accepts no writes. */
    struct slice etcd_problem; /* the reason, for the findings only */
    struct slice refused_host; /* of a master: a host that it refused lately; for the findings */
    bool etcd_stale;      /* The record in etcd is missing, or older than this replica's log. */
    struct slice problem; /* why it takes no sends or does not copy; empty if all is well */
    int32_t disk_used_percent;   /* of a follower, which answers no other request; -1: unknown */
    int64_t master_flush_offset; /* of a slave, for GET_BROKER_HA_STATUS only */
    struct slice version;        /* Skylark's; empty in the status of an older broker */
    struct slice instance;       /* Of its process, as in struct cluster_member; may be empty. */
    struct slice zone;           /* Its brokerZone; empty without one. */
    struct slice held_by;        /* What keeps a log file that is due to go. */
    struct slice second_master;  /* The address of another running master of this name. */
    struct slice former_master;  /* The one whose routes it took lately; for the findings. */
    struct etcd_report etcd;     /* The latest survey of its members; for the metrics only. */
    struct tier_report tier;
    struct replication_totals totals;
    BEAN_LIST(struct log_epoch) epochs;
    /* With failover, every member of the group, including this one. Otherwise a master's slaves. */
    BEAN_LIST(struct replica_status) replicas;
    BEAN_LIST(struct replication_finding) findings; /* derived from the rest by the broker */
};

/* The value that a status has before it is filled in: a master without replicas. */
extern const struct replication_status replication_status_blank;
extern const struct bean replication_status_bean;

/* Returns whether the broker is a master or a leader. */
bool replication_status_leads(const struct replication_status *status);
/* Returns whether the entry of `replicas` describes the broker that reported the status. */
bool replication_status_is_self(const struct replication_status *status,
                                const struct replica_status *replica);
/* Returns the number of connected in-sync replicas of a master or leader, including itself. */
int32_t replication_status_in_sync(const struct replication_status *status);
/* Returns the member of a failover group with this id, or NULL. */
const struct replica_status *replication_status_find(const struct replication_status *status,
                                                     int64_t id);

#endif
