#include "admin/definitions_file/parts.h"

#include "admin/definitions_file/wire.h"

/* The resource is the first member of an entry. */
static struct slice read_resource(struct slice entry, struct arena *arena)
{
    struct json reader;
    json_begin(&reader, entry, arena);
    if (json_object(&reader) && json_next(&reader)) json_key(&reader);
    return json_text(&reader);
}

struct decl_parts decl_split(const struct decl *decl, size_t field, struct arena *arena)
{
    struct decl_part part = {&decl_schemas[decl->kind].fields[field], SLICE(""),
                             decl->values[field]};
    struct decl_parts parts = {0};
    struct json reader;
    if (!part.value.p) return parts;
    json_begin(&reader, part.value, arena);
    if (part.field->type == VALUE_ATTRIBUTES) {
        for (json_object(&reader); json_next(&reader); *DECL_APPEND(arena, parts) = part) {
            part.key = json_key(&reader);
            part.value = json_text(&reader);
        }
    } else if (part.field->type == VALUE_ACL) {
        for (json_array(&reader); json_next(&reader); *DECL_APPEND(arena, parts) = part) {
            part.value = json_skip(&reader);
            part.key = read_resource(part.value, arena);
        }
    } else {
        *DECL_APPEND(arena, parts) = part;
    }
    return parts;
}

static void join_parts(struct decl *decl, size_t field, struct decl_parts parts,
                       struct arena *arena)
{
    enum decl_type type = decl_schemas[decl->kind].fields[field].type;
    struct attributes attributes = {{NULL, 0}};
    struct decl_names values = {0};
    for (const struct decl_part *p = parts.items; values.count < parts.count; p++) {
        *DECL_APPEND(arena, attributes.pairs) = (struct pair){p->key, p->value};
        *DECL_APPEND(arena, values) = p->value;
    }
    if (type == VALUE_ATTRIBUTES)
        decl_set_attributes(decl, attributes.pairs.items, attributes.pairs.count, arena);
    else if (type == VALUE_ACL)
        decl->values[field] = decl_join_acl(values, arena);
    else
        decl->values[field] = values.count ? values.items[0] : (struct slice){0};
}

const struct decl *decl_merge(const struct decl *base, const struct decl *wanted,
                              decl_keeps_fn *keeps, const void *ctx, struct arena *arena)
{
    struct decl *merged = NULL;
    for (size_t field = 0; field < decl_schemas[wanted->kind].field_count; field++) {
        struct decl_parts chosen = {0};
        if (slice_eq(base->values[field], wanted->values[field])) continue;
        for (int is_base = 0; is_base <= 1; is_base++) {
            struct decl_parts parts = decl_split(is_base ? base : wanted, field, arena);
            for (size_t i = 0; i < parts.count; i++) {
                if (keeps(ctx, parts.items[i].field, parts.items[i].key) == is_base)
                    *DECL_APPEND(arena, chosen) = parts.items[i];
            }
        }
        if (!merged) merged = decl_copy(wanted, arena);
        join_parts(merged, field, chosen, arena);
    }
    return merged ? merged : wanted;
}
