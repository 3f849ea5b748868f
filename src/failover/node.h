/* node.h: the state of a replica, shared by the files of this module.
 *
 * Callbacks only record what happened and call node_wake(). All decisions are made in the step
 * functions, which run from a timer and look at the current state. The exception is the confirm
 * offset, which moves in the turn of each report. Times are monotonic, in ms.
 */
#ifndef SKYLARK_FAILOVER_NODE_H
#define SKYLARK_FAILOVER_NODE_H

#include "broker/definitions/home.h"
#include "codec/body/body_etcd.h"
#include "etcd/etcd.h"
#include "failover/detector.h"
#include "failover/failover.h"
#include "failover/identity.h"
#include "failover/in_sync_set.h"
#include "os/random.h"
#include "replication/counters.h"
#include "replication/epochs.h"
#include "rpc/rpc.h"

#define EPOCH_FILE "epochFileCheckpoint"
#define GROUP_AWAITS_STORE                                                                         \
    "the cluster has a group of this name, whose record etcd has lost; start a replica that has "  \
    "its data, or run 'skylark admin replica elect --unclean' to begin without it"

enum { NODE_TEXT = 512 };

enum node_phase {
    PHASE_CLOSED,    /* The store is closed, to be truncated or reopened. */
    PHASE_FOLLOWING, /* The store is a replica, with or without a stream. */
    PHASE_PROMOTING, /* Elected: the in-sync set is copying the end of our log. */
    PHASE_LEADING,   /* The broker runs. */
};

/* What is known of the group's record in etcd. */
struct record_view {
    struct etcd *etcd;
    const struct tls *tls;
    char *key;
    struct group_record record; /* The last one that was accepted. */
    bool has_record;
    struct group_record rival; /* `value`, if it is of another group or of a dissolved one */
    bool has_rival;
    int64_t rival_ms; /* When that group was first seen. */
    struct buf value; /* What etcd returned last; swaps compare with it. */
    bool has_value;
    bool was_read;       /* etcd has answered at least once. */
    bool busy;           /* An operation is in flight. There is at most one. */
    bool reachable;      /* The last operation was answered. */
    bool stale;          /* `value` is missing, invalid or older than what this replica knows. */
    bool is_removed;     /* The whole group was. Nothing is read or swapped any more. */
    int32_t stale_epoch; /* The epoch in a stale value, or 0. */
    int64_t stale_version;
    bool was_behind_log;           /* A record has had an older epoch than the log. */
    int64_t answered_ms;           /* When the last operation ended. */
    int64_t read_ms;               /* When the last read began. */
    struct pace reads;             /* How long they take. */
    int64_t delay_ms;              /* pace_of_requests_ms() of them */
    char trouble[NODE_TEXT];       /* Why etcd is unreachable or stale. */
    char removal[NODE_TEXT];       /* With `is_removed`: the text for operators. */
    bool is_checking;              /* A check of writes is in flight, beside the other operation. */
    int64_t check_ms;              /* The next one is due. */
    char write_trouble[NODE_TEXT]; /* Why the last one failed, or empty. */
};

enum { ETCD_INQUIRY_CALLS_MAX = 64 };

/* The requests that wait for a survey of etcd's members, and the result of the last one. */
struct etcd_inquiry {
    struct etcd_survey *survey;
    struct call *calls[ETCD_INQUIRY_CALLS_MAX];
    size_t count;
    struct etcd_report latest;
    struct arena arena; /* of `latest` */
    int64_t refresh_ms; /* A scrape starts no survey before. */
};

struct bandwidth_probe {
    int64_t asked_ms, log_end; /* Leader: the start of the period whose write rate it will send. */
    size_t bytes;              /* Follower: of the probe in flight, or 0. */
    int64_t sent_ms;
    int64_t small_ms;               /* How long a request without padding took. */
    int64_t latest_ms, previous_ms; /* How much longer the last two padded ones took. */
    int64_t valid_until_ms;
};

