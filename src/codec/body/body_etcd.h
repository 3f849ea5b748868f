/* body_etcd.h: the reply to GET_ETCD_MEMBERS, which says how one replica finds etcd.
 *
 * Texts borrow, and lists lie in an arena. Facts: docs/internals/protocol/members.md. Threads: any.
 */
#ifndef SKYLARK_CODEC_BODY_ETCD_H
#define SKYLARK_CODEC_BODY_ETCD_H

#include "codec/body/bean.h"

/* A replica waits this long for etcd's endpoints, as it does by default for its own requests. */
enum { ETCD_REPORT_WAIT_MS = 1000 };

/* A member, an entry of etcdEndpoints, or both. */
struct etcd_report_row {
    struct slice cluster_id, id; /* Empty for an endpoint whose member is not known. */
    struct slice name;
    struct slice address;  /* The HOST:PORT that the member advertises to clients. */
    struct slice endpoint; /* Empty if no entry of etcdEndpoints is known to reach the member. */
    struct slice problem;  /* Why the endpoint has failed, or empty. */
    bool is_learner;
    /* Whether it serves or refuses a foreign key without a login. Neither is set if unknown. */
    bool is_open, is_closed;
    int64_t certificate_end_ms; /* Of the endpoint; 0 without TLS, or if it has failed. */
};

struct etcd_report {
    BEAN_LIST(struct etcd_report_row) rows;
};

extern const struct bean etcd_report_bean;

#endif
