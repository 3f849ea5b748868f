/* state.h: the state that the files of this directory share.
 *
 * Callbacks record what happened and call definitions_wake(); the step functions decide. Times are
 * monotonic. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_DEFINITIONS_STATE_H
#define SKYLARK_BROKER_DEFINITIONS_STATE_H

#include "broker/advertised.h"
#include "broker/definitions/copy_format.h"
#include "broker/definitions/definitions.h"
#include "broker/definitions/home.h"
#include "broker/feature.h"
#include "definitions/definitions.h"

enum {
#define DEFINITION_KIND(name) KIND_INDEX_##name,
#include "broker/definitions/kinds.def"
#undef DEFINITION_KIND
    KIND_COUNT
};

enum {
    STEP_MS = 100,
    RETRY_MS = 1000,
    ENTRIES_PER_TURN = 500,
    REQUEST_WAIT_MS = 2500, /* less than the clients' default timeout */
    CUT_OFF_MS = 4000,      /* A watch is probed every 3 s. */
    STAMPS_PER_MS = 1000,
    REASON_BYTES = 512,
};

/* The group's way into a cluster. The numbers are saved. */
enum stage {
    STAGE_OUTSIDE, /* It keeps its own definitions until it is adopted. */
    STAGE_NEW,     /* It has none, and has not read the source yet. */
    STAGE_FOUNDING,
    STAGE_JOINING,
    STAGE_ADOPTING,
    STAGE_MEMBER,
};

struct kind_state {
    const struct definition_kind *kind; /* NULL: the kinds of later releases */
    struct map pending;                 /* record key -> struct pending: the tables are behind */
    struct map unpublished;             /* names of local entries that wait for their turn */
    struct map publishing;              /* names of those that the engine has */
    struct map deleting;                /* names that a transaction in flight deletes */
};

struct saved_copy {
    struct saver whole, changes;
    struct buf journal;  /* in a failover group: the entries since `whole` */
    int64_t fold_ms;     /* ... which end then */
    struct buf captured; /* elsewhere: the text for `whole` */
    struct save *save;   /* ... which is in progress */
    bool is_dirty;       /* ... or is due */
    struct list waiters; /* ... for that */
    int64_t retry_ms;
    int64_t begun_number, durable_number; /* of the last save that began, and that succeeded */
};

struct late_deletions {
    struct store_fetch fetch;
    bool is_asking;                         /* etcd, whether the copy is current */
    int64_t asked_number, confirmed_number; /* of the last request, and the last that succeeded */
    int64_t retry_ms;                       /* 0 unless the last one has failed */
    bool is_cut_off;  /* The group has served on an outdated copy, and has not caught up since. */
    bool was_cut_off; /* That began under an earlier leader. */
    bool was_current; /* The copy has been current under this leader. */
};

/* The first `count` deletions of topics, which every group with that sequence has applied. Number 0
 * stands for all those from before this leader. */
struct deletions_seen {
    int64_t count, sequence;
};

struct recreations {
    struct map recent; /* topic -> struct recent_deletion */
    int64_t last_number;
    struct deletions_seen wanted, asked, confirmed;
    size_t unanswered;
    bool is_any_behind;
    int64_t retry_ms, sweep_ms;
};

struct clock_lag {
    struct map peers; /* broker name -> struct peer_clock */
    int64_t next_reads_ms;
    int64_t lag_ms;        /* as saved; at first, that of the earlier leader */
    int64_t held_until_ms; /* It does not decrease before. */
};

struct broker_definitions {
    struct broker *broker;
    struct definitions *engine; /* NULL while the group is outside, and not being adopted */
    enum stage stage;
    struct kind_state kinds[KIND_COUNT + 1];
    struct saved_copy copy;
    struct late_deletions late;
    struct recreations recreations;
    struct clock_lag clock;
    struct timer step;
    int64_t started_ms;

    int64_t applied_sequence;
    int64_t reported_sequence;    /* applied, and known to the name servers */
    int64_t registering_sequence; /* 0: no registration is awaited */
    bool changed_topics;          /* since the last of those began */
    char trouble[REASON_BYTES];   /* why a definition cannot be applied, or empty */

