/* proxy.h - the services of gRPC clients: producers and consumers of the 5.x SDKs, in front of brokers of either kind.
 * Facts    docs/internals/protocol/grpc.md, docs/internals/protocol/pop.md 9
 * Shape    a service for grpc_listen(); brokers and name servers are reached by rpc peers alone, so that it is all the same whether
 *          they are in this process
 * Threads  loop: one proxy belongs to one loop, with the connections of its clients
 * Owns     nothing of what it is given: config, loop, metrics outlive it */
#ifndef SKYLARK_PROXY_PROXY_H
#define SKYLARK_PROXY_PROXY_H

#include "base/config/config.h"
#include "grpc/grpc.h"
#include "os/file.h"
#include "rpc/rpc.h"

struct proxy;

struct proxy_options {
    struct loop *loop;
    struct config *config;            /* section proxy, changed by proxy_configure() alone; keys are looked up when they count */
    struct fs *fs;                    /* for config->changes_path; without that it may be NULL */
    const char *namesrv_addr;         /* name servers, host:port separated by ; */
    uint16_t port;                    /* that clients are told; 0: grpcServerPort */
    struct metrics *metrics;          /* of the loop; NULL: nothing is counted */
    uint64_t seed;                    /* for choosing queues */
    /* How to reach a broker or name server by its address; NULL, or an answer of NULL: by a socket. The peer is the proxy's. */
    struct rpc_peer *(*connect)(void *ctx, struct slice address, const struct rpc_service *service, const struct rpc_options *options);
    void *connect_ctx;
    /* Both get connect_ctx, and may be NULL. The first returns whether `connect` reaches the address
     * within this process. The second runs when proxy_is_ready() turns true. */
    bool (*is_in_process)(void *ctx, struct slice address);
    void (*on_ready)(void *ctx);
    struct local_port *local_broker;  /* the first of this process, whose accounts then decide; may be NULL */
    const char *zone;                 /* Routes have only its broker groups; NULL: all. Not empty. */
};

err_t proxy_new(const struct proxy_options *options, struct proxy **out) MUST_CHECK;
/* Returns false until the accounts that the proxy enforces have arrived. *out_why then says what
 * keeps them, and is valid within the turn. */
bool proxy_is_ready(const struct proxy *p, const char **out_why);
/* From now on the name servers list the proxy as a member, with this name and address. */
void proxy_announce(struct proxy *p, const char *name, const char *address);
/* For grpc_listen(); as long as the proxy. */
const struct grpc_service *proxy_service(struct proxy *p);
/* Returns the roster for the options of the proxy's gRPC servers. */
struct grpc_roster *proxy_connections_roster(struct proxy *proxy);
/* Keys that may change while running, as a properties text: all of them, or none. They are on disk soon after.
 * Errors: CONFIG, NO_PERMISSION. */
err_t proxy_configure(struct proxy *p, struct slice text) MUST_CHECK;
/* All keys with their values, as a properties text; appended. */
void proxy_configuration(const struct proxy *p, struct buf *out);
/* Nobody waits here any more: clients are asked to connect anew elsewhere, their streams and the receives that wait for messages end.
 * Before the server is drained. */
void proxy_leave(struct proxy *p);
/* After its server is closed. NULL is fine. */
void proxy_free(struct proxy *p);

/* --- a proxy that is cut off from its cluster (isolation/verdict.h has the rule) --- */

#define PROXY_CUT_OFF_TEXT "this proxy is cut off: most name servers and replicas do not answer it"

enum proxy_admission {
    PROXY_SERVES,
    PROXY_REFUSES,  /* Both ports must be closed. */
    PROXY_EXPLAINS, /* Only the remoting port is open, to tell clients the reason. */
};

struct isolation_monitor;

struct isolation_options {
    bool has_own_replica; /* This process runs a replica of a group that elects its leader. */
    /* Runs four times a second until proxy_leave(). It opens or closes the ports, and calls
     * proxy_remoting_admit(). The monitor closes the gRPC connections itself. */
    void (*admit)(void *ctx, enum proxy_admission admission);
    void *ctx;
};

struct isolation_monitor *isolation_monitor_new(struct proxy *proxy,
                                                const struct isolation_options *options);
bool isolation_monitor_is_cut_off(const struct isolation_monitor *monitor);
/* Returns true until a broker is listed, for at most 5 s. */
bool isolation_monitor_is_starting(const struct isolation_monitor *monitor);
/* Must follow proxy_free() in the same turn, which ends its requests. Accepts NULL. */
void isolation_monitor_free(struct isolation_monitor *monitor);

/* --- clients of the remoting protocol, behind one port (docs/internals/protocol/grpc.md 13) --- */

struct local_port;
struct proxy_remoting;
struct stream;

struct proxy_remoting_options {
    struct loop *loop;
    const char *namesrv_addr;         /* host:port separated by ; */
    const char *access;               /* host:port that routes name instead of brokers' */
    int64_t idle_close_ms;
    struct proxy *proxy;              /* whose configuration is asked for and changed here (25, 26); NULL: nobody's */
    /* The guard and the inner credentials of `proxy` serve this port too. It leaves a request to the
     * proxy's local_broker unchecked if these settings of that broker are the same. May be NULL. */
    const struct config_security *local_security;
    /* The port of a broker or name server that is in this process; NULL, or an answer of NULL: by a socket. */
    struct local_port *(*local)(void *ctx, struct slice address);
    void *local_ctx;
    const struct tls *tls;            /* for connections by socket; NULL: plaintext */
    /* With these keys, routes follow routing/access_address.h, and `access` is the fallback. May be NULL. */
    const struct config_edge *keys;
};

/* Requests go to the broker that they name (bname), heartbeats to all; routes come from the name servers, with this port in them. What a
 * broker knows of its clients it knows of these too. Errors: CONFIG. */
err_t proxy_remoting_new(const struct proxy_remoting_options *options, struct proxy_remoting **out) MUST_CHECK;
/* Takes the stream of a client. */
void proxy_remoting_take(struct proxy_remoting *m, struct stream *s, const struct addr *remote);
/* Unless the proxy serves, this fails all requests with the reason, and disconnects all clients. */
void proxy_remoting_admit(struct proxy_remoting *m, enum proxy_admission admission);
/* As rpc_relay_quiesce() and rpc_relay_settle(). */
void proxy_remoting_quiesce(struct proxy_remoting *m);
bool proxy_remoting_settle(struct proxy_remoting *m);
/* NULL is fine. */
void proxy_remoting_free(struct proxy_remoting *m);

#endif
