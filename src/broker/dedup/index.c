#include "broker/dedup/index.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "broker/dedup/scan.h"
#include "store/replica.h"

#include <stdlib.h>

enum {
    INDEX_BYTES_MAX = 512 << 20,
    BUDGET_PARTS = 8,
    EVICT_BYTES = 64 << 10,
    FOLLOW_MS = 200,
    SWEEP_MS = 1000,
    SWEEP_WORK = 65536, /* entries in one turn */
    PART_WORK = 16,     /* The cost of looking at a part, in entries. */
    UNKNOWN = -1,
};

struct dedup_index {
    struct store *store;
    struct tasks *tasks;
    int32_t shards, delay_levels;
    struct map topics;
    uint64_t topics_added;
    size_t bytes;
    struct timer sweep;
    size_t sweep_at;

    struct dedup_scan *scan;
    struct timer round;
    bool is_scanning;
    bool has_new_topics; /* The scan does not know them. */
    int64_t position;    /* The log is read up to here; UNKNOWN before the first round. */
    int64_t lead_offset; /* UNKNOWN on a follower */
    int64_t lead_ms;
};

static uint32_t window_start_s(const struct dedup_index *index, const struct dedup_topic *topic)
{
    int64_t start_s = tasks_wall_ms(index->tasks) / 1000 - topic->window_s;
    return start_s > 0 ? (uint32_t)start_s : 0;
}

/* --- memory --- */

static void recount(struct dedup_index *index, struct dedup_topic *topic)
{
    index->bytes = index->bytes - topic->counted_bytes + topic->table.bytes;
    memory_recount(MEMORY_TABLES, &topic->counted_bytes, topic->table.bytes);
}

static void evict_from_largest(struct dedup_index *index, struct dedup_topic *largest)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&index->topics, &at));) {
        struct dedup_topic *topic = entry->value;
        if (topic->table.bytes > largest->table.bytes) largest = topic;
    }
    struct dedup_table *table = &largest->table;
    size_t count = table->count, share = table->bytes / 16;
    size_t goal_bytes = table->bytes - (share < EVICT_BYTES ? share : EVICT_BYTES);
    while (table->bytes > goal_bytes)
        dedup_table_evict(table);
    largest->evictions += (int64_t)(count - table->count);
    recount(index, largest);
}

void dedup_index_add(struct dedup_index *index, struct dedup_topic *topic, uint64_t hash,
                     int64_t log_offset, uint32_t time_s)
{
    dedup_table_add(&topic->table, hash, log_offset, time_s);
    if (usually(topic->table.bytes == topic->counted_bytes)) return;
    recount(index, topic);
    size_t limit = memory_budget_cap(INDEX_BYTES_MAX, BUDGET_PARTS * index->shards);
    while (index->bytes > limit)
        evict_from_largest(index, topic);
    if (!index->sweep.armed) timer_start(index->tasks, &index->sweep, SWEEP_MS);
}

static void sweep(void *ctx)
{
    struct dedup_index *index = ctx;
    for (size_t work = 0; work < SWEEP_WORK; work += PART_WORK) {
        size_t next = index->sweep_at;
        const struct map_entry *entry = map_next(&index->topics, &next);
        if (!entry) {
            index->sweep_at = 0;
            if (index->bytes) timer_start(index->tasks, &index->sweep, SWEEP_MS);
            return;
        }
        struct dedup_topic *topic = entry->value;
        work += dedup_table_expire(&topic->table, window_start_s(index, topic),
                                   store_log_min(index->store));
        recount(index, topic);
        if (!topic->table.next_expired) index->sweep_at = next;
    }
    timer_start(index->tasks, &index->sweep, 1);
}

int64_t dedup_topic_effective_s(const struct dedup_topic *topic, int64_t now_ms)
{
    int64_t seconds = now_ms / 1000 - topic->table.forgotten_s - 1;
    if (seconds < 0) return 0;
    return seconds < topic->window_s ? seconds : topic->window_s;
}

int64_t dedup_index_oldest_offset(const struct dedup_index *index)
{
    const struct map_entry *entry;
    int64_t oldest = dedup_index_is_loaded(index) ? INT64_MAX : store_log_min(index->store);
    for (size_t at = 0; (entry = map_next(&index->topics, &at));) {
        const struct dedup_topic *topic = entry->value;
        int64_t log_offset = dedup_table_oldest_offset(&topic->table);
        if (log_offset < oldest) oldest = log_offset;
    }
    return oldest;
}

/* --- reading the log --- */

bool dedup_index_is_loaded(const struct dedup_index *index)
{
    return index->lead_offset != UNKNOWN && index->position >= index->lead_offset;
}

static int64_t scan_end(const struct dedup_index *index)
{
    return index->lead_offset == UNKNOWN ? store_log_visible(index->store) : index->lead_offset;
}

static void add_found(void *ctx, struct slice name, struct dedup_entry entry)
{
    struct dedup_index *index = ctx;
    struct dedup_topic *topic = map_get(&index->topics, name);
    if (!topic || entry.time_s < window_start_s(index, topic)) return;
    if (!store_was_deleted(index->store, name, entry.log_offset))
        dedup_index_add(index, topic, entry.hash, entry.log_offset, entry.time_s);
}

