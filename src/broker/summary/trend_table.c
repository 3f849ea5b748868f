#include "broker/summary/trend_table.h"

#include "base/buf.h"
#include "base/memory_budget.h"

#include <stdlib.h>

/* OVERHEAD_BYTES covers a struct trend, the longest name, and its entry in the map. */
enum { OVERHEAD_BYTES = 448, GROWTH_POINTS = 8 };

/* The figures from `sample` on, until the next point. */
struct point {
    uint64_t sample;
    struct trend_figures figures;
};

struct trend {
    struct trend_figures open;
    uint64_t committed;
    uint64_t known_from;  /* From this sample until the first point, all figures are 0. */
    struct point *points; /* Oldest first. */
    size_t count, counted_bytes;
};

static void trend_free(void *value)
{
    struct trend *trend = value;
    if (!trend) return;
    memory_recount(MEMORY_TABLES, &trend->counted_bytes, 0);
    free(trend->points);
    memory_table_free(trend);
}

void trend_table_done(struct trend_table *table)
{
    map_done_with(&table->names, trend_free);
    table->names = MAP_EMPTY;
}

void trend_table_forget(struct trend_table *table, struct slice name)
{
    trend_free(map_remove(&table->names, name));
}

/* Returns whether a name found no room in the last sample, and so in those skipped since. */
static bool is_full(const struct trend_table *table)
{
    return table->refused_at && table->refused_at == table->sample;
}

void trend_table_begin(struct trend_table *table, uint64_t sample)
{
    if (is_full(table)) table->refused_at = sample - 1;
    table->sample = sample;
}

struct trend_figures *trend_table_open(struct trend_table *table, struct slice name)
{
    struct trend *trend = map_get(&table->names, name);
    if (trend) return &trend->open;
    if (table->names.count >= table->max_bytes / TREND_NAME_BYTES) {
        table->refused_at = table->sample;
        return NULL;
    }
    trend = memory_table_add(must_zero(sizeof *trend));
    trend->known_from = table->refused_at + 1;
    map_put(&table->names, name, trend);
    return &trend->open;
}

static bool are_equal(struct trend_figures a, struct trend_figures b)
{
    return a.in_tps == b.in_tps && a.out_tps == b.out_tps && a.lag == b.lag;
}

/* Keeps at most `most` points, and none that a later one had replaced before the oldest sample. */
static void drop_old_points(struct trend *trend, uint64_t sample, size_t most)
{
    size_t old = trend->count > most ? trend->count - most : 0;
    while (old + 1 < trend->count && trend->points[old + 1].sample + TREND_SAMPLES <= sample + 1)
        old++;
    if (!old) return;
    trend->count -= old;
    memmove(trend->points, trend->points + old, trend->count * sizeof *trend->points);
    trend->known_from = trend->points[0].sample;
}

static void fit_room(struct trend *trend, size_t count)
{
    size_t bytes =
        (count + GROWTH_POINTS - 1) / GROWTH_POINTS * GROWTH_POINTS * sizeof(struct point);
    if (bytes == trend->counted_bytes) return;
    trend->points = must_realloc(trend->points, bytes);
    memory_recount(MEMORY_TABLES, &trend->counted_bytes, bytes);
}

static size_t share_in_points(const struct trend_table *table)
{
    size_t bytes = table->max_bytes / table->names.count - OVERHEAD_BYTES;
    return bytes / sizeof(struct point) / GROWTH_POINTS * GROWTH_POINTS;
}

void trend_table_commit(struct trend_table *table, const struct map_entry *entry)
{
    static const struct trend_figures idle;
    struct trend *trend = entry->value;
    if (trend->committed == table->sample) return;
    trend->committed = table->sample;
    bool differs =
        !are_equal(trend->open, trend->count ? trend->points[trend->count - 1].figures : idle);
    drop_old_points(trend, table->sample, share_in_points(table) - differs);
    if (!differs && trend->count <= 1 && are_equal(trend->open, idle)) {
        trend_table_forget(table, entry->key);
        return;
    }
    fit_room(trend, trend->count + differs);
    if (differs) trend->points[trend->count++] = (struct point){table->sample, trend->open};
    trend->open = idle;
}

bool trend_table_find(const struct trend_table *table, struct slice name, uint64_t sample,
                      struct trend_figures *out)
{
    const struct trend *trend = map_get(&table->names, name);
    if (trend ? sample < trend->known_from : sample <= table->refused_at || is_full(table))
        return false;
    size_t after = trend ? trend->count : 0;
    while (after && trend->points[after - 1].sample > sample)
        after--;
    *out = after ? trend->points[after - 1].figures : (struct trend_figures){0};
    return true;
}
