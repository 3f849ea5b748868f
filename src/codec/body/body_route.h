/* body_route.h - where the queues of a topic are (105), and the brokers of a cluster (106, 901).
 * Facts    docs/internals/protocol/remoting.md A1, 4.2 (106); golden bytes: tests/fixtures/wire/route.jsonl
 * Forms    JSON_STRICT for clients from 4.9.4 on and those that ask for it, JSON_RAW for older ones
 * Owns     nothing: texts borrow, lists lie in the arena
 * Threads  any */
#ifndef SKYLARK_CODEC_BODY_ROUTE_H
#define SKYLARK_CODEC_BODY_ROUTE_H

#include "codec/body/body_topic_config.h"

struct route_broker {
    struct slice cluster;
    struct slice name;
    struct slice zone;                              /* p NULL: none */
    bool enable_acting_master;
    BEAN_LIST(struct id_text) addresses;            /* broker id -> "host:port"; 0 is the master */
};

struct route_queues {
    struct slice broker;
    int32_t read_queues;
    int32_t write_queues;
    int32_t perm;
    int32_t sys_flag;
};

/* An ordered topic's write queues, also those of absent groups. See codec/route_layout.h. */
struct route_layout {
    int64_t version;
    struct slice queues;                            /* "b0:4;b1:4" */
};

/* A topic with the attribute dedup.window. See codec/dedup_route.h. */
struct route_dedup {
    int32_t window_s;
    BEAN_LIST(struct route_queues) awaited;         /* Groups that lost their master within the window. */
};

struct topic_route {
    struct slice order;                             /* orderTopicConf, "b0:4;b1:4"; p NULL: none */
    BEAN_LIST(struct route_broker) brokers;
    BEAN_LIST(struct route_queues) queues;
    BEAN_LIST(struct named_list) filter_servers;
    BEAN_LIST(struct queue_mapping) mappings;       /* by broker name */
    struct route_layout *layout;                    /* NULL: none */
    struct route_dedup *dedup;                      /* NULL: none */
};

/* Reply of GET_BROKER_CLUSTER_INFO. */
struct cluster_info {
    BEAN_LIST(struct route_broker) brokers;
    BEAN_LIST(struct named_list) clusters;          /* cluster -> names of brokers */
    BEAN_LIST(struct route_broker) absent;          /* Known groups that are down, if asked for. */
};

/* Reply of GET_BROKER_MEMBER_GROUP. */
struct broker_group {
    struct slice cluster;
    struct slice name;
    BEAN_LIST(struct id_text) addresses;
};

extern const struct bean route_broker_bean;
extern const struct bean topic_route_bean;
extern const struct bean cluster_info_bean;
extern const struct bean member_group_reply_bean;   /* of struct broker_group, within {"brokerMemberGroup":…} */

err_t topic_route_decode(struct slice body, struct arena *arena, struct topic_route *out) MUST_CHECK;
/* The address of the master of that name; p NULL: there is none. */
struct slice route_master_named(const struct route_broker *brokers, size_t count, struct slice name);

#endif
