/* recent_logins.h: the credentials that the brokers have confirmed within the last second.
 *
 * They spare publishers and consumers a check before each call. Credentials that are in use are
 * checked again in the background, and count until that check ends. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_RECENT_LOGINS_H
#define SKYLARK_CONSOLE_RECENT_LOGINS_H

#include "console/user_check.h"
#include "os/tasks.h"

enum { RECENT_LOGIN_MS = 1000, RECENT_LOGINS_MAX = 1024 };

struct recent_logins {
    struct tasks *tasks;
    struct surveyor *surveyor;
    const struct map *locked_brokers; /* As in struct user_check_options. */
    struct map by_name;
    struct timer sweep;
};

void recent_logins_init(struct recent_logins *logins, struct tasks *tasks,
                        struct surveyor *surveyor, const struct map *locked_brokers);
/* Follows surveyor_free(), which has ended all checks. */
void recent_logins_done(struct recent_logins *logins);

/* Notes credentials whose check has just ended with USER_VALID. Beyond the limit it does nothing.
 */
void recent_logins_add(struct recent_logins *logins, const struct admin_credentials *credentials);
/* Returns whether exactly these credentials count as checked. */
bool recent_logins_use(struct recent_logins *logins, const struct admin_credentials *credentials);

#endif
