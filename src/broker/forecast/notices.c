/* Changes are counted after they were made, so nothing expires until that is done. */
#include "broker/forecast/notices.h"

#include "base/config/properties_file.h"
#include "base/log.h"
#include "broker/feature.h"
#include "broker/forecast/forecast.h"
#include "broker/progress/progress.h"
#include "meta/retention.h"
#include "store/topic_retention.h"
#include "store/try_read.h"

#include <inttypes.h>
#include <stdio.h>

/* In config/. It has the keys whose cost was last logged; without it, those are the defaults. */
#define SETTINGS_FILE "retention.properties"

enum { COUNT_TIME_MS = 10000, START_PAUSE_MS = 100, MEASURED_MS = 500, COUNT_TEXT_BYTES = 24 };

struct notices {
    struct forecast *waiting; /* The changes that come next; may be NULL. */
    struct timer timer;
    struct expiry_settings settings;
    struct saver saver;
    bool has_unsaved_settings;
    int64_t
        start_wait_ms; /* Not 0: the keys differ from the last run's, and are not counted yet. */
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
                  "text=\"a change takes away messages that the group has not consumed%s%.*s\"",
                  SLICE_ARG(row->topic), SLICE_ARG(row->group), count_text(row->messages, count),
                  row->effect.n ? "; " : "", SLICE_ARG(row->effect.n ? row->effect : SLICE("")));
        return;
    }
    log_write(NULL, LOG_WARN,
              "retention.reduced topic=\"%.*s\" messages=%s text=\"after a change, these stored "
              "messages %.*s; if that was a mistake, take the change back now\"",
              SLICE_ARG(row->topic), count_text(row->messages, count), SLICE_ARG(row->effect));
}

static void log_note(const struct loss_note *note)
{
    if (note->group.n) {
        log_write(
            NULL, LOG_WARN,
            "retention.passed topic=\"%.*s\" group=\"%.*s\" messages=%" PRId64 " text=\"%.*s\"",
            SLICE_ARG(note->topic), SLICE_ARG(note->group), note->messages, SLICE_ARG(note->text));
        return;
    }
    log_warn("retention.small_limit topic=\"%.*s\" text=\"%.*s\"", SLICE_ARG(note->topic),
             SLICE_ARG(note->text));
}

static enum walk_result log_rows(struct walk *walk)
{
    const struct loss_report *report = &LIST_OWNER(walk, struct forecast, walk)->report;
    size_t rows = report->rows.count;
    for (; walk->at < rows + report->notes.count; walk->at++, walk->budget -= COST_OF_READ) {
        if (walk->budget <= 0) return WALK_MORE;
        if (walk->at < rows)
            log_row(&report->rows.items[walk->at]);
        else
            log_note(&report->notes.items[walk->at - rows]);
    }
    return WALK_DONE;
}

static void on_counted(struct broker *b)
{
    struct notices *n = feature_notices(b);
    n->is_counting = false;
    if (n->waiting && !n->has_stopped) timer_start(b->tasks, &n->timer, 0);
    if (n->waiting || n->has_stopped || !n->has_unsaved_settings) return;
    n->has_unsaved_settings = false;
    saver_mark(&n->saver);
}

static void add_settings(struct broker *b, struct forecast *f)
{
    struct notices *n = feature_notices(b);
    struct expiry_settings now = expiry_settings_of(b, b->cfg);
    forecast_add_settings(f, n->settings, now);
    n->settings = now;
    n->has_unsaved_settings = true;
}

/* The count needs the restored pops, and the disk usage that a round of cleaning measures. */
static bool waits_for_start(struct broker *b)
{
    struct notices *n = feature_notices(b);
    if (!n->start_wait_ms) return false;
    n->start_wait_ms -= START_PAUSE_MS;
    bool is_early = n->start_wait_ms > COUNT_TIME_MS - MEASURED_MS &&
                    store_counts(b->store).disk_used_percent <= 0;
    if (n->start_wait_ms && (is_early || progress_is_starting(b))) {
        timer_start(b->tasks, &n->timer, START_PAUSE_MS);
        return true;
    }
    n->start_wait_ms = 0;
    add_settings(b, n->waiting);
    return false;
}