    struct list changes;
    int64_t publish_ms; /* nothing is published before */
    int64_t announce_ms;
    bool is_announcing;
    char address[BROKER_ADDRESS_MAX]; /* for the member record */
    bool has_listed, has_caught_up;   /* by this leader */
    struct call *adoption, *repair;
    bool is_creating_head;
    int64_t adoption_began_ms;

    bool is_serving;
    struct list held;
    char unready_reason[REASON_BYTES];
};

#define EACH_KIND(d, k) for (struct kind_state *k = (d)->kinds; k->kind; k++)

static inline int64_t definitions_now(const struct broker_definitions *d)
{
    return tasks_mono_ms(d->broker->tasks);
}

/* --- feature.c --- */

/* Runs the step functions in the next turn. */
void definitions_wake(struct broker_definitions *d);

/* Creates the engine, unless there is one. */
void definitions_connect(struct broker_definitions *d);

/* Returns the state of the kind with this name, or that of the unknown kinds. */
struct kind_state *kind_named(struct broker_definitions *d, struct slice name);

/* Returns NULL, or why the kind cannot work yet. */
const char *kind_obstacle(struct broker_definitions *d, const struct kind_state *k);

/* Returns the copy's record or tombstone, or NULL. */
const struct definition *kind_record(const struct broker_definitions *d,
                                     const struct definition_kind *kind, struct slice name);

/* --- pending.c --- */

/* Notes that the copy has replaced `old`, which may be NULL, under this key. */
void pending_add(struct broker_definitions *d, struct slice key, const struct definition *old);

/* Restores a COPY_PENDING or COPY_APPLIED entry. Errors: CORRUPT. */
err_t pending_load(struct broker_definitions *d, const struct copy_entry *entry) MUST_CHECK;

/* Appends a COPY_PENDING entry for each definition that is not applied. */
void pending_encode(const struct broker_definitions *d, struct buf *out);

/* Returns whether the tables are behind the copy's record, which may be NULL. */
bool pending_has(const struct kind_state *k, const struct definition *record);

/* Returns whether the record, which may be NULL, waits for a save or a check that is under way. */
bool pending_is_waiting(const struct broker_definitions *d, const struct kind_state *k,
                        const struct definition *record);

/* Returns whether the tables are behind any record. */
bool pending_has_any(struct broker_definitions *d);

/* Applies some definitions. Returns false if more can be applied soon. */
bool pending_step(struct broker_definitions *d);

/* Ends the pause of the definitions that could not be applied. */
void pending_retry_now(struct broker_definitions *d);

void pending_done(struct kind_state *k);

/* --- late_deletion.c --- */

enum deletion_verdict {
    DELETION_PROCEEDS,
    DELETION_SKIPPED,  /* The queues pass to the successor. */
    DELETION_CHECKING, /* A step follows when the disk or etcd has answered. */
    DELETION_STALLED,  /* `trouble` has the reason. */
};

struct deletion_check {
    enum deletion_verdict verdict;
    int64_t awaited_number; /* of the first request to etcd since the topic was paused, or 0 */
    int64_t current_ms;     /* when the copy was last current without the record; 0 if unknown */
};

/* Decides about a local topic that `record`, a tombstone or a successor, has deleted. The topic
 * may be paused while the verdict is CHECKING, so act on any other verdict at once. */
void late_deletion_check(struct broker_definitions *d, const struct definition *record,
                         struct deletion_check *check);

/* Ends the check, if any, because the topic's record no longer deletes it. */
void late_deletion_cancel(struct broker_definitions *d, struct slice topic,
                          struct deletion_check *check);

/* Returns whether the copy is current, and the group has applied each change of a topic in it. */
bool late_deletion_is_applied(const struct broker_definitions *d,
                              const struct definitions_status *status);

/* Saves whether the group serves on an outdated copy, so that its next leader knows. */
void late_deletion_step(struct broker_definitions *d, const struct definitions_status *status);

/* Returns the entry that saves it. */
struct copy_entry late_deletion_entry(const struct broker_definitions *d);

/* --- recreation.c --- */

/* Notes that the copy has a new tombstone of this topic. */
void recreation_note_deletion(struct broker_definitions *d, struct slice topic);

