#include "kit/test.h"

#include "base/memory_budget.h"
#include "broker/summary/trend_table.h"

#include <stdio.h>

/* Takes a sample in which the names "0" to `names` - 1 have this lag. */
static void take_sample(struct trend_table *table, uint64_t sample, int names, int64_t lag)
{
    trend_table_begin(table, sample);
    for (int i = 0; i < names; i++) {
        char name[16];
        snprintf(name, sizeof name, "%d", i);
        struct trend_figures *figures = trend_table_open(table, slice_text(name));
        if (figures) figures->lag = lag;
    }
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&table->names, &at));)
        trend_table_commit(table, entry);
}

/* Returns -1 if the sample was not kept. */
static int64_t lag_at(const struct trend_table *table, const char *name, uint64_t sample)
{
    struct trend_figures figures;
    return trend_table_find(table, slice_text(name), sample, &figures) ? figures.lag : -1;
}

TEST(trend_table, keeps_an_hour_and_then_forgets_an_idle_name)
{
    struct trend_table table = {.max_bytes = 1 << 20};
    for (int sample = 1; sample <= 500; sample++)
        take_sample(&table, (uint64_t)sample, 1, sample);
    for (int sample = 501 - TREND_SAMPLES; sample <= 500; sample++)
        EXPECT_EQ(lag_at(&table, "0", (uint64_t)sample), sample);
    take_sample(&table, 510, 0, 0);
    take_sample(&table, 508 + TREND_SAMPLES, 0, 0);
    EXPECT(lag_at(&table, "0", 509) == 500 && lag_at(&table, "0", 510) == 0);
    take_sample(&table, 509 + TREND_SAMPLES, 0, 0);
    EXPECT(table.names.count == 0 && lag_at(&table, "0", 600) == 0);
    trend_table_done(&table);
}

TEST(trend_table, many_names_get_a_shorter_history_and_never_a_false_zero)
{
    enum { BYTES = 16 << 20, NAMES = BYTES / TREND_NAME_BYTES };
    int64_t before = memory_used(MEMORY_TABLES);
    struct trend_table table = {.max_bytes = BYTES};
    for (int sample = 1; sample <= 50; sample++)
        take_sample(&table, (uint64_t)sample, NAMES + 1, sample);
    int64_t used = memory_used(MEMORY_TABLES) - before;
    EXPECT(used > BYTES / 2 && used <= BYTES);
    EXPECT(lag_at(&table, "16383", 27) == 27 && lag_at(&table, "16383", 26) == -1);
    EXPECT(lag_at(&table, "16384", 50) == -1 && lag_at(&table, "16384", 55) == -1);
    trend_table_done(&table);
    EXPECT_EQ(memory_used(MEMORY_TABLES), before);
}