static void count_waiting(void *broker)
{
    struct notices *n = feature_notices(broker);
    struct forecast *f = n->waiting;
    if (n->is_counting || waits_for_start(broker)) return;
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
        int64_t first;
        if (!store_try_min_offset(b->store, topic->name, i, &first)) {
            messages = -1;
            break;
        }
        /* The second call is for a queue that only the tier has. */
        int64_t end = store_next_offset(b->store, topic->name, i);
        messages += (end ?: store_max_offset(b->store, topic->name, i)) - first;
    }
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
    /* Other removed queues stay until they are consumed (resize/barrier/retired_queues.h). */
    bool hides_queues = next->read_queues < next->write_queues;
    forecast_add_update(next_forecast(broker), now, retention_of_topic(next),
                        hides_queues ? next->read_queues : now->config.read_queues,
                        next->write_queues);
}

void notices_topic_changed(struct broker *b, const struct topic *topic)
{
    struct buf text = BUF_EMPTY;
    if (feature_notices(b) &&
        retention_warn_if_tiny(topic->config.name, RETENTION_DEFAULT, topic->retention, &text))
        log_note(&(struct loss_note){topic->config.name, .text = buf_slice(&text)});
    buf_done(&text);
}

void notices_switching_to_pull(struct broker *b, struct slice group, struct slice topic)
{
    if (feature_notices(b) && !feature_notices(b)->has_stopped)
        forecast_add_pull_mode(next_forecast(b), group, topic);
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
    if (expiry_settings_are_in(text) && !feature_notices(b)->start_wait_ms)
        add_settings(b, next_forecast(b));
}

static void hold_while_counting(struct broker *b)
{
    const struct notices *n = feature_notices(b);
    if (n->is_counting || n->start_wait_ms || (n->waiting && n->waiting->changes.count))
        store_hold_everything(b->store, "the count of what a change takes away");
}

static void encode_settings(void *broker, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct buf all = BUF_EMPTY;
    struct properties lines;
    struct slice key, value;
    config_write(((const struct broker *)broker)->cfg, CONFIG_BROKER, &all);
    properties_file_begin(&lines, buf_slice(&all));
    while (properties_file_next(&lines, &arena, &key, &value))
        if (expiry_settings_are_in(key)) properties_file_put(out, key, value);
    buf_done(&all);
    arena_done(&arena);
}

static err_t decode_settings(void *broker, struct slice text)
{
    feature_notices(broker)->settings = expiry_settings_parse(broker, text);
    return NULL;
}

static err_t open_notices(struct broker *b)
{
    struct notices *n = feature_notices(b);
    char path[TABLE_PATH_BYTES];
    snprintf(path, sizeof path, "%.*s/" SETTINGS_FILE,
             (int)(sizeof path - sizeof SETTINGS_FILE - 1), b->config_directory);
    timer_init(&n->timer, count_waiting, b);
    saver_init(&n->saver, b->options.fs, b->tasks, path, encode_settings, b);
    n->settings = expiry_settings_parse(b, SLICE(""));
    err_drop(saver_load(b->options.fs, path, decode_settings, b, &(bool){false}),
             "the keys are then compared with their defaults");
    return NULL;
}

static err_t compare_with_last_run(struct broker *b)
{
    struct notices *n = feature_notices(b);
    struct expiry_settings last = n->settings, now = expiry_settings_of(b, b->cfg);
    if (now.default_ms == last.default_ms && now.backup_hours == last.backup_hours &&
        now.force_percent == last.force_percent && now.forces_waiting == last.forces_waiting &&
        now.pops_by_default == last.pops_by_default &&
        !memcmp(&now.limits, &last.limits, sizeof now.limits))
        return NULL;
    if (store_log_max(b->store)) {
        n->start_wait_ms = COUNT_TIME_MS;
        next_forecast(b);
    } else {
        n->settings.backup_hours = now.backup_hours; /* A new store has no restore point. */
        add_settings(b, next_forecast(b));
    }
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
    err_drop(saver_done(&feature_notices(b)->saver), "the next start only repeats a count");
    return NULL;
}

const struct feature notices_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct notices),
    .open = open_notices,
    .start = compare_with_last_run,
    .stop = stop_notices,
    .close = close_notices,
    .hold_waiting = hold_while_counting,
    .configured = on_configured,
    .group_deleted = on_group_deleted,
};
