/* formats.h: decodes the entries of a Java broker's RocksDB databases.
 *
 * Layouts: docs/internals/protocol/store.md 12. A decoder returns false for an entry that has
 * another layout. Results borrow from the entry, or lie in the arena. No I/O. Thread: any.
 */
#ifndef SKYLARK_TOOLS_CONVERT_FORMATS_H
#define SKYLARK_TOOLS_CONVERT_FORMATS_H

#include "codec/body/body_topic_config.h"
#include "codec/stored/pop_record.h"

/* No offset or time in milliseconds is as large, so sums of a few cannot overflow. */
#define JAVA_NUMBER_LIMIT (INT64_C(1) << 56)

/* An entry of the family `offset` of the consume queues. */
struct java_queue_bound {
    enum { BOUND_FIRST, BOUND_LAST, BOUND_DISPATCHED } kind;
    struct slice topic;
    int32_t queue_id;
    int64_t log_offset;   /* BOUND_DISPATCHED: the end of the records that the queues know. */
    int64_t queue_offset; /* BOUND_LAST: -1 if the queue is empty. */
};

bool java_queue_bound_decode(struct slice key, struct slice value, struct java_queue_bound *out);

enum java_v2_table { V2_COMMITTED = 1, V2_PULLED, V2_TOPICS, V2_GROUPS };

/* An entry of config/rdb. */
struct java_v2_entry {
    enum java_v2_table table;
    bool is_version;
    struct data_version version;
    struct slice name; /* Of the topic or group; in the tables of offsets, of the group. */
    struct slice json;
    struct slice topic;
    int32_t queue_id;
    int64_t queue_offset;
};

bool java_v2_decode(struct slice key, struct slice value, struct java_v2_entry *out);

/* Decodes a value of the family `popState` as a checkpoint of one message, without a broker. */
bool java_pop_decode(struct slice value, struct arena *arena, struct pop_record *out);

/* An entry of the family `timer`. */
struct java_timer {
    enum { JAVA_TIMER_MESSAGE, JAVA_TIMER_DELIVERED_MS, JAVA_TIMER_SCANNED_OFFSET } kind;
    int64_t number; /* The message's due time, or the checkpoint's value. */
};

bool java_timer_decode(struct slice key, struct slice value, struct java_timer *out);

/* An entry of the family `trans`. */
struct java_half {
    bool is_checkpoint; /* It names the newest half message that was ever added. */
    int64_t log_offset;
};

bool java_half_decode(struct slice key, struct slice value, struct java_half *out);

#endif
