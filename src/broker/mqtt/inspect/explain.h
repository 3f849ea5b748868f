/* explain.h: why an MQTT client gets no messages, from facts about its session. No I/O. */
#ifndef SKYLARK_BROKER_MQTT_INSPECT_EXPLAIN_H
#define SKYLARK_BROKER_MQTT_INSPECT_EXPLAIN_H

#include "base/buf.h"
#include "codec/mqtt/status.h"

enum explain_permission { EXPLAIN_ALLOWED, EXPLAIN_DENIED, EXPLAIN_NOT_CHECKED };

struct explain_facts {
    struct slice client_id;
    const struct mqtt_session_detail *session; /* NULL: there is none. */
    struct slice topic;                        /* A valid topic name, or empty for any. */
    struct slice store_topic;                  /* The topic's RocketMQ topic. */
    enum explain_permission permission;        /* Of the session's user, to receive the topic. */
    bool has_p2p;                              /* mqttP2pEnable */
    const char *quota;                         /* What has throttled it lately, or NULL. */
};

/* Appends the explanation, and returns the name of its main cause. */
const char *explain_session(const struct explain_facts *facts, struct buf *out);

/* Returns "matches", what keeps a filter from matching a topic that it nearly matches, or NULL. */
const char *explain_filter(struct slice filter, struct slice topic);

#endif
