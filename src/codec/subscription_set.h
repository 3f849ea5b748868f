/* subscription_set.h: everything that one consumer subscribes to, in a canonical form.
 *
 * Two consumers ask for the same messages if their sets have the same id. The order of topics and
 * tags, blanks around tags, subscription versions and retry topics make no difference. The id
 * depends on nothing else, so all brokers and proxies agree on it. Thread: the set's owner.
 */
#ifndef SKYLARK_CODEC_SUBSCRIPTION_SET_H
#define SKYLARK_CODEC_SUBSCRIPTION_SET_H

#include "codec/body/body_classes.h"

enum { SUBSCRIPTION_SET_MAX_BYTES = 1 << 20, SUBSCRIPTION_ID_TEXT = 17 };

/* One allocation, released with free(). */
struct subscription_set {
    uint64_t id;       /* never 0 */
    struct slice text; /* each filter's topic, type and expression, each as "LENGTH:BYTES" */
    size_t count;
    struct class_filter filters[]; /* sorted by topic; they borrow from `text` */
};

/* Builds the set of `filters`. Of several filters for one topic the last counts.
 * Errors: INVALID if the set's text would exceed SUBSCRIPTION_SET_MAX_BYTES. */
err_t subscription_set_new(const struct class_filter *filters, size_t count,
                           struct subscription_set **out) MUST_CHECK;

/* Builds a set from the `text` of another. Errors: INVALID. */
err_t subscription_set_parse(struct slice text, struct subscription_set **out) MUST_CHECK;

/* Returns a copy of the set. */
struct subscription_set *subscription_set_copy(const struct subscription_set *set);

/* Returns the set's filter for the topic, or NULL. */
const struct class_filter *subscription_set_find(const struct subscription_set *set,
                                                 struct slice topic);

/* Returns whether the set has this filter, which need not be in canonical form. */
bool subscription_set_has(const struct subscription_set *set, const struct class_filter *filter);

/* Returns the first topic for which the sets differ; its `p` is NULL if they are equal. */
struct slice subscription_set_difference(const struct subscription_set *a,
                                         const struct subscription_set *b);

/* Writes an id as 16 hex digits and a NUL, and returns the digits. */
struct slice subscription_id_format(uint64_t id, char out[static SUBSCRIPTION_ID_TEXT]);

/* Returns the id that 16 hex digits stand for, or 0 for any other text. */
uint64_t subscription_id_parse(struct slice text);

/* Returns "GROUP%%ID" if the topic has the form of a class's pop retry topic, which is
 * "%RETRY%GROUP%%ID_TOPIC" or the same with '+'. Otherwise the result is empty. */
struct slice class_name_in_retry_topic(struct slice topic);

#endif
