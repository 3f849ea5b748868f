#include "broker/summary/user_traffic.h"

#include "auth/guard.h"
#include "base/clamped.h"
#include "broker/accounts/access.h"
#include "broker/summary/summaries.h"

#include <stdlib.h>

struct sums {
    struct traffic_sample now, history[HISTORY_SAMPLES];
    bool is_unknown[HISTORY_SAMPLES]; /* Some name's figures were not kept. */
};

struct user_traffic {
    struct walk walk;
    uint64_t first_sample;
    size_t sample_count;
    struct sums sums;
    struct sums before; /* At the start of the current step, to which a restart returns. */
};

typedef void name_adder(struct user_traffic *traffic, enum resource_type type, struct slice name);

static struct user_traffic *traffic_of(struct walk *walk)
{
    return LIST_OWNER(walk, struct user_traffic, walk);
}

static const struct trend_table *trends_of(const struct walk *walk, enum resource_type type)
{
    const struct summaries *all = feature_summaries(walk->broker);
    return type == RESOURCE_TOPIC ? &all->topics : &all->groups;
}

static bool is_counted(const struct walk *walk, enum resource_type type, struct slice name)
{
    struct need need = {.type = type, .name = name, .actions = ACTION_GET};
    if (type == RESOURCE_TOPIC) need.actions |= ACTION_SUB;
    return access_allows(walk->broker, walk->call, &need) &&
           guard_shows_name(walk->broker->guard, &walk->call->principal, type, name);
}

static void add_live_rate(struct user_traffic *traffic, enum resource_type type, struct slice name)
{
    const struct broker *broker = traffic->walk.broker;
    if (type == RESOURCE_TOPIC) {
        traffic->sums.now.in_tps += history_live_rate(broker, TOPIC_PUT_NUMS, name);
    } else {
        traffic->sums.now.out_tps += history_live_rate(broker, STATS_GROUP_OUT, name);
    }
}

static void add_history(struct user_traffic *traffic, enum resource_type type, struct slice name)
{
    const struct trend_table *table = trends_of(&traffic->walk, type);
    for (size_t i = 0; i < traffic->sample_count; i++) {
        struct traffic_sample *sum = &traffic->sums.history[i];
        struct trend_figures figures;
        if (!trend_table_find(table, name, traffic->first_sample + i, &figures)) {
            traffic->sums.is_unknown[i] = true;
        } else if (type == RESOURCE_TOPIC) {
            sum->in_tps += figures.in_tps;
        } else {
            sum->out_tps += figures.out_tps;
            if (figures.lag > 0) sum->lag = clamped_plus(sum->lag, figures.lag);
        }
    }
    traffic->walk.budget -= (int64_t)traffic->sample_count;
}

static enum walk_result add_names(struct walk *walk, const struct map *names,
                                  enum resource_type type, name_adder *add)
{
    struct user_traffic *traffic = traffic_of(walk);
    if (walk_restarts(walk, names->moves)) {
        traffic->sums = traffic->before;
    } else if (!walk->at) {
        traffic->before = traffic->sums;
    }
    for (; walk->budget > 0; walk->budget -= COST_OF_QUEUE) {
        const struct map_entry *entry = map_next(names, &walk->at);
        if (!entry) return WALK_DONE;
        if (is_counted(walk, type, entry->key)) add(traffic, type, entry->key);
    }
    return WALK_MORE;
}

static enum walk_result add_sends(struct walk *walk)
{
    return add_names(walk, &walk->broker->stats.counters[TOPIC_PUT_NUMS], RESOURCE_TOPIC,
                     add_live_rate);
}

static enum walk_result add_deliveries(struct walk *walk)
{
    return add_names(walk, &walk->broker->stats.counters[STATS_GROUP_OUT], RESOURCE_GROUP,
                     add_live_rate);
}

static enum walk_result add_topic_histories(struct walk *walk)
{
    return add_names(walk, &trends_of(walk, RESOURCE_TOPIC)->names, RESOURCE_TOPIC, add_history);
}

static enum walk_result add_group_histories(struct walk *walk)
{
    return add_names(walk, &trends_of(walk, RESOURCE_GROUP)->names, RESOURCE_GROUP, add_history);
}

static enum walk_result reply_sums(struct walk *walk)
{
    struct user_traffic *traffic = traffic_of(walk);
    struct sums *sums = &traffic->sums;
    struct traffic reply = {.now = sums->now, .history.items = sums->history};
    /* A name that no table has is unknown in the samples in which some name found no room. */
    add_history(traffic, RESOURCE_TOPIC, SLICE("*"));
    add_history(traffic, RESOURCE_GROUP, SLICE("*"));
    for (size_t i = 0; i < traffic->sample_count; i++) {
        if (!sums->is_unknown[i]) sums->history[reply.history.count++] = sums->history[i];
    }
    bean_encode(&traffic_bean, &reply, JSON_RAW, &walk->body);
    walk_reply(walk);
    return WALK_DONE;
}

static struct traffic_sample idle_sample(int64_t time_ms)
{
    struct traffic_sample sample = traffic_sample_blank;
    sample.time_ms = time_ms;
    sample.in_tps = sample.out_tps = 0;
    return sample;
}

static void begin_history(struct user_traffic *traffic, const struct broker *broker)
{
    const struct history *history = &feature_summaries(broker)->history;
    uint64_t first = history->taken > HISTORY_SAMPLES ? history->taken - HISTORY_SAMPLES : 0;
    traffic->first_sample = first + 1;
    for (uint64_t i = first; i < (history->is_counting ? history->counted_at - 1 : history->taken);
         i++) {
        const struct history_entry *entry = &history->ring[i % HISTORY_SAMPLES];
        struct traffic_sample *sample = &traffic->sums.history[traffic->sample_count++];
        *sample = idle_sample(entry->sample.time_ms);
        sample->age_ms = tasks_mono_ms(broker->tasks) - entry->mono_ms;
        sample->lag = 0;
    }
}

static void release_traffic(struct walk *walk)
{
    free(traffic_of(walk));
}

void user_traffic_reply(struct broker *broker, struct call *call, bool with_history)
{
    static walk_step *const steps[] = {add_sends,           add_deliveries, add_topic_histories,
                                       add_group_histories, reply_sums,     NULL};
    struct user_traffic *traffic = must_zero(sizeof *traffic);
    traffic->walk = (struct walk){broker, call, steps, .release = release_traffic};
    traffic->sums.now = idle_sample(tasks_wall_ms(broker->tasks));
    if (with_history) begin_history(traffic, broker);
    walk_start(&traffic->walk);
}
