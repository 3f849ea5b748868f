#include "broker/transaction/selection.h"

#include "codec/body/body_transaction.h"

#include <stdlib.h>

static struct half_rank rank_of(const struct half_selection *selection, const struct half *half)
{
    int64_t key = selection->order == HALF_BY_BIRTH    ? half->born_ms
                  : selection->order == HALF_BY_CHECKS ? half->checks
                                                       : 0;
    return (struct half_rank){selection->request->descending ? ~key : key, half->queue_offset};
}

static int compare_ranks(const void *a, const void *b)
{
    const struct half_rank *x = a, *y = b;
    if (x->key != y->key) return x->key < y->key ? -1 : 1;
    return (x->queue_offset > y->queue_offset) - (x->queue_offset < y->queue_offset);
}

static bool is_visible(const struct half_selection *selection, const struct half *half)
{
    struct need need = {.type = RESOURCE_TOPIC, .name = half->topic, .actions = ACTION_GET};
    return guard_shows_row(selection->guard, selection->viewer, &need);
}

int64_t half_selection_count_open(const struct half_selection *selection,
                                  const struct halves *halves)
{
    int64_t count = 0;
    if (selection->viewer->list_scope == LIST_WHOLE) return (int64_t)halves->count;
    LIST_EACH(&halves->open, node)
        count += is_visible(selection, LIST_OWNER(node, struct half, node));
    return count;
}

static bool matches(const struct half_selection *selection, const struct half *half)
{
    return (!selection->request->topic.n || slice_eq(half->topic, selection->request->topic)) &&
           (!selection->request->producer_group.n || half->group_hash == selection->group_hash) &&
           is_visible(selection, half);
}

bool half_selection_has(const struct half_selection *selection, const struct half *half)
{
    struct half_rank rank = rank_of(selection, half);
    return compare_ranks(&rank, &selection->last) <= 0 && matches(selection, half);
}

/* Keeps the best `wanted` of `count` ranks, and returns how many remain. */
static size_t keep_best(struct half_selection *selection, struct half_rank *ranks, size_t count,
                        size_t wanted)
{
    if (count < wanted) return count;
    qsort(ranks, count, sizeof *ranks, compare_ranks);
    selection->last = ranks[wanted - 1];
    return wanted;
}

/* The walk starts at the end of the list that is likely to have the best, so that it seldom sorts.
 */
static void select_first(struct half_selection *selection, const struct halves *halves,
                         size_t wanted)
{
    struct half_rank *ranks = must_alloc(2 * wanted * sizeof *ranks);
    const struct list_node *end = &halves->open.head, *node = end;
    bool is_backward = selection->request->descending && selection->order == HALF_BY_BIRTH;
    size_t count = 0, matching = 0;
    while ((node = is_backward ? node->prev : node->next) != end) {
        const struct half *half = LIST_OWNER(node, struct half, node);
        matching += matches(selection, half);
        if (half_selection_has(selection, half)) ranks[count++] = rank_of(selection, half);
        if (count == 2 * wanted) count = keep_best(selection, ranks, count, wanted);
    }
    count = keep_best(selection, ranks, count, wanted);
    selection->omitted = (int64_t)(matching - count);
    selection->last_queue_offset = -1;
    for (size_t i = 0; i < count; i++) {
        if (ranks[i].queue_offset > selection->last_queue_offset)
            selection->last_queue_offset = ranks[i].queue_offset;
    }
    free(ranks);
}

struct half_selection half_selection_of(const struct halves *halves,
                                        const struct open_transactions_header *request,
                                        const struct guard *guard, const struct principal *viewer)
{
    struct half_selection selection = {.request = request,
                                       .guard = guard,
                                       .viewer = viewer,
                                       .last = {INT64_MAX, INT64_MAX},
                                       .last_queue_offset = INT64_MAX};
    if (request->producer_group.n) selection.group_hash = map_hash(request->producer_group);
    if (slice_eq(request->sort, SLICE("bornTimestamp"))) selection.order = HALF_BY_BIRTH;
    if (slice_eq(request->sort, SLICE("checkTimes"))) selection.order = HALF_BY_CHECKS;
    bool knows_order = !request->sort.n || selection.order != HALF_BY_OFFSET;
    if (knows_order && request->first_rows > 0 &&
        request->first_rows <= OPEN_TRANSACTIONS_FIRST_ROWS_MAX)
        select_first(&selection, halves, (size_t)request->first_rows);
    return selection;
}
