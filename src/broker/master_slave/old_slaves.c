#include "broker/master_slave/old_slaves.h"

#include "base/log.h"
#include "broker/master_slave/slave_hosts.h"
#include "broker/state.h"
#include "store/tier.h"
#include "store/tiered_waiting.h"

/* A Java slave may ask only once a minute, which is six rounds of cleaning by default. */
enum { ABSENCE_MAX_MS = 600000, START_ROUNDS = 12 };

void old_slaves_init(struct old_slaves *old, const struct broker *b)
{
    int64_t wait_ms = store_log_max(b->store) ? START_ROUNDS * b->cfg->store.clean_interval_ms : 0;
    *old = (struct old_slaves){.heard_ms = INT64_MIN,
                               .unknown_until_ms = tasks_mono_ms(b->tasks) + wait_ms};
}

void old_slaves_note(struct old_slaves *old, const struct broker *b, const struct addr *host)
{
    old->host = *host;
    old->is_replaced = false;
    old->heard_ms = tasks_mono_ms(b->tasks);
    old->present_until_ms = old->heard_ms + ABSENCE_MAX_MS;
}

/* In a full table, a new slave replaces the one that has been silent for longest. */
static struct current_slave *find_or_add(struct old_slaves *old, int64_t id,
                                         const struct addr *source)
{
    struct current_slave *oldest = old->current;
    for (size_t i = 0; i < old->current_count; i++) {
        struct current_slave *slave = &old->current[i];
        if (slave->id == id && slave_hosts_same(&slave->source, source)) return slave;
        if (slave->heard_ms < oldest->heard_ms) oldest = slave;
    }
    struct current_slave *added =
        old->current_count < SENDER_LINKS_MAX ? &old->current[old->current_count++] : oldest;
    *added = (struct current_slave){.id = id, .source = *source, .stream = *source};
    return added;
}

void old_slaves_note_current(struct old_slaves *old, const struct broker *b, int64_t id,
                             const struct addr *source, const struct addr *stream)
{
    struct current_slave *slave = find_or_add(old, id, source);
    if (stream) slave->stream = *stream;
    old->is_replaced |= stream && slave_hosts_same(&old->host, source);
    slave->heard_ms = tasks_mono_ms(b->tasks);
}

bool old_slaves_has_current_at(const struct old_slaves *old, const struct addr *source)
{
    for (size_t i = 0; i < old->current_count; i++) {
        if (slave_hosts_same(&old->current[i].source, source)) return true;
    }
    return false;
}

/* A request from before the link may have come from a process that has been replaced since. */
static bool is_current(const struct old_slaves *old, const struct replica_link *link)
{
    for (size_t i = 0; i < old->current_count; i++) {
        const struct current_slave *slave = &old->current[i];
        if (slave->heard_ms < link->began_ms) continue;
        if (link->id ? slave->id == link->id
                     : slave_hosts_same(&slave->source, &link->remote) ||
                           slave_hosts_same(&slave->stream, &link->remote))
            return true;
    }
    return false;
}

/* A controller elects by itself, so there a slave must prove that it is current. A classic link has
 * no id, and NAT can hide its host. It is suspected only when an old slave has been heard. */
bool old_slaves_may_drop_waiting(const struct old_slaves *old, const struct broker *b,
                                 const struct replica_link *link)
{
    if (!link->id && old->heard_ms < link->began_ms) return false;
    return !is_current(old, link) && store_lacks_waiting_files(b->store);
}

void old_slaves_hold(struct old_slaves *old, const struct broker *b)
{
    char ip[ADDR_TEXT_MAX];
    int64_t now_ms = tasks_mono_ms(b->tasks);
    bool is_present = now_ms < old->present_until_ms;
    bool sees_tier = !store_tier_status(b->store).is_blind;
    bool have_left = sees_tier && store_lacks_waiting_files(b->store);
    /* A broker that already tiers them does not pause at each start. */
    if (have_left && !old->has_seen_tier) old->unknown_until_ms = now_ms;
    old->has_seen_tier |= sees_tier;
    bool may_appear = now_ms < old->unknown_until_ms;
    store_keep_waiting_local(b->store, is_present || may_appear);
    is_present &= !old->is_replaced; /* The files stay, because the host may run two slaves. */
    store_note_old_slave(b->store, is_present);
    if (is_present && have_left && !old->has_reported) {
        log_error("master.slave_too_old host=%s text=\"this slave runs Java, or 0.3.0 or "
                  "earlier; it does not count as in sync, because as a master it would lose the "
                  "waiting messages that only the tier has; upgrade it\"",
                  addr_format_ip(&old->host, ip));
    }
    old->has_reported = is_present && have_left;
}
