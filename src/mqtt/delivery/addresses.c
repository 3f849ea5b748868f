#include "mqtt/delivery/addresses.h"

#include "codec/mqtt/topic.h"
#include "mqtt/run.h"
#include "mqtt/state/subscription.h"

/* After so many comparisons for one delivery, only filters without wildcards are looked up. */
enum { COMPARISONS_MAX = 1 << 19 };

struct session *mqtt_p2p_session(const struct mqtt_engine *engine, struct slice topic)
{
    struct slice rest = slice_skip(topic, topic.p[0] == '/'), level;
    if (!engine->config->p2p) return NULL;
    mqtt_level_next(&rest, &level);
    if (!mqtt_level_next(&rest, &level) || !slice_eq(level, SLICE("p2p")) || !rest.n) return NULL;
    return map_get(&engine->sessions, without_last_slash(rest));
}

struct search {
    const struct mqtt_engine *engine;
    struct session *session;
    struct slice store_topic;
    int64_t comparisons;
};

static bool is_subscribed(struct search *search, struct slice topic, bool needs_slash)
{
    struct session *session = search->session;
    search->comparisons++;
    if (mqtt_subscription_find(session, topic)) return true;
    if (mqtt_p2p_session(search->engine, topic) == session) return true;
    LIST_EACH(&session->subscriptions, node) {
        const struct subscription *subscription = LIST_OWNER(node, struct subscription, node);
        struct mqtt_filter filter = {.pattern = subscription->filter};
        if (++search->comparisons > COMPARISONS_MAX) break;
        if (subscription->group && mqtt_filter_parse(subscription->filter, &filter).reason)
            continue;
        if (needs_slash && !ends_with_slash(filter.pattern)) continue;
        if (mqtt_filter_matches(filter.pattern, topic)) return true;
    }
    return false;
}

static bool is_wanted(struct search *search, struct slice topic, bool needs_slash)
{
    const struct mqtt_engine *engine = search->engine;
    return is_subscribed(search, topic, needs_slash) &&
           engine->host->may_receive(engine->ctx, &search->session->identity, search->store_topic,
                                     topic);
}

static struct slice find_wanted(struct search *search, const struct mqtt_message *message)
{
    if (is_wanted(search, message->topic, false)) return message->topic;
    for (struct slice rest = message->queue_topics, topic; queue_topic_next(&rest, &topic);) {
        if (is_wanted(search, without_last_slash(topic), false)) return without_last_slash(topic);
        if (ends_with_slash(topic) && is_wanted(search, topic, true)) return topic;
    }
    return message->topic;
}

struct slice mqtt_topic_for_session(struct mqtt_engine *engine, struct session *session,
                                    const struct mqtt_message *message)
{
    struct search search = {
        .engine = engine, .session = session, .store_topic = message->store_topic};
    struct slice topic = find_wanted(&search, message);
    engine->budget -= search.comparisons;
    return topic;
}
