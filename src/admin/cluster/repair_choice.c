#include "admin/cluster/repair_choice.h"

#include "admin/replica/survey.h"

static int32_t highest_epoch(const struct replication_status *s)
{
    int32_t logged = s->epochs.count ? s->epochs.items[s->epochs.count - 1].epoch : 0;
    return logged > s->epoch ? logged : s->epoch;
}

/* The new record's epoch follows the highest one that the elected replica knows. */
static bool is_better(const struct replication_status *a, const struct replication_status *b)
{
    if (replica_has_more_data(a, b)) return true;
    if (replica_has_more_data(b, a)) return false;
    if (highest_epoch(a) != highest_epoch(b)) return highest_epoch(a) > highest_epoch(b);
    return a->role == REPLICA_LEADER;
}

/* A diverged replica keeps connecting to compare logs, but never reports an offset. */
static bool has_enough_followers(const struct replication_status *leader)
{
    int copies = 1;
    for (size_t i = 0; i < leader->replicas.count; i++) {
        const struct replica_status *r = &leader->replicas.items[i];
        copies += r->id != leader->id && r->connected && r->offset >= 0;
    }
    return copies >= leader->min_in_sync;
}

bool repair_choice_add(struct repair_choice *choice, const struct replication_status *status)
{
    if (!status || status->max_offset < 0) {
        choice->has_unknown = true;
        return false;
    }
    choice->is_stale |= status->etcd_stale;
    if (status->role == REPLICA_LEADER) {
        bool is_working = has_enough_followers(status);
        choice->has_working_leader |= is_working;
        choice->has_lone_leader |= !is_working;
    }
    /* Its leader has all that it has, but may have been asked earlier. */
    if (status->role == REPLICA_FOLLOWER && status->connected) return false;
    if (choice->best && !is_better(status, choice->best)) return false;
    choice->best = status;
    return true;
}

/* A working leader may have acknowledged messages that the diverged replica lacks. */
bool repair_choice_is_needed(const struct repair_choice *choice)
{
    if (choice->is_stale) return true;
    return choice->has_lone_leader && !choice->has_working_leader && choice->best->diverged;
}

bool repair_choice_is_safe(const struct repair_choice *choice, bool has_all)
{
    if (!choice->best) return false;
    if (has_all && !choice->has_unknown) return true;
    return choice->best->role == REPLICA_LEADER && has_enough_followers(choice->best);
}
