/* edge.h - an edge loop: the gRPC port, in front of brokers and name servers of this process or elsewhere. The room's own.
 * Threads  edge_new: the thread that starts the process, before it runs loops; edge_stop: any; edge_free: that thread again
 * Owns     nothing of what it is given: config and ports outlive it */
#ifndef SKYLARK_APP_EDGE_H
#define SKYLARK_APP_EDGE_H

#include "base/addr.h"
#include "base/config/config.h"
#include "os/tasks.h"

struct certificate;
struct edge;
struct local_port;
struct loop_pool;
struct ops_source;

struct edge_options {
    struct config *config;
    const char *namesrv_addr;         /* host:port separated by ; */
    bool has_replica;                 /* This process runs a replica of a group that elects its leader. */
    const char *zone;                 /* as in struct proxy_options */
    struct local_port *namesrv;       /* of the name server in this process, reached as namesrv_at; NULL: there is none */
    const char *namesrv_at;
    struct local_port *broker;        /* of the first broker in this process, whose accounts count; NULL: there is none */
    const struct config_security *broker_security; /* of that broker */
    /* Returns the port of the broker in this process that an address in a route means, or NULL.
     * It is required with `broker`. Thread: the proxy's loop */
    struct local_port *(*broker_at)(void *ctx, struct slice address);
    void *broker_at_ctx;
    struct loop_pool *pool;           /* the connection loops, which outlive it; NULL: there are none */
    struct loop *loop;                /* to live on, with who has it; it runs until edge_free() was called. NULL: a loop and a thread of its own */
};

/* Listens. Errors: one clear line each; *out_key is the key of the port that it is about, perhaps. */
err_t edge_new(const struct edge_options *options, const char **out_key, struct edge **out) MUST_CHECK;
/* Starts the thread, if it has one. Errors: IO. */
err_t edge_run(struct edge *e) MUST_CHECK;
struct addr edge_grpc_addr(const struct edge *e);
/* False: there is no port for remoting clients of its own. */
bool edge_remoting_addr(const struct edge *e, struct addr *out);
/* The certificate of the gRPC port, and of the port for remoting clients; NULL without TLS. */
const struct certificate *edge_grpc_certificate(const struct edge *e);
const struct certificate *edge_remoting_certificate(const struct edge *e);
/* Returns false if MQTT is off. Thread: as edge_new */
bool edge_mqtt_addr(const struct edge *e, struct addr *out);
/* Returns the certificate of the MQTT port; NULL without TLS. */
const struct certificate *edge_mqtt_certificate(const struct edge *e);
/* Returns its source of metrics and health. Thread: as edge_new */
struct ops_source edge_ops_source(struct edge *e);
/* Takes no new calls, gives those under way grpcShutdownTimeSeconds, ends; then `stopped` is posted to `tasks`. */
void edge_stop(struct edge *e, struct tasks *tasks, struct mail *stopped);
/* After edge_stop(): calls under way are given no more time. Once. Thread: as edge_stop. */
void edge_hurry(struct edge *e);
/* After `stopped`, or without it when nobody told it to stop. NULL is fine. */
void edge_free(struct edge *e);

#endif
