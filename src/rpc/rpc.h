/* rpc.h - calls over connections: answering those of others (service), making our own (peer).
 * Facts    docs/internals/protocol/remoting.md 1.4
 * Shape    one connection carries requests both ways; a reply finds its request by `opaque`
 * Threads  loop: everything here
 * Limits   rpc_options; a connection that breaks them is closed, and the reason logged
 * Owns     a struct call is its handler's until call_reply…() or call_fail(), which use it up. A connection is kept
 *          alive by references; replies to one that has closed are dropped. */
#ifndef SKYLARK_RPC_RPC_H
#define SKYLARK_RPC_RPC_H

#include "base/addr.h"
#include "base/config/config.h"
#include "base/list.h"
#include "base/pin.h"
#include "base/principal.h"
#include "codec/remoting/frame.h"
#include "codec/remoting/header.h"
#include "os/tasks.h"

struct call_refusal;
struct local_port;
struct loop;
struct metrics;
struct rpc_conn;
struct rpc_listener;
struct rpc_peer;
struct rpc_request;
struct tls;

/* One request that somebody made of us. */
struct call {
    struct rpc_conn *conn;
    const struct frame *frame;    /* fields; not to be touched after the handler returned */
    struct slice body;            /* likewise */
    int32_t code;
    int32_t version;
    int32_t opaque;
    enum language language;
    enum frame_form form;
    bool oneway;                  /* the reply is made, and not sent */
    bool unsent;                  /* oneway, or nested: its reply does not go to the connection */
    bool nested;                  /* made by call_nest() */
    bool held;                    /* it waits, or waited, for messages; who lets it wait says so */
    uint32_t generation;          /* of its connection when it came in: see call_is_abandoned() */
    uint64_t stream_offset;       /* Of its frame; 0 if it did not come from the stream. */
    int64_t begun_ms;             /* mono_ms when it came in */
    struct principal principal;   /* Set by the service's guard; anonymous until then. */
    char *client;                 /* The client that a proxy has named, or NULL. Set by the service, freed with the call. */
    bool is_refusal_noted;        /* Its reply does not go to the service's `refused`. */
};

struct stream_tap;

struct rpc_service {
    /* A request came in; the call is the handler's now. */
    void (*handle)(void *ctx, struct call *call);
    /* A connection is gone; after it no call of it comes. NULL: nobody cares. */
    void (*closed)(void *ctx, struct rpc_conn *conn);
    void *ctx;
    /* A call is answered with that code now, by a connection that is open. NULL: nobody cares. See rpc/watch.h. */
    void (*answered)(void *ctx, const struct call *call, int32_t code);
    /* Runs before `answered` if the code is not SUCCESS. May be NULL. See rpc/call_refusal.h. */
    void (*refused)(void *ctx, const struct call_refusal *refusal);
};

struct rpc_options {
    int64_t idle_close_ms;        /* closed when nothing was read or written so long: 120 s; 0 never */
    size_t  max_reply_bytes;      /* unsent replies of one connection: over it reading stops, and starts again below half */
    int64_t stalled_close_ms;     /* a paused connection that takes nothing for so long is closed */
    struct metrics *metrics;      /* where connections are counted; NULL: nowhere */
    bool    within_process;       /* the other end is of this process: set by rpc_peer_new_local() */
    bool strict_timeouts;         /* of a peer: the wait for the connection counts towards a request's timeout */
    bool reconnect_at_once;       /* of a peer: a request made from the `done` of one that a close ended gets a new connection */
    const struct tls *tls;        /* of a peer, from tls_client_new(); outlives it. NULL: plaintext */
    const struct tls *server_tls; /* of a listener; outlives it. NULL: TLS clients are refused */
    enum tls_mode tls_mode;       /* of a listener with server_tls */
    /* Adds fields behind those of each request's header, such as a signature. NULL: none. */
    void (*amend)(void *ctx, const struct rpc_request *r, struct frame_writer *w);
    void *amend_ctx;
};

/* 120 s, 64 MiB, 30 s */
struct rpc_options rpc_options_default(void);

/* Listens; port 0 takes a free one (rpc_listener_addr tells). The service must outlive the listener and its connections.
 * tag is the listener's, told by rpc_conn_tag(): which port a request came in by. */
err_t rpc_listen(struct loop *loop, const struct addr *at, int tag, const struct rpc_service *service,
                 const struct rpc_options *options, struct rpc_listener **out) MUST_CHECK;
