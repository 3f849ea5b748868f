/* forecast.h: counts the stored messages that a change takes away, and who has not consumed them.
 *
 * It serves both the preview requests and the log. The work is spread over many loop iterations.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_FORECAST_FORECAST_H
#define SKYLARK_BROKER_FORECAST_FORECAST_H

#include "broker/forecast/lite_expiry.h"
#include "broker/forecast/size_cut.h"
#include "broker/forecast/waiting.h"
#include "codec/body/body_loss.h"
#include "meta/loss_limits.h"

struct topic_change {
    struct slice topic;
    struct retention_rule rule; /* The new one, with the broker's time filled in. */
    bool checks_time, checks_size;
    bool shows_more; /* Hidden messages may come back. */
    bool deletes, compacts;
    bool is_unused;                    /* It has no configuration, so any queue may exist. */
    int32_t lite_minutes;              /* A shorter lite.topic.expiration, or 0. */
    int32_t removed_from, removed_end; /* The read queues that go. */
    bool hides_queues;                 /* They go at once, consumed or not. */
    struct slice deleted_group;        /* A reader that goes. */
    struct slice pulling_group;        /* It stops popping; nothing else changes. */
};

/* The broker's keys that decide what is deleted, or no longer delivered. */
struct expiry_settings {
    int64_t default_ms, backup_hours;
    int32_t force_percent; /* 100: no file goes before its time. */
    bool forces_waiting;
    bool pops_by_default;
    struct loss_limits limits;
};

struct forecast {
    struct walk walk;
    struct arena arena;
    BEAN_LIST(struct topic_change) changes;
    struct loss_report report;
    void (*released)(struct broker *b); /* May be NULL. */

    /* Private: the state of the change at which the walk stands. */
    walk_step *steps[3];
    size_t stage, at;
    struct buf queues;  /* of struct queue_cut */
    struct buf readers; /* Counted texts. */
    struct size_cut size;
    struct waiting_count waiting;
    struct lite_expiry lite;
    bool is_unknown;
    int64_t hidden, gone; /* The expired messages of all topics that keep more. */
};

struct forecast *forecast_new(struct broker *b);
/* For a forecast that was not started. NULL is fine. */
void forecast_free(struct forecast *f);
/* Fills f->report, runs `last`, and frees the forecast. What is not counted after `time_ms` is
 * reported as unknown. `call` may be NULL. */
void forecast_start(struct forecast *f, struct call *call, int64_t time_ms, walk_step *last);
/* Copies the texts. */
void forecast_add_row(struct forecast *f, struct loss_row row);
void forecast_add_note(struct forecast *f, struct loss_note note);

/* --- changes.c: these add nothing for a change that keeps all messages --- */

void forecast_add_update(struct forecast *f, const struct topic *now, struct retention_rule rule,
                         int32_t read_queues, int32_t write_queues);
/* For compaction, and the expiry of lite topics. */
void forecast_add_cleanup(struct forecast *f, const struct topic_config *now,
                          const struct topic_config *next);
/* Warns of a very small limit. The topic need not exist. */
void forecast_add_limit(struct forecast *f, struct slice topic, struct retention_rule before,
                        struct retention_rule after);
void forecast_add_topic_deletion(struct forecast *f, struct slice topic);
void forecast_add_group_deletion(struct forecast *f, struct slice group);
/* For a switch to mode PULL; call it while the group still has its former mode. */
void forecast_add_pull_mode(struct forecast *f, struct slice group, struct slice topic);
/* A group that becomes a lite group loses its subscription classes at once. */
void forecast_add_lite_binding(struct forecast *f, struct slice group);
/* Without an heir, the messages of classes that have no consumer wait. */
void forecast_add_heir_removal(struct forecast *f, struct slice group);
void forecast_add_unused_topics(struct forecast *f);
/* Returns whether cleanUnusedTopic deletes the stored queues with this name. */
bool forecast_is_unused(const struct broker *b, struct slice topic);
void forecast_add_settings(struct forecast *f, struct expiry_settings before,
                           struct expiry_settings after);

struct expiry_settings expiry_settings_of(const struct broker *b, const struct config *config);
/* Returns whether the text names one of those keys. */
bool expiry_settings_are_in(struct slice text);
/* Reads them from a properties text. Keys that are absent or invalid have their defaults. */
struct expiry_settings expiry_settings_parse(const struct broker *b, struct slice text);

#endif
