/* decl.h: a declaration, which is one definition as a file states it or as a broker has it.
 *
 * Each value is JSON in a normal form, so equal values have equal texts. Everything lies in an
 * arena without a limit. No I/O; any thread.
 */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_DECL_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_DECL_H

#include "base/units.h"
#include "codec/body/bean.h"
#include "codec/retention_rule.h"

/* In the order of creation. The last three are in the order of enum bridge_kind. */
enum decl_kind {
    DECL_SETTING,
    DECL_TOPIC,
    DECL_GROUP,
    DECL_MODE,
    DECL_USER,
    DECL_QUOTA,
    DECL_MIRROR,
    DECL_RULE,
    DECL_WEBHOOK,
    DECL_KINDS,
};

/* Sets of kinds, with one bit for each. */
enum {
    DECL_ALL = (1 << DECL_KINDS) - 1,
    DECL_BRIDGES = 1 << DECL_MIRROR | 1 << DECL_RULE | 1 << DECL_WEBHOOK,
};

enum decl_type {
    VALUE_TEXT,
    VALUE_CHOICE,
    VALUE_NUMBER,
    VALUE_FLAG,
    VALUE_PERM,
    VALUE_LIST,     /* Of texts. */
    VALUE_TEXT_MAP, /* An object of texts. */
    VALUE_OBJECT,
    VALUE_PATTERN, /* An object that brokers keep as a text. */
    VALUE_ATTRIBUTES,
    VALUE_RETRY_POLICY,
    VALUE_ACL,
    VALUE_LIMIT, /* Of a quota: a number or "unlimited". */
    /* The rest are secrets. */
    VALUE_SECRET,
    VALUE_SECRET_OBJECT,
    VALUE_TOKEN, /* Brokers keep its hash. */
};

/* Stands for the value that the cluster has: a file keeps it, or a broker does not show it. */
#define DECL_KEPT "keep"

struct decl_field {
    const char *name;
    enum decl_type type;
    const char *fallback;  /* The value if a file gives none; may be NULL. */
    const char *wire;      /* The member in requests, if it has another name. */
    const char *attribute; /* The attribute that holds the value, instead of a member. */
    const char *choices;   /* Separated by ", ". */
    int64_t min, max;
    enum amount_unit unit;
    bool is_required;
    bool is_placement; /* It may differ between brokers. */
};

struct decl_schema {
    const char *noun, *section;
    const struct decl_field *fields;
    size_t field_count;
};

extern const struct decl_schema decl_schemas[DECL_KINDS];

struct decl_names {
    struct slice *items;
    size_t count;
};

struct decl {
    enum decl_kind kind;
    struct slice name;
    struct slice *values; /* One for each field; p is NULL if it is not set. */
    /* From a file: */
    const char *path;
    int line;
    unsigned defaults; /* A bit for each field that has its fallback because the file omits it. */
    bool is_partial;   /* The file states only some attributes of this group. */
    struct decl_names brokers; /* Empty: all. */
    /* From a broker: */
    const void *original; /* Its topic_config, group_config or bridge_definition. */
    bool is_unlisted;     /* It is not exported, pruned or compared between masters. */
};

struct decl_list {
    struct decl *items;
    size_t count;
};

/* Each list is sorted by name. A file may have a topic several times, for different brokers. */
struct decl_set {
    unsigned kinds; /* Those that the file has a section for, or that the broker has listed. */
    struct decl_list lists[DECL_KINDS];
};

/* Appends an element to a list with `items` and `count`, and returns its address. */
#define DECL_APPEND(arena, list)                                                                   \
    ((typeof((list).items))arena_list_add(arena, (void **)&(list).items, &(list).count,            \
                                          sizeof(typeof(*(list).items))))

/* Adds a declaration without values. The result is valid until the next addition. */
struct decl *decl_add(struct decl_set *set, enum decl_kind kind, struct slice name,
                      struct arena *arena);
void decl_sort(struct decl_set *set);
/* Returns the declarations with this name, as a part of the set's list. */
struct decl_list decl_find_all(const struct decl_set *set, enum decl_kind kind, struct slice name);
/* Returns the first of them, or NULL. */
const struct decl *decl_find(const struct decl_set *set, enum decl_kind kind, struct slice name);
/* Returns a copy with its own array of values. */
struct decl *decl_copy(const struct decl *decl, struct arena *arena);

/* Returns the value of a field that the kind has. */
struct slice *decl_value(const struct decl *decl, const char *field);
/* Returns such a value without quotes and escapes. */
struct slice decl_text(const struct decl *decl, const char *field, struct arena *arena);
/* Returns whether such a value is a string with this text, which needs no escapes. */
bool decl_has_word(const struct decl *decl, const char *field, const char *word);
/* Compares the fields that have this value of is_placement. */
bool decl_fields_eq(const struct decl *a, const struct decl *b, bool is_placement);

static inline bool decl_is_secret(const struct decl_field *field)
{
    return field->type >= VALUE_SECRET;
}

static inline bool decl_is_kept(struct slice value)
{
    return slice_eq(value, SLICE(DECL_KEPT));
}

bool decl_names_have(struct decl_names names, struct slice name);
/* Sorts the names, and removes repeated ones. */
void decl_names_sort(struct decl_names *names);
/* Returns "a, b". */
struct slice decl_names_join(struct decl_names names, struct arena *arena);

/* --- JSON --- */

/* Moves the text into the arena, with a NUL after it, and releases the buffer. */
struct slice decl_take(struct buf *text, struct arena *arena);
struct slice decl_quote(struct slice text, struct arena *arena);
struct slice decl_unquote(struct slice json, struct arena *arena);
struct slice decl_encode_list(struct decl_names texts, struct arena *arena);
struct decl_names decl_decode_list(struct slice json, struct arena *arena);

#endif
