/* owner.h: who may end a transaction, and be asked about it, if its half message names an owner.
 * An empty owner restricts nothing. Thread: broker loop. */
#ifndef SKYLARK_BROKER_TRANSACTION_OWNER_H
#define SKYLARK_BROKER_TRANSACTION_OWNER_H

#include "broker/state.h"

/* Requires that the caller is the owner or a super user. Errors: NO_PERMISSION. */
err_t transaction_owner_require(struct broker *b, const struct call *call,
                                struct slice owner) MUST_CHECK;

/* Returns whether the principal counts as the owner, as all do while security is not enforced. */
bool transaction_owner_is(const struct broker *b, const struct principal *principal,
                          struct slice owner);

/* Returns whether the client is a proxy, which passes a check on only to the owner's producers. */
bool transaction_owner_may_be_behind(const struct broker *b, const struct client *client);

#endif
