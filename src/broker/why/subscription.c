/* Checks whether a subscription can receive anything: its topic, its read queues and its filter. */
#include "broker/why/diagnosis.h"

#include "base/edit_distance.h"
#include "broker/accounts/access.h"
#include "broker/progress/readers.h"
#include "broker/stats/delivered.h"
#include "broker/why/recent.h"
#include "broker/why/verdict.h"
#include "codec/lmq.h"
#include "codec/stored/properties.h"
#include "meta/names.h"

enum {
    NAMES_COMPARED_MAX = 20000,    /* per diagnosis, in the search for similar topic names */
    COUNTED_MS = 24 * 3600 * 1000, /* for which a count of deliveries is kept at least */
    GROUPS_VISITED_MAX = 2000,
    SAMPLED_PER_TOPIC = 8,
    SAMPLED_MAX = 32, /* messages per diagnosis */
};

/* --- a topic that does not exist --- */

/* A client with a namespace prefixes its topics with "namespace%". */
static struct slice strip_namespace(struct slice name)
{
    const uint8_t *mark = name.n ? memrchr(name.p, '%', name.n) : NULL;
    return mark ? slice_skip(name, (size_t)(mark - name.p) + 1) : name;
}

static int64_t count_sent(const struct diagnosis *diagnosis, const struct topic *topic)
{
    int64_t count = 0;
    for (int32_t id = 0; id < topic->config.read_queues; id++)
        count += store_max_offset(diagnosis->broker->store, topic->config.name, id);
    return count;
}

static bool is_seen_in_use(const struct diagnosis *diagnosis, const struct topic *topic)
{
    struct need need = {.type = RESOURCE_TOPIC, .name = topic->config.name, .actions = ACTION_GET};
    return !progress_is_registered(diagnosis->broker, diagnosis->group, need.name) &&
           access_allows(diagnosis->broker, diagnosis->call, &need) &&
           count_sent(diagnosis, topic) > 0;
}

static struct slice find_nearest(struct diagnosis *diagnosis, struct slice name, bool only_in_use)
{
    const struct topics *topics = diagnosis->broker->topics;
    struct slice wanted = strip_namespace(name);
    struct slice nearest = {NULL, 0};
    size_t best = only_in_use ? 1 : 2 + wanted.n / 4;
    const struct topic *topic;
    for (size_t at = 0;
         diagnosis->names_compared < NAMES_COMPARED_MAX && (topic = topics_next(topics, &at));) {
        struct slice other = topic->config.name;
        diagnosis->names_compared++;
        if (slice_starts(other, SLICE("%")) || topics_is_system(topics, other)) continue;
        size_t distance = edit_distance(wanted, strip_namespace(other));
        if (distance > best || distance >= wanted.n) continue;
        if (distance == best && nearest.p && slice_compare(nearest, other) < 0) continue;
        if (only_in_use && !is_seen_in_use(diagnosis, topic)) continue;
        best = distance;
        nearest = other;
    }
    return nearest;
}

void subscription_check_missing(struct diagnosis *diagnosis, struct slice topic)
{
    if (topic_name_is_retry(topic) || name_is_lmq(topic) || !diagnosis->scope.consumers) return;
    const struct surveyed_topic *surveyed =
        diagnosis->survey ? map_get(&diagnosis->survey->topics, topic) : NULL;
    if (!surveyed || surveyed->route == ROUTE_UNKNOWN) {
        diagnosis->unchecked[UNCHECKED_ROUTE] = true;
        return;
    }
    findings_set_topic(diagnosis, topic);
    if (surveyed->route == ROUTE_FOUND || !findings_add(diagnosis, CAUSE_TOPIC_MISSING, 1)) return;
    struct slice nearest = find_nearest(diagnosis, topic, false);
    findings_describe(diagnosis,
                      "group %.*s subscribes to topic %.*s, which does not exist: this broker does "
                      "not have it, and got no route for it%s%.*s",
                      SLICE_ARG(diagnosis->group), SLICE_ARG(topic),
                      nearest.p ? ". The nearest topic is " : "", SLICE_ARG(nearest));
    err_t illegal = topic_name_check(topic);
    if (illegal)
        findings_last(diagnosis)->remedy = "No topic can have that name: correct the subscription";
    err_free(illegal);
}

