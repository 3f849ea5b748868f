/* Checks how the consumers of one scope divide the queues among themselves. */
#include "broker/feature.h"
#include "broker/why/diagnosis.h"

#include "broker/progress/popped.h"
#include "codec/handle/pop_info.h"
#include "meta/names.h"
#include "meta/request_modes.h"

#include <stdlib.h>

/* A consumer that has pulled this recently is still pulling: a long poll lasts 15 to 20 s. */
enum { STILL_PULLING_MS = 20000 };

/* So few messages say nothing about the load. */
enum { ONE_PULL = 32 };

/* --- the consumers --- */

static void report_duplicate(struct diagnosis *diagnosis, const struct client *one,
                             const struct client *other)
{
    char first[ADDR_TEXT_MAX];
    char second[ADDR_TEXT_MAX];
    findings_describe(diagnosis,
                      "the consumers at %s and %s have the same client id %s, so they consume the "
                      "same queues and count as one",
                      addr_format(rpc_conn_remote(one->conn), first),
                      addr_format(rpc_conn_remote(other->conn), second), one->id);
}

static bool has_answered(const struct survey *survey, const struct member *member)
{
    for (size_t i = 0; survey && i < survey->consumer_count; i++) {
        if (survey->consumers[i].conn_id == rpc_conn_id(member->client->conn))
            return survey->consumers[i].answered;
    }
    return false;
}

/* A connection through a host that has died stays open for a while. It shows a second process only
 * if it has answered, or has sent a heartbeat since the other one joined. */
static bool may_have_moved(const struct survey *survey, const struct member *from,
                           const struct member *to)
{
    return survey_is_leftover(survey, from->client->conn) ||
           (!has_answered(survey, from) && from->seen_ms < to->joined_ms);
}

static void count_consumers(struct diagnosis *diagnosis)
{
    struct map by_id = MAP_EMPTY;
    const struct client *pair[2] = {NULL, NULL};
    int64_t duplicates = 0;
    MEMBERS_EACH(diagnosis->members, node)
    {
        const struct member *member = MEMBER_OF(node);
        if (diagnosis->scope.class && member->class_id != diagnosis->scope.class_id) continue;
        if (members_is_alias(member) || !member_takes_queues(member)) continue;
        const struct member *same = map_put(&by_id, slice_text(member->client->id), (void *)member);
        if (!same || may_have_moved(diagnosis->survey, same, member)) continue;
        if (may_have_moved(diagnosis->survey, member, same)) continue;
        pair[0] = same->client;
        pair[1] = member->client;
        duplicates++;
    }
    diagnosis->scope.consumers = by_id.count;
    map_done(&by_id);
    if (diagnosis->members->model == MODEL_BROADCASTING) return;
    if (duplicates && findings_add(diagnosis, CAUSE_DUPLICATE_CLIENT_ID, duplicates)) {
        report_duplicate(diagnosis, pair[0], pair[1]);
    }
}

/* The group's own strategy replaces that of the consumers which the broker assigns. */
static bool is_overridden(const struct diagnosis *diagnosis,
                          const struct surveyed_consumer *consumer)
{
    const struct group *group = groups_find(diagnosis->broker->groups, diagnosis->group);
    return consumer->assigned_by_broker && group &&
           group_config_attribute(&group->config, SLICE("allocation.strategy")).n;
}

static struct slice strategy_of(const struct diagnosis *diagnosis,
                                const struct surveyed_consumer *consumer)
{
    return is_overridden(diagnosis, consumer) ? SLICE("the group's strategy") : consumer->strategy;
}

static void check_strategies(struct diagnosis *diagnosis)
{
    const struct surveyed_consumer *first = NULL;
    const struct surveyed_consumer *other = NULL;
    int64_t differing = 0;
    for (size_t i = 0; i < diagnosis->survey->consumer_count; i++) {
        const struct surveyed_consumer *consumer = &diagnosis->survey->consumers[i];
        if (!diagnosis_covers(diagnosis, consumer)) continue;
        if (!consumer->lists_queues) diagnosis->scope.all_listed = false;
        struct slice strategy = strategy_of(diagnosis, consumer);
        if (!strategy.n) {
            diagnosis->unchecked[UNCHECKED_STRATEGIES] |=
                consumer->answered && diagnosis->scope.consumers > 1;
        } else if (!first) {
            first = consumer;
        } else if (!slice_eq(strategy, strategy_of(diagnosis, first))) {
            other = consumer;
            differing++;
        }
    }
    if (!other || !findings_add(diagnosis, CAUSE_MIXED_STRATEGIES, differing)) return;
    findings_describe(diagnosis,
                      "the consumers use different allocation strategies, so a queue can get two "
                      "consumers or none: %.*s uses %.*s, and %.*s uses %.*s",
                      SLICE_ARG(first->client_id), SLICE_ARG(strategy_of(diagnosis, first)),
                      SLICE_ARG(other->client_id), SLICE_ARG(strategy_of(diagnosis, other)));
}