struct addr rpc_listener_addr(const struct rpc_listener *l);
/* The same for calls from other loops of the process (net/local): by the port, instead of an address. Nothing is closed for idleness. */
struct rpc_listener *rpc_listen_local(struct loop *loop, int tag, const struct rpc_service *service, const struct rpc_options *options);
/* To be given to rpc_peer_new_local(), which holds a reference. Thread: any, while the listener is open. */
struct local_port *rpc_listener_port(const struct rpc_listener *l);
/* Takes no connection any more, and reads nothing of those it has: what came in so far is answered. Local ones are not concerned. */
void rpc_listener_quiesce(struct rpc_listener *l);
/* After it: connections that owe nothing any more are told that nothing more comes (conn_finish); true: all have ended. To be asked again and again:
 * others are answered later. */
bool rpc_listener_settle(struct rpc_listener *l);
/* Every call is answered, and every answer sent. */
bool rpc_listener_is_idle(const struct rpc_listener *l);
/* Stops taking connections, closes those it took (after their pending output was offered once), frees. */
void rpc_listener_close(struct rpc_listener *l);

/* --- a listener whose connections outlive the service behind it; all accept NULL --- */
/* Moves the count of its connections, and all later counts, to `metrics` (NULL: nowhere). */
void rpc_listener_count_in(struct rpc_listener *l, struct metrics *metrics);
/* Returns how many calls of its open connections are not used up. */
size_t rpc_listener_unanswered(const struct rpc_listener *l);
/* Marks all calls that have come in so far as abandoned. They can still be answered; call_drop()
 * answers them with SERVICE_NOT_AVAILABLE, because no close will tell the client. */
void rpc_listener_abandon_calls(struct rpc_listener *l);
/* Lets each connection look closed to `service`: our pending requests end with CLOSED, and its
 * `closed` runs. The connections stay open. */
void rpc_listener_detach(struct rpc_listener *l, const struct rpc_service *service);

/* --- connections --- */
const struct addr *rpc_conn_remote(const struct rpc_conn *c);
/* Returns the facts of the connection that a guard decides by. */
struct origin rpc_conn_origin(const struct rpc_conn *c);
/* A trusted relay has named the client of this connection. The name, which may be NULL, is copied. */
void rpc_conn_set_origin(struct rpc_conn *c, const struct addr *source, const char *certificate_name);
/* See stream_set_tap(). A closed connection has no tap, and can take none. */
bool rpc_conn_can_tap(const struct rpc_conn *c);
void rpc_conn_set_tap(struct rpc_conn *c, struct stream_tap *tap);
struct stream_tap *rpc_conn_tap(const struct rpc_conn *c);
int rpc_conn_tag(const struct rpc_conn *c);
uint64_t rpc_conn_id(const struct rpc_conn *c);            /* unique in the process, for logs and tables */
bool rpc_conn_open(const struct rpc_conn *c);
struct rpc_conn *rpc_conn_ref(struct rpc_conn *c);
void rpc_conn_unref(struct rpc_conn *c);
/* Of the service: what waits on behalf of the connection, for `closed` to give up. Empty when it is opened, and must be at its end. */
struct list *rpc_conn_waiting(struct rpc_conn *c);
void rpc_conn_close(struct rpc_conn *c, const char *why);  /* `closed` runs in this turn or the next */
/* Reads nothing more from the connection for so long. Returns false if it is closed, or not being
 * read anyway. */
bool rpc_conn_pause_input(struct rpc_conn *c, int64_t ms);
/* One pointer for the owner of the listener; NULL at first. */
void *rpc_conn_data(const struct rpc_conn *c);
void rpc_conn_set_data(struct rpc_conn *c, void *data);
/* Hands a request that came earlier to `service` again. Its reply is not sent. */
void rpc_conn_replay(struct rpc_conn *c, const struct frame *f, const struct rpc_service *service);

/* Returns whether the connection has closed, or the service that got the call has ended. */
bool call_is_abandoned(const struct call *call);
/* Makes a call that no service has seen yet count as one that came in now. */
void call_adopt(struct call *call);

