/* request_facts.h: the columns role, effect and proxy of catalog/requests.def. Thread: any. */
#ifndef SKYLARK_CODEC_REMOTING_REQUEST_FACTS_H
#define SKYLARK_CODEC_REMOTING_REQUEST_FACTS_H

#include <stdint.h>

/* A master serves every request, and a follower forwards it to its leader. */
enum request_role {
    SERVED_BY_MASTER,       /* A slave refuses it. */
    SERVED_BY_ANY,          /* A slave serves it. */
    SERVED_BY_NOT_ISOLATED, /* A slave serves it, unless the group has subscription classes. */
    SERVED_BY_SLAVE_READ,   /* As NOT_ISOLATED, and only with slaveReadEnable. */
    SERVED_BY_EACH,         /* As ANY, and a follower under a RocketMQ controller serves it too. */
};

enum request_effect {
    EFFECT_READS,   /* It asks for no change. */
    EFFECT_FETCHES, /* It reads a group's messages, so the owner of a retry topic is checked. */
    EFFECT_WRITES,  /* It changes messages, progress or this process; its handler decides when. */
    /* It changes replicated tables, so a leader that may not write refuses it before the handler
     * runs. That includes renewing a lock: another leader may give the queue away. */
    EFFECT_REPLICATES,
};

enum request_proxy {
    PROXY_DIRECT,   /* The proxy does not relay it. */
    PROXY_TO_NAMED, /* To the broker that the header names. */
    PROXY_TO_ANY,   /* To the named broker, or else to any: each hears all heartbeats. */
    PROXY_TO_QUEUE, /* To the named broker, or else to that of the first queue in the body. */
    PROXY_TO_ALL,   /* To every broker. */
    /* Queries of admin tools, which connectors use too. */
    PROXY_ASK_NAMED, /* To the broker that the header names. */
    PROXY_ASK_EACH,  /* To the named broker, or else to each in turn (proxy/merge_replies.h). */
};

struct request_facts {
    enum request_role role;
    enum request_effect effect;
    enum request_proxy proxy;
};

/* Returns the facts of a request. A code without a handler in the broker is ANY, READS, DIRECT. */
const struct request_facts *request_facts(int32_t code);

#endif
