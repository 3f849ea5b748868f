/* Finds out whether this replica could do all of a leader's work (F17). */
#include "failover/node.h"

#include "base/log.h"
#include "store/tier.h"

void fitness_step(struct failover *node)
{
    const char *why;
    if (!node->store) return;
    node->lacks.space = !store_is_writable(node->store, &why);
    /* A store is reopened after each leadership. Two replicas that forgot their verdict then would
     * hand the leadership back and forth. */
    enum tier_access_state access = store_tier_access(node->store);
    bool lacks_tier = access == TIER_ACCESS_FAILS;
    if (access == TIER_ACCESS_UNTESTED || lacks_tier == node->lacks.tier) return;
    node->lacks.tier = lacks_tier;
    if (lacks_tier)
        log_warn("failover.lacks_tier text=\"this replica cannot read its group's tier and backup, "
                 "so it leads only while no other in-sync replica can\"");
    else
        log_info("failover.has_tier");
}

err_t fitness_check_successor(struct failover *node, int64_t id)
{
    struct in_sync_set *set = in_sync_now(node);
    const struct peer *target = id < 0 ? in_sync_set_successor(set) : in_sync_set_find(set, id);
    if (!target || !target->lacks_tier || node->lacks.tier) return NULL;
    return err_new(
        ERR_REFUSED,
        "replica %lld cannot read the group's tier and backup, so the backup would stop; "
        "'skylark admin doctor' has the reason",
        (long long)target->id);
}
