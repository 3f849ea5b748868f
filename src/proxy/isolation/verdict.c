/* Decides whether a proxy sends its clients away (PX21).
 *
 * The problem: a host that is cut off from the other two, for example, keeps its clients and serves
 * none. If its proxy closes their connections, they move to another host. But if all proxies did
 * so during an outage, no client would get an error with the reason.
 *
 * The rule: a proxy refuses clients only if it knows another proxy, and most name servers and most
 * replicas of every broker group are silent. Only silence counts, so an election, a transfer or a
 * broker group without a leader sends no client away: no other proxy would do better. Time is
 * counted in ticks, so that a stall of the proxy itself does not look like the silence of all
 * others. */
#include "proxy/isolation/verdict.h"

static bool is_in_reach(const struct group_contact *group, bool has_own_replica)
{
    /* A name server that was cut off from its start lists only the replica beside it. */
    if (has_own_replica && group->only_own_answers) return false;
    return group->answering && group->answering * 2 >= group->replicas;
}

bool isolation_is_cut_off(const struct cluster_contact *contact)
{
    /* An error with its reason is better than a closed port. */
    if (!contact->has_other_proxy) return false;
    /* The proxy is on the larger side, so whatever it lacks is probably down for all. */
    if (contact->silent_name_servers * 2 <= contact->name_servers) return false;
    bool has_replicas = contact->has_own_replica;
    for (size_t i = 0; i < contact->group_count; i++) {
        /* Clients with routes need no name server, and one broker group is enough for some. */
        if (is_in_reach(&contact->groups[i], contact->has_own_replica)) return false;
        has_replicas |= contact->groups[i].replicas > 1;
    }
    /* Without replicas, the brokers may be down for every proxy. */
    return has_replicas;
}

static void begin_refusing(struct isolation_verdict *verdict)
{
    bool is_repeat = verdict->return_ticks && verdict->ticks < ISOLATION_CALM_TICKS;
    int64_t wait = is_repeat ? 2 * verdict->return_ticks : ISOLATION_RETURN_TICKS;
    verdict->return_ticks = wait < ISOLATION_RETURN_TICKS_MAX ? wait : ISOLATION_RETURN_TICKS_MAX;
    verdict->admission = PROXY_REFUSES;
    verdict->ticks = 0;
}

void isolation_verdict_tick(struct isolation_verdict *verdict, bool is_cut_off)
{
    verdict->ticks++;
    verdict->contact_ticks = is_cut_off ? 0 : verdict->contact_ticks + 1;
    if (verdict->admission == PROXY_SERVES) {
        if (is_cut_off) begin_refusing(verdict);
    } else if (verdict->contact_ticks >= verdict->return_ticks) {
        verdict->admission = PROXY_SERVES;
        verdict->ticks = 0;
    } else if (verdict->ticks >= ISOLATION_EXPLAIN_TICKS) {
        verdict->admission = PROXY_EXPLAINS;
    }
}