/* A misspelled topic exists too, once a client has created it. */
static void check_empty(struct diagnosis *diagnosis, const struct topic *topic)
{
    if (count_sent(diagnosis, topic) > 0) return;
    /* Delayed messages and transactions show that the topic has a producer. */
    for (size_t i = diagnosis->first_of_topic; i < diagnosis->findings.count; i++) {
        if (cause_kinds[diagnosis->findings.items[i].cause].outside_lag) return;
    }
    struct slice nearest = find_nearest(diagnosis, diagnosis->topic, true);
    if (!nearest.p || !findings_add(diagnosis, CAUSE_SIMILAR_TOPIC, 1)) return;
    findings_describe(diagnosis,
                      "the group's topic %.*s has never had a message on this broker, but the "
                      "similar topic %.*s has",
                      SLICE_ARG(diagnosis->topic), SLICE_ARG(nearest));
}

/* --- queues that consumers do not see --- */

static void check_read_queues(struct diagnosis *diagnosis, const struct topic *topic)
{
    const struct topic_config *config = &topic->config;
    struct group_queue queue = {diagnosis->scope.stored_as, config->name, config->read_queues};
    int64_t stranded = 0;
    int32_t end = progress_queue_count(diagnosis->broker, queue.group, queue.topic);
    for (; queue.queue_id < end; queue.queue_id++) {
        stranded += progress_of_queue(diagnosis->broker, &queue, PROGRESS_DEFAULT).lag;
        diagnosis->work++;
    }
    if (!stranded && config->write_queues <= config->read_queues) return;
    if (!findings_add(diagnosis, CAUSE_WRITE_ONLY_QUEUES, stranded ? stranded : 1)) return;
    findings_describe(diagnosis,
                      "topic %.*s has readQueueNums=%d and writeQueueNums=%d, so no consumer reads "
                      "the queues from %d on; %lld messages wait there",
                      SLICE_ARG(config->name), config->read_queues, config->write_queues,
                      config->read_queues, (long long)stranded);
    findings_last(diagnosis)->number = end > config->write_queues ? end : config->write_queues;
}

/* --- messages that the group passes without getting them --- */

struct sample {
    size_t skipped;
    size_t matched;
    size_t for_others;
    const char *tag;    /* of the first skipped message */
    const char *clause; /* of SQL92, which excludes that message */
};

/* A message that is meant for another class of the group is not skipped. */
static bool suits_other_class(const struct diagnosis *diagnosis, struct slice topic,
                              const struct message *message)
{
    bool suits = false;
    for (size_t i = 0; !suits && i < diagnosis->class_count; i++) {
        const struct class_report *class = &diagnosis->classes[i];
        struct verdict_filter filter;
        bool is_served = !class->gone || class->heirs.count || class->variants.count;
        if (class == diagnosis->scope.class || !is_served) continue;
        if (!verdict_open(diagnosis->broker, diagnosis->group, class, topic, &filter)) continue;
        suits = verdict_matches(&filter, message);
        verdict_close(&filter);
    }
    return suits;
}

static void sample_queue(struct diagnosis *diagnosis, const struct verdict_filter *filter,
                         const struct group_queue *queue, int64_t depth, struct sample *sample)
{
    struct queue_progress at =
        progress_of_queue(diagnosis->broker, queue, PROGRESS_WITH_MIN_OFFSET);
    for (int64_t offset = at.max_offset - 1;
         offset >= at.min_offset && offset >= at.max_offset - depth; offset--) {
        struct pinned record = {.release = NULL};
        struct message message;
        diagnosis->messages_sampled++;
        if (progress_read_message(diagnosis->broker, queue, offset, &record, &message)) {
            struct slice tag = answer_excerpt(properties_get(message.properties, SLICE("TAGS")));
            if (verdict_matches(filter, &message)) {
                sample->matched++;
            } else if (suits_other_class(diagnosis, queue->topic, &message)) {
                sample->for_others++;
            } else if (!sample->skipped++) {
                sample->tag = answer_format(diagnosis->answer, "%.*s", SLICE_ARG(tag));
                sample->clause = verdict_name_clause(filter, &message, diagnosis->answer);
            }
        }
        pin_release(&record);
    }
}

