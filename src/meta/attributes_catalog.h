/* attributes_catalog.h: the rows of catalog/attributes.def, which explains their members.
 * Thread: any. */
#ifndef SKYLARK_META_ATTRIBUTES_CATALOG_H
#define SKYLARK_META_ATTRIBUTES_CATALOG_H

#include "base/units.h"
#include "meta/attributes.h"

enum attribute_type { TYPE_CHOICE, TYPE_BOOLEAN, TYPE_NUMBER, TYPE_LIMIT, TYPE_TEXT };
enum attribute_changes { CHANGES_LIVE, CHANGES_FIXED, CHANGES_INTERNAL };

struct attribute_row {
    enum attributes_of of;
    const char *key;
    enum attribute_type type;
    const char *choices; /* Only of a TYPE_CHOICE. */
    int64_t min, max;    /* Only of a TYPE_NUMBER. */
    enum amount_unit unit;
    const char *words; /* NULL if there are none. */
    const char *default_text;
    enum attribute_changes changes;
    const char *help;
};

/* Walks over the rows of topics, then of groups; *at starts as 0. Returns NULL after the last. */
const struct attribute_row *attribute_rows_next(size_t *at);

/* Returns NULL if the key, which has no sign, is unknown. */
const struct attribute_row *attribute_row_find(enum attributes_of of, struct slice key);

/* Returns the attribute that a user may have meant by an unknown key, or NULL. */
const char *attribute_nearest(enum attributes_of of, struct slice key);

/* Walks over the row's words; *at starts as 0. The pair has a word and the number that it means. */
bool attribute_row_next_word(const struct attribute_row *row, size_t *at, struct pair *out);

bool attribute_row_is_boolean(const struct attribute_row *row);

#endif
