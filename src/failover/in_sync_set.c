#include "failover/in_sync_set.h"

#include <assert.h>
#include <strings.h>

struct peer *in_sync_set_find(struct in_sync_set *set, int64_t id)
{
    for (size_t i = 0; i < set->count; i++) {
        if (set->peers[i].id == id) return &set->peers[i];
    }
    return NULL;
}

bool in_sync_set_load(struct in_sync_set *set, const struct group_record *record)
{
    struct peer peers[GROUP_MEMBERS_MAX];
    size_t count = 0;
    bool changed = set->size && set->size != group_in_sync_count(record);
    for (size_t i = 0; i < record->count; i++) {
        const struct group_member *member = &record->members[i];
        if (member->id == set->own_id) {
            memcpy(set->zone, member->zone, sizeof set->zone);
            continue;
        }
        const struct peer *known = in_sync_set_find(set, member->id);
        struct peer peer = {.id = member->id, .offset = -1, .changed_ms = set->facts.now_ms};
        if (known) peer = *known;
        changed |= known && peer.recorded != member->in_sync;
        peer.recorded = member->in_sync;
        peer.removed = member->removed;
        peer.lacks_tier = member->lacks.tier;
        memcpy(peer.zone, member->zone, sizeof peer.zone);
        /* A swap cannot take effect once the value that it expects is gone (F1). */
        if (record->version != set->uncertain_version) peer.uncertain = false;
        if (peer.recorded || peer.removed) peer.joining = false;
        peers[count++] = peer;
    }
    memcpy(set->peers, peers, count * sizeof *peers);
    set->count = count;
    set->size = group_in_sync_count(record);
    set->is_provisional = record->provisional.is_set;
    return changed;
}

/* --- the confirm offset --- */

static bool is_required(const struct peer *peer)
{
    return peer->recorded || peer->joining || peer->uncertain;
}

bool in_sync_set_note_link(const struct in_sync_set *set, struct peer *peer,
                           const struct replica_link *link)
{
    bool has_changed = peer->connected != (link != NULL);
    bool was_behind = !peer->recorded && !peer->uncertain && peer->offset < set->confirmed;
    if (has_changed) peer->changed_ms = set->facts.now_ms;
    peer->connected = link;
    peer->offset = link ? link->offset : -1;
    peer->caught_up_ms = link ? link->caught_up_ms : 0;
    peer->lacks_space = link && link->lacks_space;
    peer->is_registered = link && link->is_registered;
    peer->is_after_0_3_0 |= peer->is_registered;
    peer->etcd_ms = link ? link->etcd_ms : 0;
    if (is_required(peer)) peer->required_ms = set->facts.now_ms;
    /* A stall of the leader's network holds up sends before they reach the log. */
    if (link && link->silent_ms > peer->silent_ms)
        pace_add(&peer->pace, link->silent_ms - peer->silent_ms);
    peer->silent_ms = link ? link->silent_ms : 0;
    pace_note(&peer->pace, peer->offset, set->facts.log_end, set->facts.now_ms);
    return has_changed || (was_behind && peer->offset >= set->confirmed);
}

static int32_t count_members_with(const struct in_sync_set *set, int64_t offset)
{
    int32_t copies = 1;
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++)
        copies += peer->recorded && peer->offset >= offset;
    return copies;
}

/* With too small a set, only the inherited log is confirmed: this epoch's records would otherwise
 * be acknowledged with too few copies. */
bool in_sync_set_confirm(struct in_sync_set *set)
{
    int64_t offset = set->facts.durable;
    pace_note(&set->pace, offset, set->facts.log_end, set->facts.now_ms);
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        if (is_required(peer) && peer->offset < offset) offset = peer->offset;
    }
    bool may_advance = set->size >= set->facts.min_size && !set->is_provisional;
    if (!may_advance && offset > set->epoch_start) offset = set->epoch_start;
    if (offset <= set->confirmed) return false;
    int32_t copies = count_members_with(set, offset);
    assert(copies >= set->size);                                         /* F2 */
    assert(copies >= set->facts.min_size || offset <= set->epoch_start); /* F7 */
    set->confirmed = offset;
    return true;
}