static void sample_topic(struct diagnosis *diagnosis, const struct verdict_filter *filter,
                         const struct topic *topic)
{
    int32_t queues = topic->config.read_queues;
    int64_t depth = queues > 0 && queues < SAMPLED_PER_TOPIC ? SAMPLED_PER_TOPIC / queues : 1;
    struct sample sample = {.tag = "", .clause = ""};
    struct group_queue queue = {diagnosis->scope.stored_as, topic->config.name, 0};
    for (; queue.queue_id < queues &&
           sample.skipped + sample.matched + sample.for_others < SAMPLED_PER_TOPIC;
         queue.queue_id++) {
        sample_queue(diagnosis, filter, &queue, depth, &sample);
    }
    if (!sample.skipped) return;
    const char *share =
        sample.matched ? answer_format(diagnosis->answer, "only %zu", sample.matched) : "none";
    const char *text =
        answer_format(diagnosis->answer,
                      "the filter \"%.*s\" matches %s of %zu recent messages of topic %.*s%s, so "
                      "%s are skipped; one has the tag \"%s\"",
                      SLICE_ARG(answer_excerpt(filter->subscription.expression)), share,
                      sample.skipped + sample.matched, SLICE_ARG(topic->config.name),
                      sample.for_others ? " that no other class takes" : "",
                      sample.matched ? "the others" : "they", sample.tag);
    if (*sample.clause)
        text = answer_format(diagnosis->answer, "%s, and for it %s", text, sample.clause);
    if (sample.matched) {
        diagnosis->partial_filter = text;
        return;
    }
    if (findings_add(diagnosis, CAUSE_FILTER_MATCHES_NOTHING, (int64_t)sample.skipped))
        findings_describe(diagnosis, "%s", text);
    /* Some applications have such characters in their tags. */
    const char *mistake = strpbrk(sample.tag, "=<>,&|* ") ? NULL : verdict_find_tag_mistake(filter);
    if (mistake && findings_add(diagnosis, CAUSE_TAG_SYNTAX, 1))
        findings_describe(diagnosis,
                          "the filter \"%.*s\" matches no recent message of topic %.*s. %s. A "
                          "skipped message has the tag \"%s\"",
                          SLICE_ARG(answer_excerpt(filter->subscription.expression)),
                          SLICE_ARG(topic->config.name), mistake, sample.tag);
}

/* Returns whether the filter cannot mean what it says. A sample of messages would then mislead. */
static bool check_mistake(struct diagnosis *diagnosis, const struct verdict_filter *filter)
{
    const char *mistake = verdict_describe_mistake(filter, diagnosis->answer);
    if (!mistake) return false;
    enum cause cause = CAUSE_FILTER_INVALID;
    if (filter->sql) cause = CAUSE_FILTER_TEXT_UNREAD;
    if (filter->is_ignored) cause = CAUSE_FILTER_IGNORED;
    if (findings_add(diagnosis, cause, 1)) {
        findings_describe(diagnosis, "group %.*s subscribes to topic %.*s with \"%.*s\", but %s",
                          SLICE_ARG(diagnosis->group), SLICE_ARG(diagnosis->topic),
                          SLICE_ARG(answer_excerpt(filter->subscription.expression)), mistake);
    }
    return true;
}

/* Returns whether the scope is known to filter the topic. */
static bool check_filter(struct diagnosis *diagnosis, const struct topic *topic)
{
    struct verdict_filter filter;
    if (!verdict_open(diagnosis->broker, diagnosis->group, diagnosis->scope.class,
                      topic->config.name, &filter)) {
        return false;
    }
    bool filters = !verdict_matches_all(&filter);
    if (filters && !check_mistake(diagnosis, &filter)) {
        if (diagnosis->skips_messages || diagnosis->messages_sampled >= SAMPLED_MAX) {
            diagnosis->unchecked[UNCHECKED_MESSAGES] = true;
        } else {
            sample_topic(diagnosis, &filter, topic);
        }
    }
    verdict_close(&filter);
    return filters;
}

/* Returns whether every delivery of the topic to the scope is in the broker's count. */
static bool are_deliveries_counted(const struct diagnosis *diagnosis, const struct topic *topic)
{
    struct broker *broker = diagnosis->broker;
    if (diagnosis->is_rule || diagnosis->class_count > 1) return false;
    if (mappings_find(&broker->mappings, diagnosis->topic)) return false;
    if (slice_eq(topic_attribute(&topic->config, SLICE("cleanup.policy")), SLICE("COMPACTION")))
        return false;
    int64_t since_ms = offsets_since(broker->offsets, diagnosis->topic, diagnosis->scope.stored_as);
    return since_ms != OFFSETS_NEVER && since_ms >= broker->start_ms &&
           tasks_wall_ms(broker->tasks) - since_ms < COUNTED_MS;
}

