/* access.h: the admission of a request, and the checks that only a handler can make.
 *
 * The guard has judged the names in a request before its handler runs (catalog/requests.def). With
 * security off, each check here passes at once. Errors: NO_PERMISSION. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_ACCOUNTS_ACCESS_H
#define SKYLARK_BROKER_ACCOUNTS_ACCESS_H

#include "auth/auth.h"
#include "auth/explain.h"
#include "broker/state.h"

/* Lets b->guard, which must exist, judge the request, and sets call->principal. */
err_t access_admit(struct broker *b, struct call *call) MUST_CHECK;

/* Requires one of `actions` on a consumer group that the request reaches without naming it. */
err_t access_require_group(struct broker *b, const struct call *call, struct slice group,
                           uint32_t actions) MUST_CHECK;

/* Returns whether the caller has a right, without counting or auditing a refusal. */
bool access_allows(const struct broker *b, const struct call *call, const struct need *need);

/* Returns whether the caller has one of `actions` on a consumer group. */
bool access_allows_group(const struct broker *b, const struct call *call, struct slice group,
                         uint32_t actions);

/* Returns whether the reply to a request for a list shows the row of a topic that takes Get. */
bool access_shows_topic_row(const struct broker *b, const struct call *call, struct slice topic);

/* Returns the user to whose connections and sessions a list is limited; p is NULL if it has all. */
struct slice access_listed_user(const struct broker *b, const struct call *call);

/* Requires Pub on the cluster's reply topic: a reply is pushed whatever topic it names. */
err_t access_check_reply(struct broker *b, const struct call *call) MUST_CHECK;

/* Returns whether the record's queue has an entry for it. May leave the store cold. */
bool access_record_is_real(struct store *store, const struct message *m);

/* Judges a record that was found by an offset from the client. It must be a stored message, not
 * bytes inside one, and the caller needs one of `actions` on its real topic or on one of its light
 * queues. `group` is the request's consumer group, if any. Also NOT_IN_MEMORY: the store is then
 * cold, and the request must begin again. */
err_t access_check_record(struct broker *b, const struct call *call, const struct message *record,
                          struct slice group, uint32_t actions) MUST_CHECK;

/* Does the same for the bytes of a record that is known to be whole. */
err_t access_check_bytes(struct broker *b, const struct call *call, struct slice record,
                         struct slice group, uint32_t actions) MUST_CHECK;

/* Leaves appends to internal topics to super users: such a record can name any topic as its
 * destination. */
err_t access_check_append(struct broker *b, const struct call *call, struct slice topic) MUST_CHECK;

/* Returns whether the user of the client's last heartbeat may send to the topic. */
bool access_client_may_send(const struct broker *b, const struct client *client,
                            struct slice topic);

/* Why the user in the field `user` of a WHY request may, or may not, use a group and a topic. */
struct access_explanation {
    struct buf reason; /* Empty if the request names no user. The caller frees it. */
    bool is_refused;   /* The user lacks the right, and the broker enforces that. */
};

/* Explains `actions` on the group and the topic, either of which may have p NULL. Only a super user
 * may ask about another user. Also INVALID, for the field sourceIp. */
err_t access_explain(struct broker *b, const struct call *call, struct slice group,
                     struct slice topic, uint32_t actions,
                     struct access_explanation *out) MUST_CHECK;

/* Refuses a request that has waited, if its user has been disabled or deleted meanwhile, has a new
 * password, or has lost Sub on the group or the topic. */
err_t access_check_waiting(struct broker *b, const struct call *call, struct slice group,
                           struct slice topic) MUST_CHECK;

/* Wakes the long polls of users who are revoked. Call it after users change. */
void access_end_revoked_waits(struct broker *b);

#endif