/* --- who belongs in the set --- */

/* Sends wait while the set waits for a member, so the wait must end before they time out. */
static int64_t limit_wait_ms(const struct in_sync_set *set, int64_t wait_ms)
{
    return wait_ms < set->facts.send_timeout_ms / 2 ? wait_ms : set->facts.send_timeout_ms / 2;
}

/* If all followers are slow, leaving one out helps little, and it would return at once. */
static int64_t lag_limit_ms(const struct in_sync_set *set)
{
    int64_t limit_ms = limit_wait_ms(set, set->facts.max_behind_ms);
    int slow = 0;
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        if (peer->recorded && !peer->pace.is_slow) return limit_ms;
        slow += peer->recorded;
    }
    return slow > 1 && 2 * limit_ms <= set->facts.max_behind_ms ? 2 * limit_ms : limit_ms;
}

bool in_sync_set_is_lagging(const struct in_sync_set *set, const struct peer *peer)
{
    int64_t since_ms =
        peer->caught_up_ms > peer->changed_ms ? peer->caught_up_ms : peer->changed_ms;
    /* Under steady writes, that time spans two waits for its disk. The leader's pace has single
     * ones. */
    bool is_waiting = peer->pace.goal_offset && peer->pace.goal_ms > since_ms;
    int64_t waiting_since_ms = is_waiting ? peer->pace.goal_ms : since_ms;
    return peer->offset < set->facts.durable && set->facts.now_ms - since_ms > lag_limit_ms(set) &&
           pace_waits_longer(waiting_since_ms, &set->pace, set->facts.now_ms);
}

static bool may_stay(const struct in_sync_set *set, const struct peer *peer)
{
    bool has_lost_data = peer->offset >= 0 && peer->offset < set->confirmed;
    return peer->recorded && !has_lost_data;
}

bool in_sync_set_is_healthy(const struct in_sync_set *set, const struct peer *peer)
{
    return may_stay(set, peer) && peer->connected && !in_sync_set_is_lagging(set, peer);
}

/* The stream cannot tell at which end a network is slow, so etcd serves as a third point. */
static bool has_slow_link(const struct in_sync_set *set, const struct pace *etcd)
{
    bool has_witness = false;
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        if (peer->recorded && !peer->pace.is_slow) return false;
        if (!peer->is_registered || !peer->pace.is_slow) continue;
        if (!pace_has_slower_requests(etcd, peer->etcd_ms)) return false;
        has_witness = true;
    }
    return has_witness;
}

/* A peer that was slow only outside the set may just have been catching up, and recovers sooner. */
static void judge_peer(const struct in_sync_set *set, struct peer *peer)
{
    enum { OUTSIDE_RECOVERY_MS = 3000 };
    int64_t now_ms = set->facts.now_ms;
    pace_end_window(&peer->pace, now_ms);
    pace_judge(&peer->pace, &set->pace, now_ms);
    bool was_required = now_ms - peer->required_ms <= set->facts.send_timeout_ms;
    peer->has_delayed = peer->pace.is_slow && (peer->has_delayed || was_required);
    if (!peer->has_delayed && now_ms - peer->pace.was_slow_ms >= OUTSIDE_RECOVERY_MS)
        peer->pace.is_slow = false;
}

void in_sync_set_judge_paces(struct in_sync_set *set, const struct pace *etcd)
{
    int64_t now_ms = set->facts.now_ms;
    if (!pace_end_window(&set->pace, now_ms)) return;
    for (struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        judge_peer(set, peer);
        if (in_sync_set_is_healthy(set, peer)) pace_judge(&set->pace, &peer->pace, now_ms);
    }
    pace_judge(&set->pace, NULL, now_ms);
    set->has_slow_link = has_slow_link(set, etcd);
}

/* The replicas that would have the only copies without a slow one. */
struct remainder {
    int32_t count;
    const char *zone; /* The first that is known, or NULL. */
    bool spans_zones;
};

static void add_replica(struct remainder *rest, const char *zone)
{
    rest->count++;
    if (!*zone) return;
    if (!rest->zone) rest->zone = zone;
    rest->spans_zones |= strcasecmp(rest->zone, zone) != 0;
}