/* A rare tag also matches no recent message, so only a filter that never matched is a warning. */
static void check_never_matched(struct diagnosis *diagnosis, const struct topic *topic,
                                struct finding *finding)
{
    struct group_queue queue = {diagnosis->scope.stored_as, diagnosis->topic, 0};
    if (!are_deliveries_counted(diagnosis, topic)) return;
    if (stats_delivered(&diagnosis->broker->stats, queue.topic, diagnosis->group)) return;
    for (; !finding->warns && queue.queue_id < topic->config.read_queues; queue.queue_id++) {
        struct queue_progress at = progress_of_queue(diagnosis->broker, &queue, PROGRESS_DEFAULT);
        finding->warns = at.committed > 0 || at.pulled > 0;
    }
    if (!finding->warns) return;
    finding->text = answer_format(diagnosis->answer,
                                  "%s. The group has got no message of the topic from this broker",
                                  finding->text);
}

/* In mode share, a message can reach its consumer as a copy in the retry topic. */
static long long count_delivered_retries(const struct diagnosis *diagnosis)
{
    struct buf topic = BUF_EMPTY;
    retry_topic_name(diagnosis->group, &topic);
    long long count =
        stats_delivered(&diagnosis->broker->stats, buf_slice(&topic), diagnosis->group);
    buf_done(&topic);
    return count;
}

static void check_delivered(struct diagnosis *diagnosis, const struct topic *topic, bool filters)
{
    if (!are_deliveries_counted(diagnosis, topic)) return;
    struct group_queue queue = {diagnosis->scope.stored_as, diagnosis->topic, 0};
    long long passed = 0, expired = 0;
    for (; queue.queue_id < topic->config.read_queues; queue.queue_id++) {
        struct queue_progress at =
            progress_of_queue(diagnosis->broker, &queue, PROGRESS_WITH_MIN_OFFSET);
        if (at.committed < 0 || at.committed > at.max_offset) continue;
        passed += at.committed;
        expired += at.min_offset < at.committed ? at.min_offset : at.committed;
    }
    long long delivered = stats_delivered(&diagnosis->broker->stats, queue.topic, diagnosis->group);
    if (passed <= delivered && diagnosis->proxied && !diagnosis->members)
        history_note_first_pop(diagnosis);
    if ((filters && delivered) || passed - (delivered ? expired : 0) <= delivered) return;
    if (passed <= delivered + count_delivered_retries(diagnosis)) return;
    if (!findings_add(diagnosis, CAUSE_NEVER_DELIVERED, passed - delivered)) return;
    findings_describe(
        diagnosis,
        "the group's offsets are past %lld messages of topic %.*s, but this broker "
        "has delivered only %lld to it: the group started after the others "
        "(%s), was reset, or filtered them out%s",
        passed, SLICE_ARG(queue.topic), delivered,
        diagnosis->proxied ? "a new gRPC group can start at the end" : "consumeFromWhere",
        expired ? answer_format(diagnosis->answer, "; %lld have expired", expired) : "");
}

/* --- a FIFO topic that is consumed in any order --- */

static bool has_listener(const struct diagnosis *diagnosis, bool orderly)
{
    for (size_t i = 0; diagnosis->survey_is_current && i < diagnosis->survey->consumer_count; i++) {
        const struct surveyed_consumer *consumer = &diagnosis->survey->consumers[i];
        if (diagnosis_covers(diagnosis, consumer) && consumer->pushes &&
            consumer->orderly == orderly)
            return true;
    }
    return false;
}

static void check_order(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    struct slice type = topic_attribute(&topic->topic->config, SLICE("message.type"));
    const struct group *group = groups_find(diagnosis->broker->groups, diagnosis->group);
    if (!group || !slice_eq(type, SLICE("FIFO"))) return;
    bool is_setting = diagnosis->proxied && topic->last_pop_ms && !group->config.consume_orderly;
    if (!is_setting && !has_listener(diagnosis, false)) return;
    if (!findings_add(diagnosis, CAUSE_UNORDERED_GROUP, 1)) return;
    findings_describe(diagnosis, "group %.*s consumes the FIFO topic %.*s out of order: %s",
                      SLICE_ARG(diagnosis->group), SLICE_ARG(diagnosis->topic),
                      is_setting ? "it has consumeMessageOrderly=false"
                                 : "a consumer has a concurrent listener");
}

/* --- what is normal, but may not be meant --- */

/* A consumer that was not asked shows by its lock that it is orderly. */
bool subscription_wants_order(const struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    const struct group *group = groups_find(diagnosis->broker->groups, diagnosis->group);
    struct group_queue first = {diagnosis->scope.stored_as, diagnosis->topic, 0};
    int64_t silent_ms;
    return (topic->popped && group && group->config.consume_orderly) ||
           has_listener(diagnosis, true) ||
           progress_lock_holder(diagnosis->broker, &first, &silent_ms);
}

