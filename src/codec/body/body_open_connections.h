/* body_open_connections.h: the reply to GET_CONNECTIONS. Texts are borrowed. Thread: any. */
#ifndef SKYLARK_CODEC_BODY_OPEN_CONNECTIONS_H
#define SKYLARK_CODEC_BODY_OPEN_CONNECTIONS_H

#include "codec/body/bean.h"

enum { OPEN_CONNECTIONS_MAX = 5000, CONNECTION_SEARCH_BYTES_MAX = 1024 };

enum connection_tls { CONNECTION_TLS_UNKNOWN = -1, CONNECTION_TLS_OFF, CONNECTION_TLS_ON };

struct open_connection {
    struct slice id, protocol, address;
    struct slice user, client_id, certificate_name; /* Each may be empty. */
    int32_t tls;                                    /* enum connection_tls */
    bool is_relayed; /* A proxy or follower has opened it for this one client. */
    bool is_shared;  /* It carries the requests of several users or clients. */
    int64_t opened_ms;
    int64_t bytes_in, bytes_out;
    double request_rate, in_rate, out_rate; /* Per second. */
};

struct open_connections {
    BEAN_LIST(struct open_connection) rows;
    int64_t omitted;                 /* Matching connections beyond the limit. */
    BEAN_LIST(struct slice) proxies; /* "NAME#INSTANCE" of those that the broker can ask. */
    bool has_followers; /* The other replicas of its group forward their clients to it. */
};

extern const struct bean open_connections_bean;

#endif