/* Returns whether it is too early to create this deleted topic again. */
bool recreation_must_wait(const struct broker_definitions *d, struct slice topic);

/* Notes that a creation waits. `sequence` covers all deletions in the copy. */
void recreation_await(struct broker_definitions *d, int64_t sequence);

/* Asks the other groups whether they have those deletions. Call it in each step of the wait. */
void recreation_ask(struct broker_definitions *d);

/* Forgets the deletions that delay nothing any more. */
void recreation_step(struct broker_definitions *d);

/* --- clock_lag.c --- */

/* Reads the other groups' clocks when that is due, and saves a change of the lag. */
void clock_lag_step(struct broker_definitions *d, const struct definitions_status *status);

/* Returns the entry that saves the lag. It borrows `value`. */
struct copy_entry clock_lag_entry(const struct broker_definitions *d, uint8_t value[static 8]);

/* The cluster client must have stopped. */
void clock_lag_done(struct broker_definitions *d);

/* --- saved_copy.c --- */

/* Loads the stage, the copy, and what the tables' files lack. Blocks. Errors: IO, CORRUPT. */
err_t saved_copy_open(struct broker_definitions *d) MUST_CHECK;

/* Saves a change of the copy. */
void saved_copy_note(struct broker_definitions *d, struct copy_entry entry);

/* Saves the whole copy, with the tables. */
void saved_copy_mark(struct broker_definitions *d);

void saved_copy_set_stage(struct broker_definitions *d, enum stage stage);

/* Returns whether the copy, and all that was applied from it, is durable. */
bool saved_copy_is_durable(const struct broker_definitions *d);

/* Runs `waiter` when that holds for the present state, or with an error. It may run at once. */
void saved_copy_wait(struct broker_definitions *d, struct saver_waiter *waiter);

void saved_copy_step(struct broker_definitions *d);

/* Fails the waiters. */
void saved_copy_stop(struct broker_definitions *d);

/* Blocks. Errors: IO, DISK_FULL. */
err_t saved_copy_close(struct broker_definitions *d) MUST_CHECK;

/* --- table_rows.c --- */

/* Calls the kind's `apply`. If that changes one topic or group, only that row is saved for now. */
err_t table_rows_apply(struct broker_definitions *d, const struct definition_kind *kind,
                       const struct definition *record, struct slice before) MUST_CHECK;

/* Calls the kind's `remove`. If that removes one topic, only its name is saved for now. */
void table_rows_remove(struct broker_definitions *d, const struct definition_kind *kind,
                       struct slice name, struct slice before);

/* Puts the rows among these entries into the tables, unless those are newer. Errors: BODY. */
err_t table_rows_restore(struct broker *b, struct slice entries) MUST_CHECK;

/* Saves the whole tables that have such rows. */
void table_rows_fold(struct broker *b);

/* --- changes.c --- */

void changes_step(struct broker_definitions *d);

/* Fails all changes. The engine must be gone. */
void changes_stop(struct broker_definitions *d);

/* --- publish.c --- */

/* Queues the local entries: all while the group enters, and else those of automatic kinds. */
void publish_list(struct broker_definitions *d);

/* Returns whether a local entry waits to be merged before the cluster's record may replace it. */
bool publish_goes_first(const struct broker_definitions *d, const struct kind_state *k,
                        struct slice name);

bool publish_is_idle(struct broker_definitions *d);

void publish_step(struct broker_definitions *d);

/* --- membership.c --- */

/* Enters the cluster, and keeps the group's member record current. The copy must be current. */
void member_step(struct broker_definitions *d);

/* Returns a text of a member record, valid within the turn; or empty. */
struct slice member_field(const struct definition *record, const char *name);

/* --- gate.c --- */

/* Begins to serve if the time has come. `is_settled` is the result of pending_step(). */
void gate_step(struct broker_definitions *d, bool is_settled);

/* Passes the held requests on, or refuses those that cannot wait any longer. */
void gate_release(struct broker_definitions *d);

/* --- requests.c --- */

/* Answers ADOPT_DEFINITIONS when it has succeeded or failed. */
void adoption_step(struct broker_definitions *d);

#endif
