/* body_definitions.h: what tools and brokers exchange about the cluster's definitions
 * (docs/internals/protocol/definition-requests.md).
 *
 * Texts are borrowed, and lists live in the caller's arena. Thread: any.
 */
#ifndef SKYLARK_CODEC_BODY_DEFINITIONS_H
#define SKYLARK_CODEC_BODY_DEFINITIONS_H

#include "codec/body/bean.h"

/* An extra header field of any request that changes a definition. Unmanaged brokers ignore it. */
#define SCOPE_FIELD SLICE("scope")
/* The change is for all broker groups, present and future. */
#define SCOPE_CLUSTER SLICE("cluster")
/* An extra field of UPDATE_AND_CREATE_TOPIC with that scope: the topic must exist, and stays on the
 * groups that have it. The value lists, with commas, which of readQueueNums, writeQueueNums and
 * perm each group keeps; it is "none" if all three change. */
#define KEEP_FIELD SLICE("keep")
/* An extra field of UPDATE_BROKER_CONFIG: keys, with commas, whose values in the scope are removed.
 */
#define UNSET_FIELD SLICE("unset")
/* Another, "true" with the cluster's scope: values that all groups have become the cluster's. */
#define PROMOTE_FIELD SLICE("promote")

enum definitions_mode {
    DEFINITIONS_MODE_LOCAL,     /* The broker keeps its own, and has no etcd. */
    DEFINITIONS_MODE_ADOPTABLE, /* It keeps its own until `cluster adopt`. */
    DEFINITIONS_MODE_SHARDS,    /* The shards of its process share them. */
    DEFINITIONS_MODE_ETCD,
};

/* The names on the wire, in the order of the enum, and NULL. */
extern const char *const definitions_mode_names[];

/* A broker group that shares the definitions, whether it runs or not. */
struct member_progress {
    struct slice name;
    struct slice state; /* From its record; may be absent. */
    int64_t sequence;   /* The last that it has reported as applied; -1 if unknown. */
};

/* The reply to GET_DEFINITIONS_STATUS, ADOPT_DEFINITIONS and REPAIR_DEFINITIONS. */
struct definitions_report {
    int32_t mode; /* enum definitions_mode */
    struct slice cluster, broker_name;
    /* Equal on the brokers that share their definitions, and on no others. Absent if unmanaged. */
    struct slice source_id;
    /* All changes up to this one are in effect here, among them all that it has acknowledged. */
    int64_t sequence;
    int64_t age_ms;       /* Since the source last confirmed that the copy is current. */
    int64_t clock_ms;     /* Since 1970; 0 from release 0.3.0. */
    struct slice problem; /* Why changes are refused now; empty if they are accepted. */
    bool needs_repair;    /* etcd was wiped or restored, or is full. */
    BEAN_LIST(struct member_progress) members; /* Only if the request asks for them. */
};

extern const struct bean definitions_report_bean;

/* Returns whether the broker shares its definitions with others. */
bool definitions_report_is_managed(const struct definitions_report *report);

#endif
