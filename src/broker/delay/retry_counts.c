#include "broker/delay/retry_counts.h"

#include "broker/delay/levels.h"
#include "broker/disk/disk.h"
#include "broker/feature.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "store/try_read.h"

#include <stdlib.h>

enum { COUNT_AFTER_MS = 100, RECORDS_PER_TURN = 256 };

struct group_retries {
    int64_t count;
    /* After its last retry. This also ends those that are dropped or moved instead of delivered. */
    int64_t end;
};

struct level_counts {
    struct map groups;  /* name -> struct group_retries */
    int64_t begin, end; /* The queue offsets that are counted. */
    int64_t omitted_end;
};

struct retry_counts {
    struct broker *broker;
    struct timer timer;
    struct disk_wait disk;
    bool awaits_disk, has_caught_up, is_stopped;
    struct level_counts levels[DELAY_LEVELS_MAX + 1];
};

static void restart_at(struct level_counts *level, int64_t queue_offset)
{
    map_done_with(&level->groups, free);
    level->groups = MAP_EMPTY;
    level->begin = level->end = queue_offset;
}

static void count_record(struct broker *b, int32_t number, struct slice record)
{
    struct level_counts *level = &feature_retry_counts(b)->levels[number];
    struct message m;
    if (record_read(record, &m) != RECORD_WHOLE) return;
    struct slice topic = properties_get(m.properties, SLICE("REAL_TOPIC"));
    if (!topic_name_is_retry(topic) || !groups_find(b->groups, topic_name_group(topic))) return;
    struct group_retries *retries = map_get(&level->groups, topic_name_group(topic));
    if (!retries) {
        retries = must_zero(sizeof *retries);
        map_put(&level->groups, topic_name_group(topic), retries);
    }
    if (retries->end <= levels_first_waiting(b, number)) retries->count = 0;
    retries->count++;
    retries->end = level->end + 1;
}

/* Counts the level's records before `end`, as far as the budget lasts. Returns false after a cold
 * read. */
static MUST_CHECK bool count_until(struct broker *b, int32_t number, int64_t end, int *budget)
{
    struct level_counts *level = &feature_retry_counts(b)->levels[number];
    for (; *budget && level->end < end; level->end++, --*budget) {
        struct store_entry entry;
        struct pinned record;
        size_t count;
        if (!store_try_entries(b->store, SLICE(DELAY_LEVELS_TOPIC), number - 1, level->end, 1,
                               &entry, &count))
            return false;
        if (!count) break;
        level->end = entry.queue_offset;
        if (!store_try_record_at(b->store, entry.log_offset, &record)) return false;
        /* A record that is gone is not delivered either. */
        if (record.bytes.n) count_record(b, number, record.bytes);
        pin_release(&record);
    }
    return true;
}

/* Returns false after a cold read. */
static MUST_CHECK bool count_level(struct broker *b, int32_t number, int *budget)
{
    struct level_counts *level = &feature_retry_counts(b)->levels[number];
    int64_t first = levels_first_waiting(b, number);
    int64_t end = store_max_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), number - 1);
    if (first < level->begin) first = level->begin;
    if (first >= level->end) restart_at(level, first);
    if (end - level->end > RETRY_COUNTS_BACKLOG_MAX) {
        level->omitted_end = end - RETRY_COUNTS_BACKLOG_MAX / 2;
        restart_at(level, level->omitted_end);
    }
    return count_until(b, number, end, budget);
}

static void count_levels(void *ctx)
{
    struct retry_counts *counts = ctx;
    struct broker *b = counts->broker;
    int budget = RECORDS_PER_TURN;
    bool is_cold = false;
    for (int32_t n = 1; n <= levels_count(b) && budget && !is_cold; n++)
        is_cold = !count_level(b, n, &budget);
    counts->awaits_disk = is_cold;
    if (counts->awaits_disk) {
        disk_wait(b, &counts->disk);
    } else if (!budget) {
        timer_start(b->tasks, &counts->timer, 0);
    } else {
        counts->has_caught_up = true;
    }
}

static void resume_after_disk(struct disk_wait *wait, bool stopping)
{
    struct retry_counts *counts = LIST_OWNER(wait, struct retry_counts, disk);
    if (!stopping && !counts->is_stopped) count_levels(counts);
}

void retry_counts_note_arrival(struct broker *b)
{
    struct retry_counts *counts = feature_retry_counts(b);
    if (!counts || counts->is_stopped || counts->timer.armed || counts->awaits_disk) return;
    timer_start(b->tasks, &counts->timer, COUNT_AFTER_MS);
}

void retry_counts_note_delivery(struct broker *b, int32_t level, int64_t queue_offset,
                                struct slice topic)
{
    struct level_counts *counts = &feature_retry_counts(b)->levels[level];
    if (queue_offset < counts->begin) return;
    counts->begin = queue_offset + 1;
    if (queue_offset >= counts->end || !topic_name_is_retry(topic)) return;
    struct group_retries *retries = map_get(&counts->groups, topic_name_group(topic));
    if (retries && !--retries->count) free(map_remove(&counts->groups, topic_name_group(topic)));
}

int64_t retry_counts_of(struct broker *b, struct slice group)
{
    const struct retry_counts *counts = feature_retry_counts(b);
    int64_t sum = 0;
    for (int32_t n = counts ? levels_count(b) : 0; n > 0; n--) {
        const struct map *groups = &counts->levels[n].groups;
        const struct group_retries *retries = groups->count ? map_get(groups, group) : NULL;
        if (retries && retries->end > levels_first_waiting(b, n)) sum += retries->count;
    }
    return sum;
}

bool retry_counts_are_partial(struct broker *b)
{
    const struct retry_counts *counts = feature_retry_counts(b);
    for (int32_t n = counts ? levels_count(b) : 0; n > 0; n--)
        if (counts->levels[n].omitted_end > levels_first_waiting(b, n)) return true;
    return counts && !counts->has_caught_up;
}

static void forget_group(struct broker *b, struct slice group)
{
    for (int32_t n = 1; n <= DELAY_LEVELS_MAX; n++)
        free(map_remove(&feature_retry_counts(b)->levels[n].groups, group));
}

static err_t start_counting(struct broker *b)
{
    struct retry_counts *counts = feature_retry_counts(b);
    counts->broker = b;
    counts->disk.go_on = resume_after_disk;
    timer_init(&counts->timer, count_levels, counts);
    timer_start(b->tasks, &counts->timer, 0);
    return NULL;
}

static void stop_counting(struct broker *b)
{
    struct retry_counts *counts = feature_retry_counts(b);
    counts->is_stopped = true;
    timer_stop(b->tasks, &counts->timer);
    for (int32_t n = 1; n <= DELAY_LEVELS_MAX; n++)
        restart_at(&counts->levels[n], 0);
}

const struct feature retry_counts_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct retry_counts),
    .start = start_counting,
    .stop = stop_counting,
    .group_deleted = forget_group,
};
