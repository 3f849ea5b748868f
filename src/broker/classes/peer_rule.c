/* Decides whether another broker group keeps a gone class from expiring here (SC14).
 *
 * The problem: no consumer brings a gone class to a broker that was added or was down, yet the heir
 * is owed its messages there too. That broker can learn the class only from the others, so they
 * must not forget it first.
 *
 * An example: a canary runs for an hour while broker B is down, and ends. B returns after the class
 * would have expired on A. If A has dropped it, nobody gets the canary's messages on B.
 *
 * The rule: a class does not expire while a peer may still have to learn it, or has it and has not
 * let it expire. In doubt the class stays, which only costs its place. Times count from before the
 * request, so two brokers cannot keep a class for each other for ever. */
#include "broker/classes/peer_rule.h"

/* A broker learns a class only after a consumer of the group has reached it, and if it has room. */
static bool can_learn(const struct peer_facts *f)
{
    return f->class_count > 0 && f->class_count < f->class_limit;
}

enum peer_verdict peer_rule_decide(const struct peer_facts *f)
{
    /* It may be down, and may have missed the class. */
    if (f->has_failed) return PEER_NEEDS_ALL;
    /* No consumer runs, so the peer cannot catch up before one returns. */
    if (!f->has_living_class && f->class_count < f->own_count) return PEER_NEEDS_ALL;
    if (f->lacks_feature || !f->lacks_gone_class) return PEER_NEEDS_LISTED;
    /* The class is about to be created there, or has ended there. */
    if (can_learn(f)) return PEER_NEEDS_LISTED;
    /* A broker without the topic is never reached by its consumers, and is owed nothing. */
    return f->has_topic ? PEER_NEEDS_ALL : PEER_CHECK_ROUTES;
}

int64_t peer_rule_time_before(int64_t asked_ms, int64_t age_ms)
{
    /* The age comes from the network, and the time 0 means "never". */
    if (age_ms < 0) return asked_ms;
    return age_ms < asked_ms ? asked_ms - age_ms : 1;
}
