/* view.h: maintains a group's view, which maps each topic to the subscription that rules for it.
 *
 * The subscription with the highest version rules; among equal versions, the one added last.
 * Adding or removing one takes amortized time logarithmic in the number of members.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MEMBERS_VIEW_H
#define SKYLARK_BROKER_MEMBERS_VIEW_H

#include "broker/members/members.h"

/* Adds the member's interests, which must stay in place until view_remove_member(). */
void view_add_member(struct member *member);

/* Removes the member's interests, if they have been added. */
void view_remove_member(struct member *member);

#endif
