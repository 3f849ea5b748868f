/* account.h - what commands on users and permissions share. The room's own. Threads: loop */
#ifndef SKYLARK_ADMIN_ACCOUNT_ACCOUNT_H
#define SKYLARK_ADMIN_ACCOUNT_ACCOUNT_H

#include "admin/command.h"
#include "codec/body/body_accounts.h"

/* The params "brokerAddr" and "clusterName" under the letters of mqadmin: accounts are kept by slaves, too. */
#define ACCOUNT_BROKERS \
    {"brokerAddr", "b", PARAM_VALUE, "ADDR", "Only this broker."}, \
    {"clusterName", "c", PARAM_VALUE, "CLUSTER", "All brokers of this cluster."}
#define ACCOUNT_MASTERS \
    {"brokerAddr", "b", PARAM_VALUE, "ADDR", "Only this broker."}, \
    {"clusterName", "c", PARAM_VALUE, "CLUSTER", "All masters of this cluster."}
/* The same for short forms: --broker is an option of all commands. */
#define ACCOUNT_CLUSTER {"cluster", NULL, PARAM_VALUE, "CLUSTER", "Only this cluster (default: all brokers)."}

/* One that changes something at all brokers, the same at each. */
struct account_change {
    int32_t code;
    const struct header_kind *kind;
    const void *header;
    struct slice body;
    const char *done;
    struct slice username; /* The user who may lose rights by it; empty if none can. */
    struct slice warning;  /* About the input; may be empty. */
    struct slice resources; /* Of the ACL entries that it writes, with commas; may be empty. */
};

/* Asks j->state, a struct account_change, of all brokers, slaves too; ends the job. */
void account_change(struct job *j);

/* "a,b" as texts without blanks around them; empty ones do not count. */
struct account_texts { struct slice *items; size_t count; };
struct account_texts account_split(struct job *j, struct slice text);
/* "a,b" of them. */
struct slice account_join(struct job *j, const struct slice *items, size_t count);

/* "alice" is "User:alice" in short forms. */
struct slice account_subject(struct job *j, struct slice text);
/* Adds the cells policyType, resource, actions, sourceIps and decision to a row. */
void account_put_entry(struct job *j, struct table *t, struct slice policy_type,
                       const struct acl_entry_info *entry);
/* Checks the value of --sourceIp, which may be absent. Errors: USAGE. */
err_t account_check_source_ip(struct slice text) MUST_CHECK;

/* Parts of results (shape.h) and of routes (http_route.h) that several files use. */
#define API_SUBJECT                                                                                \
    API_PARAM("subject", .max = 260, .is_required = true, .help = "NAME or User:NAME.")

#endif