void allocation_check_consumers(struct diagnosis *diagnosis)
{
    if (!diagnosis->members) return;
    count_consumers(diagnosis);
    if (!diagnosis->scope.consumers || !diagnosis->survey_is_current) return;
    diagnosis->scope.all_listed = true;
    check_strategies(diagnosis);
}

/* --- one topic --- */

struct shares {
    size_t fewest, most;
    size_t total;
    const struct surveyed_consumer *lightest, *busiest; /* NULL if the shares are calculated */
};

/* Counts each consumer's queues on all brokers. */
static struct shares count_shares(const struct diagnosis *diagnosis,
                                  const struct surveyed_topic *topic)
{
    const struct survey *survey = diagnosis->survey;
    size_t *counts = must_zero(survey->consumer_count * sizeof *counts);
    for (size_t i = 0; i < topic->held.count; i++) {
        counts[topic->held.items[i].consumer - survey->consumers]++;
    }
    struct shares shares = {.fewest = SIZE_MAX};
    for (size_t i = 0; i < survey->consumer_count; i++) {
        if (!diagnosis_covers(diagnosis, &survey->consumers[i])) continue;
        shares.total += counts[i];
        if (counts[i] < shares.fewest) {
            shares.fewest = counts[i];
            shares.lightest = &survey->consumers[i];
        }
        if (counts[i] >= shares.most) {
            shares.most = counts[i];
            shares.busiest = &survey->consumers[i];
        }
    }
    free(counts);
    return shares;
}

void allocation_describe_unowned(struct diagnosis *diagnosis, const struct examined_topic *topic,
                                 const char *fact)
{
    findings_describe(diagnosis, "%s", fact);
    if (!diagnosis->scope.all_listed || !topic->surveyed) return;
    struct shares shares = count_shares(diagnosis, topic->surveyed);
    const struct surveyed_consumer *consumer = shares.lightest;
    if (!consumer ||
        (shares.fewest && shares.fewest == shares.most && diagnosis->scope.consumers > 1))
        return;
    if (!consumer->pushes)
        findings_last(diagnosis)->remedy =
            "With subscribe(), do not call setMessageQueueListener(), and allow 20 s for a "
            "rebalance. With assign(), assign every queue";
    if (!consumer->pushes && !shares.fewest) {
        findings_describe(diagnosis,
                          "pull consumer %.*s holds no queue of the topic, as when its own "
                          "MessageQueueListener replaces that of subscribe(): %s",
                          SLICE_ARG(consumer->client_id), fact);
        return;
    }
    bool has_strategy = consumer->pushes && consumer->strategy.n;
    findings_describe(
        diagnosis, "%s. Consumer %.*s is connected and reports %zu queue%s of the topic%s%.*s",
        fact, SLICE_ARG(consumer->client_id), shares.fewest, answer_plural((int64_t)shares.fewest),
        has_strategy ? ", with the strategy " : "",
        SLICE_ARG(has_strategy ? consumer->strategy : SLICE("")));
}

static bool subscribes_to_nothing(const struct member *member)
{
    for (size_t i = 0; i < member->count; i++) {
        if (!topic_name_is_retry(member->interests[i].subscription.topic)) return false;
    }
    return member->subscribed && member->type == CONSUME_PASSIVELY;
}

