#include "broker/feature.h"

#include <time.h>

struct stats_day {
    bool is_known;
    int32_t of_year; /* in local time, when the statistics were last sampled */
};

static void sample(struct broker *b)
{
    struct stats_day *day = feature_stats(b);
    time_t now = (time_t)(tasks_wall_ms(b->tasks) / 1000);
    struct tm local;
    localtime_r(&now, &local);
    if (day->is_known && day->of_year != local.tm_yday)
        stats_day_ends(&b->stats, (int64_t)store_counts(b->store).messages,
                       metric_get(&b->metrics, METRIC_MESSAGES_OUT));
    *day = (struct stats_day){.is_known = true, .of_year = local.tm_yday};
    stats_sample(&b->stats, tasks_wall_ms(b->tasks));
}

const struct feature stats_feature = {.state_bytes = sizeof(struct stats_day), .tick = sample};
