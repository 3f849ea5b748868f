/* clients.h - the gRPC clients that have told their settings, by their id, and which of them produce for a topic.
 * Facts    docs/internals/protocol/grpc.md 5.5, 6
 * Shape    ten thousand of them are looked through in one scan; none has a timer of its own
 * Threads  loop
 * Owns     a client is valid until it terminates or is silent for channelExpiredTimeout; hold its id, not itself */
#ifndef SKYLARK_PROXY_CLIENTS_H
#define SKYLARK_PROXY_CLIENTS_H

#include "base/list.h"
#include "base/map.h"
#include "base/pool.h"
#include "base/principal.h"
#include "codec/subscription_set.h"
#include "os/tasks.h"
#include "proxy/consume/prefetch.h"

struct grpc_call;
struct proxy;

/* A telemetry stream. */
struct stream_of_client {
    int data;                         /* CALL_STREAM */
    struct list_node node;            /* of all streams */
    struct grpc_call *call;
    struct proxy *proxy;
    const void *command;              /* The one that is being checked, or NULL. */
    struct principal principal;       /* by the headers of the call */
    struct client *client;            /* NULL: it has not told its settings, or is gone */
};

/* See presence.c. Seconds are counted by scans, so a stall of the proxy is nobody's silence. */
struct presence {
    int silent_s;
    int cut_s;
    int excluded_s;
    bool is_cut;    /* A call was cancelled or lost its connection, and none has begun since. */
    bool is_frozen;
    bool has_moved; /* Another proxy has the client now. */
};

/* The last receive or heartbeat of a consumer that has no stream here. */
struct last_call {
    uint64_t conn_id; /* 0: there was none. */
    struct addr remote;
    char language[16];
    bool is_listed; /* The brokers know the consumer because of it. */
};

struct client {
    char *id;                         /* its key (access/client_key.h) */
    struct principal principal;       /* of the call that made it known last */
    int32_t type;                     /* V2_CLIENT_TYPE_… */
    bool untold;                      /* it has not told its settings here: what is known comes from its heartbeats */
    bool fifo;                        /* what it says itself, for a group nobody knows */
    int32_t attempts;                 /* likewise; 0: nothing */
    int64_t request_timeout_ms;
    char *group;                      /* of a consumer; NULL */
    struct subscription_set *subscription;   /* of a consumer; NULL: not known */
    char subscription_id[SUBSCRIPTION_ID_TEXT];
    uint64_t started;                 /* hash of the subscription that brokers have registered */
    char *lite_parent;                /* the topic of which it has lite topics; NULL */
    char **topics;                    /* of a producer */
    size_t topic_count, topic_cap;
    struct stream_of_client *stream;  /* NULL: it does not listen */
    struct last_call last_call;
    int64_t seen_ms;                  /* mono */
    struct pool_claim memory;         /* in its user's share of the tables */
    struct list handles;              /* of messages that are renewed for it (handles.h) */
    int64_t held;                     /* how many those are */
    struct list unconfirmed;          /* those of them whose reply may still be on its way */
    int64_t held_since_ms;            /* wall; handles_add() has seen all later deliveries of this proxy. 0: none yet */
    int64_t spread_until_ms;          /* mono; see handles_are_spread() */
    int64_t finished_ms;              /* mono; when it last finished one of them. 0: never */
    int64_t leased;                   /* about how many messages it holds that are not renewed for it */
    int64_t leased_until_ms;          /* mono; the end of their invisible times */
    struct prefetch prefetch;
    struct presence presence;
    struct list polls;                /* its open receives, except lite ones (poll_state.h) */
    struct other_topics *other_topics; /* NULL until it needs them */
};

/* Those who produce for one topic: whom to ask about its transactions. */
struct producers {
    struct client **items;
    size_t count, cap;
    size_t turn;
};

struct clients {
    struct proxy *proxy;
    struct map by_id;
    struct map producers;             /* topic -> struct producers */
    struct pool memory;
    struct list streams;
    struct map goodbyes[2];           /* ids of those who terminated since the last scan, and between the two before */
    struct timer expire_more;
};

void clients_init(struct clients *c, struct proxy *p);
void clients_done(struct clients *c);
struct client *clients_find(const struct clients *c, struct slice id);
/* With that id, made when there is none; its former settings are gone. Returns NULL, and changes nothing, if the client would grow
 * beyond its user's share. `settings_bytes` is the sum of client_topic_bytes(). */
struct client *clients_put(struct clients *c, struct slice id, const struct principal *principal, size_t settings_bytes);
/* A call of the client has begun, or was cut off. The client may be NULL. */
void client_note_call(struct client *client);
void client_note_cut(struct client *client);
/* Estimates the memory for one topic of a client. */
size_t client_topic_bytes(struct slice topic, struct slice expression);
/* All topics of its settings, one call after the other. */
void client_produces(struct clients *all, struct client *c, struct slice topic);
/* Its messages are given back. */
void clients_remove(struct clients *all, struct client *c);
/* One that listens and may still publish to the topic, in turn; NULL: there is none. Unless `user` is empty, it is one of that user. */
struct client *clients_producer(struct clients *all, struct slice topic, struct slice user);
bool clients_produce(const struct clients *all, struct slice topic);
/* Remembered until the scan after the next, unless there are very many. */
void clients_note_goodbye(struct clients *c, struct slice id);
bool clients_said_goodbye(const struct clients *c, struct slice id);
void clients_scan(struct clients *c);

#endif
