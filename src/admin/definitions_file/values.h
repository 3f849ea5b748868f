/* values.h: turns YAML nodes into the values of declarations. Errors: CONFIG. Thread: any. */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_VALUES_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_VALUES_H

#include "admin/definitions_file/file.h"
#include "admin/yaml_tree.h"

/* Returns an error with the file's path and the node's line. */
#define DECL_REFUSE(file, node, ...)                                                               \
    err_in(err_new(ERR_CONFIG, __VA_ARGS__), "%s:%d", (file)->path, (node)->line)

/* Reads a field from a mapping, or takes its fallback. */
err_t decl_read_field(struct decl_file *file, const struct decl_field *field,
                      const struct yaml_tree *map, struct slice *out) MUST_CHECK;
/* Refuses a node that is not a mapping, or has a key that `known`, which ends with NULL, lacks.
 * Keys that start with "x-" are free for anchors and notes. */
err_t decl_check_mapping(const struct decl_file *file, const struct yaml_tree *node,
                         const char *const *known) MUST_CHECK;
/* Counts text against DECL_FILE_MAX_TEXT_BYTES. */
err_t decl_count_text(struct decl_file *file, const struct yaml_tree *node,
                      size_t bytes) MUST_CHECK;

/* secrets.c: reads the secret that a node refers to. */
err_t decl_read_secret(struct decl_file *file, const struct decl_field *field,
                       const struct yaml_tree *node, struct slice *out) MUST_CHECK;

#endif
