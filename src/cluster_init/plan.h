/* plan.h: a cluster's hosts and passwords, and how a run may change them. No file I/O. */
#ifndef SKYLARK_CLUSTER_INIT_PLAN_H
#define SKYLARK_CLUSTER_INIT_PLAN_H

#include "base/buf.h"

enum {
    PLAN_MIN_HOSTS = 3,
    PLAN_MAX_HOSTS = 7,
    PLAN_MAX_RETIRED = 64,
    PLAN_MAX_ADDRESSES = 8,
    PLAN_HOST_BYTES = 254,
    PLAN_TOKEN_BYTES = 33,
};

/* Names are in lower case, and need no quoting in a path, a URL, a script or a unit. */
struct host_list {
    char names[PLAN_MAX_RETIRED][PLAN_HOST_BYTES];
    size_t count;
};

enum plan_token { PLAN_ID, PLAN_ADMIN, PLAN_INNER, PLAN_ETCD_ROOT, PLAN_ETCD_USER, PLAN_TOKENS };

struct plan {
    struct host_list hosts;
    struct host_list founders; /* These were etcd's first members. */
    struct host_list retired;
    struct host_list source;    /* This is the host whose data is taken in, if there is one. */
    struct host_list addresses; /* These lead to any host. Routes name the first. */
    char tokens[PLAN_TOKENS][PLAN_TOKEN_BYTES];
    bool has_default_mode; /* The clusters of version 0.4.0 have mode isolate, and keep it. */
    int32_t revision;      /* With this, a host recognizes an outdated copy of its directory. */
};

/* What the command line asks for. */
struct plan_request {
    struct host_list hosts, add, replace, source, addresses, removed_addresses;
    const char *directory;
    bool renew;
};

/* Returns whether the host is an IPv4 address. */
bool host_is_address(const char *host);
/* Appends a host. Errors: USAGE, if it is invalid or already listed. */
err_t host_list_add(struct host_list *list, struct slice name) MUST_CHECK;
/* Returns whether the host is listed. */
bool host_list_has(const struct host_list *list, const char *host);
/* Writes each host with the suffix, and the separator between them. */
void host_list_join(const struct host_list *list, const char *suffix, char separator,
                    struct buf *out);

/* Fills a zeroed plan for a new cluster. Errors: USAGE, IO. */
err_t plan_create(struct plan *plan, const struct plan_request *request) MUST_CHECK;
/* Applies a later run's request, which may be a repetition. Errors: USAGE. */
err_t plan_update(struct plan *plan, const struct plan_request *request) MUST_CHECK;
/* Writes the plan as a properties file. */
void plan_encode(const struct plan *plan, struct buf *out);
/* Fills a zeroed plan from that file. Errors name `path`: CONFIG, USAGE. */
err_t plan_decode(struct plan *plan, struct slice text, const char *path) MUST_CHECK;

#endif
