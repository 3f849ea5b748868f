/* Where is a message, and why did a group not get it? (90012; docs/internals/protocol/why.md) */
#include "broker/handlers.h"
#include "base/clamped.h"
#include "base/shell_word.h"
#include "broker/advertised.h"
#include "broker/breaks/breaks.h"
#include "broker/breaks/broadcasters.h"
#include "broker/classes/classes.h"
#include "broker/classes/share.h"
#include "broker/classes/skips.h"
#include "broker/delay/timed_move.h"
#include "broker/feature.h"
#include "broker/start_offsets/later_queues.h"
#include "broker/transaction/transaction.h"
#include "broker/why/cause.h"
#include "broker/why/duplicates.h"
#include "broker/why/message_kind.h"
#include "broker/why/pending.h"
#include "broker/why/progress.h"
#include "broker/why/recent.h"
#include "broker/why/consumer_settings.h"
#include "broker/why/verdict.h"
#include "codec/handle/pop_info.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "rpc/reply.h"
#include "timer/timer.h"

#include <ctype.h>
#include <stdlib.h>
#include <time.h>

#define LEVELS_TOPIC SLICE("SCHEDULE_TOPIC_XXXX")

/* Where copies of a message may lie, in the order in which they are made. */
enum place {
    IN_HALVES, ON_A_LEVEL, IN_THE_WHEEL, IN_ITS_TOPIC, TO_BE_TRIED, IN_POP_RETRY_V1,
    IN_POP_RETRY_V2, DEAD, PLACES
};

/* One message that is looked for, place by place. */
struct quest {
    struct broker *broker;
    struct call *call;
    struct slice topic, key, group;   /* in `texts`; group p NULL: of no group */
    struct buf texts;
    struct buf retry, dead;           /* names of the group's topics */
    struct buf pop_retry;             /* the pop retry topic that is being searched */
    size_t next_class;                /* each subscription class has pop retry topics of its own */
    enum place place;
    bool found;
    bool is_incomplete;               /* a search may have missed a copy */
    struct recent_sample stored;      /* copies in the topic itself */
    struct group_queue awaited;       /* where the group has yet to finish it; group p NULL: nowhere */
    const char *tier_error;           /* in `answer`; NULL unless the tier could not be searched */
    int64_t newest;                   /* log_offset of the copy below */
    enum place where;
    struct buf record;                /* of the newest copy */
    struct answer_text answer;
    unsigned symptoms;                /* for which the consumers' settings are added */
    struct survey_waiter surveyed;
};

static void look(struct quest *q);

static struct slice topic_of(const struct quest *q, enum place place)
{
    switch (place) {
    case IN_HALVES: return HALF_TOPIC;
    case ON_A_LEVEL: return LEVELS_TOPIC;
    case IN_THE_WHEEL: return SLICE(TIMER_TOPIC);
    case IN_ITS_TOPIC: return q->topic;
    case TO_BE_TRIED: return buf_slice(&q->retry);
    case IN_POP_RETRY_V1: case IN_POP_RETRY_V2: return buf_slice(&q->pop_retry);
    case DEAD: return buf_slice(&q->dead);
    case PLACES: break;
    }
    return (struct slice){NULL, 0};
}

static const char *const place_names[] = {
    [IN_HALVES] = "prepared, not committed", [ON_A_LEVEL] = "waiting on a delay level", [IN_THE_WHEEL] = "waiting for its time",
    [IN_ITS_TOPIC] = "in its topic", [TO_BE_TRIED] = "to be tried again", [DEAD] = "dead letter",
    [IN_POP_RETRY_V1] = "to be tried again", [IN_POP_RETRY_V2] = "to be tried again",
};

/* --- one copy --- */

/* Messages of other topics wait in the same places. */
static bool belongs(const struct quest *q, enum place place, const struct message *m)
{
    if (place >= IN_ITS_TOPIC) return true;
    struct slice real = properties_get(m->properties, SLICE("REAL_TOPIC"));
    return slice_eq(real, q->topic) || (q->group.p && slice_eq(real, buf_slice(&q->retry)));
}

static int64_t number_of(const struct message *m, struct slice name)
{
    int64_t n = 0;
    return slice_to_i64(properties_get(m->properties, name), &n) ? n : 0;
}

