/* operator_kit.h: an operator's requests to one broker, which must succeed.
 *
 * `user` signs a request, and is NULL where security is off. `fields` is "name=value&name=value".
 * Results lie in the flow's arena.
 */
#ifndef SKYLARK_TESTS_FLOW_OPERATOR_KIT_H
#define SKYLARK_TESTS_FLOW_OPERATOR_KIT_H

#include "codec/body/body_quota_usage.h"
#include "flow/security/access_kit.h"

/* The constant fields of a request that creates a topic of one queue; the name follows. */
#define TOPIC_FIELDS                                                                               \
    "defaultTopic=TBW102&order=false&perm=6&readQueueNums=1&writeQueueNums=1&topicFilterType="     \
    "SINGLE_TAG&"

/* Returns the reply. `body` may be NULL. */
const struct frame *operator_do(struct flow *f, const char *user, int32_t code, const char *fields,
                                const char *body);

/* Decodes the body of the reply. */
void operator_read(struct flow *f, const char *user, int32_t code, const char *fields,
                   const struct bean *bean, void *out);

/* Sets one limit, such as "messagesIn", as root. Returns the reply's body. */
struct slice operator_set_quota(struct flow *f, const char *subject, const char *limit, int value);

/* Returns the usage of one subject, or with "" of all that the user may see. */
struct usage_report operator_usage(struct flow *f, const char *user, const char *subject);

/* Stores a consumer offset. */
void operator_commit(struct flow *f, const char *group, const char *topic, int queue_id,
                     int offset);

/* Creates or changes a topic whose numbers of read and write queues may differ. */
void operator_set_queues(struct flow *f, const char *topic, int read_queues, int write_queues);

#endif
