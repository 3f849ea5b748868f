#include "sim/model/coverage.h"

#include "sim/model/model.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { RARE_PAIRS_SHOWN = 5 };

struct name_table {
    int count, limit;
    const char *names[COUNTERS_MAX];
};

struct declared {
    struct name_table counters, features;
};

static int find(const struct name_table *table, const char *name)
{
    for (int i = 0; i < table->count; i++)
        if (*table->names[i] == *name && !strcmp(table->names[i], name)) return i;
    return -1;
}

static void add(struct name_table *table, const char *name)
{
    if (find(table, name) >= 0) return;
    assert(table->count < table->limit);
    table->names[table->count++] = name;
}

static void declare_workload(struct declared *d, const struct workload *w, const char *operations)
{
    for (const char *const *name = w->events; name && *name; name++)
        add(&d->counters, *name);
    for (const struct operation *o = w->operations; o && o->name; o++)
        if (!operations || names_have(operations, o->name)) add(&d->counters, o->name);
    for (const struct fault *f = w->faults; f && f->name; f++)
        add(&d->counters, f->name);
    for (const char *const *name = w->features; name && *name; name++)
        add(&d->features, *name);
}

/* Returns the names that the preset's seeds can count; all names if it is NULL. */
static struct declared declare(const struct preset *p)
{
    struct declared d = {.counters.limit = COUNTERS_MAX, .features.limit = SIM_FEATURES_MAX};
    for (const struct workload *const *w = workloads; *w; w++) {
        if (!p || (p->workloads ? names_have(p->workloads, (*w)->name) : (*w)->percent > 0))
            declare_workload(&d, *w, p ? p->operations : NULL);
    }
    for (const struct fault *f = common_faults; f->name; f++)
        if (!p || !p->faults || names_have(p->faults, f->name)) add(&d.counters, f->name);
    return d;
}

static const struct declared *all_names(void)
{
    static struct declared all;
    if (!all.counters.count) all = declare(NULL);
    return &all;
}

static int must_find(const struct name_table *table, const char *name)
{
    int index = find(table, name);
    if (index >= 0) return index;
    fprintf(stderr, "no workload declares \"%s\"\n", name);
    abort();
}

int coverage_counter(const char *name)
{
    return must_find(&all_names()->counters, name);
}

int coverage_feature(const char *name)
{
    return must_find(&all_names()->features, name);
}

void coverage_add(struct coverage_totals *totals, const struct coverage *run)
{
    for (int i = 0; i < COUNTERS_MAX; i++)
        totals->counts[i] += run->counts[i];
    for (int a = 0; a < SIM_FEATURES_MAX; a++)
        for (int b = 0; b < SIM_FEATURES_MAX; b++)
            totals->pairs[a][b] += (int32_t)((run->met[a] >> b | run->met[b] >> a) & 1);
}

/* --- pairs --- */

struct feature_pair {
    const char *a, *b;
    int32_t seeds;
};

static bool can_meet(const char *a, const char *b)
{
    for (const struct workload *const *w = workloads; *w; w++)
        for (const char *const *pair = (*w)->never_meet; pair && *pair; pair++)
            if (names_have(*pair, a) && names_have(*pair, b)) return false;
    return true;
}

static int compare_pairs(const void *a, const void *b)
{
    return ((const struct feature_pair *)a)->seeds - ((const struct feature_pair *)b)->seeds;
}

/* Returns the pairs that can meet, the rarest first, and a last row without names. */
static struct feature_pair *list_pairs(const struct coverage_totals *totals,
                                       const struct name_table *features)
{
    struct feature_pair *pairs = must_zero(sizeof *pairs * SIM_FEATURES_MAX * SIM_FEATURES_MAX);
    size_t count = 0;
    for (int i = 0; i < features->count; i++) {
        for (int k = i + 1; k < features->count; k++) {
            const char *a = features->names[i], *b = features->names[k];
            int32_t seeds = totals->pairs[coverage_feature(a)][coverage_feature(b)];
            if (can_meet(a, b)) pairs[count++] = (struct feature_pair){a, b, seeds};
        }
    }
    qsort(pairs, count, sizeof *pairs, compare_pairs);
    return pairs;
}

void coverage_print(const struct coverage_totals *totals, const struct preset *preset)
{
    struct declared d = declare(preset);
    const struct name_table *counters = &all_names()->counters;
    struct feature_pair *pairs = list_pairs(totals, &d.features);
    int count = 0, met = 0;
    printf("     counted:");
    for (int i = 0; i < counters->count; i++)
        if (totals->counts[i]) printf(" %" PRId64 " %s;", totals->counts[i], counters->names[i]);
    for (; pairs[count].a; count++)
        met += pairs[count].seeds > 0;
    if (count) printf("\n     %d of %d pairs of features met; the rarest:", met, count);
    for (int i = 0; i < count && i < RARE_PAIRS_SHOWN; i++)
        printf(" %s and %s in %d seeds;", pairs[i].a, pairs[i].b, pairs[i].seeds);
    printf("\n");
    free(pairs);
}

bool coverage_check(const struct coverage_totals *totals, const struct preset *preset)
{
    struct declared d = declare(preset);
    struct feature_pair *pairs = list_pairs(totals, &d.features);
    int zeros = 0;
    for (; pairs[zeros].a && !pairs[zeros].seeds; zeros++)
        printf("     never met: %s and %s\n", pairs[zeros].a, pairs[zeros].b);
    for (int i = 0; i < d.counters.count; i++) {
        if (totals->counts[coverage_counter(d.counters.names[i])]) continue;
        printf("     never happened: %s\n", d.counters.names[i]);
        zeros++;
    }
    free(pairs);
    return !zeros;
}