/* F16. A replica that has left need not be slower at this moment, or it would come and go. */
static bool can_spare(const struct in_sync_set *set, const struct pace *slow, const char *zone,
                      bool has_left)
{
    bool leads = slow == &set->pace;
    if (set->has_slow_link ? !leads : !slow->is_slow) return false;
    struct remainder rest = {0};
    if (!leads) add_replica(&rest, set->zone);
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        bool is_quicker = set->has_slow_link || (has_left && !peer->pace.is_slow) ||
                          (slow != &peer->pace &&
                           pace_is_slower(slow, &peer->pace, leads || has_left, set->facts.now_ms));
        if (is_quicker && in_sync_set_is_healthy(set, peer)) add_replica(&rest, peer->zone);
    }
    bool adds_zone = *zone && !rest.spans_zones && (!rest.zone || strcasecmp(rest.zone, zone) != 0);
    return rest.count >= set->facts.min_size && !adds_zone;
}

bool in_sync_set_can_spare_leader(const struct in_sync_set *set)
{
    return can_spare(set, &set->pace, set->zone, false);
}

static bool is_too_slow(const struct in_sync_set *set, const struct peer *peer)
{
    return set->facts.is_serving && can_spare(set, &peer->pace, peer->zone, !peer->recorded);
}

/* A new leader that no replica has reached may be the one that is cut off. If it dropped the
 * others, none of them could be elected, and it could store nothing without them. */
static bool may_be_cut_off(const struct in_sync_set *set)
{
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        if (peer->connected) return false;
    }
    return set->facts.min_size > 1;
}

/* After an election, members need time to learn of it, and to truncate. */
static bool is_expected(const struct in_sync_set *set, const struct peer *peer)
{
    /* They stand two silences after they have read the record, or four if they yield (F17). */
    enum { NEXT_ELECTION_SILENCES = 5 };
    int64_t limit_ms = set->facts.silence_ms;
    if (set->facts.is_serving)
        limit_ms = limit_wait_ms(set, limit_ms / 4);
    else if (may_be_cut_off(set))
        limit_ms *= NEXT_ELECTION_SILENCES;
    return may_stay(set, peer) && set->facts.now_ms - set->elected_ms < limit_ms;
}

void in_sync_set_update_joining(const struct in_sync_set *set, struct peer *peer, bool has_older)
{
    int64_t now_ms = set->facts.now_ms;
    bool may_join = set->facts.is_serving && set->facts.can_swap && !peer->recorded &&
                    !peer->removed && peer->offset >= set->join_offset && has_older &&
                    !is_too_slow(set, peer);
    bool is_level = peer->offset >= set->confirmed, lags = in_sync_set_is_lagging(set, peer);
    if (peer->joining) {
        bool is_slow = is_level ? lags : now_ms - peer->joining_ms > JOIN_LAG_MS;
        peer->joining = may_join && !is_slow;
        return;
    }
    bool is_close = peer->caught_up_ms && now_ms - peer->caught_up_ms <= JOIN_LAG_MS;
    peer->joining = may_join && (is_close || (is_level && !lags));
    peer->joining_ms = now_ms;
}

static bool belongs(const struct in_sync_set *set, const struct peer *peer)
{
    if (is_too_slow(set, peer)) return false;
    bool joins = peer->joining && peer->offset >= set->confirmed;
    return joins || in_sync_set_is_healthy(set, peer) || is_expected(set, peer);
}

/* A member that is gone stays while the set needs it for its minimum size (F7). It has every
 * acknowledged message, so it can still be elected if this leader is lost too. */
static void keep_minimum(const struct in_sync_set *set, struct group_record *draft)
{
    while (set->facts.is_serving && group_in_sync_count(draft) < set->facts.min_size) {
        const struct peer *best = NULL;
        for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
            const struct group_member *member = group_member_by_id(draft, peer->id);
            if (member->in_sync || member->removed || !may_stay(set, peer)) continue;
            if (!best || peer->offset > best->offset) best = peer;
        }
        if (!best) return;
        group_member_by_id(draft, best->id)->in_sync = true;
    }
}

/* A wiped replica returns as a new member at the address of the old one. A copy of another
 * member's store may have that member's id. */
