/* brokers.h - the brokers that were heard of, by name, each reached by a peer.
 * Threads  loop
 * Owns     a broker_peer is valid until brokers_done(); it stays when its address changes */
#ifndef SKYLARK_PROXY_BROKERS_H
#define SKYLARK_PROXY_BROKERS_H

#include "base/list.h"
#include "base/map.h"
#include "proxy/detour.h"
#include "rpc/rpc.h"

struct proxy;

/* A request that is to be repeated after the broker's address was looked up again. */
struct broker_retry {
    struct list_node node;
    void (*run)(struct broker_retry *retry);
};

struct broker_peer {
    struct proxy *proxy;
    char *name;
    char *address;                  /* of its master, or of whoever stands in */
    struct rpc_peer *peer;          /* NULL: the proxy ends */
    bool knows_no_guests;           /* it takes no 90021 */
    uint64_t attached_conn_id;      /* the connection on which it answered ATTACH_PROXY */
    bool is_attaching, refuses_attach;
    int64_t failed_ms;              /* mono: when it did not answer last; 0: never */
    int64_t election_until_ms;      /* mono: failed requests of consumers are repeated until then; 0: the last one was answered */
    bool lacks_master;              /* The newest route of any topic has made `address` a stand-in's. */
    bool is_replicated;             /* a route has shown a slave or follower of it */
    struct list retries;            /* of struct broker_retry */
    struct timer pause;             /* armed while there are some */
    struct timer probe;             /* armed while a long poll may wait at a replicated group */
    int64_t probe_until_ms;         /* mono */
    struct detour detour;           /* in use while `is_doubted` */
    bool is_doubted;                /* Its master is new or was silent, and has not answered a probe since. */
    struct timer relocate;          /* armed until the master or a follower answers */
    int64_t clock_gap_ms;           /* how far its last pop time was ahead, unless only a little */
};

struct brokers {
    struct proxy *proxy;
    struct map by_name;             /* -> struct broker_peer */
    struct list retired;            /* peers of former addresses, until nothing of theirs is under way */
};

void brokers_init(struct brokers *b, struct proxy *p);
/* No broker is reached any more: who waits for one is told. */
void brokers_close(struct brokers *b);
void brokers_done(struct brokers *b);
/* The broker of that name, from now on at that address. */
struct broker_peer *brokers_put(struct brokers *b, struct slice name, struct slice address);
/* Returns the address for a group's requests: its master's, or that of a follower which forwards
 * to a master that this proxy cannot reach. It is valid until the next call. */
struct slice brokers_choose_address(struct brokers *b, const struct route_broker *group, struct slice master);
/* Returns whether the server at the address runs in this process. */
bool brokers_is_local(const struct proxy *p, struct slice address);
/* NULL: nobody told of it. */
struct broker_peer *brokers_find(const struct brokers *b, struct slice name);
void broker_request(struct broker_peer *b, const struct rpc_request *r);
enum { BROKER_RETRY_PAUSE_MS = 100 };
/* Asks for the broker's address, and runs `retry` within BROKER_RETRY_PAUSE_MS, or in
 * brokers_close(). The proxy must not be ending. */
void broker_retry_later(struct broker_peer *b, struct broker_retry *retry);
/* Frees peers that were replaced long enough ago. */
void brokers_scan(struct brokers *b);
/* A peer to any address, by the means the options give. The service may be NULL. */
struct rpc_peer *brokers_open_peer(struct proxy *p, struct slice address, const struct rpc_service *service,
                                   const struct rpc_options *options);
/* The same, with the proxy's metrics and signature. */
struct rpc_peer *brokers_connect(struct proxy *p, struct slice address, const struct rpc_service *service, struct rpc_options o);

#endif
