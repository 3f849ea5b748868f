/* rules.h: what each remoting request needs, by its row in catalog/requests.def.
 *
 * Pure logic: a rule reads the names in a request with the decoders that its handler uses, and
 * knows no accounts. auth/guard.h decides. Thread: any.
 */
#ifndef SKYLARK_AUTH_RULES_RULES_H
#define SKYLARK_AUTH_RULES_RULES_H

#include "auth/guard.h"
#include "base/buf.h"

enum rule_access {
    ACCESS_SUPER,           /* Super users only, also when only authentication is on. */
    ACCESS_SUPER_OR_SELF,   /* The same, and the user that rule_subject() returns. */
    ACCESS_NEEDS,           /* A known user who has all that rule_visit_needs() reports. */
    ACCESS_USER,            /* Any known user. */
    ACCESS_OPEN_AT_NAMESRV, /* A name server asks for no signature; elsewhere as ACCESS_NEEDS. */
    ACCESS_TOKEN,           /* A broker asks for no signature: the handler checks a token. */
};

/* How the audit log describes a request. */
enum rule_form {
    RULE_FORM_TARGET,    /* Only the topics, groups or cluster that it needs rights on. */
    RULE_FORM_FIELDS,    /* The target, and the header's fields without secrets. */
    RULE_FORM_BODY,      /* The target, and the body, which must hold no secret. */
    RULE_FORM_SETTINGS,  /* The target, and the configuration keys in the body. */
    RULE_FORM_USER,      /* The user that the header names. */
    RULE_FORM_USER_INFO, /* That user, with the type and status in the body. */
    RULE_FORM_SUBJECT,   /* An ACL's subject, and the header's fields. */
    RULE_FORM_ACL,       /* An ACL's subject, and the entries in the body. */
    RULE_FORM_BRIDGE,    /* A mirror, rule or webhook, and its definition without secrets. */
};

struct rule {
    const char *name; /* "UPDATE_AND_CREATE_TOPIC"; NULL for a code without a row. */
    enum rule_access access;
    enum rule_form form;
    bool is_change; /* An administrative change, which the audit log records. */
    bool filters;   /* The handler obeys the list_scope of the principal. */
};

/* Returns the rule of a request code. A code without a row gets ACCESS_SUPER, as a change. */
const struct rule *rule_find(int32_t code);

/* Judges one need, whose name is valid only during the call. An error ends the visit. */
typedef err_t need_visitor(void *ctx, const struct need *need);

/* Reports each need of the request, and returns the visitor's first error. A request that cannot
 * be decoded gets the decoder's error, and must be refused. Nothing is allocated for sends, pulls,
 * pops and single acks. */
err_t rule_visit_needs(const struct frame *frame, struct slice body, need_visitor *visit,
                       void *ctx) MUST_CHECK;

/* Among the actions of rule_visit_names(), sets `accepts_sub`. Unlike with ACTION_SUB, a Deny of
 * Sub then does not refuse a user who has one of the other actions. */
enum { RULE_ELSE_SUB = 1 << 16 };

/* Reports what `actions` on a consumer group and on a topic need; a name with p NULL is left out.
 * The queue of a lite topic counts as its parent topic. Pub or Sub on an internal topic also needs
 * Update on the cluster. */
err_t rule_visit_names(struct slice group, struct slice topic, uint32_t actions,
                       need_visitor *visit, void *ctx) MUST_CHECK;

/* Reports Pub on each light queue in `names`, the INNER_MULTI_DISPATCH of a message to `topic`.
 * The need is implied for those whose first level is that topic, unless it is the trace topic. */
err_t rule_visit_light_queues(struct slice topic, struct slice names, need_visitor *visit,
                              void *ctx) MUST_CHECK;

/* Returns whether the topic holds records of other topics, or records that the broker acts on:
 * delayed messages, half messages, pop checkpoints, replicated state. */
bool rule_topic_is_internal(struct slice topic);

/* Returns the name of the user that an ACCESS_SUPER_OR_SELF request is about, or an empty slice.
 * It borrows from the frame. */
struct slice rule_subject(const struct frame *frame);

enum { RULE_TARGET_BYTES_MAX = 512, RULE_DETAIL_BYTES_MAX = 2048 };

/* Appends, for the audit log, the request's target ("Topic:orders", "User:alice", "Cluster") and
 * what it asks for, each cut at its limit. Neither contains a secret. It accepts any request. */
void rule_describe(const struct frame *frame, struct slice body, struct buf *out_target,
                   struct buf *out_detail);

#endif
