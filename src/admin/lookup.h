/* lookup.h: asks all name servers for a route or for the brokers, and unites their answers.
 *
 * A name server that has just started, or that a broker cannot reach, may lack some brokers. After
 * the first answer with brokers, the others get NAME_SERVER_GRACE_MS. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_LOOKUP_H
#define SKYLARK_ADMIN_LOOKUP_H

#include "admin/session.h"

/* Takes `e`: TOPIC_NOT_FOUND, BODY, a refusal, or why no name server answers. */
typedef void admin_looked_up(void *ctx, err_t e);

/* Both use admin_pause(), and fill `out`, in the admin's arena, before `done` runs. `out_info` may
 * be NULL. Its `absent` is filled in the same round trip, even if the topic is unknown. */
void admin_find_route(struct admin *admin, struct slice topic, struct topic_route *out,
                      struct cluster_info *out_info, admin_looked_up *done, void *ctx);
void admin_list_brokers(struct admin *admin, struct cluster_info *out, admin_looked_up *done,
                        void *ctx);

/* Returns a warning for each known broker group that is wholly down. Name servers do not remember
 * its topics, so a `route` (may be NULL) only rules out the groups of other clusters. The cluster
 * and the name in `only` limit the result unless they are empty. */
struct admin_failures admin_groups_down(struct admin *admin, const struct cluster_info *info,
                                        const struct topic_route *route, struct admin_broker only);
/* Takes `e`. If it says that something was not found, the result names the first of `down`. */
err_t admin_add_down_to_error(const struct admin_failures *down, err_t e) MUST_CHECK;

#endif
