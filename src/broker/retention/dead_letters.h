/* dead_letters.h: gives a dead-letter topic the retention that its group asks for.
 *
 * A group is the same on all brokers, but each has its own %DLQ% topic. So the group's
 * dlq.reserve.* attributes are copied into that topic, where replicas, older versions and tools see
 * them. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_RETENTION_DEAD_LETTERS_H
#define SKYLARK_BROKER_RETENTION_DEAD_LETTERS_H

#include "broker/state.h"

/* Adds the attributes that a dead-letter topic lacks. That replaces the topic's texts. */
void dead_letters_inherit(struct broker *b, const struct topic *topic);

/* Returns whether this is a dead-letter topic that keeps more than its group asks for, so that the
 * group's letters on another broker may expire sooner. */
bool dead_letters_have_local_rule(const struct broker *b, const struct topic *topic);

/* Appends the command that gives the group the topic's rule. */
void dead_letters_put_remedy(const struct topic *topic, struct buf *out);

/* For groups_options.replaced: copies the attributes that have changed. */
void dead_letters_follow_group(void *broker, const struct group_config *before,
                               const struct group_config *now);

#endif
