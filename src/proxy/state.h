/* state.h - what the files of this room share: the proxy, and one RPC under way.
 * Threads  loop
 * Owns     a request is its handler's, which ends it exactly once: request_answer(), request_refuse(), request_fail() */
#ifndef SKYLARK_PROXY_STATE_H
#define SKYLARK_PROXY_STATE_H

#include "base/map.h"
#include "base/metrics/metrics.h"
#include "base/pool.h"
#include "codec/proto/rocketmq_v2.h"
#include "os/random.h"
#include "os/saver.h"
#include "proxy/access/access.h"
#include "proxy/routing/brokers.h"
#include "proxy/session/clients.h"
#include "proxy/routing/facts.h"
#include "proxy/consume/handles.h"
#include "proxy/proxy.h"
#include "proxy/session/questions.h"
#include "proxy/produce/transactions.h"

struct request;

/* What the data of a grpc_call is: each begins with this. */
enum call_data {
    CALL_ROW,        /* struct rpc_row: the call's message has not come */
    CALL_REQUEST,    /* struct request */
    CALL_STREAM,     /* struct stream_of_client: telemetry */
};

struct rpc_row {
    enum call_data data;
    struct slice name;
    const struct pb_message *request;
    const struct pb_message *response;
    void (*handle)(struct request *r);
    const char *request_name;      /* the protobuf name, as whitelists spell it */
    err_t (*rule)(struct request *r, err_t (*judge)(void *r, const struct need *need));   /* access/rpc_rules.h */
};

extern const struct rpc_row telemetry_row;

struct proxy {
    struct proxy_options options;
    const struct config_proxy *cfg;
    struct loop *loop;
    struct tasks *tasks;
    struct random random;
    struct grpc_service service;
    struct proxy_access access;
    struct user_limits *user_limits; /* NULL without authentication */
    struct brokers brokers;
    struct facts facts;
    struct announcer *announcer;   /* NULL before proxy_announce() */
    struct proxy_connections *connections;
    struct clients clients;
    struct handles handles;
    struct transactions transactions;
    struct questions questions;    /* of tools, to consumers */
    struct list requests;          /* under way */
    struct map polls;              /* -> struct watch: what receives wait for (poll.c) */
    struct map early;              /* client id -> struct list of requests that wait for its settings (early.c) */
    size_t poll_count;             /* of receives under way */
    struct timer scan;             /* of clients, handles, transactions, brokers */
    struct timer presence_scan;    /* See session/presence.h. */
    uint64_t scans;
    struct saver config_saver;     /* path NULL: changes by request last until the end of the process */
    struct pb_out out;             /* of the answer that is being written */
    int64_t lite_syncs;            /* additions of lite topics, less those that time has taken off (lite_subscription.c) */
    int64_t lite_syncs_ms;         /* mono: as of then */
    bool has_warned_of_port;       /* proxy.port_differs is logged once. */
    bool leaving;                  /* nobody waits any more */
    bool ending;                   /* in proxy_free() */
};

/* One RPC. */
struct request {
    enum call_data data;
    struct list_node node;         /* of the proxy's */
    struct proxy *proxy;
    struct grpc_call *call;        /* NULL: the client does not wait any more */
    const struct rpc_row *rpc;
    struct arena arena;            /* of the decoded request, and what is made for the answer */
    uint8_t *bytes;                /* of the request, which borrows from them */
    size_t counted_bytes;          /* against the memory budget */
    struct pool_claim memory_claim; /* the same bytes, in its user's share */
    const void *in;                /* the decoded request */
    struct principal principal;
    bool is_delegated;             /* a broker was told its user (access/inner.h) */
    struct slice client_id;        /* the client's key (access/client_key.h) */
    struct client *client;         /* with that id; NULL: it has not told its settings. As of the beginning of the handler */
    struct wanted wanted;          /* what request_want() brought */
    void *state;                   /* the handler's */
    bool is_refusal_noted;         /* See proxy_note_refusal(). */
    bool is_rerouted;              /* it was repeated because a static topic's queue had moved */
    void (*gone)(struct request *r);   /* NULL, or: the client has gone; the request is still to be ended */
    void (*hurry)(struct request *r);  /* NULL, or: it must not wait for messages any more */
};