static int64_t due_of(const struct quest *q, enum place place, const struct message *m)
{
    if (place == ON_A_LEVEL) return clamped_plus(m->store_ms, delay_levels_ms(&q->broker->delay_levels, number_of(m, SLICE("DELAY"))));
    return place == IN_THE_WHEEL ? number_of(m, SLICE("TIMER_OUT_MS")) : 0;
}

static void add_copy(struct quest *q, struct slice record)
{
    struct message m;
    if (record_read(record, &m) != RECORD_WHOLE || !belongs(q, q->place, &m)) return;
    struct why *why = &q->answer.why;
    struct why_copy *c = arena_list_add(&q->answer.arena, (void **)&why->copies.items, &why->copies.count, sizeof *c);
    if (!c) return;
    *c = (struct why_copy){
        .place = slice_text(place_names[q->place]), .topic = arena_copy(&q->answer.arena, m.topic), .queue_id = m.queue_id, .queue_offset = m.queue_offset,
        .log_offset = m.log_offset, .store_ms = m.store_ms, .due_ms = due_of(q, q->place, &m), .reconsume_times = m.reconsume_times,
    };
    if (c->due_ms && c->due_ms <= tasks_wall_ms(q->broker->tasks)) c->place = SLICE("its delay has ended");
    if (q->place == IN_ITS_TOPIC) recent_add(&q->stored, &m, &q->answer);
    if (q->found && m.log_offset < q->newest) return;
    q->found = true;
    q->newest = m.log_offset;
    q->where = q->place;
    buf_clear(&q->record);
    buf_put_slice(&q->record, record);
}

/* --- what that means: the newest copy tells --- */

static const char *time_text(int64_t ms, char out[32])
{
    struct tm t;
    time_t seconds = (time_t)(ms / 1000);
    if (!localtime_r(&seconds, &t)) return "a time out of range";
    strftime(out, 32, "%Y-%m-%d %H:%M:%S", &t);
    return out;
}

static const char *describe_schedule(struct quest *q, const struct message *m)
{
    enum { LEVELS_BEFORE_FIRST_RETRY = 2 };
    if (q->where != ON_A_LEVEL) return "";
    const struct delay_levels *levels = &q->broker->delay_levels;
    long long level = number_of(m, SLICE("DELAY"));
    long long delay_ms = delay_levels_ms(levels, level);
    long long usual_ms = delay_levels_ms(levels, (int64_t)m->reconsume_times + LEVELS_BEFORE_FIRST_RETRY);
    return answer_format(&q->answer, ". Its delay is %lld s, level %lld of messageDelayLevel: %s",
                         delay_ms / 1000, level, level == q->broker->cfg->broker.retry_delay_level ? "retryDelayLevel sets it"
                         : delay_ms == usual_ms ? "each retry takes the next level"
                         : "not this retry's usual level, as after setDelayLevelWhenNextConsume");
}

static void tell_waiting(struct quest *q, const struct message *m)
{
    char text[32];
    int64_t due_ms = due_of(q, q->where, m), left_ms = clamped_minus(due_ms, tasks_wall_ms(q->broker->tasks));
    answer_fact(&q->answer, "dueTimestamp", "%lld", (long long)due_ms);
    if (breaks_is_leftover(q->broker, m, copy_destination(m)) && left_ms > 0)
        answer_say(&q->answer, "the delayed message will be dropped at %s, because its topic was "
                   "deleted after it was sent", time_text(due_ms, text));
    else if (timed_has_moved(q->broker, buf_slice(&q->record)) && left_ms > 0)
        answer_say(&q->answer, "this broker will not deliver the message at %s: unless it was recalled, "
                   "a drain has moved it to another broker group. If that group was restored to an "
                   "earlier point, restore this one with --repeat-from", time_text(due_ms, text));
    else if (left_ms > 0 && topic_name_is_retry(properties_get(m->properties, SLICE("REAL_TOPIC"))))
        answer_say(&q->answer, "a consumer has failed on the message, and its log says why. Retry %d "
                   "is due at %s, %lld s from now, and then goes to topic %.*s%s", m->reconsume_times,
                   time_text(due_ms, text), (long long)left_ms / 1000,
                   SLICE_ARG(properties_get(m->properties, SLICE("REAL_TOPIC"))), describe_schedule(q, m));
    else if (left_ms > 0 && q->where == ON_A_LEVEL)
        answer_say(&q->answer, "the message waits on %s. It is delayed until %s, %lld s from now, and then goes to "
                   "topic %.*s. A level is a position in that list; for a time, use setDelayTimeSec",
                   pending_describe_level(q->broker, m, &q->answer), time_text(due_ms, text), (long long)left_ms / 1000,
                   SLICE_ARG(properties_get(m->properties, SLICE("REAL_TOPIC"))));
    else if (left_ms > 0)
        answer_say(&q->answer, "the message is delayed until %s, %lld s from now, and then goes to "
                   "topic %.*s%s", time_text(due_ms, text), (long long)left_ms / 1000,
                   SLICE_ARG(properties_get(m->properties, SLICE("REAL_TOPIC"))),
                   pending_describe_clock(m, &q->answer));
    else
        answer_say(&q->answer, "the delayed message was due at %s and is not in its topic: it was "
                   "recalled, its delivery is in progress, or the delivered copy has expired. Ask "
                   "again in a few seconds", time_text(due_ms, text));
}

