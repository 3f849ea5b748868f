#include "broker/classes/share/absence_rows.h"

struct stored_absence {
    int64_t ended_ms, left_ms, token;
    struct slice group, reader, stored_as;
    bool only_counts, only_retries, pops;
    BEAN_LIST(struct class_filter) filters, returned;
};

#define ROW(member, wire, type, more)                                                              \
    {                                                                                              \
        wire, offsetof(struct stored_absence, member), &bean_##type, more, false                   \
    }

static const struct bean_field fields[] = {
    ROW(ended_ms, "endedMillis", i64, NULL),
    ROW(filters, "filters", list, &class_filter_bean),
    ROW(group, "group", text, NULL),
    ROW(left_ms, "leftMillis", i64, NULL),
    ROW(only_counts, "onlyCounts", bool, NULL),
    ROW(only_retries, "onlyRetries", bool, NULL),
    ROW(pops, "pops", bool, NULL),
    ROW(reader, "reader", text, NULL),
    ROW(returned, "returned", list, &class_filter_bean),
    ROW(stored_as, "storedAs", text, NULL),
    ROW(token, "token", i64, NULL),
};
const struct bean stored_absence_bean = BEAN(struct stored_absence, fields, NULL);

static struct stored_absence describe(const struct absence *absence, struct arena *arena)
{
    struct class_filter *filters = arena_take(arena, absence->filter_count * sizeof *filters);
    for (size_t i = 0; i < absence->filter_count; i++)
        filters[i] = absence->filters[i].set->filters[0];
    return (struct stored_absence){
        .ended_ms = absence->ended_ms,
        .left_ms = absence->left_ms,
        .token = (int64_t)absence->token,
        .group = slice_text(absence->group),
        .reader = slice_text(absence->reader ? absence->reader : ""),
        .stored_as = slice_text(absence->stored_as),
        .only_counts = absence->only_counts,
        .only_retries = absence->only_retries,
        .pops = absence->pops,
        .filters = {filters, absence->filter_count},
        .returned = {absence->reader ? absence->returned.set->filters : NULL, !!absence->reader},
    };
}

struct stored_absences absence_rows_describe(const struct classes *table, struct arena *arena)
{
    struct stored_absences rows = {
        arena_take(arena, (table->absences.count + 1) * sizeof *rows.items), 0};
    LIST_EACH(&table->absences.list, node) {
        const struct absence *absence = LIST_OWNER(node, struct absence, node);
        if (!absence->removed_version) rows.items[rows.count++] = describe(absence, arena);
    }
    return rows;
}

static bool is_valid(const struct classes *table, const struct stored_absence *row)
{
    if (!row->group.n || !row->stored_as.n || !row->filters.count) return false;
    if (row->returned.count != (row->reader.n > 0)) return false;
    if (row->ended_ms < 0 || row->ended_ms > INT64_MAX / 2) return false;
    /* The rows are in the order of their tokens, so none is repeated. */
    return row->token > (int64_t)table->absences.last_token && row->token < INT64_MAX / 2 &&
           row->token % 2 == 0;
}

static err_t load(struct classes *table, const struct stored_absence *row)
{
    if (!is_valid(table, row)) return err_new(ERR_BODY, "an ended subscription is invalid");
    struct absence *absence = absence_add(table, row->group, row->stored_as, (uint64_t)row->token);
    absence->ended_ms = row->ended_ms;
    absence->left_ms = row->left_ms;
    absence->only_counts = row->only_counts;
    absence->only_retries = row->only_retries;
    err_t e = NULL;
    for (size_t i = 0; !e && i < row->filters.count; i++)
        e = absence_add_filter(absence, &row->filters.items[i]);
    if (e || !row->reader.n) return e;
    return absence_set_reader(absence, row->returned.items, row->reader, row->pops);
}

err_t absence_rows_load(struct classes *table, const struct stored_absences *rows)
{
    err_t e = NULL;
    table->absences.last_token = 0;
    for (size_t i = 0; !e && i < rows->count; i++)
        e = load(table, &rows->items[i]);
    return e;
}
