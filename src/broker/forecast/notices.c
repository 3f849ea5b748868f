/* Changes are counted after they were made, so nothing expires until that is done. */
#include "broker/forecast/notices.h"

#include "base/log.h"
#include "broker/feature.h"
#include "broker/forecast/forecast.h"
#include "meta/retention.h"
#include "store/topic_retention.h"

#include <inttypes.h>
#include <stdio.h>

enum { COUNT_TIME_MS = 10000, COUNT_TEXT_BYTES = 24 };

struct notices {
    struct forecast *waiting; /* The changes that come next; may be NULL. */
    struct timer timer;
    struct expiry_settings settings;
    bool is_counting, has_stopped;
};

static const char *count_text(int64_t messages, char out[static COUNT_TEXT_BYTES])
{
    snprintf(out, COUNT_TEXT_BYTES, "%" PRId64, messages);
    return messages < 0 ? "unknown" : out;
}

/* No rate limit applies, because each line is the only record of a loss. */
static void log_row(const struct loss_row *row)
{
    char count[COUNT_TEXT_BYTES];
    if (row->group.n) {
        log_write(NULL, LOG_WARN,
                  "retention.reduced_unconsumed topic=\"%.*s\" group=\"%.*s\" messages=%s "
                  "text=\"a change takes away messages that the group has not consumed\"",
                  SLICE_ARG(row->topic), SLICE_ARG(row->group), count_text(row->messages, count));
        return;
    }
    log_write(NULL, LOG_WARN,
              "retention.reduced topic=\"%.*s\" messages=%s text=\"after a change, these stored "
              "messages %.*s; if that was a mistake, take the change back now\"",
              SLICE_ARG(row->topic), count_text(row->messages, count), SLICE_ARG(row->effect));
}

static enum walk_result log_rows(struct walk *walk)
{
    const struct loss_report *report = &LIST_OWNER(walk, struct forecast, walk)->report;
    for (; walk->at < report->rows.count; walk->at++, walk->budget -= COST_OF_READ) {
        if (walk->budget <= 0) return WALK_MORE;
        log_row(&report->rows.items[walk->at]);
    }
    return WALK_DONE;
}

static void on_counted(struct broker *b)
{
    struct notices *n = feature_notices(b);
    n->is_counting = false;
    if (n->waiting && !n->has_stopped) timer_start(b->tasks, &n->timer, 0);
}

static void count_waiting(void *broker)
{
    struct notices *n = feature_notices(broker);
    struct forecast *f = n->waiting;
    if (n->is_counting) return;
    n->waiting = NULL;
    n->is_counting = true;
    f->released = on_counted;
    forecast_start(f, NULL, COUNT_TIME_MS, log_rows);
}

static struct forecast *next_forecast(struct broker *b)
{
    struct notices *n = feature_notices(b);
    if (n->waiting) return n->waiting;
    if (!n->has_stopped) timer_start(b->tasks, &n->timer, 0);
    return n->waiting = forecast_new(b);
}

/* The queues go in this turn, so the count cannot wait for the disk. */
static void log_deletion(struct broker *b, const struct topic_config *topic)
{
    char count[COUNT_TEXT_BYTES];
    int64_t messages = 0;
    for (int32_t i = 0; i < topic->read_queues || i < topic->write_queues; i++) {
        messages += store_max_offset(b->store, topic->name, i);
        messages -= store_min_offset(b->store, topic->name, i);
    }
    if (store_is_cold(b->store)) messages = -1;
    store_forget_cold(b->store);
    if (!messages) return;
    log_write(NULL, LOG_INFO,
              "retention.topic_deleted topic=\"%.*s\" messages=%s text=\"these stored messages "
              "are deleted with their topic\"",
              SLICE_ARG(topic->name), count_text(messages, count));
}

void notices_topic_replacing(void *broker, const struct topic *now, const struct topic_config *next)
{
    if (!feature_notices(broker) || feature_notices(broker)->has_stopped) return;
    if (!next) {
        log_deletion(broker, &now->config);
        return;
    }
    forecast_add_cleanup(next_forecast(broker), &now->config, next);
    /* Other removed queues stay until they are consumed (barrier/retired_queues.h). */
    bool hides_queues = next->read_queues < next->write_queues;
    forecast_add_update(next_forecast(broker), now, retention_of_topic(next),
                        hides_queues ? next->read_queues : now->config.read_queues,
                        next->write_queues);
}

static void note_any(void *ctx, struct slice topic)
{
    (void)topic;
    *(bool *)ctx = true;
}

static void on_group_deleted(struct broker *b, struct slice group)
{
    bool may_hold = false;
    store_each_kept_until_consumed(b->store, note_any, &may_hold);
    if (may_hold) forecast_add_group_deletion(next_forecast(b), group);
}

static void on_configured(struct broker *b, struct slice text)
{
    struct notices *n = feature_notices(b);
    struct expiry_settings now = expiry_settings_of(b, &b->cfg->store);
    if (retention_is_in_settings(text)) forecast_add_settings(next_forecast(b), n->settings, now);
    n->settings = now;
}

static void hold_while_counting(struct broker *b)
{
    const struct notices *n = feature_notices(b);
    if (n->is_counting || (n->waiting && n->waiting->changes.count))
        store_hold_everything(b->store, "the count of what a change takes away");
}

static err_t open_notices(struct broker *b)
{
    timer_init(&feature_notices(b)->timer, count_waiting, b);
    feature_notices(b)->settings = expiry_settings_of(b, &b->cfg->store);
    return NULL;
}

static void stop_notices(struct broker *b)
{
    feature_notices(b)->has_stopped = true;
    timer_stop(b->tasks, &feature_notices(b)->timer);
}

static err_t close_notices(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    forecast_free(feature_notices(b)->waiting);
    return NULL;
}

const struct feature notices_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct notices),
    .open = open_notices,
    .stop = stop_notices,
    .close = close_notices,
    .hold_waiting = hold_while_counting,
    .configured = on_configured,
    .group_deleted = on_group_deleted,
};