static void tell_ended(struct quest *q, const struct message *m)
{
    struct half_facts facts;
    if (!transactions_are_known(q->broker) || !half_facts_read(m, &facts)) return;
    enum outcome outcome = outcomes_find(&feature_transactions(q->broker)->outcomes, facts.first_offset);
    if (outcome == OUTCOME_ROLLED_BACK)
        answer_say(&q->answer, "the message's transaction was rolled back after %d check%s, so no consumer "
                   "receives it. %s", facts.checks, answer_plural(facts.checks), cause_kinds[CAUSE_TRANSACTIONS_ABORTED].remedy);
}

static void tell_half(struct quest *q, const struct message *m)
{
    bool open = transactions_is_open(q->broker, m);
    const char *advice = "Check the producer's transaction checker";
    if (open && number_of(m, SLICE("TRANSACTION_CHECK_TIMES")) <= 0)
        advice = pending_describe_checks(q->broker, &q->answer);
    answer_fact(&q->answer, "open", "%s", open ? "true" : "false");
    answer_fact(&q->answer, "checkTimes", "%lld", (long long)number_of(m, SLICE("TRANSACTION_CHECK_TIMES")));
    if (!open) tell_ended(q, m);
    if (open)
        answer_say(&q->answer, "the message is a half message: producer group %.*s has neither "
                   "committed nor rolled back its transaction after %lld transaction check%s. %s",
                   SLICE_ARG(properties_get(m->properties, SLICE("PGROUP"))), (long long)number_of(m, SLICE("TRANSACTION_CHECK_TIMES")),
                   answer_plural(number_of(m, SLICE("TRANSACTION_CHECK_TIMES"))), pending_has_producer(q->broker, m) ? advice
                   : answer_format(&q->answer, "No producer of the group is registered, so checks reach "
                                   "nobody. %s", cause_kinds[CAUSE_TRANSACTIONS_WITHOUT_PRODUCER].remedy));
    else
        answer_say(&q->answer, "the message's transaction was rolled back, or discarded after "
                   "transactionCheckMax checks, so no consumer receives it. 'skylark admin "
                   "transaction resume' restarts the checks of a discarded one");
}

static void tell_dead(struct quest *q, const struct message *m)
{
    char text[32];
    struct slice why = properties_get(m->properties, SLICE("DLQ_REASON"));
    struct slice id = properties_get(m->properties, SLICE("UNIQ_KEY"));
    if (!why.n) why = SLICE("no reason was recorded");
    if (slice_eq(why, SLICE("the consumer asked for it")))
        why = SLICE("the consumer asked for it, or the proxy did for a gRPC consumer that had "
                    "used up its retries");
    answer_say(&q->answer, "the message is a dead letter of group %.*s since %s, with "
               "reconsumeTimes=%d: %.*s. Fix the consumer, then replay it with 'skylark admin dlq "
               "resend %s %s --only-group'", SLICE_ARG(q->group), time_text(m->store_ms, text),
               m->reconsume_times, SLICE_ARG(why), SHELL_WORD(q->group), SHELL_WORD(id));
}

/* The record of a light queue's message names its parent topic. */
static struct slice stored_in(const struct quest *q, const struct message *m)
{
    return q->where == IN_ITS_TOPIC ? q->topic : m->topic;
}

