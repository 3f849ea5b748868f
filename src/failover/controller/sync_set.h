/* sync_set.h: a master's sync-state set: which slaves it waits for, and which set it proposes.
 *
 * Pure logic, without I/O. The caller reports links and the controller's answers. Offsets count
 * bytes in the commit log; times are monotonic, in ms. Thread: broker loop.
 */
#ifndef SKYLARK_FAILOVER_SYNC_SET_H
#define SKYLARK_FAILOVER_SYNC_SET_H

#include "failover/controller/group_view.h"
#include "replication/sender.h"

enum {
    SYNC_JOIN_LAG_MS = 500, /* A slave that is at most this far behind is waited for, to join. */
    SYNC_ABSENT_MS = 1500,  /* Sends are refused when a needed slave has been gone so long. */
    SYNC_STUCK_MS = 5000,   /* See sync_set_is_stuck(). */
};

struct sync_slave {
    int64_t id;
    bool recorded;  /* in the set at the controller */
    bool uncertain; /* A proposal that adds it may still take effect. */
    bool joining;
    bool alive;
    bool connected;
    bool is_learner;
    bool may_drop_waiting; /* Set by the caller. As a master it would lose messages of the tier. */
    int64_t offset;        /* -1 unless it is connected and has reported */
    int64_t kept_up_ms;    /* It has all that the log had at this time. */
    int64_t changed_ms;    /* When `connected` last changed. */
};

struct sync_set {
    /* Set by the caller. */
    int64_t own_id;
    int32_t min_copies; /* including the master's */
    int64_t max_behind_ms;
    int64_t epoch_start;
    int64_t confirmed; /* The caller sets the first value only. */
    bool is_serving;   /* The promotion is over. */

    int32_t epoch;          /* syncStateSetEpoch */
    int32_t open_proposals; /* made in this epoch, and not refused for certain */
    size_t count;
    struct sync_slave slaves[VIEW_REPLICAS_MAX];
};

struct sync_proposal {
    size_t count;
    int64_t ids[VIEW_REPLICAS_MAX + 1]; /* The master comes first. */
};

/* Takes over the replicas and the recorded set. The view is not older than the last one. */
void sync_set_load(struct sync_set *set, const struct group_view *view, int64_t now_ms);

/* Notes a slave's link, or that it has none (NULL). `durable` is the master's own offset. */
void sync_set_note_link(struct sync_set *set, struct sync_slave *slave,
                        const struct replica_link *link, int64_t durable, int64_t now_ms);

/* Raises `confirmed` to what every needed replica has. Returns whether it has moved. */
bool sync_set_confirm(struct sync_set *set, int64_t durable);

/* Returns whether the set should change. If so, the caller sends the proposal, with `epoch`. It
 * counts as open until a view has a higher set epoch, or it is refused. */
bool sync_set_propose(struct sync_set *set, int64_t now_ms, struct sync_proposal *out);

/* Notes that the controller has refused the last proposal for certain. */
void sync_set_note_refusal(struct sync_set *set);

/* Returns how many replicas would store a new record now, including the master. */
int32_t sync_set_copies(const struct sync_set *set);

/* Returns a needed slave that has been gone for SYNC_ABSENT_MS, or NULL. */
const struct sync_slave *sync_set_absent(const struct sync_set *set, int64_t now_ms);

/* Returns whether an open proposal adds a slave that has failed since. The controller does not
 * record an unchanged set, so only a new election can void that proposal. */
bool sync_set_is_stuck(const struct sync_set *set, int64_t now_ms);

#endif
