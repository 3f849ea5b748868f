/* delivery_kit.h: a broker with topic T, and ways to observe how it stores and delivers messages.
 * Thread: the test's. */
#ifndef SKYLARK_TESTS_FLOW_SENDING_DELIVERY_KIT_H
#define SKYLARK_TESTS_FLOW_SENDING_DELIVERY_KIT_H

#include "base/text.h"
#include "broker/feature.h"
#include "broker/state.h"
#include "flow/flow.h"

/* Starts a broker with these KEY=VALUE settings, or with NULL for none, and creates topic T. */
#define DELIVERY_START(queues, ...) delivery_start(queues, (const char *const[]){__VA_ARGS__, NULL})
struct flow *delivery_start(int32_t queues, const char *const *settings);

/* Sends UPDATE_BROKER_CONFIG, which must succeed. */
void delivery_configure(struct flow *f, const char *lines);
void delivery_set_queues(struct flow *f, int32_t read_queues, int32_t write_queues);
void delivery_delete_topic(struct flow *f, const char *topic);

/* Creates the group if necessary, and commits its offset. */
void delivery_commit(struct flow *f, const char *group, const char *topic, int32_t queue_id,
                     int64_t offset);

/* Sends equal messages to T, one by one. */
void delivery_send_many(struct flow *f, int32_t queue_id, const char *properties, int count);
void delivery_send_sized(struct flow *f, int32_t queue_id, size_t body_bytes, int count);
/* Sends equal messages to queue 0 of T in one request. */
void delivery_send_batch(struct flow *f, const char *properties, int count);

/* Returns the end of a topic's queue 0. */
int64_t delivery_count(struct flow *f, const char *topic);
/* Runs until that queue has at least `count` messages, and not one iteration longer. */
void delivery_await(struct flow *f, const char *topic, int64_t count, int64_t limit_ms);
int64_t delivery_now_ms(struct flow *f);

/* Runs for so long, and returns the number of loop iterations. */
int64_t delivery_turns(struct flow *f, int64_t duration_ms);

/* Adds up the series whose labels contain the text. It needs metricsExporterType=PROM. */
int64_t delivery_series(struct flow *f, enum metric metric, const char *label);

/* Collects the log between the first and the last function. */
void delivery_log_begin(void);
int delivery_log_count(const char *text);
void delivery_log_end(void);

#endif
