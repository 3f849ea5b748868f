/* classes_kit.h: consumers of group G for the tests of subscription classes. They behave like the
 * official push consumer: they divide queues by the member list, and keep offsets in memory.
 *
 * Topics A and B have two queues each. A subscription is written "A:x||y B:*"; an expression that
 * starts with '=' is SQL92, with '~' for a blank. Thread: the test's.
 */
#ifndef SKYLARK_TESTS_FLOW_CLASSES_KIT_H
#define SKYLARK_TESTS_FLOW_CLASSES_KIT_H

#include "codec/body/body_classes.h"
#include "flow/consuming/pop_kit.h"

enum {
    CLASS_QUEUES = 2,
    CLASS_TOPICS = 3, /* A, B and %RETRY%G */
    /* After this long a class without consumers is gone, and its retries have been passed on. */
    CLASS_GONE_MS = 20000,
};

struct class_consumer {
    struct flow *flow;
    struct caller *caller;
    const char *id;
    const char *subscription;
    int32_t type;                                /* enum consume_type */
    int32_t model;                               /* enum message_model */
    int64_t offsets[CLASS_TOPICS][CLASS_QUEUES]; /* -1: it does not own the queue */
    struct message last;                         /* the last message that it received */
    char received[256];
    char remark[512]; /* of its last heartbeat */
};

/* Starts a broker in mode isolate with topics A and B; `setting` is one more KEY=VALUE, or NULL. */
struct flow *classes_flow_start(const char *setting);

/* Sends a message whose tag is the first letter of `body`. */
void classes_send(struct flow *f, const char *topic, int32_t queue_id, const char *body);

/* Sends `count` such messages to queue 0 of topic A, in one request. */
void classes_send_many(struct flow *f, int count, const char *body);

/* Connects a consumer without sending a heartbeat. */
struct class_consumer consumer_connect(struct flow *f, const char *id);

/* Sends a heartbeat with this subscription, and returns the reply's code. */
int32_t consumer_subscribe(struct class_consumer *c, const char *subscription);

/* Connects a consumer whose heartbeat must be accepted. */
struct class_consumer consumer_join(struct flow *f, const char *id, const char *subscription);

/* Closes the connection and lets the broker notice it. */
void consumer_leave(struct class_consumer *c);

/* Connects again after a restart of the broker. It keeps its offsets, and sends no heartbeat. */
void consumer_reconnect(struct class_consumer *c);

/* Rebalances, pulls its queues to their ends and commits. Returns the bodies that it got,
 * separated by blanks, in the order of topics and queues. */
const char *consumer_poll(struct class_consumer *c);

/* Pulls a queue of topic A once, at this offset. It neither waits nor commits. */
struct pulled consumer_pull_at(struct class_consumer *c, int32_t queue_id, int64_t offset);

/* Pulls queue 0 of topic A at this offset, which the pull also commits. Returns the code. */
int32_t consumer_pull_committing(struct class_consumer *c, int64_t offset);

/* Begins a pull in queue 0 of topic A that may wait 20 s; consumer_await_pull() takes its reply. */
int32_t consumer_begin_long_pull(struct class_consumer *c, int64_t offset);
struct pulled consumer_await_pull(struct class_consumer *c, int32_t opaque, int64_t limit_ms);

/* Commits an offset, and expects a reply of success. The broker may still have ignored it. */
void consumer_commit_at(struct class_consumer *c, const char *topic, int32_t queue_id,
                        int64_t offset);

/* Returns how often the consumer is told to rebalance, until no notice has come for that long. */
int consumer_count_notices(struct class_consumer *c, int64_t quiet_ms);

/* Sends the last message back, to be retried after `level`'s delay. */
void consumer_fail_last(struct class_consumer *c, int32_t level);

/* Sends a request on the consumer's connection, and returns the reply's code. */
int32_t consumer_request(struct class_consumer *c, int32_t code, const struct header_kind *kind,
                         const void *header, const char *body);

/* Returns the classes of group G; they live in the flow's arena. */
struct class_list classes_of(struct flow *f);

/* Returns the offset that the broker keeps for the class at this position of classes_of(), or -1.
 */
int64_t classes_stored_offset(struct flow *f, size_t index, const char *topic, int32_t queue_id);

/* Resets group G in topic A to a time; -1 stands for the ends of the queues. */
void classes_reset(struct flow *f, int64_t time_ms);

/* Returns how many of group G's recent deliveries of the topic had this enum delivery_outcome. */
int64_t classes_count_outcomes(struct flow *f, const char *topic, int outcome);

/* Drops the class at this position of classes_of(), and returns the reply's code. */
int32_t classes_drop(struct flow *f, size_t index);

/* Sets the mode of group G, and returns the reply's code. NULL removes the group's own mode. */
int32_t classes_set_mode(struct flow *f, const char *mode);

/* Returns the lag of group G in a topic, as GET_CONSUME_STATS reports it. */
int64_t classes_group_lag(struct flow *f, const char *topic);

/* Returns whether a file below the store's config directory contains the text. */
bool classes_file_has(struct flow *f, const char *name, const char *text);

/* Collects the log until classes_expect_log(), which fails unless it contains the text. */
void classes_watch_log(void);
void classes_expect_log(const char *text);

#endif