struct cluster_source {
    struct definitions_home home;
    struct list retirements; /* Those in progress; see retirement.c. */
    char *prefix;            /* of all keys of the cluster */
    struct source *founding; /* while it finds out whether the cluster is new */
    bool is_founded;
    bool is_listed;    /* The definitions have this group, so an empty store does not found it. */
    bool is_unmanaged; /* It has had group records and no definitions, or they may not be read. */
    bool expects_head; /* It has had definitions, or etcd has lost this group's record. */
    int64_t retry_ms;  /* INT64_MAX during an attempt */
};

struct follower {
    struct receiver *receiver;
    bool streaming;
    bool diverged;
    int64_t leader_offset;
    char trouble[NODE_TEXT]; /* Why the last stream ended, or empty. */
};

struct candidate {
    int64_t current_from; /* A log of this length is no old copy. INT64_MAX after a start. */
    int32_t overruled_epoch, overruled_count;
};

/* The question whether another process runs with this store's token. */
struct probe {
    int32_t number; /* The odd one in the record, or 0. */
    int64_t deadline_ms;
};

enum transfer_stage { TRANSFER_NONE, TRANSFER_DRAINING, TRANSFER_SAVING, TRANSFER_SWAPPING };

struct leader {
    struct sender *sender;
    struct in_sync_set set;
    int64_t writable_ms; /* When the store was last seen writable. */
    char refusal[NODE_TEXT];
    bool told_refusal; /* The log says that writes are refused. */
    bool told_slow_link;
    struct {
        int64_t confirmed, due_ms;
    } sample; /* of the confirm offset, for the record */
    struct {
        int64_t durable;
        int64_t progress_ms; /* When `durable` last moved, or nothing waited for a flush. */
        bool is_stalled, told_slow;
    } disk;
    struct {
        enum transfer_stage stage;
        int64_t target_id;
        int64_t began_ms;
        bool saved;
        bool is_disk_stalled;      /* Nothing can be confirmed, so waiting for that is useless. */
        int64_t declines_until_ms; /* The node's, once the target is named. */
    } transfer;
    struct {
        int64_t id, fit_since_ms; /* of the replica that this shard prefers */
    } preferred;
};

struct handover_reason {
    int64_t since_ms;
    int32_t epoch; /* of the last attempt */
    int64_t paused_until_ms;
};

enum command_kind { COMMAND_TRANSFER, COMMAND_ADD, COMMAND_REMOVE, COMMAND_ELECT, COMMAND_RENEW };

/* An operator's request that waits for etcd. There is at most one. */
struct command {
    struct call *call; /* NULL: none */
    enum command_kind kind;
    int64_t id;
    int32_t epoch; /* when it began */
    int64_t deadline_ms;
};

enum stop_stage { STOP_NONE, STOP_HANDOVER, STOP_LINGER, STOP_UNREGISTER, STOP_DRAIN };

struct failover {
    struct broker_options options; /* as each broker gets them */
    struct broker_options owner;   /* as they were given */
    const struct config *cfg;
    struct tasks *tasks;
    struct random random;
    uint64_t (*secure_random)(void);
    struct timer step;
    int64_t silence_ms;
    int32_t min_in_sync;
    int64_t started_ms;
    char address[GROUP_ADDRESS_TEXT], ha_address[GROUP_ADDRESS_TEXT];

    struct identity identity;
    int64_t id; /* -1 until it is a member */
    struct probe probe;
    struct copy_check *copy_check; /* NULL unless store_is_unguarded_copy() */
    int64_t restored_end;  /* The log's end in the mark of `store restore`; -1 without a mark. */
    bool is_starting_over; /* Its group was dissolved, and the store is being emptied. */
    struct epoch_list epochs;
    char *epochs_path;
    struct record_view view;
    struct etcd_inquiry etcd_inquiry;
    struct cluster_source cluster;

