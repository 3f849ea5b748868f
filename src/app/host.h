/* host.h: the servers of one process, as host.c starts them and host_banner.c describes them.
 *
 * The name server lives on the first loop, which also handles signals. Each shard has a loop and a
 * thread. So has the edge, unless it shares those of a single shard (edgeThreadFromCpus).
 * Thread: main. */
#ifndef SKYLARK_APP_HOST_H
#define SKYLARK_APP_HOST_H

#include "app/hosted_console.h"
#include "app/launch/launch.h"
#include "app/shard.h"

struct host {
    /* NULL: that role does not run here. The broker's configuration is that of shard 0. */
    struct config *broker_config, *namesrv_config, *proxy_config;
    struct config *const *shard_configs;
    const char *proxy_zone; /* NULL unless the proxy is in zone mode. */
    struct loop *loop;
    struct namesrv *namesrv;
    struct server_tls namesrv_tls;
    struct rpc_listener *names_port;
    struct rpc_listener *names_local; /* For the shards and the edge. */
    char names_at[ADDR_TEXT_MAX];
    struct shard *shards;
    struct shard_definitions *shard_definitions;
    size_t shard_count; /* The shards that were opened. */
    size_t registered_count, stopped_count;
    struct edge *edge;
    struct loop_pool *pool; /* The connection loops; NULL if there are none. */
    struct ops *ops;
    struct start_file *start_file;       /* NULL without definitionsFile. */
    const struct config *console_config; /* NULL: no console is wanted. */
    bool needs_console_port;             /* A port that is taken stops the start. */
    struct hosted_console *console;      /* NULL: it does not run. */
    struct mail ops_drained, edge_stopped, file_tried;
    struct timer clock_check;
    bool is_dev, has_temporary_store;
    bool stopping, hurried;
    bool is_outdated; /* Nothing was started, because the configuration must be read again. */
    bool failed;      /* The start has failed; some threads may run. */
    int64_t began_us;
};

/* Returns the port that all servers share, or 0 if each has its own. */
static inline uint16_t host_one_port(const struct host *h)
{
    return h->proxy_config ? (uint16_t)h->proxy_config->edge.one_port : 0;
}

/* Writes the address by which a program on this machine reaches a listener. */
char *host_format_local(struct addr at, char text[static ADDR_TEXT_MAX]);

/* Prints what listens where, and the boot lines that need no registration. */
void host_print_ready(const struct host *h);
/* Prints the boot lines of the shards, and then that of the proxy. */
void host_print_registered(const struct host *h);

#endif