static const char *position_text(struct quest *q, const struct message *m)
{
    return answer_format(&q->answer, "at offset %lld of queue %d of %.*s",
                         (long long)m->queue_offset, m->queue_id, SLICE_ARG(stored_in(q, m)));
}

static void tell_popped(struct quest *q, const struct group_queue *queue, const struct message *m)
{
    struct popped_state state;
    if (!pop_progress_at(q->broker, queue, m->queue_offset, &state)) return;
    if (state.acknowledged) {
        answer_say(&q->answer, "group %.*s has consumed and acknowledged the message %s",
                   SLICE_ARG(q->group), position_text(q, m));
        return;
    }
    progress_add_popped_facts(q->broker, q->group, &state, &q->answer);
    answer_say(&q->answer, "the message %s is in flight: it %s. If this lasts, check the "
               "consumer's log", position_text(q, m),
               progress_describe_popped(q->broker, q->group, &state, &q->answer));
}

/* Returns -1 if the message is not for the class, 0 if the class is done with it, and else 1. */
static int rank_class(struct quest *q, const struct class_report *class, const struct message *m)
{
    struct broker *b = q->broker;
    struct group_queue queue = {class->stored_as, stored_in(q, m), m->queue_id};
    struct verdict_filter filter;
    bool meant = slice_eq(pop_origin_topic(queue.topic, queue.group), q->topic);
    if (q->where == TO_BE_TRIED) {
        const struct subscription_class *reader = classes_retry_reader(b, queue.group, queue.topic);
        meant = !reader || classes_gets_retry(reader, m->properties);
    } else if (verdict_open(b, q->group, class, queue.topic, &filter)) {
        meant = verdict_matches(&filter, m);
        verdict_close(&filter);
    }
    if (!meant) return -1;
    struct popped_state state;
    if (pop_progress_at(b, &queue, m->queue_offset, &state)) return !state.acknowledged;
    return offsets_query(b->offsets, queue.topic, queue.group, m->queue_id) <= m->queue_offset;
}

/* Returns the subscription class that says most about the message: one that still has to consume
 * it, else one that has. Returns NULL if the group has no classes. */
static const struct class_report *choose_class(struct quest *q, const struct message *m, int64_t *out_joined_ms)
{
    struct class_list list = {.limit = 0};
    const struct class_report *best = NULL;
    int best_rank = -1;
    if (classes_mode(q->broker, q->group) != CONSISTENCY_ISOLATE) return NULL;
    classes_report(q->broker, q->group, &q->answer.arena, &list);
    for (size_t i = 0; i < list.classes.count; i++) {
        struct class_report *class = &list.classes.items[i];
        verdict_choose_variant(q->broker, class, q->topic, m);
        int rank = rank_class(q, class, m);
        bool subscribes = false;
        for (size_t k = 0; k < class->filters.count; k++)
            subscribes |= slice_eq(class->filters.items[k].topic, q->topic);
        if (!subscribes || (best && rank <= best_rank)) continue;
        best = class;
        best_rank = rank;
    }
    if (best && list.classes.count > 1)
        answer_fact(&q->answer, "classId", "%.*s", SLICE_ARG(best->id));
    if (best) *out_joined_ms = verdict_class_joined_ms(q->broker, &list, best);
    return best;
}

/* With inconsistent subscriptions, neither the offset nor one consumer's filter tells. */
static void tell_skipped(struct quest *q, const struct group_queue *queue, const struct message *m)
{
    enum skip_verdict verdict = skips_find(q->broker, queue, m->queue_offset);
    if (verdict == SKIP_DELIVERED)
        answer_say(&q->answer, "group %.*s has consumed the message %s, although its consumers had "
                   "inconsistent subscriptions", SLICE_ARG(q->group), position_text(q, m));
    else if (verdict != SKIP_NONE)
        answer_say(&q->answer, "group %.*s %s the message %s: with inconsistent subscriptions, each "
                   "consumer passes over the messages of the others. Run 'skylark admin "
                   "subscription check %s', correct them, and reset the consumer offset",
                   SLICE_ARG(q->group), verdict == SKIP_CERTAIN ? "has skipped" : "may have skipped",
                   position_text(q, m), SHELL_WORD(q->group));
}

