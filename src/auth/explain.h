/* explain.h: a decision together with its cause.
 *
 * The name that is judged can differ from the one asked for:
 * - %RETRY%g is the group g, and sending to it needs Sub. %RETRY%g+t also needs the topic t.
 * - %RETRY%g_t is the group g_t. For a request of group g it is also open with rights on both
 *   g and t, unless a Deny matches g_t and not g.
 * - %DLQ%g is a topic if an entry matches it, and else the group g.
 * Thread: the loop that owns the accounts.
 */
#ifndef SKYLARK_AUTH_EXPLAIN_H
#define SKYLARK_AUTH_EXPLAIN_H

#include "auth/auth.h"

/* What an MQTT client does within a RocketMQ topic. Entries with topic filters count only then. */
struct mqtt_need {
    struct slice topic;     /* A valid MQTT topic name, or a filter without "$share/NAME/". */
    struct slice client_id; /* May be empty. */
};

/* The request needs one of `actions` on the resource. */
struct need {
    enum resource_type type;
    struct slice name; /* A guard ignores it for RESOURCE_CLUSTER, and takes its own cluster. */
    uint32_t actions;
    struct slice group; /* The request's consumer group, if any. It counts for pop retry topics. */
    bool is_implied;    /* Allowed unless a Deny for this name, or for a prefix of it, decides. */
    bool accepts_sub;   /* Sub is enough if no entry matches `actions`. */
    const struct mqtt_need *mqtt; /* NULL for other protocols. */
};

enum verdict_cause {
    VERDICT_UNKNOWN_USER,
    VERDICT_DISABLED_USER,
    VERDICT_SUPER_USER,
    VERDICT_ENTRY,
    VERDICT_NO_ENTRY,
    VERDICT_ANY_USER, /* Every client needs this, or it is implied, and no entry forbids it. */
};

/* Borrows from the need and the account. */
struct verdict {
    bool allowed;
    enum verdict_cause cause;
    struct need judged;
    const struct acl_entry_info *entry; /* NULL unless the cause is VERDICT_ENTRY. */
    struct slice policy_type;           /* Of that entry: "Custom" or "Default". */
};

/* Decides. `account` may be NULL. With `source` NULL, no entry that lists addresses matches. */
struct verdict auth_explain(const struct account *account, const struct need *need,
                            const struct addr *source);
/* Appends one sentence that says why. */
void verdict_describe(const struct verdict *verdict, struct slice user, struct buf *out);
/* Returns NULL if the verdict allows, and else NO_PERMISSION with Apache RocketMQ's words. */
err_t verdict_error(const struct verdict *verdict, struct slice user,
                    const struct addr *source) MUST_CHECK;

/* Reads a question such as "Topic:orders" and "Pub", or "Sub,Get" for either. Errors: INVALID. */
err_t need_parse(struct slice resource, struct slice actions, struct need *out) MUST_CHECK;
/* Reads an IPv4 or IPv6 address without a port. */
bool source_parse_ip(struct slice text, struct addr *out);
/* Returns "Topic", "Group", "Cluster", "Namespace" or "*". */
const char *resource_type_name(enum resource_type type);

#endif
