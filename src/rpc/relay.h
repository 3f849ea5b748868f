/* relay.h - one connection in front of several servers: each request goes to the one that it is for, as it is; what they say goes to the
 * client.
 * Shape    a client's connection has one of its own to each server that it asks something, made when needed: a server knows it as it
 *          would know the client itself, in this process by the client's address
 *          If one by socket ends, its requests fail and the client stays connected; the next one begins with the client's session
 * Threads  loop
 * Limits   who is slow holds back those who talk to him; frames are never cut */
#ifndef SKYLARK_RPC_RELAY_H
#define SKYLARK_RPC_RELAY_H

#include "base/buf.h"
#include "rpc/rpc.h"

enum { RELAY_SERVERS_MAX = 256, RELAY_REFUSAL_MAX = 512 };

struct rpc_relay;
struct stream;

/* A client's session is the requests that a server must have seen to serve it. */
enum relay_session { RELAY_SESSION_NONE, RELAY_SESSION_REPLACE, RELAY_SESSION_APPEND };

/* What one server's reply means for a request that goes to several in turn. */
enum relay_merge {
    RELAY_MERGE_ADDED,   /* It is part of the body now. */
    RELAY_MERGE_SKIPPED, /* The client gets it only if it is the last, and none was added. */
    RELAY_MERGE_FINAL,   /* The client gets it, and no other server is asked. */
    RELAY_MERGE_FAILED,
};

/* Where a request goes. */
struct relay_choice {
    const struct origin *origin;         /* Given by the relay: the client's connection. */
    const struct addr *local;            /* Likewise: the address that it has connected to. */
    struct principal principal;          /* If it has a user, `is_revoked` is asked about it. */
    uint16_t servers[RELAY_SERVERS_MAX]; /* numbers of the owner. The first that the client has a connection to answers, or else the first
                                          * of all; the others are asked one-way */
    size_t count;                        /* 0: the request is answered with what follows */
    int32_t code;
    char remark[RELAY_REFUSAL_MAX];
    struct buf body;                     /* of that answer; the relay frees it */
    bool closes;                         /* The client is disconnected instead. */
    bool is_deferred;                    /* Set by rpc_relay_defer(). */
    bool merges;                         /* All are asked in turn, and `merge` sees the replies. */
    bool only_one;                       /* those others are not asked */
    enum relay_session session;
};

struct rpc_relay_options {
    /* *out is all zero before, but for `origin` and `local`. f has no body: that stands behind it. Replies of a client go to the server that asked. */
    void (*choose)(void *ctx, const struct frame *f, struct slice body, struct relay_choice *out);
    /* Where a server is: a port of this process, or NULL and its "host:port", valid until the next call. */
    struct local_port *(*place)(void *ctx, size_t server, struct slice *out_address);
    /* Adds a reply to the body that the client will get. Needed only for choices that merge. A client
     * may have 256 such requests at a time, with 16 MiB of requests and replies. */
    enum relay_merge (*merge)(int32_t request_code, const struct frame *reply, struct buf *body);
    /* Appends a request with this opaque that names the client. Each connection by socket begins
     * with it, and `introduced` gets the reply instead of the client. The client's requests wait
     * for that reply, and fail if `introduced` returns false. Both or neither are NULL. */
    void (*introduce)(void *ctx, const struct origin *client, int32_t opaque, struct buf *out);
    bool (*introduced)(void *ctx, const struct frame *reply);
    /* Is asked every 5 s about the last user of each client; true disconnects it. May be NULL. */
    bool (*is_revoked)(void *ctx, const struct principal *principal);
    /* A client's connection has closed. May be NULL. */
    void (*closed)(void *ctx, uint64_t connection_id);
    void *ctx;
    int64_t idle_close_ms;               /* 0: never */
    const struct tls *tls;               /* for connections to servers; NULL: plaintext */
};

struct rpc_relay *rpc_relay_new(struct loop *loop, const struct rpc_relay_options *options);
/* Takes the stream of a client. */
void rpc_relay_take(struct rpc_relay *r, struct stream *s, const struct addr *remote);
/* For `choose`: the owner will answer this request with rpc_relay_answer(), now or later. */
void rpc_relay_defer(struct rpc_relay *r, struct relay_choice *choice, const struct frame *request);
/* Does nothing if the client has gone. */
void rpc_relay_answer(struct rpc_relay *r, uint64_t connection_id, const struct frame *request, int32_t code, const char *remark,
                      struct slice body);
/* The server has another address now. It gets each client's session, and all further requests. The
 * old address may still answer its requests; if it closes, or is silent for a second, they fail
 * with SERVICE_NOT_AVAILABLE; in silence, sends only once the oldest has waited 2.8 s.
 * Waiting pulls are told to retry at once, without that wait.
 * A client is disconnected instead if its session exceeds 1 MiB, if
 * all sessions exceed 256 MiB, or if a failed request was not noted (at most 4,096 are). */
void rpc_relay_server_moved(struct rpc_relay *r, size_t server);
/* Fails all requests with SERVICE_NOT_AVAILABLE and this remark, and disconnects all clients. Do not
 * call it from a callback of the relay. */
void rpc_relay_disconnect_all(struct rpc_relay *r, const char *remark);
/* Bytes that were said and not taken, all connections together. */
size_t rpc_relay_unsent(const struct rpc_relay *r);
/* Fails all polls, and reads nothing more of a client once no poll can be on its way. Other requests
 * that came in are answered. Do not add clients to the relay after this call. */
void rpc_relay_quiesce(struct rpc_relay *r);
/* After it, again and again: clients that are owed nothing any more are told that nothing more comes (conn_finish); true: all have ended. */
bool rpc_relay_settle(struct rpc_relay *r);
/* Ends all connections. NULL is fine. */
void rpc_relay_free(struct rpc_relay *r);

#endif