/* A copy from the time in which a subscription had no consumer was made for that one. */
static void tell_ended_subscription(struct quest *q, const struct message *m)
{
    struct ended_subscription ended;
    if (!share_find_ended(q->broker, q->group, &ended) || !slice_eq(q->topic, ended.topic)) return;
    if (m->store_ms < ended.left_ms || m->store_ms > ended.ended_ms) return;
    answer_say(&q->answer, "group %.*s has probably not consumed the message %s: it was passed on while the "
               "subscription \"%.*s\" had no consumer, and that subscription has ended. See 'skylark "
               "admin why group %s'", SLICE_ARG(q->group), position_text(q, m),
               SLICE_ARG(answer_excerpt(ended.expression)), SHELL_WORD(q->group));
}

static bool has_broadcast(struct quest *q)
{
    struct slice key, prefix = slice_text(answer_format(&q->answer, "%.*s@%.*s@", SLICE_ARG(q->topic),
                                                        SLICE_ARG(q->group)));
    for (size_t at = 0; broadcasters_next(q->broker, &at, &key);)
        if (slice_starts(key, prefix)) return true;
    return false;
}

/* Returns a sentence to append about a broadcasting consumer that is newer than the message, or "". */
static const char *describe_newcomer(struct quest *q, struct member_group *members, const struct message *m)
{
    if (!members) return "";
    MEMBERS_EACH(members, node) {
        const struct member *one = MEMBER_OF(node);
        int64_t since_ms = broadcasters_since(q->broker, broadcasters_key(q->broker, one, q->topic));
        if (since_ms != INT64_MAX && since_ms > m->store_ms)
            return answer_format(&q->answer, ". Consumer %s was first seen reading the topic after "
                                 "the message was stored, so it may have skipped it", one->client->id);
    }
    return "";
}

/* The broker's offsets say nothing about such a group, whether or not it is connected. */
static void tell_broadcast(struct quest *q, int64_t committed, const struct message *m)
{
    struct member_group *members = members_consumers(&q->broker->members, q->group);
    bool broadcasts = members ? members->model == MODEL_BROADCASTING
                              : committed < 0 && !progress_count_proxied(q->broker, q->group) && has_broadcast(q);
    if (!broadcasts) return;
    struct group_queue queue = {q->group, stored_in(q, m), m->queue_id};
    if (members && later_queues_all_started_after(members, &queue, m->queue_offset))
        answer_say(&q->answer, "the connected broadcasting consumers of group %.*s skipped the message %s: "
                   "their first pull of the queue began after it. %s", SLICE_ARG(q->group), position_text(q, m),
                   cause_kinds[CAUSE_BROADCAST_STARTED_LATE].remedy);
    answer_say(&q->answer, "group %.*s broadcasts: each consumer stores its own offsets, so the broker "
               "cannot tell which of them got the message %s%s. " CAUSE_BROADCAST_ADVICE,
               SLICE_ARG(q->group), position_text(q, m), describe_newcomer(q, members, m));
}

/* Without -b, the queue of that number would be reset on every broker. */
static const char *reset_command(struct quest *q, const struct message *m)
{
    char address[BROKER_ADDRESS_MAX], ha_address[BROKER_ADDRESS_MAX];
    broker_addresses(q->broker, address, ha_address);
    return answer_format(&q->answer, "skylark admin group reset-offset %s %s --queue %d --offset %lld -b %s",
                         SHELL_WORD(q->group), SHELL_WORD(stored_in(q, m)), m->queue_id,
                         (long long)m->queue_offset, SHELL_WORD(slice_text(address)));
}