    enum node_phase phase;
    struct store *store;         /* NULL while closed. A broker owns it while there is one. */
    struct store_watch *watch;   /* Set until the last job of a closed store has ended. */
    int64_t truncate_to;         /* -1: nothing to truncate */
    int64_t retry_ms;            /* After a local failure, no attempt before. */
    char trouble[NODE_TEXT];     /* That failure, or empty. */
    struct state_mirror *mirror; /* while the store is a replica */
    struct broker *broker;       /* while leading */
    struct broker_role role;
    int64_t led_until_ms;      /* -1: it has never led */
    int64_t takeover_until_ms; /* Until then, the last stream from a leader counts as recent. */
    struct replica_front *front;
    char forwarding_to[GROUP_ADDRESS_TEXT]; /* empty: it holds or serves */
    struct follower_registration *registration;
    int64_t registered_id;
    bool has_registered;    /* The owner was told of the first registration. */
    bool broker_registered; /* The current broker has replaced the follower's entry. */

    struct follower follower;
    struct detector detector;
    struct candidate candidate;
    struct leader leader;
    struct handover_reason slow, unregistered, without_tier;
    struct {
        int32_t count;
        int64_t last_ms;
    } spreads;                 /* This replica's attempts to hand over to the preferred one. */
    int64_t declines_until_ms; /* Until then, it wants no leadership for spreading (F18). */
    struct member_lacks lacks;
    struct bandwidth_probe bandwidth;
    struct command command;
    struct replication_counters counters;
    int64_t elections, unclean_elections, truncations, slow_replicas;
    struct repair *repair; /* from the first time that the store is open */
    int64_t repaired_records, unrepaired_records;

    struct {
        enum stop_stage stage;
        bool hurried, saving, unregistered, passed_on;
        void (*done)(void *ctx);
        void *ctx;
    } stop;
};

static inline int64_t node_now(const struct failover *node)
{
    return tasks_mono_ms(node->tasks);
}

static inline bool node_declines(const struct failover *node)
{
    return node->cfg->broker.shards > 1 && node_now(node) < node->declines_until_ms;
}

/* --- failover.c --- */

/* Runs the step functions in the next turn. */
void node_wake(struct failover *node);
/* Frees the follower's registration, if there is one. */
void node_end_registration(struct failover *node);

/* Returns this replica's entry in the record, or NULL. */
struct group_member *node_self(struct failover *node);

/* Returns the leader's entry in the record, or NULL if no record is known. */
struct group_member *node_leader(struct failover *node);

/* Returns the id of this replica's group, or "" if it has none yet. */
const char *node_group_id(const struct failover *node);

/* Writes 128 random bits in hex. */
void node_random_token(struct failover *node, char out[static GROUP_TOKEN_TEXT]);

/* Logs a local failure, keeps it for the status, and delays the next attempt. Takes e. */
void node_failed(struct failover *node, err_t e);

/* --- local_store.c --- */

/* Opens the store as a replica, and enters PHASE_FOLLOWING. Blocks. */
err_t local_store_open(struct failover *node) MUST_CHECK;

/* Frees the broker, or closes the replica, and enters PHASE_CLOSED. Blocks. */
err_t local_store_close(struct failover *node) MUST_CHECK;

/* In PHASE_CLOSED: truncates the store if that is due, and reopens it. */
void local_store_step(struct failover *node);

/* Stops waiting for the jobs of a closed store. */
void local_store_abandon(struct failover *node);

/* --- record_view.c --- */

void record_view_init(struct failover *node, const struct tls *tls);
void record_view_done(struct failover *node);

/* Returns the settings for a client of etcd. */
struct etcd_options record_view_etcd_options(const struct failover *node);

/* Reads the record if the last answer is older than `period_ms`. */
void record_view_poll(struct failover *node, int64_t period_ms);

/* Finds out at intervals whether etcd would accept a swap. A calm group only reads otherwise. */
void record_view_check_writes(struct failover *node);

/* Returns whether a swap can be sent now. */
bool record_view_is_idle(const struct failover *node);

/* Replaces the value that etcd returned last by `draft`, with the next version. */
void record_view_swap(struct failover *node, struct group_record *draft);

/* Replaces that value by one that is no record. */
void record_view_swap_value(struct failover *node, struct slice value);

/* Forgets all records that were seen. */
void record_view_forget(struct failover *node);

/* --- cluster_source.c --- */

/* Call it after record_view_init(). */
void cluster_source_init(struct failover *node);
void cluster_source_done(struct failover *node);

/* Makes the cluster managed if it has no key in etcd and the store is new. Returns whether that is
 * settled; only then may the group's record be created. */
