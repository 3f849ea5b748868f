/* plan.h: a cluster's hosts, passwords and backup, and how a run may change them. No file I/O. */
#ifndef SKYLARK_CLUSTER_INIT_PLAN_H
#define SKYLARK_CLUSTER_INIT_PLAN_H

#include "cluster_init/backup.h"
#include "cluster_init/host_list.h"

enum {
    PLAN_MIN_HOSTS = 3,
    PLAN_MAX_HOSTS = 7,
    PLAN_MAX_ADDED_GROUPS = 8,
    PLAN_MAX_ADDRESSES = 8,
    PLAN_MAX_SHARDS = 32, /* as the key `shards` */
    PLAN_SHARD_PORT_STEP = 10,
    PLAN_GROUP_NAME_BYTES = 64,
    PLAN_TOKEN_BYTES = 33,
};

enum plan_token { PLAN_ID, PLAN_ADMIN, PLAN_INNER, PLAN_ETCD_ROOT, PLAN_ETCD_USER, PLAN_TOKENS };

/* Its hosts run only a broker. */
struct added_group {
    char name[PLAN_GROUP_NAME_BYTES];
    struct host_list hosts;
};

struct plan {
    struct host_list hosts; /* These run the first broker group, etcd, a name server and a proxy. */
    struct added_group groups[PLAN_MAX_ADDED_GROUPS];
    size_t group_count;
    struct backup_settings backup;
    struct host_list founders; /* These were etcd's first members. */
    struct host_list retired;
    struct host_list source;    /* This is the host whose data is taken in, if there is one. */
    struct host_list addresses; /* These lead to any host. Routes name the first. */
    char tokens[PLAN_TOKENS][PLAN_TOKEN_BYTES];
    bool has_default_mode; /* The clusters of version 0.4.0 have mode isolate, and keep it. */
    int32_t shards;        /* of every host */
    int32_t revision;      /* With this, a host recognizes an outdated copy of its directory. */
};

/* What the command line asks for. */
struct plan_request {
    struct host_list hosts, add, replace, source, addresses, removed_addresses;
    struct backup_request backup;
    const char *directory;
    const char *group, *removed_group; /* Each may be NULL. */
    int32_t shards;                    /* 0: as before */
    bool renew;
    bool adds_group; /* `hosts` are then those of the new group. */
};

/* Returns the added group that has this host, or NULL. */
const struct added_group *plan_find_group(const struct plan *plan, const char *host);
/* Lists the hosts of all groups, beginning with the first group. */
void plan_list_hosts(const struct plan *plan, struct host_list *out);

/* Parses a number of shards. Errors: USAGE. */
err_t plan_parse_shards(struct slice text, int32_t *out) MUST_CHECK;

/* Fills a zeroed plan for a new cluster. Errors: USAGE, IO. */
err_t plan_create(struct plan *plan, const struct plan_request *request) MUST_CHECK;
/* Applies a later run's request, which may be a repetition. Errors: USAGE. */
err_t plan_update(struct plan *plan, const struct plan_request *request) MUST_CHECK;
/* Writes the plan as a properties file. */
void plan_encode(const struct plan *plan, struct buf *out);
/* Fills a zeroed plan from that file. Errors name `path`: CONFIG, USAGE. */
err_t plan_decode(struct plan *plan, struct slice text, const char *path) MUST_CHECK;

#endif
