/* creator.h: the user who is charged if a request of the proxy creates a group. Thread: proxy loop.
 */
#ifndef SKYLARK_PROXY_ACCESS_CREATOR_H
#define SKYLARK_PROXY_ACCESS_CREATOR_H

#include "auth/guard.h"
#include "proxy/state.h"

/* Returns the value of the field skylarkCreator, valid within the turn; p is NULL without a user.
 * It is for requests that several clients share, which inner_request_for() cannot send. */
static inline struct slice creator_name(const struct proxy *proxy,
                                        const struct principal *principal)
{
    if (!principal->user_id) return (struct slice){0};
    struct slice name = guard_user_name(proxy->access.guard, principal);
    return name.n ? name : (struct slice){0};
}

#endif
