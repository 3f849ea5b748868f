/* replies.h: reads those replies of a source broker for which the codec has no bean.
 *
 * No I/O; any thread. Errors: BODY.
 */
#ifndef SKYLARK_BROKER_MIRRORS_REPLIES_H
#define SKYLARK_BROKER_MIRRORS_REPLIES_H

#include "base/json.h"
#include "base/map.h"
#include "codec/delay_levels.h"
#include "codec/message.h"

/* One group's offsets in one topic, indexed by queue id; -1 where it has none. */
struct consumed_topic {
    struct slice topic, group;
    int64_t *offsets;
    size_t count;
};

/* Zeroes are an empty table. */
struct consumed_table {
    struct arena memory;
    struct map rows; /* "topic@group" -> struct consumed_topic */
};

/* Reads the reply to GET_ALL_CONSUMER_OFFSET or GET_CONSUMED_OFFSETS. The table owns its texts. */
err_t consumed_table_decode(struct slice body, struct consumed_table *out) MUST_CHECK;
/* Empties the table. */
void consumed_table_done(struct consumed_table *table);
/* Returns the row, or NULL. */
const struct consumed_topic *consumed_table_find(const struct consumed_table *table,
                                                 struct slice topic, struct slice group);
/* Returns a queue's offset, or 0 if there is none. `row` may be NULL. */
int64_t consumed_offset(const struct consumed_topic *row, int32_t queue_id);

struct delivered_delays {
    int64_t offsets[DELAY_LEVELS_MAX]; /* by queue id, which is the level less one */
};

/* Returns the number of delay levels in the reply to GET_BROKER_CONFIG, or 0 if it names none. */
size_t delay_level_count_decode(struct slice body);

/* Reads the reply to GET_ALL_DELAY_OFFSET. */
err_t delivered_delays_decode(struct slice body, struct delivered_delays *out) MUST_CHECK;

/* Reads the reply to GET_TIMER_METRICS, and reports each topic that has timer messages waiting. */
err_t timer_counts_decode(struct slice body,
                          void (*each)(void *ctx, struct slice topic, int64_t count),
                          void *ctx) MUST_CHECK;

/* Takes the next record off the body of a pull. */
err_t pulled_record_next(struct slice *rest, struct message *out) MUST_CHECK;

/* Returns a number from a source, limited to 0 and to what can be added up safely. */
int64_t source_number(int64_t number);

#endif
