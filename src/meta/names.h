/* names.h - what topics and groups may be called, and the names that mean something.
 * Facts    docs/internals/protocol/semantics.md 1.1, 1.2, 4; vectors: tests/fixtures/vectors/name_rules.jsonl
 * Threads  any */
#ifndef SKYLARK_META_NAMES_H
#define SKYLARK_META_NAMES_H

#include "base/buf.h"

enum { TOPIC_NAME_MAX = 127, RETRY_TOPIC_NAME_MAX = 255, GROUP_NAME_MAX = 120 };

/* Errors: INVALID, with the wording clients know. p NULL counts as blank. */
err_t topic_name_check(struct slice topic) MUST_CHECK;
err_t group_name_check(struct slice group) MUST_CHECK;

/* The fixed names, NULL-terminated. */
extern const char *const system_topic_names[];
/* By name alone; a broker adds the topics it made at start (struct topic, `system`). */
bool topic_name_is_system(struct slice topic);
/* Topics that clients may not send to. */
bool topic_name_is_closed(struct slice topic);
/* Holds the replicated state of a failover group, users' secrets included. It is never in the
 * table of topics, and no request may read, write or delete it. */
#define STATE_TOPIC "rmq_sys_skylark_state"
/* Delayed and transactional messages on their way to a static topic's queue that has moved. */
#define LATE_TOPIC "rmq_sys_skylark_late"
static inline bool topic_name_is_state(struct slice topic)
{
    return slice_eq(topic, SLICE(STATE_TOPIC));
}
/* MQTT: the journal of the sessions, publishes on their way to other brokers, and copies of other
 * brokers' messages. They are protected like STATE_TOPIC. */
#define MQTT_JOURNAL_TOPIC "rmq_sys_skylark_mqtt"
#define MQTT_OUTBOX_TOPIC MQTT_JOURNAL_TOPIC "_outbox"
#define MQTT_FEED_TOPIC MQTT_JOURNAL_TOPIC "_feed"
/* The recent changes of saved tables (broker/table_journal.h), with a queue for each table. */
#define TABLE_JOURNAL_TOPIC "rmq_sys_skylark_tables"
/* Returns whether the topic is one that no request may read, write, create or delete. */
static inline bool topic_name_is_private(struct slice topic)
{
    return topic_name_is_state(topic) || slice_starts(topic, SLICE(MQTT_JOURNAL_TOPIC)) ||
           slice_eq(topic, SLICE(TABLE_JOURNAL_TOPIC));
}
bool group_name_is_system(struct slice group);
/* Returns whether each broker group keeps such a topic for itself, also in a cluster that shares its
 * definitions: system, retry, dead-letter and light topics. */
bool topic_name_is_local(struct slice topic);
/* Returns whether each broker group keeps such a group for itself: light groups and those of rules. */
bool group_name_is_local(struct slice group);

static inline bool topic_name_is_retry(struct slice topic) { return slice_starts(topic, SLICE("%RETRY%")); }
static inline bool topic_name_is_dead_letter(struct slice topic) { return slice_starts(topic, SLICE("%DLQ%")); }
/* The group of "%RETRY%group" or "%DLQ%group". */
static inline struct slice topic_name_group(struct slice topic) { return slice_skip(topic, topic_name_is_retry(topic) ? 7 : 5); }
/* Appends "%RETRY%group". */
void retry_topic_name(struct slice group, struct buf *out);
/* Appends "%DLQ%group". */
void dead_letter_topic_name(struct slice group, struct buf *out);

#endif
