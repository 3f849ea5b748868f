/* verdict.h - what a group's subscription says of one message. The folder's own.
 * Threads  loop */
#ifndef SKYLARK_BROKER_WHY_VERDICT_H
#define SKYLARK_BROKER_WHY_VERDICT_H

#include "broker/state.h"
#include "broker/why/answer.h"
#include "codec/body/body_classes.h"

struct verdict_filter {
    struct subscription subscription;
    struct filter *sql; /* NULL for tags, and for an invalid expression */
    bool is_ignored;    /* It is invalid, and pulls with it get every message. */
    struct arena arena;
};

/* Finds the filter of a class, or of the group if `class` is NULL. Returns false if none is known
 * for the topic; otherwise call verdict_close() within the same loop iteration. */
bool verdict_open(struct broker *b, struct slice group, const struct class_report *class,
                  struct slice topic, struct verdict_filter *out);
/* In mode share, gives the class the filters of a variant that subscribes to the message, or else
 * of the last one that has the topic. */
void verdict_choose_variant(struct broker *b, struct class_report *class, struct slice topic,
                            const struct message *m);
void verdict_close(struct verdict_filter *x);
bool verdict_matches(const struct verdict_filter *x, const struct message *m);
bool verdict_matches_all(const struct verdict_filter *x);
/* Describes an SQL92 filter that is invalid or has unread text. Returns NULL for any other. */
const char *verdict_describe_mistake(const struct verdict_filter *x, struct answer_text *a);
/* Returns the first SQL92 clause that excludes the message, and why; "" for tags. */
const char *verdict_name_clause(const struct verdict_filter *x, const struct message *m, struct answer_text *a);
/* Returns a sentence about syntax that a tag expression has but tags do not support, or NULL. */
const char *verdict_find_tag_mistake(const struct verdict_filter *x);
/* Adds the filter and its verdict on the message as facts. If the message does not match, the
 * sentence names the tag or the first clause that excludes it. */
void verdict_tell(const struct verdict_filter *x, const struct message *m, struct answer_text *a);
/* Returns the wall time at which the class joined older ones, or 0 if there is none. It began at
 * their offsets, so it may have passed an earlier message without getting it. */
int64_t verdict_class_joined_ms(const struct broker *b, const struct class_list *list,
                                const struct class_report *class);

#endif
