/* login_limit.h: bounds how fast one address can guess passwords.
 *
 * Each address, or each /64 of IPv6, has a token bucket of failures that refills in a minute. While
 * it is empty, signatures from there are not checked, with two exceptions. A connection that has
 * proved a user continues as that user, until it sends a wrong signature. And names that have not
 * failed in the current minute may be tried until LOGIN_NAMES_MAX have, so that one application
 * with a wrong password does not lock out its neighbors. Thread: its owner's.
 */
#ifndef SKYLARK_AUTH_LOGIN_LIMIT_H
#define SKYLARK_AUTH_LOGIN_LIMIT_H

#include "base/addr.h"

/* A full table forgets the address or connection that it has not seen for the longest time. */
enum {
    LOGIN_ADDRESSES_MAX = 65536,
    LOGIN_CONNECTIONS_MAX = 131072,
    LOGIN_USERS_PER_CONNECTION = 8,
    LOGIN_NAMES_MAX = 8,
};

struct login_limit;

struct login_limit *login_limit_new(int32_t failures_per_minute);
void login_limit_free(struct login_limit *limit);

/* Returns whether a signature for this name from this address may be checked. */
bool login_limit_may_try(const struct login_limit *limit, const struct addr *source,
                         struct slice name, int64_t now_ms);
/* Counts a failure. Returns true if the address is limited now, at most once a minute for each. */
bool login_limit_note_failure(struct login_limit *limit, const struct addr *source,
                              struct slice name, int64_t now_ms);

/* Connection 0 never has a proof. */
bool login_limit_has_proof(struct login_limit *limit, uint64_t connection_id, uint64_t user_id);
void login_limit_add_proof(struct login_limit *limit, uint64_t connection_id, uint64_t user_id);
void login_limit_drop_proof(struct login_limit *limit, uint64_t connection_id, uint64_t user_id);
void login_limit_forget_connection(struct login_limit *limit, uint64_t connection_id);

#endif
