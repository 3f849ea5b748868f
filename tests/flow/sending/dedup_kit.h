/* dedup_kit.h: requests about the topic "T", which has two queues and a dedup window. */
#ifndef SKYLARK_TESTS_FLOW_SENDING_DEDUP_KIT_H
#define SKYLARK_TESTS_FLOW_SENDING_DEDUP_KIT_H

#include "flow/flow.h"

#define WINDOW "+dedup.window=600"
#define HALF "TRAN_MSG=true;PGROUP=P;"

enum { COMMIT = SYS_FLAG_TRANSACTION_COMMIT, ROLLBACK = SYS_FLAG_TRANSACTION_ROLLBACK };

/* `setting` may be NULL. */
struct flow *start_with_window(const char *setting);
/* Deletes T and creates it again. */
void recreate_topic(struct flow *f);
/* Begins a send to T, and returns its opaque. */
int32_t begin_send(struct flow *f, int32_t queue_id, const char *properties, const char *body);
/* Returns the code of a reply, or -1 if none comes in time. */
int32_t reply_code(struct flow *f, int32_t opaque, int64_t limit_ms);
/* Sends to queue 0 of T as the Java client does, with the born time of `age_ms` ago. The flow's
 * connection is a Java client's from then on. */
struct sent send_as_java(struct flow *f, int64_t age_ms, const char *properties, const char *body);
/* Replaces the flow's connection, after the close of the old one has reached the broker. */
void reconnect(struct flow *f);
/* Returns the reply's code. */
int32_t end_transaction(struct flow *f, struct sent half, int32_t outcome);
int32_t answer_check(struct flow *f, struct sent half, int32_t outcome);
/* Commits as the Java client does, without a reply. The broker writes the op record later. */
void commit_one_way(struct flow *f, struct sent half);

#endif