/* --- beginning, request.c --- */
/* call NULL: nobody waits for an answer. rpc NULL: there is none. */
struct request *request_new(struct proxy *p, struct grpc_call *call, const struct rpc_row *rpc, struct slice client_id);
/* Keeps a copy of the bytes, and decodes it. */
err_t request_keep(struct request *r, struct slice bytes, const struct pb_message *kind, void *out) MUST_CHECK;

/* --- ending --- */
/* response: a struct of the table rpc->response. */
void request_answer(struct request *r, const void *response);
/* An answer with a status and nothing else. */
void request_refuse(struct request *r, int32_t code, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* The same, and nothing behind it, also of a receive. */
void request_refuse_bare(struct request *r, int32_t code, struct slice text);
/* The same, from an error of this process. Takes e. */
void request_fail(struct request *r, err_t e);
/* The same, from a broker's reply that is no success. */
void request_fail_reply(struct request *r, const struct frame *f);
/* Ends the call with a status now. The request goes on as if its client had gone, and may be freed
 * on return. */
void request_interrupt(struct request *r, int32_t code, struct slice text);
/* OK and nothing else. */
void request_ok(struct request *r);
/* Frees it, when there is nothing to be said: the client is gone. */
void request_free(struct request *r);

/* --- parts of answers, in the request's arena --- */
void *request_take(struct request *r, size_t n);
struct slice request_printf(struct request *r, const char *fmt, ...) PRINTF_LIKE(2, 3);
struct v2_status *status_new(struct request *r, int32_t code, struct slice text);
struct v2_status *status_ok(struct request *r);

/* Brings the facts `what` (WANT_…) of a topic and a group into r->wanted, then runs next: at once when they are known. */
void request_want(struct request *r, unsigned what, struct slice topic, struct slice group, void (*next)(struct request *r));
/* Returns false, and fails the request, if it lacks its route or no broker has answered about its group. */
bool request_has_route(struct request *r);
/* The broker of a handle or of a route, by name; NULL: nobody knows it. */
struct broker_peer *request_broker(struct request *r, struct slice name);

static inline int64_t now_ms(struct proxy *p) { return tasks_wall_ms(p->tasks); }
static inline void proxy_count(struct proxy *p, enum metric which, int64_t n)
{
    if (p->options.metrics) metric_add(p->options.metrics, which, n);
}

/* --- access/refusals.c --- */
/* Records a status of the request, unless it is an ordinary answer or not the first refusal.
 * `code` is a V2_CODE, or a gRPC status if the call ends without a reply. */
void proxy_note_refusal(struct request *r, const struct grpc_call *call, int32_t code,
                        struct slice reason);
/* Handles the requests that a name server sends to the proxy. */
void proxy_answer_name_server(void *proxy, struct call *call);

/* --- the handlers of rpcs.def --- */
#define RPC(name, handler, asked, answered) void serve_##handler(struct request *r);
#include "proxy/rpcs.def"
#undef RPC

/* --- the receives of a client: consume/poll.c and batch_size.c --- */
/* The client holds a message less, so its paused receives may go on. */
void poll_note_room(struct proxy *proxy, struct client *client);
/* Returns whether the client waits for messages and holds none. */
bool poll_is_client_idle(const struct proxy *proxy, const struct client *client);
/* The client is about to be freed. Its receives go on without it. */
void poll_forget_client(struct client *client);

/* --- streams --- */
void telemetry_begin(struct proxy *p, struct grpc_call *call);
void telemetry_message(struct proxy *p, struct grpc_call *call, struct slice bytes);
void telemetry_half_closed(struct proxy *p, struct grpc_call *call);
void telemetry_gone(struct proxy *p, struct grpc_call *call);
/* Sends the status, and ends the stream. */
void telemetry_refuse(struct proxy *p, struct stream_of_client *s, int32_t code, struct slice text);
/* Ends all of them. */
void telemetry_leave(struct proxy *p);
/* The close() of the Java SDK waits, without a limit, for a stream that it opens anew meanwhile and never ends: one that it had lost less
 * than a second before. So we end the streams of Java clients that have gone. Facts: docs/internals/protocol/grpc.md 6 */
void telemetry_goodbye(struct request *r);
void telemetry_dismiss(struct client *c);
/* Sends a command to a client that listens. */
void telemetry_send(struct proxy *p, struct client *c, const struct v2_telemetry_command *command);
/* The same, and the request is still to be freed. */
void receive_tell(struct request *r, int32_t code, struct slice text);
/* Ends a receive with a status, in place of request_refuse(). */
void receive_refuse(struct request *r, int32_t code, struct slice text);

#endif