/* How far the group is in the queue the message lies in. */
static void tell_progress(struct quest *q, const struct message *m)
{
    struct broker *b = q->broker;
    struct slice topic = stored_in(q, m);
    int64_t joined_ms = 0;
    const struct class_report *class = choose_class(q, m, &joined_ms);
    struct group_queue queue = {class ? class->stored_as : q->group, topic, m->queue_id};
    int64_t committed = offsets_query(b->offsets, topic, queue.group, m->queue_id);
    const char *position = position_text(q, m);
    struct verdict_filter filter;
    answer_fact(&q->answer, "committedOffset", "%lld", (long long)committed);
    tell_popped(q, &queue, m);
    if (committed > m->queue_offset) tell_skipped(q, &queue, m);
    bool is_passed_on = q->where != IN_ITS_TOPIC && share_is_copy(m->properties);
    if (is_passed_on && committed > m->queue_offset) tell_ended_subscription(q, m);
    if (verdict_open(b, q->group, class, is_passed_on ? q->topic : topic, &filter)) {
        verdict_tell(&filter, m, &q->answer);
        verdict_close(&filter);
    }
    struct slice origin = properties_get(m->properties, SLICE("RETRY_TOPIC"));
    if (topic_name_is_retry(topic) && breaks_is_leftover(b, m, topic))
        answer_say(&q->answer, "the message %s is a retry from before topic %.*s was deleted and "
                   "created again. Unless group %.*s had consumed it by then, it is dropped",
                   position, SLICE_ARG(origin), SLICE_ARG(q->group));
    tell_broadcast(q, committed, m);
    if (committed > m->queue_offset && q->where == IN_ITS_TOPIC && m->store_ms < joined_ms)
        answer_say(&q->answer, "group %.*s is past the message %s, which was stored before its "
                   "subscription class existed. The class skipped it if the older classes had passed "
                   "it by then. To receive it and the rest of its queue again, run '%s'",
                   SLICE_ARG(q->group), position, reset_command(q, m));
    const struct queue_offsets *o = offsets_of_queue(b->offsets, topic, queue.group, m->queue_id);
    const char *puller = !o || !o->last.at_ms ? "" : answer_format(&q->answer, ". The queue was last "
        "pulled by %s", progress_name_consumer(b, q->group, o->last.conn, &q->answer));
    if (committed > m->queue_offset && !q->answer.why.sentence.p) q->symptoms |= SYMPTOM_LOST;
    if (committed > m->queue_offset)
        answer_say(&q->answer, "group %.*s is past the message %s: its consumer offset is %lld. The "
                   "broker does not record whether a consumer got it: the offset also passes what "
                   "an earlier filter excluded, and what precedes the group's start or a reset. "
                   "Otherwise the application had it, perhaps in another member: look for a swallowed "
                   "exception, or a commit before the work, as with a hand-off to another thread. To "
                   "receive it and the rest of its queue again, run '%s'%s", SLICE_ARG(q->group), position,
                   (long long)committed, reset_command(q, m), puller);
    if (q->answer.why.sentence.p) return;
    q->awaited = (struct group_queue){q->group, topic, m->queue_id};
    if (o && o->pulled > m->queue_offset &&
        answer_say(&q->answer, "the message %s was delivered to a consumer and is not committed: "
                   "the consumer offset is %lld", position, (long long)committed))
        q->symptoms |= SYMPTOM_UNFINISHED | SYMPTOM_UNCOMMITTED;
    answer_say(&q->answer, "group %.*s has not reached the message %s; messages before it: %lld",
               SLICE_ARG(q->group), position, (long long)(m->queue_offset - (committed < 0 ? 0 : committed)));
}

/* Puts another sentence, if there is one, before what was said of the message. */
static void put_first(struct quest *q, struct slice own)
{
    struct why *why = &q->answer.why;
    if (!why->sentence.p) why->sentence = own;
    else answer_append(&q->answer, answer_format(&q->answer, "%c%.*s", toupper(own.p[0]), SLICE_ARG(slice_skip(own, 1))));
}

/* Several messages have the key: sends that were repeated, or else distinct messages. */
static void tell_namesakes(struct quest *q)
{
    const struct topic *topic = topics_find(q->broker->topics, q->topic);
    if (!topic || q->stored.count < 2) return;
    answer_append(&q->answer, answer_format(&q->answer, "The topic has %s%zu messages with this id or key, and "
                  "each is delivered", q->stored.count >= FIND_MAX ? "at least " : "", q->stored.count));
    struct slice own = q->answer.why.sentence;
    q->answer.why.sentence = (struct slice){0};
    struct recent_finding repeats = recent_take_repeats(&q->stored, topic, &q->answer);
    repeats.warns = true; /* It is this message that was stored twice. */
    recent_list(CAUSE_REPEATED_IDS, repeats, topic, &q->answer);
    recent_list(CAUSE_KEY_SPREAD, recent_find_spread(&q->stored, topic, true, &q->answer), topic, &q->answer);
    put_first(q, own);
}

