/* parts.h: the values of a declaration that can change independently of each other.
 *
 * A part is a field, one attribute, or the ACL entries of one resource. No I/O; any thread.
 */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_PARTS_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_PARTS_H

#include "admin/definitions_file/decl.h"

struct decl_part {
    const struct decl_field *field;
    struct slice key; /* The attribute or the resource; empty for a whole field. */
    struct slice value;
};

struct decl_parts {
    struct decl_part *items;
    size_t count;
};

/* Returns the parts of the field with this index. A resource has an item for each entry. */
struct decl_parts decl_split(const struct decl *decl, size_t field, struct arena *arena);

typedef bool decl_keeps_fn(const void *ctx, const struct decl_field *field, struct slice key);
/* Returns `wanted`, except that the parts for which `keeps` holds are as in `base`. */
const struct decl *decl_merge(const struct decl *base, const struct decl *wanted,
                              decl_keeps_fn *keeps, const void *ctx, struct arena *arena);

#endif
