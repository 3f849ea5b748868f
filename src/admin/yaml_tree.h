/* yaml_tree.h: reads one YAML document into a tree, with libyaml.
 *
 * Scalars stay text as written. Aliases and merge keys (<<) are resolved, and tags change no value.
 * The files hold secrets, so an error gives file and line and never a value. Thread: any.
 */
#ifndef SKYLARK_ADMIN_YAML_TREE_H
#define SKYLARK_ADMIN_YAML_TREE_H

#include "base/arena.h"
#include "base/err.h"

enum {
    YAML_MAX_BYTES = 8 << 20,
    YAML_MAX_DEPTH = 16,
    YAML_MAX_ANCHORS = 1000,
    YAML_MAX_DIRECTIVES = 100, /* %TAG */
    YAML_MAX_TAG_BYTES = 1024, /* With the prefix that a directive gives it. */
    YAML_MAX_KEYS = 256,       /* Of one mapping. */
    YAML_MAX_NODES = 400000,   /* Each alias counts as all that it stands for. */
};

enum yaml_kind { YAML_KIND_NULL, YAML_KIND_TEXT, YAML_KIND_LIST, YAML_KIND_MAP };

struct yaml_tree {
    enum yaml_kind kind;
    int line;                       /* From 1. */
    bool is_plain;                  /* A scalar without quotes or a tag. */
    bool has_unknown_tag;           /* It has a tag, such as !ENV, that asks for more. */
    struct slice text;              /* Of a scalar. */
    const struct yaml_tree **items; /* A mapping has each key, which is text, before its value. */
    size_t count;
    size_t weight; /* The nodes in this one, itself included. */
};

/* Parses `text`, the content of the file `path`. The tree lies in the arena; a file without a
 * document gives a null node. Errors: CONFIG. */
err_t yaml_tree_parse(struct slice text, const char *path, struct arena *arena,
                      const struct yaml_tree **out) MUST_CHECK;
/* Parses a text of any number of documents into a list of those that are not empty. */
err_t yaml_tree_parse_all(struct slice text, const char *path, struct arena *arena,
                          struct yaml_tree *out) MUST_CHECK;

/* Returns the value of a key in a mapping, or NULL if the key is absent or its value is null. */
const struct yaml_tree *yaml_tree_get(const struct yaml_tree *map, const char *key);

/* Refuses a mapping with a key that `known`, which ends with NULL, lacks. Errors: CONFIG. */
err_t yaml_tree_check_keys(const struct yaml_tree *map, const char *path,
                           const char *const *known) MUST_CHECK;

/* Returns whether Java, where it expects no particular type, may turn the scalar into other text:
 * 0123 becomes 83, 1.50 becomes 1.5, and yes becomes true. */
bool yaml_tree_is_ambiguous(const struct yaml_tree *scalar);

#endif
