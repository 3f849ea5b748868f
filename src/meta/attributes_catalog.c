#include "meta/attributes_catalog.h"

#include "base/edit_distance.h"

#include <string.h>

#define CHOICE(list) .type = TYPE_CHOICE, .choices = (list),
#define BOOLEAN .type = TYPE_BOOLEAN,
#define NUMBER(least, most, counts)                                                                \
    .type = TYPE_NUMBER, .min = (least), .max = (most), .unit = UNIT_##counts,
#define LIMIT(counts) .type = TYPE_LIMIT, .unit = UNIT_##counts,
#define TEXT .type = TYPE_TEXT,
#define WORDS(list) .words = (list),
#define ATTRIBUTE(owner, name, type_members, unset, when, text)                                    \
    {.of = ATTRIBUTES_OF_##owner,                                                                  \
     .key = (name),                                                                                \
     .default_text = (unset),                                                                      \
     .changes = CHANGES_##when,                                                                    \
     .help = (text),                                                                               \
     type_members},

static const struct attribute_row rows[] = {
#include "catalog/attributes.def"
};

const struct attribute_row *attribute_rows_next(size_t *at)
{
    return *at < sizeof rows / sizeof *rows ? &rows[(*at)++] : NULL;
}

static bool has_key(const struct attribute_row *row, struct slice key)
{
    struct slice name = slice_text(row->key);
    bool is_prefix = name.p[name.n - 1] == '.';
    return is_prefix ? slice_starts(key, name) : slice_eq(key, name);
}

const struct attribute_row *attribute_row_find(enum attributes_of of, struct slice key)
{
    const struct attribute_row *row;
    for (size_t at = 0; (row = attribute_rows_next(&at));) {
        if (row->of == of && has_key(row, key)) return row;
    }
    return NULL;
}

const char *attribute_nearest(enum attributes_of of, struct slice key)
{
    struct nearest_name nearest = {.given = key};
    const struct attribute_row *row;
    for (size_t at = 0; (row = attribute_rows_next(&at));) {
        if (row->of == of && row->changes != CHANGES_INTERNAL)
            nearest_name_offer(&nearest, row->key);
    }
    return nearest.name;
}

bool attribute_row_next_word(const struct attribute_row *row, size_t *at, struct pair *out)
{
    if (!row->words || *at >= strlen(row->words)) return false;
    struct slice rest = slice_text(row->words + *at);
    slice_split(&rest, ' ', &out->value);
    *at += out->value.n + 1;
    return slice_split(&out->value, '=', &out->key);
}

bool attribute_row_is_boolean(const struct attribute_row *row)
{
    if (row->type == TYPE_CHOICE) return !strcmp(row->choices, "true, false");
    return row->type == TYPE_BOOLEAN;
}
