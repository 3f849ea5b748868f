#include "broker/mirrors/runs.h"

#include "base/buf.h"

#include <assert.h>
#include <stdlib.h>

void runs_done(struct runs *runs)
{
    free(runs->items);
    *runs = (struct runs){NULL, 0};
}

bool runs_can_add(const struct runs *runs, const struct run *run)
{
    const struct run *last = runs->count ? &runs->items[runs->count - 1] : NULL;
    if (run->source < (last ? last->source_end : 0) || run->source_end <= run->source) return false;
    if (run->target < (last ? last->target_end : 0) || run->target_end <= run->target) return false;
    return !run->is_exact || run->source_end - run->source == run->target_end - run->target;
}

static void merge_with_next(struct runs *runs, size_t i)
{
    struct run *run = &runs->items[i];
    run->source_end = run[1].source_end;
    run->target_end = run[1].target_end;
    run->is_exact = false;
    runs->count--;
    memmove(run + 1, run + 2, (runs->count - i - 1) * sizeof *run);
}

/* Merges the pair that is shortest in relation to its distance from the end. A group is then off by
 * a small part of its lag. */
static void make_room(struct runs *runs)
{
    int64_t end = runs->items[runs->count - 1].source_end;
    size_t best = 0;
    double best_cost = 1;
    for (size_t i = 0; i + 1 < runs->count; i++) {
        int64_t start = runs->items[i].source;
        double cost = (double)(runs->items[i + 1].source_end - start) / (double)(end - start);
        if (cost >= best_cost) continue;
        best = i;
        best_cost = cost;
    }
    merge_with_next(runs, best);
}

void runs_add(struct runs *runs, const struct run *run)
{
    assert(runs_can_add(runs, run));
    struct run *last = runs->count ? &runs->items[runs->count - 1] : NULL;
    if (last && last->is_exact && run->is_exact && last->source_end == run->source &&
        last->target_end == run->target) {
        last->source_end = run->source_end;
        last->target_end = run->target_end;
        return;
    }
    if (runs->count == RUNS_MAX) {
        make_room(runs);
    } else {
        runs->items = must_realloc(runs->items, (runs->count + 1) * sizeof *run);
    }
    runs->items[runs->count++] = *run;
}

void runs_merge_below(struct runs *runs, int64_t source)
{
    while (runs->count > 1 && runs->items[1].source_end <= source)
        merge_with_next(runs, 0);
}

void runs_cut(struct runs *runs, int64_t source)
{
    while (runs->count && runs->items[runs->count - 1].source >= source)
        runs->count--;
    struct run *last = runs->count ? &runs->items[runs->count - 1] : NULL;
    if (!last || last->source_end <= source) return;
    if (last->is_exact) last->target_end -= last->source_end - source;
    last->source_end = source;
}

int64_t runs_first_from(const struct runs *runs, int64_t source)
{
    for (size_t i = 0; i < runs->count; i++) {
        const struct run *run = &runs->items[i];
        if (run->source_end <= source) continue;
        return run->is_exact && source > run->source ? run->target + (source - run->source)
                                                     : run->target;
    }
    return INT64_MAX;
}

int64_t runs_end_below(const struct runs *runs, int64_t source)
{
    for (size_t i = runs->count; i-- > 0;) {
        const struct run *run = &runs->items[i];
        if (run->source_end <= source) return run->target_end;
        if (run->is_exact && run->source < source) return run->target + (source - run->source);
    }
    return 0;
}

int64_t runs_count_between(const struct runs *runs, int64_t source, int64_t target)
{
    int64_t count = 0;
    for (size_t i = 0; i < runs->count && runs->items[i].source < source; i++) {
        const struct run *run = &runs->items[i];
        int64_t below = (source < run->source_end ? source : run->source_end) - run->source;
        int64_t end = run->is_exact ? run->target + below : run->target_end;
        int64_t later = end - (target > run->target ? target : run->target);
        if (later > 0) count += later < below ? later : below;
    }
    return count;
}
