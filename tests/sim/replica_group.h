/* replica_group.h: the servers of one simulated failover group, and the faults of their machines.
 *
 * A name server, a fake etcd and up to three replicas, each with its own address. The replicas run
 * the product's code from failover_new() down, on simulated disks. Call everything from outside of
 * a turn. With TEST_LOG set, all log lines are printed with simulated time and machine.
 */
#ifndef SKYLARK_TESTS_SIM_REPLICA_GROUP_H
#define SKYLARK_TESTS_SIM_REPLICA_GROUP_H

#include "base/config/config.h"
#include "base/log.h"
#include "codec/body/body_replication.h"
#include "kit/fake_etcd.h"
#include "kit/sim_fs.h"
#include "object_store/object_store.h"
#include "sim/ledger.h"

#define GROUP_BROKER_NAME "broker-a"
#define GROUP_ROOT "/data/store"
#define GROUP_NAMESRV_IP "10.0.0.8"
#define GROUP_NAMESRV GROUP_NAMESRV_IP ":9876"
#define GROUP_ETCD_IP "10.0.0.9"

enum {
    GROUP_HOSTS_MAX = 3,
    GROUP_SETTINGS_MAX = 64,
    GROUP_PORT = 10911,
    GROUP_STREAM_PORT = 10912,
    GROUP_LOG_FILE_BYTES = 65536,
    GROUP_HANDOVER_MS = 2500, /* longer than the clients' route refresh */
    STAY_DOWN = -1,           /* in place of a down time */
};

/* A machine with one replica. */
struct host {
    struct replica_group *group;
    int index;
    char ip[16];
    char address[24];
    const char *zone; /* from its next start on; may be NULL */
    struct sim_fs *disk;
    struct object_store_options objects;
    struct sim_process *process; /* NULL while it is down */
    struct loop *loop;
    struct config config;
    struct failover *failover;
    struct broker *single;         /* in place of `failover`, after host_start_single() */
    struct controlled *controlled; /* in place of `failover`, with `controller_addr` */
    bool frozen;
    bool stopping;
    bool disk_failing;  /* The disk has stopped, and the process is about to be killed. */
    int64_t down_ms;    /* from its next end to the start after that */
    int64_t clock_ms;   /* how far its wall clock is ahead */
    int64_t damaged_ms; /* when its disk was last wiped or flipped; -1: never */
    int starts;
    uint64_t crash_in_truncation; /* 0, or at which disk change of its next truncation it crashes */
    uint64_t crash_in_start;      /* the same for its next start */
    void (*on_wiped)(struct host *h); /* Puts files on a new disk. May be NULL. */
    struct buf log;
};

struct replica_group_options {
    int hosts;
    bool async_flush;
    bool single;                 /* host_start() starts a broker without etcd. */
    const char *controller_addr; /* If set, the replicas run under these controllers. */
    bool quiet; /* Nothing is logged unless TEST_LOG is set, so host_has_logged() finds nothing. */
    bool secures_namesrv; /* The name server authenticates its callers, if the brokers do. */
    const char *settings[GROUP_SETTINGS_MAX]; /* "key=value", for every replica */
};

struct replica_group {
    int index; /* 0 for "broker-a", 1 for "broker-b", and so on */
    struct replica_group *next;
    struct sim *sim;
    struct ledger *ledger;
    struct replica_group_options options;
    struct fake_etcd *etcd;
    struct host hosts[GROUP_HOSTS_MAX];
    int truncations, truncation_crashes;
    int64_t flipped_offset; /* of the byte that host_flip_message() changed; -1: none */
    int64_t flipped_more;   /* Bytes after that one which may differ too. */
    bool is_switched_off;   /* Its hosts do not start. */
    struct sim_process *namesrv_process;
    struct config namesrv_config;
    struct sim_fs *namesrv_disk;
    struct namesrv *namesrv;
    struct rpc_listener *namesrv_port;
    struct log_sink sink;
    bool prints_log;
    struct arena arena; /* of the latest status */
};

#define EACH_HOST(group, h)                                                                        \
    for (struct host *h = (group)->hosts; h < (group)->hosts + (group)->options.hosts; h++)

/* Starts the name server and etcd. The replicas are down. */
struct replica_group *replica_group_new(struct ledger *ledger,
                                        const struct replica_group_options *options);
/* Adds a group that shares the name server and etcd of `first`, and is freed with it. */
struct replica_group *replica_group_add(struct replica_group *first,
                                        const struct replica_group_options *options);
void replica_group_free(struct replica_group *g);
/* Kills the name server, and starts one with an empty disk. */
void replica_group_replace_namesrv(struct replica_group *first);
/* Returns the running replica that leads the highest epoch, or NULL. */
struct host *replica_group_leader(struct replica_group *g);
/* Returns the host with the IP address of `address`, also of a later group, or NULL. */
struct host *replica_group_host(struct replica_group *g, const struct addr *address);

/* Gives a proxy or a gateway the brokers' settings for authentication and authorization. */
void replica_group_share_security(struct config *config);

/* Returns the host whose turn or job is running, or NULL. */
struct host *host_running(void);
/* Starts the replica, unless it runs. */
void host_start(struct host *h);
/* Starts a broker without etcd in its place. */
void host_start_single(struct host *h);
/* Like SIGKILL. It starts again after down_ms. These three do nothing if it is down. */
void host_kill(struct host *h, int64_t down_ms);
/* Like host_kill(), but what was not synced is lost. */
void host_cut_power(struct host *h, int64_t down_ms);
/* Like SIGTERM. The replica is down some time later. */
void host_stop(struct host *h, int64_t down_ms);
/* Crashes the host instead of the nth change of its disk from now on: by a power cut with
 * SYNC_FLUSH, else by a kill. It starts again after `down_ms` of the host. */
void host_crash_at(struct host *h, uint64_t nth);
/* Gives a host that is down an empty disk. */
void host_wipe(struct host *h);
void host_freeze(struct host *h, bool frozen);
/* Sets how far its wall clock is ahead, also after a restart. */
void host_set_clock(struct host *h, int64_t offset_ms);

/* Returns its status, whose texts and lists are valid until the next call for any host. A host that
 * is down has the blank status. */
struct replication_status host_status(struct host *h);
/* Returns the bytes of its commit log from an offset to the end of that file, written or not. The
 * result is empty if there is no such file. */
struct slice host_log_bytes(struct host *h, int64_t log_offset);
/* Flips a bit in the host's copy of an acknowledged message. Once per group. */
void host_flip_message(struct host *h, int32_t id);
/* Returns whether it has logged a line that contains the text. */
bool host_has_logged(const struct host *h, const char *text);

#endif
