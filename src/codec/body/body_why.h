/* body_why.h - why something is as it is: one sentence, and the facts behind it (90011 to 90013, requests of our own).
 * Facts    docs/internals/protocol/why.md
 * Owns     nothing: texts borrow, lists lie in the arena
 * Threads  any */
#ifndef SKYLARK_CODEC_BODY_WHY_H
#define SKYLARK_CODEC_BODY_WHY_H

#include "codec/body/bean.h"

/* One copy of a message, where it lies. */
struct why_copy {
    struct slice place;         /* in words */
    struct slice topic;
    int32_t queue_id;
    int64_t queue_offset;
    int64_t log_offset;
    int64_t store_ms;
    int64_t due_ms;             /* wall_ms; 0: it waits for no time */
    int32_t reconsume_times;
};

/* The causes that tools act on. */
#define WHY_CONSUMER_STUCK "consumer_stuck"
#define WHY_ALL_CONSUMERS_EXCLUDED "all_consumers_excluded"
#define WHY_MESSAGES_UNSUBSCRIBED "messages_unsubscribed"
#define WHY_TOPIC_NOT_CREATED "topic_not_created"
#define WHY_NO_PRODUCER "no_producer"
/* Begins the name of a possibility that no server has observed. These causes come last. */
#define WHY_GUESS "guess_"

/* One reason why a group lags or misses messages. */
struct why_cause {
    struct slice name;     /* one of those in docs/operate/group-diagnosis.md */
    bool warning;          /* false for a state that is often normal */
    struct slice topic;    /* p NULL: it concerns the whole group or class */
    struct slice class_id; /* p NULL unless the group has several subscription classes */
    int64_t count;         /* of the consumers, queues or messages that it affects */
    struct slice finding;
    struct slice remedy;
};

struct why {
    struct slice sentence;
    BEAN_LIST(struct pair) facts;
    BEAN_LIST(struct why_copy) copies;
    BEAN_LIST(struct why_cause) causes; /* the most important first */
};

extern const struct bean why_cause_bean;
extern const struct bean why_copy_bean;
extern const struct bean why_bean;

#endif