/* The comparison of subscriptions leaves such a member out, but the allocation does not. */
static void check_unsubscribed(struct diagnosis *diagnosis)
{
    if (diagnosis->scope.class || !map_get(&diagnosis->members->view, diagnosis->topic)) return;
    const struct member *idle = NULL;
    int64_t count = 0;
    MEMBERS_EACH(diagnosis->members, node)
    {
        if (members_is_alias(MEMBER_OF(node)) || !subscribes_to_nothing(MEMBER_OF(node))) continue;
        idle = MEMBER_OF(node);
        count++;
    }
    if (!idle || !findings_add(diagnosis, CAUSE_CONSUMER_NOT_SUBSCRIBED, count)) return;
    findings_describe(diagnosis,
                      "consumer %s is in the group but does not subscribe to topic %.*s, so nobody "
                      "pulls its share of the queues",
                      idle->client->id, SLICE_ARG(diagnosis->topic));
}

/* Returns whether only one of several queues has had messages. No allocation helps then. */
static bool check_single_queue(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    int32_t queues = topic->topic->config.read_queues, used = -1;
    int64_t sent = 0;
    for (int32_t id = 0; id < queues; id++) {
        int64_t end = store_max_offset(diagnosis->broker->store, diagnosis->topic, id);
        if (end <= 0) continue;
        if (sent) return false;
        used = id;
        sent = end;
    }
    if (queues < 2 || sent <= ONE_PULL) return false;
    findings_note(diagnosis,
                  "All %lld messages of topic %.*s on this broker are in queue %d, so one consumer "
                  "gets them: check the producer's key or queue selector",
                  (long long)sent, SLICE_ARG(diagnosis->topic), used);
    return true;
}

static void check_evenness(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    size_t queues = topic->surveyed->route_queues;
    size_t consumers = diagnosis->scope.consumers;
    struct shares shares = {queues / consumers, (queues + consumers - 1) / consumers, queues, NULL,
                            NULL};
    if (diagnosis->scope.all_listed) shares = count_shares(diagnosis, topic->surveyed);
    bool is_single = consumers > 1 && check_single_queue(diagnosis, topic);
    /* Queues that no consumer has are a cause of their own. */
    if (shares.most <= shares.fewest || shares.total < queues) return;
    /* A difference of one queue is unavoidable; it matters if it is large and there is lag. */
    bool avoidable = shares.most > shares.fewest + 1 || !shares.fewest;
    if (!avoidable && (is_single || topic->lag <= ONE_PULL || 2 * shares.most < 3 * shares.fewest))
        return;
    if (!findings_add(diagnosis, CAUSE_UNEVEN_ALLOCATION, (int64_t)(shares.most - shares.fewest))) {
        return;
    }
    struct slice busiest = shares.busiest ? shares.busiest->client_id : SLICE("one");
    struct slice lightest = shares.lightest ? shares.lightest->client_id : SLICE("another");
    findings_describe(diagnosis,
                      "the %zu queues of topic %.*s are allocated unevenly among %zu consumers: "
                      "%.*s has %zu, and %.*s has %zu",
                      queues, SLICE_ARG(diagnosis->topic), consumers, SLICE_ARG(busiest),
                      shares.most, SLICE_ARG(lightest), shares.fewest);
}

static void check_shares(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    size_t queues = topic->surveyed->route_queues;
    size_t consumers = diagnosis->scope.consumers;
    if (!queues || history_has_overlap(diagnosis)) return;
    /* A collector lists queues that it does not read, and not all members have every topic. */
    if (diagnosis->scope.class && diagnosis->scope.class->variants.count > 1) return;
    if (consumers <= queues) {
        check_evenness(diagnosis, topic);
    } else if (findings_add(diagnosis, CAUSE_CONSUMERS_WITHOUT_QUEUE,
                            (int64_t)(consumers - queues))) {
        findings_describe(
            diagnosis,
            "%zu of %zu consumers have no queue of topic %.*s, which has only %zu, so "
            "more consumers will not help",
            consumers - queues, consumers, SLICE_ARG(diagnosis->topic), queues);
    }
}

/* A new push consumer subscribes to %RETRY%group at once, and pulls it up to 20 s later. */
static bool pulls_retries(const struct diagnosis *diagnosis)
{
    const struct broker *broker = diagnosis->broker;
    struct buf name = BUF_EMPTY;
    retry_topic_name(diagnosis->group, &name);
    const struct queue_offsets *queue =
        offsets_of_queue(broker->offsets, buf_slice(&name), diagnosis->scope.stored_as, 0);
    const struct group *group = groups_find(broker->groups, diagnosis->group);
    bool will_pull = diagnosis->scope.consumers && group && group->config.retry_queues > 0 &&
                     map_get(&diagnosis->members->view, buf_slice(&name));
    const struct topic *retries = topics_find(broker->topics, buf_slice(&name));
    buf_done(&name);
    /* The topic keeps the retryQueueNums that it was created with. */
    if (retries && retries->config.read_queues <= 0) return false;
    if (will_pull) return true;
    return queue && queue->last.at_ms &&
           tasks_mono_ms(broker->tasks) - queue->last.at_ms <= DIAGNOSIS_QUIET_MS;
}

