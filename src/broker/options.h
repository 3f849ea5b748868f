/* options.h: what a broker's owner gives it, and the store's options that follow from that. */
#ifndef SKYLARK_BROKER_OPTIONS_H
#define SKYLARK_BROKER_OPTIONS_H

#include "base/addr.h"
#include "base/config/config.h"
#include "os/file.h"
#include "rpc/rpc.h"
#include "store/store.h"

struct arena;
struct broker;
struct dedup_index;
struct definitions_home;
struct epoch_list;
struct host_facts;
struct local_port;
struct loop;
struct replication_counters;
struct replication_status;
struct resolved;
struct tls;
struct tls_endpoint;
struct webhook_client;

/* Finds the addresses of a host, as network_resolve_all() does. Thread: worker */
typedef err_t broker_resolver(struct slice host, uint16_t port, struct resolved *out);

enum broker_role_kind { BROKER_LEADER, BROKER_SLAVE };

struct broker_role {
    enum broker_role_kind kind;
    int32_t epoch;
    const char *refusal; /* NULL, or why nothing may be appended now */
    int64_t group_start; /* the log offset at which the group's first epoch begins */
    bool has_old_member; /* The group may elect a replica of release 0.3.0 or earlier. */
};

/* The master that a RocketMQ controller has named, and what a slave needs to follow it. */
struct broker_master {
    const char *address; /* of its main port */
    int32_t epoch;
    struct epoch_list *epochs; /* the slave's own; the stream keeps them current */
    const char *epochs_path;
    struct replication_counters *counters;
    /* The broker must be freed, and its log truncated. Runs from a timer, with replication_ctx. */
    void (*must_truncate)(void *ctx, int64_t log_offset);
};

struct broker_options {
    struct loop *loop;
    struct fs *fs;
    struct config *config;       /* borrowed; UPDATE_BROKER_CONFIG changes it */
    struct addr listen;          /* the main port; the fast one is two below */
    struct addr advertised;      /* in routes, message ids and records; port 0: that of `listen` */
    const char *advertised_host; /* for routes; NULL: the IP address of `advertised` */
    struct addr default_advertised; /* advertised if a request empties brokerIP1; port unused */
    broker_resolver *resolve;       /* NULL: names that are set while running stay unresolved */
    const struct tls *server_tls;   /* for the ports, by tls.server.mode; NULL: plaintext only */
    const struct tls *client_tls;   /* for calls to other servers; NULL: plaintext */
    const struct tls_endpoint *replication_tls; /* NULL: plaintext */
    struct webhook_client *webhooks;  /* Borrowed; for the HTTP targets of rules. NULL: none. */
    struct local_port *local_namesrv; /* a name server in this process, or NULL */
    const char *local_namesrv_at;     /* its entry in namesrvAddr */
    /* Runs once, when every name server has answered the first registration or failed to; without
     * name servers, inside broker_new(). May be NULL. */
    void (*first_registration_done)(void *ctx);
    /* Runs before a changed address ("host:port") is registered. May be NULL. */
    void (*address_changed)(void *ctx, const char *address);
    void *events_ctx;
    size_t shard_index;       /* among the brokers of the process */
    uint64_t seed;            /* for choosing queues */
    int64_t (*mono_us)(void); /* a clock, for how long syncs take; NULL: that is not told */
    /* Called while the store in the directory `root` is recovered, with bytes. May be NULL. */
    void (*recovery_progress)(void *root, int64_t done, int64_t total);
    /* Adds the facts of the machine. May be NULL. Thread: worker */
    void (*inspect)(void *ctx, struct host_facts *out);
    void *inspect_ctx; /* outlives the loop */
    /* For the simulator: if its `open` is set, it replaces the configured object store. */
    struct object_store_options objects;
    /* Borrowed: see definitions/home.h. NULL: the broker keeps its definitions to itself. */
    const struct definitions_home *definitions;

    /* The rest is for automatic failover, and zero otherwise. */

    /* Borrowed, and may change at any time. Appends are refused with NOT_AVAILABLE unless it says
     * leader, in the epoch that it had in broker_new(), without a refusal. The broker registers as
     * id 0, with that epoch as its state version. */
    const struct broker_role *role;
    /* An open replica in which everything is visible. broker_new() takes it, also if it fails. */
    struct store *store;
    /* What the follower remembers of that store's messages, or NULL. broker_new() takes it too. */
    struct dedup_index *dedup_index;
    /* Borrowed. Only for a slave with enableControllerMode, whose `store` stays a replica. */
    const struct broker_master *master;
    /* The broker listens on no address: see broker_lend_ports(). `advertised` has the port. */
    bool no_listeners;
    void (*replication_status)(void *ctx, struct arena *arena, struct replication_status *out);
    /* Takes a REPLICA_COMMAND or GET_ETCD_MEMBERS request that the broker has authenticated. */
    void (*replica_command)(void *ctx, struct call *call);
    /* Runs right before the broker closes its store, also in a broker_new() that fails. */
    void (*closing_store)(void *ctx);
    void *replication_ctx;
};

/* Returns the options with which the broker would open its store, without `arrived`. */
struct store_options broker_store_options(const struct broker_options *options);

#endif
