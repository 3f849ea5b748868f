/* body_classes.h: the subscription classes of a consumer group, as a broker reports them in reply
 * to GET_SUBSCRIPTION_CLASSES (docs/internals/protocol/subscription-classes.md).
 *
 * Texts are borrowed, and lists live in the caller's arena. Thread: any.
 */
#ifndef SKYLARK_CODEC_BODY_CLASSES_H
#define SKYLARK_CODEC_BODY_CLASSES_H

#include "codec/body/bean.h"

/* The group attribute that overrides the broker's subscriptionConsistency. */
#define CONSISTENCY_ATTRIBUTE "subscription.consistency"
/* The group attribute that gives a gone class an heir: "oldest" or "none". */
#define HEIR_ATTRIBUTE "subscription.heir"
/* The message property with the id of the gone class from which an heir has got a message. */
#define INHERITED_PROPERTY "SKYLARK_INHERITED_FROM"

struct class_filter {
    struct slice topic;
    struct slice type; /* "TAG" or "SQL92" */
    struct slice expression;
};

struct class_queue {
    struct slice topic; /* retry topics have the names that the group's clients know */
    int32_t queue_id;
    int64_t broker_offset;
    int64_t consumer_offset;
    int64_t in_flight; /* popped and not acknowledged */
};

/* In mode share, one of the subscriptions that share the offsets of a class. */
struct class_variant {
    BEAN_LIST(struct class_filter) filters;
    int64_t consumers;
    struct slice collector; /* the id of its member that pulls all queues; may be empty */
};

struct class_report {
    struct slice id;        /* 16 hex digits, the same on every broker */
    struct slice stored_as; /* the group name under which this broker keeps the class's offsets */
    BEAN_LIST(struct class_filter) filters;
    BEAN_LIST(struct class_variant) variants; /* `filters` is their union */
    BEAN_LIST(struct slice) clients;          /* ids of its members, including those of proxies */
    BEAN_LIST(struct slice) successors;       /* ids of the classes that get its pending retries */
    BEAN_LIST(struct slice) heirs; /* ids of the classes that get its backlog once it is gone */
    bool lacks_heir;               /* a message waits because no class can be its heir */
    BEAN_LIST(struct class_queue) queues;
    int64_t lag;
    int64_t age_ms;        /* since its creation on this broker; 0 from version 0.2.0 */
    bool gone;             /* it has had no consumer for subscriptionClassGraceMillis */
    bool is_replaced;      /* it is gone, and running successors get all its messages */
    int64_t empty_ms;      /* how long it has had no consumer; 0 while it has one */
    int64_t expires_in_ms; /* until it is dropped; -1 if it has a consumer or is the only class */
};

/* What the drop of the class whose id is the request's body would do to its stored messages. */
struct class_drop_count {
    bool is_counted; /* false without such a body, and up to version 0.3.0 */
    int64_t given_up;
    int64_t inherited;
    int64_t unchecked; /* in flight, or not read in time */
    int64_t waiting;   /* an upper bound of those that are not due yet; -1: unknown */
};

struct class_list {
    struct slice group;
    struct slice consistency; /* "warn", "reject", "isolate" or "share" */
    bool set_for_group;       /* the mode is the group's own, not the broker's default */
    int32_t limit;            /* maxSubscriptionClasses */
    BEAN_LIST(struct class_report) classes; /* in mode share, only while consumers differ */
    struct class_drop_count drop;
};

extern const struct bean class_filter_bean;
extern const struct bean class_list_bean;

#endif
