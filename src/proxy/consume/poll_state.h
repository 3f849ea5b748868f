/* poll_state.h - inside of poll.c, watch.c, batch_size.c and other_topics.c: polls, and what they wait for at brokers.
 * Threads  loop */
#ifndef SKYLARK_PROXY_POLL_STATE_H
#define SKYLARK_PROXY_POLL_STATE_H

#include "proxy/access/user_limits.h"
#include "proxy/consume/failover.h"
#include "proxy/consume/poll.h"

enum { ALL_QUEUES = -1 };
/* A broker that does not answer in time is taken for one without messages. */
enum { POLL_SLACK_MS = 5000 };

/* One question at one broker, for all polls that wait for the same there. In proxy.polls by its key. */
struct watch {
    struct proxy *proxy;
    char *key;
    struct broker_peer *broker;
    struct list waiting;             /* branches of polls */
    struct timer pause;
    bool asked;                      /* the question is at the broker */
    bool taken;                      /* it said yes, and a poll looks what there is */
    bool full;                       /* it takes no more questions */
    int useless;                     /* answers in a row that brought nothing */
    int64_t share;                   /* of each waiting poll in the messages that were last found; 0: not known */
};

/* What a poll has with one broker. */
struct branch {
    struct list_node node;           /* of the watch's waiting ones */
    struct poll *poll;
    struct broker_peer *broker;
    struct watch *watch;             /* NULL: it does not wait there */
    bool ready;                      /* the broker said yes: the poll's to look */
    bool is_over_quota;              /* The last pop found a message that the client's quota did not allow. */
};

struct poll {
    struct request *request;
    struct client *client;           /* NULL: it has gone, or this is a lookout */
    struct list_node in_client;
    bool is_lookout;                 /* See other_topics.c. */
    bool has_waited;                 /* Its first pops have found nothing. */
    struct timer resume;             /* armed: it is paused, because its client holds enough */
    struct poll_question q;
    struct branch *branches;
    size_t count;
    size_t tried;                    /* brokers that were popped without waiting */
    struct branch *popping;          /* NULL: none is popped */
    int32_t requested;               /* messages, by that pop */
    struct slice attempt_id;         /* of that pop */
    char attempt_text[ATTEMPT_ID_BYTES];
    struct broker_retry retry;       /* of that pop */
    struct delivery delivery;        /* of the last pop that found something */
    int64_t rest;                    /* the messages that this pop left behind */
    int64_t ends_ms;                 /* mono */
    struct timer end;
    bool plain;                      /* waits at one broker */
    bool answered_once;              /* some broker did answer */
    bool late, gone;
    struct load_claim waiting;
    bool over_quota;                 /* its user may have no more waiting receives */
    bool sends_subscription;         /* a broker did not know the client's */
    err_t failure;                   /* the first broker's that failed */
    int32_t failure_code;            /* a status code; 0: see failure */
    struct slice failure_text;
    struct slice quota_text;
};

/* --- watch.c --- */
/* The branch's poll waits at its broker from now on; watch_look() puts the question. */
void watch_wait(struct branch *b);
/* Puts the question, if somebody waits and it is not put already. */
void watch_look(struct watch *w);
/* The branch waits no more; what its broker said is for the others. */
void watch_leave(struct branch *b);
/* The broker said yes, and the poll that looked has found nothing: somebody else was faster. */
void watch_in_vain(struct branch *b);
/* The branch's poll is served there. The rest of the messages are for the next ones. */
void watch_served(struct branch *b);
/* Returns how many messages the branch's pop may take so that other waiting clients get some too. */
int64_t watch_share(const struct branch *b);

/* --- batch_size.c --- */
bool batch_has_room(const struct poll *poll);
/* Arms `resume`, for a poll without room. */
void batch_await_room(struct poll *poll);
/* Returns how many messages the poll's next pop asks for. */
int32_t batch_size(const struct poll *poll, const struct branch *branch);

/* --- other_topics.c --- */
/* These report the steps of a receive. They act in a later loop iteration. */
void other_topics_note_begin(const struct poll *receive);
void other_topics_note_wait(const struct poll *receive);
void other_topics_note_end(const struct poll *receive);
/* A broker has answered a lookout. */
void other_topics_note_message(const struct poll *lookout);
/* Ends the client's lookouts, and frees their state. */
void other_topics_free(struct client *client);

/* --- poll.c --- */
/* One of its brokers has said yes. */
void poll_look(struct poll *p);
/* None of its brokers lets it wait. */
void poll_end_full(struct poll *p);
bool poll_is_full(const struct poll *p);
int64_t poll_left_ms(const struct poll *p);
/* Ends a receive as if its time were over. It may be freed on return. */
void poll_end_early(struct poll *p);
/* A lookout lies in the request's arena, but does not take the request, whose route is there. */
struct poll *poll_begin_lookout(struct request *r, const struct poll_question *q);
void poll_end_lookout(struct poll *p);

#endif