bool allocation_awaits_move(const struct diagnosis *diagnosis)
{
    struct broker *broker = diagnosis->broker;
    struct slice reader = diagnosis->scope.stored_as;
    if (!topic_name_is_retry(diagnosis->topic)) return false;
    if (slice_eq(topic_name_group(diagnosis->topic), diagnosis->group))
        return diagnosis->proxied && !diagnosis->scope.consumers;
    const struct group_offsets *origin =
        offsets_find(broker->offsets, pop_origin_topic(diagnosis->topic, reader), reader);
    for (size_t i = 0; origin && i < origin->count; i++) {
        int64_t pull_ms = origin->queues[i].last.at_ms;
        if (pull_ms && tasks_mono_ms(broker->tasks) - pull_ms <= DIAGNOSIS_QUIET_MS)
            return pulls_retries(diagnosis);
    }
    return false;
}

/* gRPC consumers pop in any mode, and push consumers get pop retries through %RETRY%group. */
static void check_pops_left(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    if (topic->popped || diagnosis->proxied || pulls_retries(diagnosis)) return;
    int64_t left;
    if (!progress_count_popped(diagnosis->broker, diagnosis->scope.stored_as, diagnosis->topic,
                               &left))
        return;
    if (!left || !findings_add(diagnosis, CAUSE_POPS_LEFT_BEHIND, left)) return;
    findings_describe(diagnosis,
                      "the consumers pull topic %.*s but not the group's retry topic, so they do "
                      "not get its unacknowledged pops and pop retries: %lld",
                      SLICE_ARG(diagnosis->topic), (long long)left);
}

static void check_mode(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    struct broker *broker = diagnosis->broker;
    if (!topic->last_pull_ms) return;
    if (tasks_mono_ms(broker->tasks) - topic->last_pull_ms > STILL_PULLING_MS) return;
    if (topic->last_pop_ms && diagnosis->proxied &&
        tasks_mono_ms(broker->tasks) - topic->last_pop_ms <= DIAGNOSIS_QUIET_MS &&
        findings_add(diagnosis, CAUSE_PULL_AND_POP, 1)) {
        findings_describe(diagnosis,
                          "remoting consumers pull topic %.*s while gRPC consumers pop it. They "
                          "overwrite each other's offsets, so messages are delivered twice",
                          SLICE_ARG(diagnosis->topic));
    }
    check_pops_left(diagnosis, topic);
    const struct request_mode *mode =
        request_modes_find(feature_request_modes(broker), diagnosis->topic, diagnosis->group);
    if (mode && mode->mode == MODE_POP && !topic->popped &&
        findings_add(diagnosis, CAUSE_POP_MODE_IGNORED, 1)) {
        findings_describe(diagnosis,
                          "the group is set to pop topic %.*s, but its consumers still pull it",
                          SLICE_ARG(diagnosis->topic));
    }
}

void allocation_check_topic(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    /* A retry topic has one queue per broker by default, which is no fault. */
    if (!diagnosis->scope.consumers || topic_name_is_retry(diagnosis->topic)) return;
    check_mode(diagnosis, topic);
    if (topic->popped) return;
    check_unsubscribed(diagnosis);
    if (!diagnosis->scope.all_listed) diagnosis->unchecked[UNCHECKED_RUNNING_INFO] = true;
    if (mappings_find(&diagnosis->broker->mappings, diagnosis->topic)) {
        diagnosis->unchecked[UNCHECKED_STATIC_TOPIC] = true;
    } else if (topic->surveyed && topic->surveyed->route == ROUTE_FOUND) {
        check_shares(diagnosis, topic);
    } else if (diagnosis->scope.consumers > 1) {
        diagnosis->unchecked[UNCHECKED_ROUTE] = true;
    }
}