bool cluster_source_found(struct failover *node);

/* Returns whether this store shares the cluster's definitions, or is about to. Blocks. */
bool cluster_source_is_managed(struct failover *node);

/* --- retirement.c --- */

/* Returns whether the value of a group's key says that the group was removed. */
bool retirement_is_mark(struct slice value);
/* Describes a mark. The Helm chart reads the group's id from this text. */
void retirement_describe(struct slice mark, char out[static NODE_TEXT]);

/* The hooks `retire_group` and `cancel_retirement` of the definitions' home. */
void retirement_begin(void *owner, struct slice name, struct slice group_id,
                      void (*done)(void *ctx, err_t e), void *ctx);
void retirement_cancel(void *owner);

/* --- membership.c --- */

/* Founds or joins the group. Returns whether this replica is a member, also on its disk. */
bool membership_step(struct failover *node);

/* Returns this replica's entry in `draft`, which is added if needed. NULL: there is no room. */
struct group_member *membership_enter(struct failover *node, struct group_record *draft);

/* Loads the identity and the epochs, or creates them. Blocks. Errors: CORRUPT, IO, DISK_FULL. */
err_t membership_load(struct failover *node) MUST_CHECK;

/* Makes a closed store without a log a new one, of no group. Blocks. Errors: IO, DISK_FULL. */
err_t membership_forget(struct failover *node) MUST_CHECK;

/* In any phase: tells a copy of this store that this replica runs. */
void membership_answer_probe(struct failover *node);

/* Records this replica's zone, what it lacks, and whether it declines to lead. An older replica
 * drops these when it swaps. */
void membership_correct_entry(struct failover *node);

/* --- fitness.c --- */

/* In any phase: updates `lacks`. */
void fitness_step(struct failover *node);

/* Checks that the target of an operator's transfer, or the best one if `id` is -1, would not hand
 * the leadership back. Errors: REFUSED. */
err_t fitness_check_successor(struct failover *node, int64_t id) MUST_CHECK;

/* --- founding.c --- */

/* Creates the group's record, unless an empty store has to wait. */
void founding_begin(struct failover *node);

/* Makes `draft` a record with a new secret and this replica alone, as leader in epoch 0. */
void founding_draft(struct failover *node, struct group_record *draft);

/* Notes in a new or repaired record whether the group is managed, and which group it replaces. */
void founding_describe(struct failover *node, struct group_record *draft);

/* In any phase: marks a lost record, and settles which of two groups keeps the name. */
void founding_step(struct failover *node);

/* Returns whether the value of a group's key says that its record was lost. */
bool founding_is_lost_mark(struct slice value);

/* Returns whether another group has taken the name from this replica's. */
bool founding_is_replaced(const struct failover *node);

/* Returns whether the open store has no messages, and should wait for the answer to its claim. */
bool founding_must_yield(struct failover *node);

/* --- copy_check.c --- */

/* The store must be open. Blocks. */
void copy_check_init(struct failover *node);
void copy_check_done(struct failover *node);

/* Returns whether the replica may found or join its group. */
bool copy_check_step(struct failover *node);

/* --- restored_store.c --- */

/* Reads the mark, and gives a store without a token its group id. Blocks. Errors: CORRUPT, IO. */
err_t restored_store_load(struct failover *node) MUST_CHECK;

/* Removes the mark, if there is one. Blocks. Errors: IO. */
err_t restored_store_forget(struct failover *node) MUST_CHECK;

/* Removes the mark once the group has continued the restored log. */
void restored_store_step(struct failover *node);

/* --- candidate.c; the store must be open --- */

/* Without a leader: stands for election when that is due, or offers its log. */
void candidate_stand(struct failover *node, const struct group_member *self);

/* Returns whether it may lead the epoch in which the record names it. If not, it stands again. */
bool candidate_accept_election(struct failover *node);

/* Deposes a provisional leader that has less. Returns whether that one must not be followed. */
bool candidate_overrule(struct failover *node, const struct group_member *self);

/* Notes that the log has all that the group has confirmed once it reaches this offset. */
void candidate_note_current(struct failover *node, int64_t log_offset);