static void note_unreadable(struct dedup_index *index, err_t e)
{
    const struct map_entry *entry;
    log_error("dedup.log_unreadable error=\"%s\" text=\"retries of recent messages may be stored "
              "again; check the disk\"",
              err_text(e));
    err_free(e);
    for (size_t at = 0; (entry = map_next(&index->topics, &at));) {
        struct dedup_topic *topic = entry->value;
        topic->table.forgotten_s = (uint32_t)(tasks_wall_ms(index->tasks) / 1000);
    }
}

static void end_round(void *ctx, int64_t log_offset, err_t e)
{
    enum { BEHIND_BYTES = 1 << 20 };
    struct dedup_index *index = ctx;
    if (e) note_unreadable(index, e);
    index->is_scanning = false;
    index->position = log_offset;
    bool may_rest = index->lead_offset == UNKNOWN && scan_end(index) - log_offset < BEHIND_BYTES;
    timer_start(index->tasks, &index->round, may_rest ? FOLLOW_MS : 0);
    if (!dedup_index_is_loaded(index)) return;
    log_info("dedup.loaded topics=%zu memory_bytes=%zu ms=%lld", index->topics.count, index->bytes,
             (long long)(tasks_mono_ms(index->tasks) - index->lead_ms));
}

static int64_t earliest_start_ms(const struct dedup_index *index)
{
    const struct map_entry *entry;
    int64_t earliest_s = UINT32_MAX;
    for (size_t at = 0; (entry = map_next(&index->topics, &at));) {
        int64_t start_s = window_start_s(index, entry->value);
        if (start_s < earliest_s) earliest_s = start_s;
    }
    return earliest_s * 1000;
}

static void drop_scan(struct dedup_index *index)
{
    dedup_scan_free(index->scan);
    index->scan = NULL;
    index->is_scanning = index->has_new_topics = false;
}

static void start_round(void *ctx)
{
    struct dedup_index *index = ctx;
    struct dedup_scan_listener listener = {add_found, end_round, index};
    int64_t end = scan_end(index);
    if (!index->topics.count || dedup_index_is_loaded(index)) {
        drop_scan(index);
        index->position = end;
        return;
    }
    if (index->position >= end) {
        timer_start(index->tasks, &index->round, FOLLOW_MS);
        return;
    }
    if (index->has_new_topics) drop_scan(index);
    if (!index->scan)
        index->scan = dedup_scan_new(index->store, &index->topics, index->delay_levels, listener);
    index->is_scanning = true;
    if (index->position == UNKNOWN) {
        dedup_scan_seek(index->scan, earliest_start_ms(index), end);
    } else {
        dedup_scan_read(index->scan, index->position, end);
    }
}

void dedup_index_lead(struct dedup_index *index)
{
    index->lead_offset = store_log_max(index->store);
    index->lead_ms = tasks_mono_ms(index->tasks);
    timer_stop(index->tasks, &index->round);
    if (!index->is_scanning) start_round(index);
}

/* --- topics --- */

static struct dedup_topic *add_topic(struct dedup_index *index, struct slice name)
{
    struct dedup_topic *topic = memory_table_add(must_zero(sizeof *topic));
    topic->number = ++index->topics_added;
    map_put(&index->topics, name, topic);
    index->has_new_topics = true;
    if (index->is_scanning || index->round.armed || dedup_index_is_loaded(index)) return topic;
    if (index->position != UNKNOWN) index->position = scan_end(index);
    timer_start(index->tasks, &index->round, 0);
    return topic;
}

void dedup_index_set_window(struct dedup_index *index, struct slice name, int32_t window_s)
{
    struct dedup_topic *topic = map_get(&index->topics, name);
    if (window_s) {
        if (!topic) topic = add_topic(index, name);
        topic->window_s = window_s;
    } else if (topic) {
        dedup_table_done(&topic->table);
        recount(index, topic);
        memory_table_free(map_remove(&index->topics, name));
    }
}

void dedup_index_set_windows(struct dedup_index *index, const struct map *windows)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&index->topics, &at));) {
        if (!map_get(windows, entry->key)) dedup_index_set_window(index, entry->key, 0);
    }
    for (size_t at = 0; (entry = map_next(windows, &at));)
        dedup_index_set_window(index, entry->key, *(const int32_t *)entry->value);
    if (!index->topics.count && index->position == UNKNOWN) index->position = scan_end(index);
}

const struct map *dedup_index_topics(const struct dedup_index *index)
{
    return &index->topics;
}

struct dedup_index *dedup_index_new(const struct broker_options *options, struct store *store)
{
    struct dedup_index *index = must_zero(sizeof *index);
    index->store = store;
    index->tasks = rpc_tasks(options->loop);
    index->shards = options->config->broker.shards;
    index->delay_levels = broker_store_options(options).delay_levels.count;
    index->position = index->lead_offset = UNKNOWN;
    timer_init(&index->sweep, sweep, index);
    timer_init(&index->round, start_round, index);
    return index;
}

void dedup_index_free(struct dedup_index *index)
{
    if (!index) return;
    dedup_index_set_windows(index, &MAP_EMPTY);
    timer_stop(index->tasks, &index->sweep);
    timer_stop(index->tasks, &index->round);
    drop_scan(index);
    map_done(&index->topics);
    free(index);
}
