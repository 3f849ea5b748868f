/* An offline consumer group may be known on only one of a topic's brokers. This group must count
 * its messages, and the others must not take it for a new one later (DR7). */
#include "broker/resize/drain/state.h"

#include "broker/start_offsets/later_queues.h"

enum {
    SURVEYS_AT_ONCE = 256,
    WAITS_PER_TOPIC = 2, /* The first may be for a survey that began too early. */
};

/* --- before a dry run --- */

static bool is_answered(struct drain_tally *tally, struct slice topic)
{
    return later_queues_knows_groups(tally->walk.broker, topic, tally->survey_since_ms);
}

/* It gives up at the first topic that fails, so a broker that is down delays it only once. */
static void continue_survey(struct saver_waiter *waiter, err_t e)
{
    struct drain_tally *tally = LIST_OWNER(waiter, struct drain_tally, surveyed);
    struct broker *b = tally->walk.broker;
    const struct slice *topics = tally->names.items;
    err_drop(e, "the walk reports the topics without an answer");
    if (b->stopping) {
        tally->walk.release(&tally->walk);
        return;
    }
    for (; tally->answered < tally->names.count; tally->answered++, tally->waits = 0) {
        while (tally->asked < tally->names.count &&
               tally->asked < tally->answered + SURVEYS_AT_ONCE)
            is_answered(tally, topics[tally->asked++]);
        if (is_answered(tally, topics[tally->answered])) continue;
        if (tally->waits++ == WAITS_PER_TOPIC) break;
        later_queues_wait(b, topics[tally->answered], waiter);
        return;
    }
    tally->names.items = NULL;
    tally->names.count = 0;
    walk_start(&tally->walk);
}

void survey_start_walk(struct drain_tally *tally)
{
    struct broker *b = tally->walk.broker;
    tally->survey_since_ms = drain_own_spec(b)->started_ms;
    if (drain_state(b) == DRAIN_ACTIVE && feature_later_queues(b)) {
        tally->survey_since_ms = tasks_wall_ms(b->tasks);
        store_each_topic(b->store, tally_add_name, tally);
    }
    tally->surveyed.done = continue_survey;
    continue_survey(&tally->surveyed, NULL);
}

/* --- blockers --- */

static void report_unknown(struct drain_tally *tally, struct slice topic)
{
    struct drain_blocker blocker = {SLICE("unknown_groups"), topic, .count = 1,
                                    .is_automatic = true};
    drain_tally_add(
        &tally->blockers, blocker,
        "wait while its brokers compare their consumer groups; if this lasts, check that all run");
    tally->surveys++;
}

void survey_check_answers(struct drain_tally *tally, struct slice topic)
{
    if (drain_state(tally->walk.broker) >= DRAIN_FENCED || tally->surveys == SURVEYS_AT_ONCE)
        return;
    if (!is_answered(tally, topic)) report_unknown(tally, topic);
}

void survey_check_exchange(struct drain_tally *tally, struct slice topic)
{
    struct broker *b = tally->walk.broker;
    if (drain_state(b) != DRAIN_FENCED || tally->surveys == SURVEYS_AT_ONCE) return;
    if (!later_queues_has_exchanged(b, topic, drain_own_spec(b)->started_ms))
        report_unknown(tally, topic);
}