/* Returns whether the record shows that the log lacks confirmed messages. */
bool candidate_is_outdated(const struct failover *node);

/* Returns where the log ends. */
struct log_position candidate_position(const struct failover *node);

/* --- follower.c --- */

void follower_step(struct failover *node);

/* Returns how often both ends of an idle stream send a frame. */
int64_t follower_heartbeat_ms(const struct failover *node);

/* Ends the stream, if there is one. */
void follower_disconnect(struct failover *node);

/* --- leader.c --- */

/* Checks that the replication port can be opened, long before it is needed. Errors: CONFIG. */
err_t leader_check_port(struct failover *node) MUST_CHECK;

/* Begins the promotion to the record's epoch. If the phase stays, the next step tries again. */
void leader_begin(struct failover *node);

void leader_step(struct failover *node);

/* Stops leading. The phase becomes PHASE_CLOSED or PHASE_FOLLOWING. */
err_t leader_end(struct failover *node) MUST_CHECK;

/* --- in_sync.c --- */

/* Takes over the members of the record. */
void in_sync_load(struct failover *node);

/* Reads the links, and moves the confirm offset. */
void in_sync_confirm(struct failover *node);

/* Opens or closes the write gate, and swaps the record if the set should change. */
void in_sync_step(struct failover *node);

/* Returns the leader's set, with its facts brought up to date. */
struct in_sync_set *in_sync_now(struct failover *node);

/* --- slow_replicas.c --- */

/* Once elected: logs and counts each in-sync replica that becomes slow, the leader included. */
void slow_replicas_step(struct failover *node);

/* Returns whether the leader's flush has stalled for too long while a follower's has not. */
bool slow_replicas_must_hand_over(struct failover *node);

/* --- bandwidth_probe.c --- */

/* Lets a leader ask its followers for probes while it plans a handover. Call it in each step. */
void bandwidth_probe_ask(struct failover *node, bool plans_handover);

/* Lets a follower time the upload of `bytes`, unless it is doing so. `ctx` is the node. */
void bandwidth_probe_start(void *ctx, int64_t bytes);

/* Returns the delay that a leader's load would cause on this replica's link; 0 if none is known. */
int64_t bandwidth_probe_delay_ms(struct failover *node);

/* --- handover.c --- */

/* While leading: begins a transfer if this replica has long been slow, unable to register, or
 * without the tier, or if its shard prefers another replica. */
void handover_step(struct failover *node);

/* --- transfer.c --- */

/* The cause decides for how long this replica then declines to lead (F18). */
enum transfer_cause { TRANSFER_ROUTINE, TRANSFER_FOR_FAULT, TRANSFER_FOR_OPERATOR };

/* Begins to hand the leadership to a replica, or to the best one if `id` is -1. Errors: REFUSED. */
err_t transfer_begin(struct failover *node, int64_t id, enum transfer_cause cause) MUST_CHECK;

void transfer_step(struct failover *node);

/* --- etcd_members.c --- */

/* Takes a GET_ETCD_MEMBERS request that has been admitted. */
void etcd_members_handle(struct failover *node, struct call *call);

/* Starts a survey for the metrics of the next scrape, unless there was one lately. */
void etcd_members_refresh(struct failover *node);

/* Fails the requests that wait. */
void etcd_members_done(struct failover *node);

/* --- commands.c --- */

/* Takes a REPLICA_COMMAND or GET_ETCD_MEMBERS request. `ctx` is the node. */
void commands_handle(void *ctx, struct call *call);

/* Takes the requests that a replica without a broker answers itself. `ctx` is the node. */
bool commands_take(void *ctx, struct call *call);

/* Answers the waiting command if it has taken effect, or its time is over. */
void commands_step(struct failover *node);

/* Applies a waiting add or remove to the leader's draft. Returns whether that changed it. */
bool commands_edit(struct failover *node, struct group_record *draft);

/* Fails the waiting command. */
void commands_done(struct failover *node);

/* --- status.c --- */

/* Returns why this replica takes no sends or does not copy, or "". Valid until the next step. */
const char *status_problem(struct failover *node);

#endif
