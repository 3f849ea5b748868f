#include "admin/definitions_file/decl.h"

#include "base/text.h"

#include <assert.h>
#include <stdlib.h>

static size_t values_bytes(enum decl_kind kind)
{
    return decl_schemas[kind].field_count * sizeof(struct slice);
}

struct decl *decl_add(struct decl_set *set, enum decl_kind kind, struct slice name,
                      struct arena *arena)
{
    assert(arena->limit == SIZE_MAX);
    struct decl *decl = DECL_APPEND(arena, set->lists[kind]);
    *decl = (struct decl){kind, name, arena_take(arena, values_bytes(kind))};
    return decl;
}

static int by_name_and_line(const void *a, const void *b)
{
    const struct decl *x = a, *y = b;
    int order = slice_compare(x->name, y->name);
    if (!order && x->path && y->path) order = strcmp(x->path, y->path);
    return order ? order : x->line - y->line;
}

void decl_sort(struct decl_set *set)
{
    for (struct decl_list *list = set->lists; list < set->lists + DECL_KINDS; list++) {
        if (list->count) qsort(list->items, list->count, sizeof *list->items, by_name_and_line);
    }
}

struct decl_list decl_find_all(const struct decl_set *set, enum decl_kind kind, struct slice name)
{
    const struct decl_list *list = &set->lists[kind];
    size_t first = 0, end = list->count;
    while (first < end) {
        size_t middle = first + (end - first) / 2;
        if (slice_compare(list->items[middle].name, name) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    while (end < list->count && slice_eq(list->items[end].name, name)) {
        end++;
    }
    return (struct decl_list){end > first ? &list->items[first] : NULL, end - first};
}

const struct decl *decl_find(const struct decl_set *set, enum decl_kind kind, struct slice name)
{
    return decl_find_all(set, kind, name).items;
}

struct decl *decl_copy(const struct decl *decl, struct arena *arena)
{
    size_t bytes = values_bytes(decl->kind);
    struct decl *copy = arena_take(arena, sizeof *copy);
    *copy = *decl;
    copy->values = memcpy(arena_take(arena, bytes), decl->values, bytes);
    return copy;
}

struct slice *decl_value(const struct decl *decl, const char *field)
{
    const struct decl_schema *schema = &decl_schemas[decl->kind];
    for (size_t i = 0;; i++) {
        assert(i < schema->field_count);
        if (!strcmp(schema->fields[i].name, field)) return &decl->values[i];
    }
}

struct slice decl_text(const struct decl *decl, const char *field, struct arena *arena)
{
    return decl_unquote(*decl_value(decl, field), arena);
}

bool decl_has_word(const struct decl *decl, const char *field, const char *word)
{
    struct slice value = *decl_value(decl, field);
    return value.n > 2 && slice_eq(slice_of(value.p + 1, value.n - 2), slice_text(word));
}

bool decl_fields_eq(const struct decl *a, const struct decl *b, bool is_placement)
{
    const struct decl_schema *schema = &decl_schemas[a->kind];
    for (size_t i = 0; i < schema->field_count; i++) {
        if (schema->fields[i].is_placement != is_placement) continue;
        if (!slice_eq(a->values[i], b->values[i])) return false;
    }
    return true;
}

/* --- names --- */

bool decl_names_have(struct decl_names names, struct slice name)
{
    for (size_t i = 0; i < names.count; i++) {
        if (slice_eq(names.items[i], name)) return true;
    }
    return false;
}

void decl_names_sort(struct decl_names *names)
{
    if (!names->count) return;
    size_t kept = 1;
    qsort(names->items, names->count, sizeof *names->items, text_order);
    for (size_t i = 1; i < names->count; i++) {
        if (slice_eq(names->items[i], names->items[kept - 1])) continue;
        names->items[kept++] = names->items[i];
    }
    names->count = kept;
}

struct slice decl_names_join(struct decl_names names, struct arena *arena)
{
    struct buf text = BUF_EMPTY;
    for (size_t i = 0; i < names.count; i++) {
        if (i) buf_put_text(&text, ", ");
        buf_put_slice(&text, names.items[i]);
    }
    return decl_take(&text, arena);
}

/* --- JSON --- */

struct slice decl_take(struct buf *text, struct arena *arena)
{
    char *room = arena_take(arena, text->n + 1);
    struct slice kept = slice_of(slice_place(&room, buf_slice(text)), text->n);
    buf_wipe(text);
    return kept;
}

struct slice decl_quote(struct slice text, struct arena *arena)
{
    struct buf json = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &json, JSON_RAW);
    json_put_text(&w, text.p ? text : SLICE(""));
    return decl_take(&json, arena);
}

struct slice decl_unquote(struct slice json, struct arena *arena)
{
    struct json reader;
    if (!json.p) return json;
    json_begin(&reader, json, arena);
    return json_text(&reader);
}

struct slice decl_encode_list(struct decl_names texts, struct arena *arena)
{
    struct buf json = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &json, JSON_RAW);
    json_put_array(&w);
    for (size_t i = 0; i < texts.count; i++) {
        json_put_text(&w, texts.items[i]);
    }
    json_put_array_end(&w);
    return decl_take(&json, arena);
}

struct decl_names decl_decode_list(struct slice json, struct arena *arena)
{
    struct decl_names texts = {0};
    struct json reader;
    if (!json.p) return texts;
    json_begin(&reader, json, arena);
    for (json_array(&reader); json_next(&reader);) {
        struct slice text = json_text(&reader);
        if (text.p) *DECL_APPEND(arena, texts) = text;
    }
    return texts;
}
