/* user_check.h: asks the brokers whether a user name and password are valid, and what the user may
 * do.
 *
 * The request is AUTH_GET_ACL for the user's own entries, signed with the password. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_USER_CHECK_H
#define SKYLARK_CONSOLE_USER_CHECK_H

#include "base/map.h"
#include "console/survey.h"

/* The result of all brokers is the last of these that one of them gave. */
enum user_verdict {
    USER_UNCHECKED, /* No broker that checks passwords has answered. */
    USER_THROTTLED, /* A broker did not check, after too many failures from the console's address.
                     */
    USER_WRONG,     /* The user is unknown or disabled, or the password is wrong. */
    USER_VALID,
    USER_ACL_HIDDEN,    /* The password is right, but the user may not read its own ACL. */
    USER_BOUND_TO_HOST, /* The password is right, but the ACL depends on the source address. */
};

struct user_facts {
    const char *type; /* "Super" or "Normal", as a literal; NULL: unknown. */
    bool is_read_only;
    bool is_restricted;   /* Every broker applies the user's ACL. */
    bool may_get_cluster; /* An entry allows Get on some cluster. Another may deny it. */
};

struct user_check_result {
    enum user_verdict verdict;
    struct user_facts facts; /* Complete only with `wants_facts`. */
    char failure[256];       /* Of USER_UNCHECKED. */
};

struct user_check_options {
    const struct admin_credentials *credentials;
    /* The keys are the names of the brokers that check signatures; it stays until `done`. Any
     * other broker might accept every password. */
    const struct map *locked_brokers;
    bool wants_facts;
    void (*done)(void *ctx, const struct user_check_result *result);
    void *ctx;
};

/* `done` runs once, maybe before this returns. */
void user_check_start(struct surveyor *surveyor, const struct user_check_options *options);

#endif
