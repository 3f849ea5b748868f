#include "failover/controller/sync_set.h"

#define NEVER_MS (INT64_MIN / 2)

static bool is_needed(const struct sync_slave *slave)
{
    return slave->recorded || slave->uncertain || slave->joining;
}

static struct sync_slave known_or_new(const struct sync_set *set,
                                      const struct view_replica *replica, int64_t now_ms)
{
    for (size_t i = 0; i < set->count; i++) {
        if (set->slaves[i].id == replica->id) return set->slaves[i];
    }
    return (struct sync_slave){
        .id = replica->id,
        .offset = -1,
        .kept_up_ms = replica->in_sync ? now_ms : NEVER_MS,
        .changed_ms = now_ms,
    };
}

/* The controller refuses a proposal whose set epoch is outdated, so a higher epoch settles all. */
void sync_set_load(struct sync_set *set, const struct group_view *view, int64_t now_ms)
{
    struct sync_slave slaves[VIEW_REPLICAS_MAX];
    size_t count = 0;
    bool is_settled = view->set_epoch > set->epoch;
    for (size_t i = 0; i < view->count; i++) {
        const struct view_replica *replica = &view->replicas[i];
        if (replica->id == set->own_id) continue;
        struct sync_slave slave = known_or_new(set, replica, now_ms);
        slave.recorded = replica->in_sync;
        slave.alive = replica->alive;
        slave.uncertain &= !is_settled;
        slaves[count++] = slave;
    }
    memcpy(set->slaves, slaves, count * sizeof *slaves);
    set->count = count;
    set->epoch = view->set_epoch;
    if (is_settled) set->open_proposals = 0;
}

void sync_set_note_link(struct sync_set *set, struct sync_slave *slave,
                        const struct replica_link *link, int64_t durable, int64_t now_ms)
{
    if (slave->connected != (link != NULL)) slave->changed_ms = now_ms;
    slave->connected = link;
    slave->is_learner = link && link->is_learner;
    slave->offset = link ? link->offset : -1;
    if (link && link->caught_up_ms && link->caught_up_ms > slave->kept_up_ms)
        slave->kept_up_ms = link->caught_up_ms;
    if (slave->offset >= durable) slave->kept_up_ms = now_ms;
    slave->joining = !slave->recorded && slave->alive && !slave->is_learner &&
                     !slave->may_drop_waiting && slave->offset >= set->epoch_start &&
                     now_ms - slave->kept_up_ms <= SYNC_JOIN_LAG_MS;
}

/* With too small a recorded set, only the inherited log is confirmed (invariant CT2). */
bool sync_set_confirm(struct sync_set *set, int64_t durable)
{
    int64_t offset = durable;
    int32_t recorded = 1;
    for (size_t i = 0; i < set->count; i++) {
        const struct sync_slave *slave = &set->slaves[i];
        recorded += slave->recorded;
        if (is_needed(slave) && slave->offset < offset) offset = slave->offset;
    }
    if (recorded < set->min_copies && offset > set->epoch_start) offset = set->epoch_start;
    if (offset <= set->confirmed) return false;
    set->confirmed = offset;
    return true;
}

static bool belongs(const struct sync_set *set, const struct sync_slave *slave, int64_t now_ms)
{
    return is_needed(slave) && !slave->is_learner && slave->offset >= set->confirmed &&
           now_ms - slave->kept_up_ms <= set->max_behind_ms;
}

/* A member that is gone has every acknowledged message. While the set needs it for its minimum
 * size it stays, and can be elected if this master is lost too. */
static bool may_stay(const struct sync_set *set, const struct sync_slave *slave)
{
    bool has_lost_data = slave->offset >= 0 && slave->offset < set->confirmed;
    return set->is_serving && slave->recorded && !slave->is_learner && !has_lost_data;
}

bool sync_set_propose(struct sync_set *set, int64_t now_ms, struct sync_proposal *out)
{
    int32_t copies = 1;
    bool differs = false;
    for (size_t i = 0; i < set->count; i++)
        copies += belongs(set, &set->slaves[i], now_ms);
    out->count = 0;
    out->ids[out->count++] = set->own_id;
    for (size_t i = 0; i < set->count; i++) {
        struct sync_slave *slave = &set->slaves[i];
        bool is_member = belongs(set, slave, now_ms);
        if (!is_member && copies < set->min_copies && may_stay(set, slave)) {
            is_member = true;
            copies++;
        }
        if (is_member) out->ids[out->count++] = slave->id;
        slave->uncertain |= is_member && !slave->recorded;
        differs |= is_member != slave->recorded;
    }
    set->open_proposals += differs;
    return differs;
}

void sync_set_note_refusal(struct sync_set *set)
{
    if (set->open_proposals) set->open_proposals--;
    for (size_t i = 0; !set->open_proposals && i < set->count; i++)
        set->slaves[i].uncertain = false;
}

int32_t sync_set_copies(const struct sync_set *set)
{
    int32_t copies = 1;
    for (size_t i = 0; i < set->count; i++)
        copies += is_needed(&set->slaves[i]) && set->slaves[i].connected;
    return copies;
}

const struct sync_slave *sync_set_absent(const struct sync_set *set, int64_t now_ms)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct sync_slave *slave = &set->slaves[i];
        if (is_needed(slave) && !slave->connected && now_ms - slave->changed_ms > SYNC_ABSENT_MS)
            return slave;
    }
    return NULL;
}

bool sync_set_is_stuck(const struct sync_set *set, int64_t now_ms)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct sync_slave *slave = &set->slaves[i];
        int64_t limit_ms = SYNC_STUCK_MS + (slave->connected ? set->max_behind_ms : 0);
        if (slave->uncertain && now_ms - slave->kept_up_ms > limit_ms) return true;
    }
    return false;
}