static bool is_replaced(const struct group_record *draft, const struct group_member *member)
{
    for (size_t i = 0; i < draft->count; i++) {
        const struct group_member *other = &draft->members[i];
        bool is_newer = other > member || (other < member && other->id == draft->leader_id);
        if (is_newer && !strcmp(other->address, member->address)) return true;
    }
    return false;
}

/* A follower reports only to a leader that it does not overrule. */
static bool is_leader_accepted(const struct in_sync_set *set, struct group_record *draft)
{
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        if (group_member_by_id(draft, peer->id)->in_sync && peer->offset < 0) return false;
    }
    return group_in_sync_count(draft) >= set->facts.min_size;
}

bool in_sync_set_propose(struct in_sync_set *set, struct group_record *draft)
{
    bool differs = false;
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        struct group_member *member = group_member_by_id(draft, peer->id);
        member->in_sync = !member->removed && belongs(set, peer);
    }
    keep_minimum(set, draft);
    if (set->is_provisional && is_leader_accepted(set, draft)) {
        draft->provisional.is_set = false;
        differs = true;
    }
    for (size_t i = 0; i < set->count; i++) {
        struct peer *peer = &set->peers[i];
        struct group_member *member = group_member_by_id(draft, peer->id);
        if (member->in_sync && !peer->recorded) {
            assert(peer->offset >= set->confirmed);         /* F2 */
            assert(peer->joining && set->facts.is_serving); /* F8 */
            peer->uncertain = true;
        }
        if (member->offer.is_set && peer->connected) {
            member->offer.is_set = false;
            differs = true;
        }
        differs |= peer->uncertain || peer->recorded != member->in_sync;
        if (peer->connected || is_required(peer) || !is_replaced(draft, member)) continue;
        group_delete_member(draft, member);
        differs = true;
    }
    set->uncertain_version = draft->version;
    return differs;
}

/* --- what the leader can count on --- */

int32_t in_sync_set_count_healthy(const struct in_sync_set *set)
{
    int32_t count = 0;
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++)
        count += in_sync_set_is_healthy(set, peer);
    return count;
}

/* A replica that has just started may have a new address, which DNS caches hide from the others. */
static bool is_newcomer(const struct in_sync_set *set, const struct peer *peer)
{
    enum { DNS_CACHE_MS = 35000 };
    return set->facts.now_ms - peer->changed_ms < DNS_CACHE_MS;
}

static bool is_better(const struct in_sync_set *set, const struct peer *peer,
                      const struct peer *than)
{
    if (peer->lacks_space != than->lacks_space) return than->lacks_space;
    if (peer->is_registered != than->is_registered) return peer->is_registered;
    if (peer->lacks_tier != than->lacks_tier) return than->lacks_tier;
    if (peer->pace.is_slow != than->pace.is_slow) return than->pace.is_slow;
    if (is_newcomer(set, peer) != is_newcomer(set, than)) return is_newcomer(set, than);
    return peer->offset > than->offset;
}

const struct peer *in_sync_set_successor(const struct in_sync_set *set)
{
    const struct peer *best = NULL;
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        if (in_sync_set_is_healthy(set, peer) && (!best || is_better(set, peer, best))) best = peer;
    }
    return best;
}

int32_t in_sync_set_copies(const struct in_sync_set *set)
{
    int32_t copies = 1;
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++)
        copies += is_required(peer) && peer->connected;
    return copies;
}

const struct peer *in_sync_set_absent(const struct in_sync_set *set)
{
    const struct peer *absent = NULL;
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        bool is_overdue = set->facts.now_ms - peer->changed_ms > set->facts.silence_ms;
        if (is_required(peer) && !peer->connected && is_overdue) absent = peer;
    }
    return absent;
}

/* A log that is already confirmed needs no report, but sends would be refused without followers. */
bool in_sync_set_awaits_members(const struct in_sync_set *set)
{
    if (set->facts.now_ms - set->elected_ms >= set->facts.silence_ms) return false;
    if (set->is_provisional && set->size > 1) return true;
    int32_t copies = count_members_with(set, set->epoch_start);
    return copies < set->size && copies < set->facts.min_size;
}
