/* state.h - what a broker is made of; its features share it. The room's own.
 * Threads  loop */
#ifndef SKYLARK_BROKER_STATE_H
#define SKYLARK_BROKER_STATE_H

#include "base/metrics/metrics.h"
#include "broker/hold/hold.h"
#include "broker/locks/locks.h"
#include "broker/members/guests.h"
#include "broker/members/members.h"
#include "broker/members/tally.h"
#include "broker/options.h"
#include "broker/ports.h"
#include "broker/stats/stats.h"
#include "broker/storage_names.h"
#include "meta/groups.h"
#include "meta/mappings.h"
#include "meta/offsets.h"
#include "meta/topics.h"
#include "os/random.h"
#include "os/saved_table.h"
#include "rpc/rpc.h"
#include "store/store.h"

struct features;
struct filters;
struct group_settings;
struct guard;
struct rpc_watch;
struct state_log;

enum { FEATURES_MAX = 96 };

/* What features add to the write gate. Each hook has one owner, which sets it only while it has
 * work, because it is on the path of every send. */
struct write_hooks {
    /* May refuse a message that the broker's role allows. */
    err_t (*check)(const struct broker *b, const struct message *m);
    /* Runs in place of store_append(), and calls it. */
    err_t (*append)(struct broker *b, const struct message *m, size_t count, enum store_wait wait,
                    append_done *done, void *ctx, struct appended *out);
    /* Sees the messages that the store has accepted, before readers can. */
    void (*accepted)(struct broker *b, const struct message *m, size_t count);
    /* Sees a record that intake_put() has appended, and the topic that it is bound for. */
    void (*put)(struct broker *b, struct slice topic, const struct message *m,
                const struct appended *appended);
};

/* What most features use. The state of a single feature is in its own struct: see feature.h. */
struct broker {
    struct broker_options options;
    const struct config *cfg;           /* options.config, for reading */
    struct broker_role first_role;      /* kind and epoch when the broker was created */
    struct tasks *tasks;
    struct store *store;
    char *config_directory;             /* below storePathRootDir */
    int64_t log_max_at_start;           /* where the log ended when it was opened */
    int64_t start_ms;                   /* wall_ms */
    struct topics *topics;
    struct mappings mappings;           /* of static topics */
    struct groups *groups;
    struct offsets *offsets;
    struct group_settings *settings;    /* the keys that hold on all replicas */
    struct filters *filters;
    struct members members;
    struct guests guests;               /* consumers of proxies */
    struct storage_names storage_names; /* of subscription classes */
    struct hold hold;
    struct locks locks;
    struct metrics metrics;
    struct stats stats;
    struct delay_levels delay_levels;   /* messageDelayLevel */
    struct random random;
    struct buf scratch;                 /* for one handler, within one turn */
    struct addr advertised;
    struct slice cluster;
    bool stopping;
    bool has_stored_dedup_id;           /* see write_gate_stored_without_dedup_ids() */
    struct guard *guard;                /* NULL with security off: see access.h */
    struct saver *tables[TABLE_COUNT];  /* those given to replicated_attach() */
    struct state_log *state_log;        /* NULL outside failover mode */
    void *feature_states[FEATURES_MAX];
    struct features *features;          /* see feature_table.h */
    struct write_hooks write_hooks;
    struct broker_ports ports;          /* with no_listeners, only `local`: the broker calls itself by it */
    struct broker_ports lent_ports;     /* by broker_lend_ports() */
    struct rpc_watch *watch;
    struct timer scan;
};

/* One queue of a topic, as one consumer group sees it. */
struct group_queue {
    struct slice group;
    struct slice topic;
    int32_t queue_id;
};

/* An error with the wording of the original's frequently-asked-questions pointer behind it. */
#define SEE_FAQ "\nSee https://rocketmq.apache.org/docs/faq/ for further details."

/* --- dispatch.c --- */
/* A request, as if it had just come in. */
void broker_dispatch(void *broker, struct call *call);
/* The same after all that follows the guard: a slave's refusals and static topics. */
void broker_serve_admitted(void *broker, struct call *call);

#endif
