/* topic.h: MQTT's strings, topic names and topic filters (5.0 sections 1.5.4, 4.7 and 4.8).
 * Thread: any. */
#ifndef SKYLARK_CODEC_MQTT_TOPIC_H
#define SKYLARK_CODEC_MQTT_TOPIC_H

#include "base/slice.h"
#include "codec/mqtt/reason.h"

/* Skylark's limits for names and filters. A filter's "$share/NAME/" counts as bytes, not levels. */
enum { MQTT_TOPIC_MAX_BYTES = 4096, MQTT_TOPIC_MAX_LEVELS = 128 };

#define MQTT_SHARE_PREFIX SLICE("$share/")

/* Returns whether the text is well-formed UTF-8 without U+0000. Control characters and
 * noncharacters are allowed, so the text needs escaping in logs. */
bool mqtt_string_is_valid(struct slice text);

/* Checks a topic name: a valid string, not empty, no wildcard, within the limits.
 * Failure: MQTT_TOPIC_NAME_INVALID. */
struct mqtt_verdict mqtt_topic_check(struct slice name);

struct mqtt_filter {
    struct slice share;   /* NAME of "$share/NAME/PATTERN"; empty if the filter is not shared. */
    struct slice pattern; /* The filter without "$share/NAME/". */
    bool has_wildcard;
};

/* Checks and splits a topic filter. Failure: MQTT_TOPIC_FILTER_INVALID. */
struct mqtt_verdict mqtt_filter_parse(struct slice filter, struct mqtt_filter *out);

/* Returns whether a valid pattern matches a valid name. A pattern that starts with a wildcard does
 * not match a name that starts with '$'. */
bool mqtt_filter_matches(struct slice pattern, struct slice name);

/* Takes the next level off the front of a name or pattern; "a/" has the levels "a" and "". Returns
 * false after the last one, when rest->p is NULL. */
static inline bool mqtt_level_next(struct slice *rest, struct slice *level)
{
    if (!rest->p) return false;
    size_t length = 0;
    while (length < rest->n && rest->p[length] != '/')
        length++;
    *level = slice_of(rest->p, length);
    *rest = slice_skip(*rest, length + 1);
    return true;
}

/* Returns the level that may name a RocketMQ topic: the first one, after one leading '/'. */
struct slice mqtt_first_level(struct slice name_or_pattern);

#endif