static void note_order(struct diagnosis *diagnosis, const struct topic *topic)
{
    if (has_listener(diagnosis, false)) {
        diagnosis->order_caveat =
            "The listener is concurrent, so it may process messages out of order";
    } else if (has_listener(diagnosis, true) && topic->config.read_queues > 1) {
        diagnosis->order_caveat = "Order holds only within a queue, so producers must choose the "
                                  "queue by key (MessageQueueSelector)";
    }
}

static void note_other_group(void *ctx, const struct group_offsets *offsets)
{
    struct diagnosis *diagnosis = ctx;
    struct broker *broker = diagnosis->broker;
    if (diagnosis->shares_topic || slice_eq(offsets->group, diagnosis->group)) return;
    struct member_group *members = members_consumers(&broker->members, offsets->group);
    diagnosis->shares_topic =
        members && members_subscription(members, offsets->topic) &&
        access_allows_group(broker, diagnosis->call, offsets->group, ACTION_GET);
}

struct other_search {
    struct slice group, stored_as;
    bool is_found;
};

static void find_other(void *ctx, const struct group_offsets *offsets)
{
    struct other_search *search = ctx;
    search->is_found |=
        !slice_eq(offsets->group, search->group) && !slice_eq(offsets->group, search->stored_as);
}

bool subscription_may_have_other(struct broker *broker, struct slice topic, struct slice group,
                                 struct slice stored_as)
{
    struct other_search search = {group, stored_as,
                                  broker->members.consumers.count > GROUPS_VISITED_MAX};
    offsets_each_of_topic(broker->offsets, topic, find_other, &search);
    const struct map_entry *entry;
    for (size_t at = 0; !search.is_found && (entry = map_next(&broker->members.consumers, &at));)
        search.is_found = !slice_eq(entry->key, group) && members_interest(entry->value, topic);
    return search.is_found;
}

/* A filter is normal while another subscription may take what it skips. */
static void check_unsubscribed(struct diagnosis *diagnosis)
{
    const struct class_report *class = diagnosis->scope.class;
    for (size_t i = 0; i < diagnosis->findings.count; i++) {
        if (diagnosis->findings.items[i].cause == CAUSE_INCONSISTENT_SUBSCRIPTIONS) return;
    }
    if (diagnosis->class_count > 1 || (class && class->variants.count > 1) ||
        subscription_may_have_other(diagnosis->broker, diagnosis->topic, diagnosis->group,
                                    diagnosis->scope.stored_as) ||
        !findings_add(diagnosis, CAUSE_MESSAGES_UNSUBSCRIBED, 1))
        return;
    findings_describe(diagnosis, "%s, and no other group reads the topic",
                      diagnosis->partial_filter);
}

/* A filter that matches nothing leaves a queue without lag, which would look well. */
static void check_filter_of_queue(struct diagnosis *diagnosis, const struct topic *topic)
{
    if (diagnosis->skips_messages || !diagnosis->scope.online || diagnosis->lag) return;
    size_t found = diagnosis->findings.count;
    check_filter(diagnosis, topic);
    if (found < diagnosis->findings.count)
        check_never_matched(diagnosis, topic, &diagnosis->findings.items[found]);
}

void subscription_check_topic(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    if (topic_name_is_retry(diagnosis->topic)) return;
    if (diagnosis->only) {
        check_filter_of_queue(diagnosis, topic->topic);
        return;
    }
    check_read_queues(diagnosis, topic->topic);
    check_order(diagnosis, topic);
    if (diagnosis->counts_only || !diagnosis->scope.online) return;
    size_t found = diagnosis->findings.count;
    const char *earlier_filter = diagnosis->partial_filter;
    bool filters = check_filter(diagnosis, topic->topic);
    if (found == diagnosis->findings.count)
        check_delivered(diagnosis, topic->topic, filters);
    else
        check_never_matched(diagnosis, topic->topic, &diagnosis->findings.items[found]);
    if (diagnosis->partial_filter != earlier_filter) check_unsubscribed(diagnosis);
    check_empty(diagnosis, topic->topic);
    recent_check_topic(diagnosis, topic->topic, subscription_wants_order(diagnosis, topic));
    note_order(diagnosis, topic->topic);
    offsets_each_of_topic(diagnosis->broker->offsets, diagnosis->topic, note_other_group,
                          diagnosis);
}
