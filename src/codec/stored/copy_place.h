/* copy_place.h: what a record says about the stage that its message is in.
 *
 * A broker stores a message again whenever it moves: from the half queue, out of a delay, into a
 * retry or dead-letter topic. All these copies keep the UNIQ_KEY. Thread: any.
 */
#ifndef SKYLARK_CODEC_COPY_PLACE_H
#define SKYLARK_CODEC_COPY_PLACE_H

#include "codec/message.h"

/* The cluster's name completes it. Pops keep their checkpoints in that topic, as timed messages. */
#define REVIVE_TOPIC_PREFIX "rmq_sys_REVIVE_LOG_"

/* The places before COPY_TOPIC are internal topics, in the order in which a message passes them. */
enum copy_place {
    COPY_HALF,
    COPY_DISCARDED, /* A half message that has used up its checks. */
    COPY_LEVEL,
    COPY_WHEEL,
    COPY_TOPIC,
    COPY_RETRY,
    COPY_DEAD,
};

/* Returns the name of the internal topic of a place before COPY_TOPIC. */
struct slice copy_place_topic(enum copy_place place);

/* Returns the place of a record in `stored_in`, for a message that was sent to `topic`. */
enum copy_place copy_place_of(struct slice stored_in, struct slice topic);

/* Returns the record's topic, or for an internal topic the one that the record is bound for. */
struct slice copy_destination(const struct message *m);

/* Returns whether the record can be a copy of a message that was sent to `topic`. */
bool copy_is_of_topic(const struct message *m, struct slice topic);

/* Returns whether a record of the timer topic is the marker that recalls another one. */
bool copy_is_recall(const struct message *m);

/* Returns when a record of the timer topic is due, in ms since 1970; 0 if it does not say.
 * `precision_ms` is the broker's timerPrecisionMs. */
int64_t copy_timer_due_ms(const struct message *m, int64_t precision_ms);

/* Returns a property as a number, or 0. */
int64_t copy_number(const struct message *m, const char *property);

#endif
