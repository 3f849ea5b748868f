/* Follows each topic's cuts to their end: notes the broker groups whose consumers have all
 * finished, and drops a cut when the messages before it have expired.
 *
 * So a new consumer group, or one whose offsets are reset, reads in order too. Of the cuts that all
 * consumers have passed, a topic keeps the newest 8.
 */
#include "base/backoff.h"
#include "broker/resize/barrier/barrier.h"
#include "broker/resize/barrier/cut_backlog.h"
#include "broker/resize/barrier/gates.h"
#include "broker/feature.h"
#include "broker/feature_table.h"

#include <assert.h>
#include <stdlib.h>

enum {
    FIRST_PAUSE_MS = 100,
    OPEN_PAUSE_MS = 2000,
    SETTLED_PAUSE_MS = 60000,
    CUTS_KEPT = 8, /* Beyond that number, the oldest goes as soon as it is settled. */
};

struct cut_watch {
    struct broker *broker;
    struct timer timer;
    int64_t pause_ms;
    int64_t asked_version; /* 0: no question is in flight */
    size_t asked_group;
    bool has_new_cut;
    char topic[];
};

static void free_watch(void *ctx)
{
    struct cut_watch *watch = ctx;
    timer_stop(watch->broker->tasks, &watch->timer);
    free(watch);
}

/* Both return the number of groups if there is no such group. */
static size_t find_unsettled(const struct layout_cut *cut)
{
    size_t at = 0;
    while (at < cut->groups.count && cut->groups.items[at].is_settled)
        at++;
    return at;
}

static size_t find_unexpired(const struct layout_cut *cut)
{
    size_t at = 0;
    while (at < cut->groups.count && cut->groups.items[at].is_expired)
        at++;
    return at;
}

static void on_answer(void *ctx, err_t e, struct cut_backlog backlog)
{
    struct cut_watch *watch = ctx;
    struct broker *b = watch->broker;
    struct layout_cut *cut = cut_find(b, slice_text(watch->topic), watch->asked_version);
    bool is_same = cut && cut->version == watch->asked_version && !b->stopping;
    struct cut_group *group = is_same ? &cut->groups.items[watch->asked_group] : NULL;
    if (group && !e && !(group->is_settled ? backlog.stored : backlog.unfinished)) {
        group->is_settled = true;
        group->is_expired = !backlog.stored;
        layout_cuts_changed(b);
        watch->pause_ms = 0;
    } else if (group && group->is_settled) {
        watch->pause_ms = SETTLED_PAUSE_MS;
    } else {
        watch->pause_ms = backoff_next_ms(watch->pause_ms, FIRST_PAUSE_MS, OPEN_PAUSE_MS);
    }
    err_drop(e, "the question is repeated");
    watch->asked_version = 0;
    timer_start(b->tasks, &watch->timer, watch->has_new_cut ? 0 : watch->pause_ms);
}

static void ask_group(struct cut_watch *watch, const struct layout_cut *cut, size_t index)
{
    struct cut_question question = {slice_text(watch->topic), cut->version, .done = on_answer,
                                    .ctx = watch};
    watch->asked_version = cut->version;
    watch->asked_group = index;
    cut_backlog_ask(watch->broker, cut->groups.items[index].name, &question);
}

static bool is_oldest_over(struct layout_cuts cuts)
{
    const struct layout_cut *cut = cuts.items;
    return (cuts.count > CUTS_KEPT ? find_unsettled : find_unexpired)(cut) == cut->groups.count;
}

static void check_cuts(void *ctx)
{
    struct cut_watch *watch = ctx;
    struct broker *b = watch->broker;
    struct slice topic = slice_text(watch->topic);
    struct layout_cuts cuts;
    if (watch->has_new_cut) {
        watch->has_new_cut = false;
        watch->pause_ms = 0;
        /* Consumers that wait behind messages which they filter out must now commit them. */
        gates_wake_topic(b, topic);
    }
    while ((cuts = layout_cuts(b, topic)).count && is_oldest_over(cuts))
        layout_drop_oldest_cut(b, topic);
    for (size_t i = 0; i < cuts.count; i++) {
        size_t index = find_unsettled(&cuts.items[i]);
        if (index == cuts.items[i].groups.count) continue;
        ask_group(watch, &cuts.items[i], index);
        return;
    }
    if (cuts.count) {
        ask_group(watch, cuts.items, find_unexpired(cuts.items));
    } else {
        free_watch(map_remove(&feature_barriers(b)->watches, topic));
    }
}

void barrier_cut_made(struct broker *b, struct slice topic)
{
    if (!feature_barriers(b) || b->stopping) return;
    struct cut_watch *watch = map_get(&feature_barriers(b)->watches, topic);
    if (!watch) {
        watch = must_zero(sizeof *watch + topic.n + 1);
        watch->broker = b;
        memcpy(watch->topic, topic.p, topic.n);
        timer_init(&watch->timer, check_cuts, watch);
        map_put(&feature_barriers(b)->watches, topic, watch);
    }
    watch->has_new_cut = true;
    if (!watch->asked_version) timer_start(b->tasks, &watch->timer, 0);
}

/* --- the feature --- */

static err_t start(struct broker *b)
{
    struct slice topic;
    feature_barriers(b)->started_ms = tasks_mono_ms(b->tasks);
    for (size_t at = 0; layout_next_cut_topic(b, &at, &topic);)
        barrier_cut_made(b, topic);
    return NULL;
}

static void stop(struct broker *b)
{
    gates_done(b);
    map_done_with(&feature_barriers(b)->watches, free_watch);
}

static void forget_topic(struct broker *b, struct slice topic)
{
    gates_close(b, topic, SLICE(""));
}

static void forget_group(struct broker *b, struct slice group)
{
    gates_close(b, SLICE(""), group);
}

static void note_reset(struct broker *b, struct slice topic, struct slice reader, int32_t queue_id,
                       int64_t queue_offset)
{
    (void)queue_id;
    (void)queue_offset;
    if (barrier_exists(b, topic)) gates_close(b, topic, reader);
}

static void check_invariants(struct broker *b)
{
    const struct map *watches = &feature_barriers(b)->watches;
    const struct map_entry *entry;
    for (size_t at = 0; watches->count && (entry = map_next(watches, &at));) {
        const struct cut_watch *watch = entry->value;
        struct layout_cuts cuts = layout_cuts(b, entry->key);
        assert(watch->timer.armed == !watch->asked_version);
        for (size_t i = 1; i < cuts.count; i++)
            assert(cuts.items[i - 1].version < cuts.items[i].version);
    }
    b->features->checked_rows += watches->count;
    gates_check_invariants(b);
}

const struct feature barriers_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct barriers),
    .start = start,
    .stop = stop,
    .topic_deleted = forget_topic,
    .group_deleted = forget_group,
    .offset_reset = note_reset,
    .check_invariants = check_invariants,
};
