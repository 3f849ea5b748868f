/* mistakes.h: logs and remembers SQL92 filters that cannot mean what they say, when a pull or a pop
 * brings them. Such a filter is invalid, or has text that is not read (filter_has_unread()).
 *
 * A group and topic keep their last such filter for MISTAKE_KEPT_MS after its last use, so it is
 * logged once while the consumer runs. At most MISTAKES_MAX are kept; further ones are only logged.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_FILTERS_MISTAKES_H
#define SKYLARK_BROKER_FILTERS_MISTAKES_H

#include "base/map.h"
#include "broker/state.h"
#include "filter/filter.h"

/* A filter is kept for longer than a long poll lasts. */
enum { MISTAKE_KEPT_MS = 60000, MISTAKES_MAX = 256 };

struct filter_use {
    struct slice group, topic, expression;
    const struct filter *compiled; /* NULL: the expression is invalid. */
    bool is_pull; /* As in RocketMQ, an invalid filter lets a pull get every message. */
};

struct filter_mistakes {
    struct map by_use; /* group, a zero byte, topic -> the last mistake */
};

struct filter_mistake {
    struct slice expression;
    bool is_ignored; /* Pulls with it are served unfiltered. */
};

/* Notes a request's SQL92 filter. A sound one costs one comparison. */
void filter_mistakes_note(struct broker *b, const struct filter_use *use);
/* Returns the mistaken filter that the group has recently used, or NULL. It is valid until the next
 * request or tick. */
const struct filter_mistake *filter_mistakes_find(const struct broker *b, struct slice group,
                                                  struct slice topic);
void filter_mistakes_expire(struct broker *b);
void filter_mistakes_done(struct broker *b);

#endif
