/* tally.h: counts a group's members by consume type, message model and subscription class, so that
 * a member can join or leave without a walk over the others.
 *
 * The counted fields of a member change only through these functions. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MEMBERS_TALLY_H
#define SKYLARK_BROKER_MEMBERS_TALLY_H

#include "broker/members/members.h"

/* Counts a new member, which is in no class. */
void tally_add_member(struct member *member);

/* Stops counting a member that leaves its group. */
void tally_remove_member(struct member *member);

/* Sets the fields of the same names. */
void member_set_kind(struct member *member, enum consume_type type, enum message_model model,
                     bool subscribed);

/* Moves the member to a subscription class; 0 is none. */
void member_set_class(struct member *member, uint64_t class_id);

/* Returns whether the member shares queues and has listed its subscriptions, but has no class. */
bool member_is_unplaced(const struct member *member);

/* Returns whether every member of the group has this consume type. */
bool tally_all_have_type(const struct member_group *group, enum consume_type type);

/* Returns whether every member of the group has this message model. */
bool tally_all_have_model(const struct member_group *group, enum message_model model);

#endif
