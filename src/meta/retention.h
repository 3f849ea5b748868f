/* retention.h: reads retention rules from attributes, and compares them. Thread: any. */
#ifndef SKYLARK_META_RETENTION_H
#define SKYLARK_META_RETENTION_H

#include "codec/body/body_topic_config.h"
#include "codec/retention_rule.h"

/* Attributes that are not valid count as absent, because a file may hold any text. */
struct retention_rule retention_of_topic(const struct topic_config *config);
/* Returns the rule after "+key=value,-key". Edits that a broker would refuse change nothing. */
struct retention_rule retention_after_edits(const struct topic_config *config, struct slice edits);
/* The same for the attributes with which a topic is created. */
struct retention_rule retention_of_new_topic(struct slice edits);
/* The same for the whole configuration, which borrows from all arguments. */
struct topic_config retention_edit_topic(const struct topic_config *config, struct slice edits,
                                         struct arena *arena);

/* What a changed topic deletes besides what its rule lets expire. */
struct new_cleanup {
    bool compacts;
    int32_t lite_minutes; /* A shorter lite.topic.expiration, or 0. */
};

struct new_cleanup retention_new_cleanup(const struct topic_config *now,
                                         const struct topic_config *next);

/* If the change sets a limit that is more likely a slip than meant, appends a sentence about it and
 * returns true. */
bool retention_warn_if_tiny(struct slice topic, struct retention_rule before,
                            struct retention_rule after, struct buf *out);

/* Writes a time as options take it: "12h", "30d" or "forever". */
void retention_put_hours(struct buf *out, int64_t hours);

/* Returns whether the text may name a key that decides when messages are deleted. */
bool retention_is_in_settings(struct slice text);
/* Returns whether `changes` lowers one of a broker's retention times. Both are properties texts. */
bool retention_settings_keep_less(struct slice now, struct slice changes);

#endif
