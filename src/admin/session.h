/* session.h - asking, with one deadline; and which brokers there are to ask. The room's own.
 * Threads  loop */
#ifndef SKYLARK_ADMIN_SESSION_H
#define SKYLARK_ADMIN_SESSION_H

#include "admin/admin.h"
#include "admin/missing.h"

#include "codec/body/body_route.h"

/* --- admin.c --- */

struct request {
    int32_t code;
    const struct header_kind *kind;
    const void *header;
    struct slice body;                      /* p NULL: none */
    const struct header_kind *heard_kind;   /* NULL: the answer's header is of no interest */
    struct heard *heard;                    /* stays until `done`; NULL likewise */
    const struct frame_field *extra;        /* fields that the header lacks; they stay like it */
    size_t extra_count;
    const struct admin_credentials *as;     /* stays until admin_free; NULL: those of the options */
    int64_t timeout_ms;                     /* 0: until the operation's deadline */
    const char *grpc_path;                  /* if set, `body` goes to this method of a proxy: see proxy_call.h */
};

/* In the initializer of a request for a list: the reply may lack the rows that the user may not
 * see. Only for lists that are shown; a command that acts on what is absent needs the whole list. */
#define VISIBLE_ROWS_ONLY .extra = &visible_only_field, .extra_count = 1
extern const struct frame_field visible_only_field;

/* What an answer says besides its body, also one that is not SUCCESS; filled before `done` runs. */
struct heard {
    int32_t code;                           /* -1: no answer */
    void *header;                           /* of heard_kind, in the admin's arena; NULL: there is none that can be read */
    struct slice body;                      /* of an answer that is not SUCCESS */
    struct slice gap;                       /* The remark of a SUCCESS that says "incomplete: ..."; else empty. */
    int32_t version;                        /* The server's; 0 if unknown. */
};

/* body: of an answer SUCCESS, in the admin's arena. e: REFUSED or another of the answer's code, or silence; the receiver's. */
typedef void answered(void *ctx, err_t e, struct slice body);

/* For answers: has a limit. */
struct arena *admin_arena(struct admin *a);
/* For what an operation remembers: zeroed, never NULL, good until admin_free. */
void *admin_take(struct admin *a, size_t n);
const struct admin_options *admin_options(const struct admin *a);
struct missing *admin_missing(struct admin *a);
/* Gives the request the fields that admin_why_for_user() has set. */
void admin_add_why_user(const struct admin *a, struct request *r);
/* For operations without an end: what both kinds of memory hold now stays until admin_free. */
void admin_keep(struct admin *a);
/* Gives back what they got since then. No request is under way. */
void admin_forget(struct admin *a);
/* Closes the connections and stops all callbacks, but keeps the memory. Only admin_free may follow. */
void admin_disconnect(struct admin *a);

/* Begins an operation: its deadline counts from here. */
void admin_begin(struct admin *a, admin_done *done, void *ctx);
/* Gives a paced operation its whole timeout again, unless it is late already. */
void admin_restart_deadline(struct admin *a);
/* Does so even if it is late, for an operation that outlasts silent servers. */
void admin_renew_deadline(struct admin *a);
/* For the rest of the operation: a server that has never answered is awaited only once, and for at
 * most `ms`. Its later requests fail at once, and other servers of a silent host get less time. */
void admin_limit_first_wait(struct admin *a, int64_t ms);
/* Returns that shorter time if the host of `address` is silent, and else `timeout_ms`. */
int64_t admin_shorten_for_silent_host(struct admin *a, struct slice address, int64_t timeout_ms);
/* Ends it. Takes e. */
void admin_end(struct admin *a, err_t e);
/* Whether its deadline has passed: all requests fail from then on. */
bool admin_is_late(const struct admin *a);
/* Returns whether no request or pause is pending, so that no callback can use its memory. */
bool admin_is_idle(const struct admin *a);
/* `then` runs after that time, unless the admin is freed. One at a time. */
void admin_pause(struct admin *a, int64_t ms, void (*then)(void *ctx), void *ctx);
/* Ends the pause without running its `then`. */
void admin_cancel_pause(struct admin *a);
/* The `done` of requests under way with this `ctx` will not run. */
void admin_abandon(struct admin *a, const void *ctx);
/* done runs exactly once unless the admin is freed, maybe before this returns. Between begin and end.
 * A request for all topics or groups needs only its code: `done` gets its pages as one body. */
void admin_ask(struct admin *a, struct slice address, const struct request *r, answered *done, void *ctx);

/* --- cluster.c --- */

/* A master, and how many queues of the topic it has (0 when no topic was named). */
struct master {
    struct admin_broker broker;
    int32_t queues;
    bool is_read_only; /* The topic's route offers no writable queue of it. */
};

struct masters {
    BEAN_LIST(struct master) list;
    /* One slave or follower of each broker group that has the topic and no master. */
    BEAN_LIST(struct admin_broker) masterless;
};

/* e NULL: there is at least one. Takes e. */
typedef void masters_found(void *ctx, err_t e, const struct masters *m);

/* Of a topic, or all (p NULL); the one broker of the options, if it is given there. Errors: TOPIC_NOT_FOUND, NOT_FOUND (no master). */
void find_masters(struct admin *a, struct slice topic, masters_found *found, void *ctx);
/* Adds a failure unless its broker group has one already. */
void admin_note_once(struct admin *a, struct admin_failure failure, struct admin_failures *to);
/* Adds the failure that a broker group has no master, unless the group has one already. */
void admin_note_masterless(struct admin *a, struct admin_broker group, struct admin_failures *to);

/* --- all of them asked at once --- */

struct sweep;
/* One broker's answer SUCCESS; an error makes it a failure. May call sweep_ask_again. */
typedef err_t sweep_answer(void *ctx, struct sweep *s, const struct master *m, struct slice body);

/* `end` runs once, when the last one has answered or failed: e NULL when one answered well, else of one of them, rather an answer than
 * silence. Takes e. `failures` gets all that failed. m stays until then. */
void sweep_begin(struct admin *a, const struct masters *m, const struct request *r, struct admin_failures *failures, sweep_answer *one,
                 void (*end)(void *ctx, err_t e), void *ctx);
/* Inside of sweep_answer: another request to the same broker. */
void sweep_ask_again(struct sweep *s, const struct master *m, const struct request *r);

#endif