/* --- replies --- */
/* kind and header NULL: no fields. The body is copied. */
void call_reply(struct call *call, int32_t code, const char *remark, const struct header_kind *kind, const void *header, struct slice body);
/* As above, with the body in pinned parts that are sent without copying; releases them when sent. */
void call_reply_pinned(struct call *call, int32_t code, const char *remark, const struct header_kind *kind, const void *header,
                       struct pinned *parts, size_t count);
/* SUCCESS without fields and body. */
void call_reply_ok(struct call *call);
/* Code and remark from the error; takes both. */
void call_fail(struct call *call, err_t e);
/* Uses the call up without an answer: the client runs into its timeout, as with the original in the same case. */
void call_drop(struct call *call);
/* A reply with extra fields that belong to no typed header: `more` is called after the typed fields. */
void call_reply_more(struct call *call, int32_t code, const char *remark, const struct header_kind *kind, const void *header,
                     void (*more)(void *ctx, struct frame_writer *w), void *ctx, struct slice body);

/* --- requests of ours --- */
struct rpc_reply {
    const struct frame *frame;    /* valid during the callback; code, remark, fields, body */
};
/* e is set (and then the receiver's) when no reply came: TIMEOUT, CLOSED, NETWORK. Runs exactly once. */
typedef void rpc_done(void *ctx, err_t e, const struct rpc_reply *reply);

struct rpc_request {
    int32_t code;
    const struct header_kind *kind;   /* NULL: no fields */
    const void *header;
    struct slice body;                /* copied */
    int64_t timeout_ms;
    rpc_done *done;                   /* NULL: oneway */
    void *ctx;
    bool binary;                      /* prefers the binary header; the original reads an empty field in it as absent */
    bool paced;                       /* oneway in spite of `done`, which runs without a reply when a connection has taken the request.
                                       * A peer keeps it, and all after it, while its connection is behind with earlier output */
    bool prompt;                      /* a healthy server answers at once: see rpc_peer_watch() */
    /* A request of another party that is passed on: its form, language, version, remark and fields
     * are written as they are, and `kind` is NULL. A peer borrows it until `done` runs. */
    const struct frame *original;
    int32_t extra_flags;              /* further bits for the header's flag */
};
/* To the other end of a connection that exists (broker to client). done runs with CLOSED if it closes. */
void rpc_conn_request(struct rpc_conn *c, const struct rpc_request *r);
/* Hands a request to a handler of this loop as if the client of `outer` had sent it. The reply goes to r->done, maybe before this
 * returns; CLOSED if the call is dropped. There is no time limit. `outer` stays unanswered until then. */
void call_nest(struct call *outer, const struct rpc_request *r, void (*handle)(void *ctx, struct call *call), void *ctx);

/* A server we call by address ("host:port", a name is resolved by a worker): connects when needed, again after a failure,
 * closes when idle. What comes in by it goes to `service` (NULL: refused). */
struct rpc_peer *rpc_peer_new(struct loop *loop, struct slice address, const struct rpc_service *service,
                              const struct rpc_options *options);
/* A server on another loop of the process, or on this one. */
struct rpc_peer *rpc_peer_new_local(struct loop *loop, struct local_port *port, const struct rpc_service *service,
                                    const struct rpc_options *options);
void rpc_peer_request(struct rpc_peer *p, const struct rpc_request *r);
/* rpc_conn_id() of its connection; 0 while it has none. */
uint64_t rpc_peer_conn_id(const struct rpc_peer *p);
/* Reports a server that seems to be gone, at most every RPC_WATCH_MS and from a timer. `silent`: a
 * prompt request has waited RPC_SILENCE_MS, and nothing has arrived lately. Otherwise a connection
 * attempt has failed, or the connection has closed. */
enum { RPC_WATCH_MS = 150, RPC_SILENCE_MS = 600 };
typedef void rpc_suspect(void *ctx, struct rpc_peer *p, bool silent);
void rpc_peer_watch(struct rpc_peer *p, rpc_suspect *suspect, void *ctx);
/* Ends all requests with CLOSED. The next request makes a new connection. */
void rpc_peer_disconnect(struct rpc_peer *p);
/* Pending requests end with CLOSED. */
void rpc_peer_free(struct rpc_peer *p);

/* Names of the process in the headers it writes: language OTHER and the version ordinal of the release it is compatible with. */
enum { RPC_VERSION = VERSION_5_5_0 };

/* The loop's time, timers and workers, for services. */
struct tasks *rpc_tasks(struct loop *loop);

#endif
