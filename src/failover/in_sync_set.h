/* in_sync_set.h: decides which followers a leader waits for, and which belong in the in-sync set.
 *
 * Pure logic, without I/O: the caller reports links and records, and writes the proposals to etcd.
 * Offsets count bytes in the commit log; times are monotonic, in ms. Thread: broker loop.
 */
#ifndef SKYLARK_FAILOVER_IN_SYNC_SET_H
#define SKYLARK_FAILOVER_IN_SYNC_SET_H

#include "failover/pace.h"
#include "failover/record.h"
#include "replication/sender.h"

/* A follower is waited for, so that it can join, when it is at most this far behind. */
enum { JOIN_LAG_MS = 200 };

/* The leader's view of another member. */
struct peer {
    int64_t id;
    bool recorded;  /* in the in-sync set in etcd */
    bool joining;   /* It is close enough to be waited for, and will be added. */
    bool uncertain; /* A swap that adds it may still take effect. */
    bool removed;
    bool connected;
    int64_t offset; /* -1 unless it is connected and has reported */
    int64_t caught_up_ms;
    int64_t changed_ms; /* When `connected` last changed. */
    int64_t joining_ms;
    int64_t required_ms; /* When sends last waited for it. */
    bool told_slow;      /* The log says that it lags. */
    bool has_delayed;    /* It is slow, and was so while sends waited for it. */
    bool lacks_space;
    bool lacks_tier; /* as in the record */
    bool is_registered;
    bool is_after_0_3_0; /* It was registered at some time in this epoch. */
    bool told_too_old;
    int64_t etcd_ms, silent_ms; /* as in struct replica_link */
    char zone[GROUP_ZONE_TEXT];
    struct pace pace;
};

/* The leader's own state and settings, which the caller keeps current. */
struct leader_facts {
    int64_t now_ms;
    int64_t durable, log_end;
    int32_t min_size; /* minInSyncReplicas */
    int64_t silence_ms, send_timeout_ms, max_behind_ms;
    bool is_serving; /* The promotion is over. */
    bool can_swap;   /* etcd answers, and its record is not stale. */
};

struct in_sync_set {
    /* Set by the caller. */
    struct leader_facts facts;
    int64_t own_id;
    int64_t elected_ms;
    int64_t epoch_start;
    int64_t join_offset; /* A follower needs at least this much of the log to join. */
    int64_t confirmed;   /* The caller sets the first value only. */

    bool is_provisional;       /* A member with a longer log may still depose the leader (F11). */
    int32_t size;              /* of the recorded set, with the leader */
    int64_t uncertain_version; /* of the record that the last proposal replaces */
    struct pace pace;          /* of the leader */
    char zone[GROUP_ZONE_TEXT];
    bool has_slow_link; /* All followers seem slow, and the cause is the leader's network. */
    size_t count;
    struct peer peers[GROUP_MEMBERS_MAX]; /* in the order of their ids */
};

/* Takes over the members of a record of this epoch. Returns whether its set is another one. */
bool in_sync_set_load(struct in_sync_set *set, const struct group_record *record);

/* Returns the peer with this id, or NULL. */
struct peer *in_sync_set_find(struct in_sync_set *set, int64_t id);

/* Notes a peer's link, or that it has none (NULL). Returns whether a proposal may be due. */
bool in_sync_set_note_link(const struct in_sync_set *set, struct peer *peer,
                           const struct replica_link *link);

/* Raises `confirmed` to what every required replica has. Returns whether it has moved. */
bool in_sync_set_confirm(struct in_sync_set *set);

/* Decides whether a peer outside the set is waited for. `has_older`: it can serve the compacted
 * and the waiting messages that are older than its log. */
void in_sync_set_update_joining(const struct in_sync_set *set, struct peer *peer, bool has_older);

/* Gives `draft`, a copy of the loaded record, the set that it should have. Returns whether the
 * draft must be swapped in. Added peers count at once, dropped ones until the result is loaded. */
bool in_sync_set_propose(struct in_sync_set *set, struct group_record *draft);

/* Returns whether the peer has lacked a part of the durable log for too long, and for clearly
 * longer than the leader waits for its own disk. */
bool in_sync_set_is_lagging(const struct in_sync_set *set, const struct peer *peer);

/* Returns whether the peer is in the set, connected and keeping up. */
bool in_sync_set_is_healthy(const struct in_sync_set *set, const struct peer *peer);

/* Updates which replicas are slow, once in each PACE_WINDOW_MS. `etcd` has the leader's reads. */
void in_sync_set_judge_paces(struct in_sync_set *set, const struct pace *etcd);

/* Returns whether the leader is slow, and enough quicker followers could do without it. */
bool in_sync_set_can_spare_leader(const struct in_sync_set *set);

/* Returns the number of healthy peers. */
int32_t in_sync_set_count_healthy(const struct in_sync_set *set);

/* Returns the healthy peer that should lead next, or NULL. */
const struct peer *in_sync_set_successor(const struct in_sync_set *set);

/* Returns how many replicas would store a new record now, including the leader. */
int32_t in_sync_set_copies(const struct in_sync_set *set);

/* Returns a required peer that has been gone for longer than `silence_ms`, or NULL. */
const struct peer *in_sync_set_absent(const struct in_sync_set *set);

/* Returns whether a new leader should wait for more members before it serves. */
bool in_sync_set_awaits_members(const struct in_sync_set *set);

#endif
