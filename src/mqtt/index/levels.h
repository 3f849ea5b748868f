/* levels.h: walks the levels of a topic name or filter. "a//" has three, two of them empty. */
#ifndef SKYLARK_MQTT_INDEX_LEVELS_H
#define SKYLARK_MQTT_INDEX_LEVELS_H

#include "base/slice.h"

struct levels {
    struct slice text;
    size_t at; /* Where the next level begins; beyond the text after the last one. */
};

/* Returns false if no level is left. */
static inline bool levels_next(struct levels *levels, struct slice *out)
{
    struct slice text = levels->text;
    if (levels->at > text.n) return false;
    size_t end = levels->at;
    while (end < text.n && text.p[end] != '/')
        end++;
    *out = slice_skip(slice_of(text.p, end), levels->at);
    levels->at = end + 1;
    return true;
}

static inline bool level_is(struct slice level, char wildcard)
{
    return level.n == 1 && level.p[0] == (uint8_t)wildcard;
}

/* Returns whether a wildcard at the first level must not match the topic [MQTT-4.7.2-1]. */
static inline bool is_dollar_topic(struct slice topic)
{
    return topic.n && topic.p[0] == '$';
}

#endif