/* Begins with what the producer did wrong, if that changed the delivery. */
static void tell_producer_mistake(struct quest *q, const struct message *m)
{
    struct message_mistake mistake = {0};
    if (q->where == IN_ITS_TOPIC) {
        mistake = message_kind_find_mistake(m, topics_find(q->broker->topics, q->topic), &q->answer);
        answer_append(&q->answer, message_kind_describe(m, &q->answer));
    }
    if (mistake.name && !mistake.warns)
        answer_append(&q->answer, answer_format(&q->answer, "Note that %s. %s", mistake.finding, mistake.remedy));
    struct slice own = q->answer.why.sentence;
    q->answer.why.sentence = (struct slice){0};
    if (mistake.warns) answer_find(&q->answer, mistake.name, true, mistake.finding, mistake.remedy);
    if (q->where == IN_HALVES) pending_check_half(q->broker, m, &q->answer);
    put_first(q, own);
}

/* Begins with what keeps the group from the message's queue. Nothing here waits for the disk. */
static void tell_obstacle(struct quest *q)
{
    struct slice own = q->answer.why.sentence;
    struct diagnosis d = {.broker = q->broker, .group = q->group, .call = q->call, .answer = &q->answer,
                          .skips_messages = true, .only = &q->awaited, .known_topics = &q->awaited.topic,
                          .known_topic_count = 1};
    q->answer.why.sentence = (struct slice){0};
    diagnosis_run(&d);
    queue_say_obstacle(&d);
    bool is_known = q->answer.why.sentence.p && !store_is_cold(q->broker->store);
    store_forget_cold(q->broker->store);
    if (is_known) {
        for (size_t i = 0; i < d.findings.count; i++)
            if (!cause_kinds[d.findings.items[i].cause].notice) findings_list(&d, &d.findings.items[i]);
        q->symptoms = 0; /* The cause has named the settings. */
        put_first(q, own);
        return;
    }
    q->answer.why.sentence = own;
    answer_append(&q->answer, answer_format(&q->answer, "If this lasts, run 'skylark admin why queue %s %s %d'",
                  SHELL_WORD(q->group), SHELL_WORD(q->awaited.topic), q->awaited.queue_id));
}

static void conclude(struct quest *q)
{
    struct message m;
    duplicates_explain_message(q->broker, q->topic, q->key, q->found && q->where != IN_HALVES, &q->answer);
    if (!q->found || record_read(buf_slice(&q->record), &m) != RECORD_WHOLE) {
        if (!q->broker->cfg->store.index)
            answer_say(&q->answer, "this broker cannot find messages by key: "
                       "messageIndexEnable=false");
        if (q->tier_error)
            answer_say(&q->answer, "the message is not in the local log, and tiered storage cannot "
                       "be searched: %s. See 'skylark admin doctor'", q->tier_error);
        else if (q->is_incomplete)
            answer_say(&q->answer, "the message was not found, but the key index is behind or "
                       "cannot be written. Ask again later");
        answer_say(&q->answer, "this broker has no message of topic %.*s with that key: it was "
                   "never stored here, or has expired. Check the msgId and the producer's send "
                   "result%s", SLICE_ARG(q->topic), duplicates_caveat(q->broker, q->topic, &q->answer));
        return;
    }
    if (q->group.p && (m.reconsume_times > 0 || q->where == DEAD)) q->symptoms = SYMPTOM_RETRY;
    switch (q->where) {
    case ON_A_LEVEL: case IN_THE_WHEEL: tell_waiting(q, &m); break;
    case IN_HALVES: tell_half(q, &m); break;
    case DEAD: tell_dead(q, &m); break;
    case IN_ITS_TOPIC: case TO_BE_TRIED: case IN_POP_RETRY_V1: case IN_POP_RETRY_V2: case PLACES:
        if (q->group.p) tell_progress(q, &m);
        answer_say(&q->answer, "the message is stored %s. Add a group's name to see whether that "
                   "group has reached it", position_text(q, &m));
    }
    tell_producer_mistake(q, &m);
    struct slice gone = properties_get(m.properties, SLICE(INHERITED_PROPERTY));
    if (gone.n && q->where != IN_ITS_TOPIC)
        answer_append(&q->answer, answer_format(&q->answer, "This copy is for the heir of subscription class %.*s",
                                                SLICE_ARG(answer_excerpt(gone))));
    tell_namesakes(q);
}

