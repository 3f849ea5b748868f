/* In mode share, each message goes to one consumer that subscribes to it.
 *
 * The problem: a group has one offset for each queue, and a consumer moves it over the messages
 * that its own filter leaves out. If the subscriptions differ, the others never get those.
 *
 * Take a deployment from tag A to "A || B". Both versions want the A messages, so they keep one set
 * of offsets, and nothing is consumed twice. When an old consumer reaches a B message, the broker
 * copies it to the retry topic, where a new consumer gets it. Consumers of only A and of only B
 * have no message in common, so each gets offsets of its own, and nothing is copied.
 *
 * The rule: a message that another consumer wants is copied, waited for, or counted as skipped
 * (SH1), and an ordered consumer gets no copy (SH2). One push consumer at a time reads a queue.
 * Where the broker cannot know whether a message was consumed, it repeats it (SH4, SH5). */
#include "broker/classes/share/rules.h"

/* --- which class a subscription joins --- */

static int choose_later(const struct class_candidate *classes, int best, size_t index)
{
    return best < 0 || classes[index].seen_ms > classes[best].seen_ms ? (int)index : best;
}

int share_choose_class(const struct class_candidate *classes, size_t count, bool has_room)
{
    int latest = SHARE_NEW_CLASS, recent = SHARE_NEW_CLASS, abandoned = SHARE_NEW_CLASS;
    size_t recent_count = 0;
    for (size_t i = 0; i < count; i++) {
        /* Another instance of a running application, or one that reconnects. */
        if (classes[i].serves_it && classes[i].is_recent) return (int)i;
        latest = choose_later(classes, latest, i);
        if (!classes[i].overlaps) continue;
        if (classes[i].is_recent) {
            recent = choose_later(classes, recent, i);
            recent_count++;
        } else {
            abandoned = choose_later(classes, abandoned, i);
        }
    }
    /* Two applications become one. Their offsets differ, and only a class that starts at the lower
     * ones skips nothing. It repeats messages until they have stopped. */
    if (recent_count > 1 && has_room) return SHARE_NEW_CLASS;
    /* A deployment: the new version continues where the old one is. */
    if (recent_count) return recent;
    /* An application returns, and gets its backlog. */
    if (abandoned >= 0) return abandoned;
    /* Copies also serve disjoint subscriptions, so no consumer is refused. */
    return has_room ? SHARE_NEW_CLASS : latest;
}

/* --- what a read does with a message --- */

/* A second copy sorts a retry topic that has copies for several variants into long runs. A third
 * could go on without end, if the consumer that it is for does not read. */
static enum share_action pass_on(const struct message_facts *facts)
{
    return facts->copies < SHARE_COPIES_MAX ? SHARE_COPY : SHARE_WAIT;
}

/* Push consumers take all of %RETRY%group, whatever they subscribe to. */
static enum share_action decide_pulled_retry(const struct message_facts *facts)
{
    /* A copy is older than messages that an ordered consumer already has. */
    if (facts->is_ordered && !facts->copies) return SHARE_DELIVER;
    if (facts->is_ordered)
        return facts->reader_subscribes || facts->has_subscriber ? SHARE_LOSE : SHARE_PASS;
    /* It may be of a version that the broker does not know, as after a restart. */
    if (facts->copies && facts->awaits_heartbeat) return SHARE_WAIT;
    if (facts->reader_subscribes) return SHARE_DELIVER;
    /* A push consumer would hand it to its listener, though it is for another version. */
    if (facts->has_copy_reader) return pass_on(facts);
    /* As in Apache RocketMQ, a new version gets the messages that the old one has failed. */
    return facts->copies ? SHARE_PASS : SHARE_DELIVER;
}

enum share_action share_decide_message(const struct message_facts *facts)
{
    if (facts->is_retry && !facts->pops) return decide_pulled_retry(facts);
    if (facts->reader_subscribes) return SHARE_DELIVER;
    if (!facts->has_subscriber) return SHARE_PASS;
    /* Any consumer can pop any queue, so the right one takes the message in its place. */
    if (facts->is_ordered && facts->pops) return SHARE_WAIT;
    /* An orderly consumer keeps its queue, and a lite pull consumer reads no retry topic. */
    if (facts->is_ordered || !facts->has_copy_reader) return SHARE_LOSE;
    return pass_on(facts);
}

/* --- which push consumer reads a queue --- */

/* A collector pulls every queue. It is there for the retry queue, and for those that no other
 * member pulls. */
static bool has_priority(const struct turn_facts *facts)
{
    if (!facts->is_retry) return facts->holder_collects && !facts->claimant_collects;
    /* A collector may not know its role, because it asks a broker that has other classes. */
    if (facts->holder_is_blocked && facts->subscriptions_differ) return true;
    return facts->claimant_collects && !facts->holder_collects;
}

enum turn_decision share_decide_turn(const struct turn_facts *facts)
{
    /* The holder has stopped, or has moved to another class. */
    if (!facts->holder_is_connected) return TURN_TAKE;
    /* The claimant repeats what the holder has not committed, so a slow holder gets some time. */
    if (has_priority(facts))
        return facts->is_drained || facts->recalled_ms >= TURN_SILENT_MS ? TURN_TAKE : TURN_RECALL;
    /* Even work among collectors is worth no pause and no repeat. */
    if (facts->holder_collects && facts->claimant_is_preferred && facts->is_drained)
        return TURN_TAKE;
    /* The holder still pulls. The claimant is a collector, or has rebalanced first. */
    if (facts->idle_ms < TURN_IDLE_MS) return TURN_WAIT;
    /* The holder has dropped the queue, or its cache is full. A claimant that was assigned the
     * queue proves the first. A collector does not, and waits for the holder's commits to end. */
    if (facts->is_drained || !facts->claimant_collects) return TURN_TAKE;
    return facts->silent_ms >= TURN_SILENT_MS ? TURN_TAKE : TURN_WAIT;
}

/* --- which messages an ended subscription has missed --- */

static int64_t find_furthest(const struct position_facts *facts)
{
    return facts->pulled > facts->committed ? facts->pulled : facts->committed;
}

int64_t share_find_absence_start(const struct position_facts *facts)
{
    /* No consumer has begun the queue, so the first one's start counts. */
    if (facts->committed < 0) return facts->starts_at_zero ? 0 : facts->max_offset;
    /* An operator has moved the group, and the next pull continues there. */
    if (facts->reset >= 0) return facts->reset;
    /* What a consumer that has left had pulled may be lost with it. */
    return facts->puller_is_connected ? find_furthest(facts) : facts->committed;
}

int64_t share_find_absence_end(const struct position_facts *facts)
{
    /* A retry topic is read from its start, and another topic perhaps only from its end. */
    if (facts->committed < 0) return facts->is_retry ? 0 : facts->max_offset;
    /* After a restart of the broker, a consumer that pulls can be anywhere beyond its commit. */
    if (!facts->pops && facts->pulled < 0) return facts->max_offset;
    return facts->reset >= 0 ? facts->reset : find_furthest(facts);
}