/* --- looking --- */

static void quest_free(struct quest *q)
{
    buf_done(&q->texts);
    buf_done(&q->retry);
    buf_done(&q->dead);
    buf_done(&q->pop_retry);
    buf_done(&q->record);
    answer_done(&q->answer);
    free(q);
}

static void on_found(void *ctx, struct store_found *found)
{
    struct quest *q = ctx;
    for (size_t i = 0; i < found->count; i++) {
        add_copy(q, found->record[i].bytes);
        pin_release(&found->record[i]);
    }
    q->is_incomplete |= found->incomplete;
    if (found->error) {
        q->tier_error = answer_format(&q->answer, "%s", found->error);
        answer_fact(&q->answer, "tierError", "%s", found->error);
    }
    if (q->place != IN_POP_RETRY_V1 && q->place != IN_POP_RETRY_V2) q->place++;
    look(q);
}

/* Names the next class's pop retry topic, or else moves on to the place after those topics. */
static void choose_pop_retry(struct quest *q)
{
    struct slice stored_as;
    for (; q->place == IN_POP_RETRY_V1 || q->place == IN_POP_RETRY_V2; q->place++) {
        if (classes_next_name(q->broker, q->group, q->topic, &q->next_class, &stored_as)) {
            buf_clear(&q->pop_retry);
            pop_topic_name(q->place == IN_POP_RETRY_V1 ? POP_RETRY_V1 : POP_RETRY_V2, stored_as,
                           q->topic, &q->pop_retry);
            return;
        }
        q->next_class = 0;
    }
}

static void reply(struct quest *q)
{
    if (q->awaited.group.p) tell_obstacle(q);
    if (q->symptoms && members_consumers(&q->broker->members, q->group))
        consumer_settings_append(survey_find(q->broker, q->group), q->symptoms, &q->answer);
    reply_bean(q->call, NULL, NULL, &why_bean, &q->answer.why);
    quest_free(q);
}

static void on_surveyed(struct survey_waiter *waiter, bool stopping)
{
    struct quest *q = LIST_OWNER(waiter, struct quest, surveyed);
    if (stopping) {
        call_drop(q->call);
        quest_free(q);
        return;
    }
    reply(q);
}

static void look(struct quest *q)
{
    enum place end = q->group.p ? PLACES : TO_BE_TRIED;
    if (call_is_abandoned(q->call)) { /* The broker may have been freed during the search. */
        call_drop(q->call);
        quest_free(q);
        return;
    }
    if (q->place < end) choose_pop_retry(q);
    if (q->place < end) {
        struct store_find f = {.topic = topic_of(q, q->place), .key = q->key, .begin_ms = 0, .end_ms = INT64_MAX, .max = FIND_MAX};
        f.is_local = q->tier_error;
        store_find(q->broker->store, &f, on_found, q);
        return;
    }
    conclude(q);
    bool asks = q->symptoms || q->awaited.group.p;
    struct member_group *members = asks ? members_consumers(&q->broker->members, q->group) : NULL;
    q->surveyed.done = on_surveyed;
    if (members) survey_start(q->broker, members, &q->surveyed);
    else reply(q);
}

void handle_why_message(struct broker *b, struct call *call)
{
    struct why_message_header h;
    err_t e = header_decode(&why_message_kind, call->frame, &h);
    if (!e && topic_name_is_private(h.topic))
        e = err_new(ERR_NO_PERMISSION, "only the broker may read %.*s", SLICE_ARG(h.topic));
    if (e) {
        call_fail(call, e);
        return;
    }
    struct quest *q = must_zero(sizeof *q);
    q->broker = b;
    q->call = call;
    q->answer = ANSWER_EMPTY;
    buf_put_slice(&q->texts, h.topic);
    buf_put_slice(&q->texts, h.unique_key);
    if (h.consumer_group.n) buf_put_slice(&q->texts, h.consumer_group);
    q->topic = slice_of(q->texts.p, h.topic.n);
    q->key = slice_of(q->texts.p + h.topic.n, h.unique_key.n);
    if (h.consumer_group.n) {
        q->group = slice_of(q->key.p + q->key.n, h.consumer_group.n);
        retry_topic_name(q->group, &q->retry);
        dead_letter_topic_name(q->group, &q->dead);
    }
    look(q);
}
