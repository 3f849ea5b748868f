#include "admin/definitions_file/wire.h"

#include "admin/import/account_set.h"
#include "base/text.h"

#include <assert.h>
#include <stdlib.h>

/* --- members --- */

/* Returns an empty name for a field that travels in another way. */
static struct slice member_name(const struct decl_field *field)
{
    if (field->attribute || field->type == VALUE_ATTRIBUTES || field->type == VALUE_ACL ||
        !strcmp(field->name, "paused"))
        return SLICE("");
    return slice_text(field->wire ? field->wire : field->name);
}

void decl_read_members(struct decl *decl, struct slice object, struct arena *arena)
{
    const struct decl_schema *schema = &decl_schemas[decl->kind];
    struct json reader;
    json_begin(&reader, object, arena);
    for (json_object(&reader); json_next(&reader);) {
        struct slice key = json_key(&reader), value = json_skip(&reader);
        for (size_t i = 0; key.n && value.n && i < schema->field_count; i++) {
            if (!slice_eq(key, member_name(&schema->fields[i]))) continue;
            bool needs_quotes = schema->fields[i].type == VALUE_PATTERN && value.p[0] == '{';
            decl->values[i] = needs_quotes ? decl_quote(value, arena) : value;
            break;
        }
    }
}

void decl_read_bean(struct decl *decl, const struct bean *bean, const void *value,
                    struct arena *arena)
{
    struct buf json = BUF_EMPTY;
    bean_encode(bean, value, JSON_RAW, &json);
    decl_read_members(decl, decl_take(&json, arena), arena);
}

struct slice decl_write_members(const struct decl *decl, const struct decl *before,
                                struct arena *arena)
{
    const struct decl_schema *schema = &decl_schemas[decl->kind];
    struct buf json = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &json, JSON_RAW);
    json_put_object(&w);
    for (size_t i = 0; i < schema->field_count; i++) {
        struct slice name = member_name(&schema->fields[i]), value = decl->values[i];
        if (!value.p && before && before->values[i].p) value = SLICE("null");
        if (!name.n || !value.p || decl_is_kept(value)) continue;
        json_put_key(&w, name);
        json_put_source(&w, value);
    }
    json_put_object_end(&w);
    return decl_take(&json, arena);
}

void decl_write_bean(const struct decl *decl, const struct bean *bean, struct arena *arena,
                     void *out)
{
    err_t e = bean_decode(bean, decl_write_members(decl, NULL, arena), arena, "declaration", out);
    assert(!e); /* The values were checked when they were read. */
}

void decl_name_mode(struct decl *mode, struct arena *arena)
{
    struct buf name = BUF_EMPTY;
    buf_put_slice(&name, decl_text(mode, "group", arena));
    buf_put_u8(&name, '/');
    buf_put_slice(&name, decl_text(mode, "topic", arena));
    mode->name = decl_take(&name, arena);
}

/* --- quotas --- */

struct slice decl_encode_limit(int64_t limit, struct arena *arena)
{
    struct buf json = BUF_EMPTY;
    if (limit == QUOTA_UNSET) return (struct slice){0};
    if (limit == QUOTA_UNLIMITED) return SLICE("\"unlimited\"");
    buf_printf(&json, "%lld", (long long)limit);
    return decl_take(&json, arena);
}

struct quota_entry decl_quota(const struct decl *quota)
{
    struct quota_entry entry = {quota->name};
    for (enum quota_limit limit = 0; limit < QUOTA_LIMITS; limit++) {
        if (quota->values[limit].p && !slice_to_i64(quota->values[limit], &entry.values.of[limit]))
            entry.values.of[limit] = QUOTA_UNLIMITED;
    }
    return entry;
}

/* --- attributes --- */

static struct slice *find_attribute_field(const struct decl *decl, struct slice key)
{
    const struct decl_schema *schema = &decl_schemas[decl->kind];
    for (size_t i = 0; key.n && i < schema->field_count; i++) {
        if (slice_eq(key, slice_text(schema->fields[i].attribute))) return &decl->values[i];
    }
    return NULL;
}

void decl_set_attributes(struct decl *decl, struct pair *pairs, size_t count, struct arena *arena)
{
    struct buf json = BUF_EMPTY;
    struct json_out w;
    if (count) qsort(pairs, count, sizeof *pairs, text_order);
    json_out_init(&w, &json, JSON_RAW);
    for (size_t i = 0; i < count; i++) {
        struct slice *field = find_attribute_field(decl, pairs[i].key);
        if (field) {
            *field = decl_quote(pairs[i].value, arena);
            continue;
        }
        if (!json.n) json_put_object(&w);
        json_put_key(&w, pairs[i].key);
        json_put_text(&w, pairs[i].value);
    }
    if (json.n) json_put_object_end(&w);
    *decl_value(decl, "attributes") = json.n ? decl_take(&json, arena) : (struct slice){0};
}

struct attributes decl_attributes(const struct decl *decl, struct arena *arena)
{
    struct attributes all = {{NULL, 0}};
    for (size_t i = 0; decl && i < decl_schemas[decl->kind].field_count; i++) {
        const struct decl_field *field = &decl_schemas[decl->kind].fields[i];
        struct json reader;
        if (!decl->values[i].p) continue;
        json_begin(&reader, decl->values[i], arena);
        if (field->attribute)
            *DECL_APPEND(arena, all.pairs) =
                (struct pair){slice_text(field->attribute), json_text(&reader)};
        if (field->type != VALUE_ATTRIBUTES) continue;
        for (json_object(&reader); json_next(&reader);) {
            struct slice key = json_key(&reader);
            *DECL_APPEND(arena, all.pairs) = (struct pair){key, json_text(&reader)};
        }
    }
    return all;
}

static const struct pair *find_pair(const struct attributes *all, struct slice key)
{
    for (size_t i = 0; i < all->pairs.count; i++) {
        if (slice_eq(all->pairs.items[i].key, key)) return &all->pairs.items[i];
    }
    return NULL;
}

struct slice decl_attribute(const struct decl *decl, struct slice key, struct arena *arena)
{
    struct attributes all = decl_attributes(decl, arena);
    const struct pair *pair = find_pair(&all, key);
    return pair ? pair->value : (struct slice){0};
}

static void add_edit(struct attributes *edits, char sign, struct pair pair, struct arena *arena)
{
    struct buf key = BUF_EMPTY;
    buf_printf(&key, "%c%.*s", sign, SLICE_ARG(pair.key));
    pair.key = decl_take(&key, arena);
    *DECL_APPEND(arena, edits->pairs) = pair;
}

struct attributes decl_attribute_edits(const struct decl *before, const struct decl *after,
                                       struct arena *arena)
{
    struct attributes old = decl_attributes(before, arena), edits = {{NULL, 0}};
    struct attributes wanted = decl_attributes(after, arena);
    for (size_t i = 0; i < wanted.pairs.count; i++) {
        struct pair pair = wanted.pairs.items[i];
        const struct pair *same = find_pair(&old, pair.key);
        if (!same || !slice_eq(same->value, pair.value)) add_edit(&edits, '+', pair, arena);
    }
    for (size_t i = 0; i < old.pairs.count; i++) {
        struct slice key = old.pairs.items[i].key;
        if (!find_pair(&wanted, key)) add_edit(&edits, '-', (struct pair){key, SLICE("")}, arena);
    }
    return edits;
}

struct slice decl_write_edits(struct attributes edits, const char *prefix, struct arena *arena)
{
    struct buf text = BUF_EMPTY;
    for (size_t i = 0; i < edits.pairs.count; i++) {
        struct pair edit = edits.pairs.items[i];
        struct slice key = slice_skip(edit.key, 1);
        if (!key.p || !text_skip_nocase(&key, prefix)) continue;
        buf_printf(&text, "%s%c%.*s%s%.*s", text.n ? "," : "", edit.key.p[0], SLICE_ARG(key),
                   edit.value.n ? "=" : "", SLICE_ARG(edit.value));
    }
    return decl_take(&text, arena);
}

err_t decl_check_attributes(const struct decl *before, const struct decl *after,
                            struct arena *arena)
{
    enum attributes_of of = after->kind == DECL_TOPIC ? ATTRIBUTES_OF_TOPIC : ATTRIBUTES_OF_GROUP;
    struct attributes old = decl_attributes(before, arena), result;
    struct attributes edits = decl_attribute_edits(before, after, arena);
    for (size_t i = 0; i < edits.pairs.count; i++) {
        struct attributes one = {{&edits.pairs.items[i], 1}};
        err_t e = attributes_edit(of, before ? &old : NULL, &one, arena, &result);
        if (e) return err_in(e, "attribute %.*s", SLICE_ARG(slice_skip(one.pairs.items->key, 1)));
    }
    return NULL;
}

/* --- ACLs: an array of entries, sorted by their text --- */

struct listed_entry {
    struct acl_entry_info entry;
    struct slice policy_type; /* Absent for Custom. */
};

static const struct bean_field entry_rows[] = {
    {"resource", offsetof(struct listed_entry, entry.resource), &bean_text},
    {"actions", offsetof(struct listed_entry, entry.actions), &bean_texts},
    {"sourceIps", offsetof(struct listed_entry, entry.source_ips), &bean_texts, .optional = true},
    {"decision", offsetof(struct listed_entry, entry.decision), &bean_text},
    {"policyType", offsetof(struct listed_entry, policy_type), &bean_text},
};
static const struct bean entry_bean = BEAN(struct listed_entry, entry_rows, NULL);

/* A Java broker corrects the case of the type, and Skylark keeps it as given. */
static struct slice spell_resource(struct slice resource, struct arena *arena)
{
    static const char *const types[] = {"Cluster:", "Namespace:", "Topic:", "Group:"};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (!text_skip_nocase(&resource, types[i])) continue;
        struct buf text = BUF_EMPTY;
        buf_printf(&text, "%s%.*s", types[i], SLICE_ARG(resource));
        return decl_take(&text, arena);
    }
    return resource;
}

static struct slice encode_entry(struct acl_entry_info entry, struct slice policy_type,
                                 struct arena *arena)
{
    struct buf json = BUF_EMPTY;
    struct decl_names actions = {entry.actions.items, entry.actions.count};
    decl_names_sort(&actions);
    entry.actions.count = actions.count;
    entry.resource = spell_resource(entry.resource, arena);
    struct listed_entry listed = {entry};
    if (slice_eq(policy_type, SLICE("Default"))) listed.policy_type = policy_type;
    bean_encode(&entry_bean, &listed, JSON_RAW, &json);
    return decl_take(&json, arena);
}

struct slice decl_encode_acl(const struct acl_info *acl, struct arena *arena)
{
    struct decl_names entries = {0};
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++) {
            *DECL_APPEND(arena, entries) =
                encode_entry(policy->entries.items[i], policy->policy_type, arena);
        }
    }
    return decl_join_acl(entries, arena);
}

struct slice decl_join_acl(struct decl_names entries, struct arena *arena)
{
    struct buf json = BUF_EMPTY;
    if (!entries.count) return (struct slice){0};
    decl_names_sort(&entries);
    buf_printf(&json, "[%s]", decl_names_join(entries, arena).p);
    return decl_take(&json, arena);
}

struct decl_names decl_acl_entries(const struct decl *user, struct arena *arena)
{
    struct decl_names entries = {0};
    struct json reader;
    if (!user || !decl_value(user, "acl")->p) return entries;
    json_begin(&reader, *decl_value(user, "acl"), arena);
    for (json_array(&reader); json_next(&reader);) {
        *DECL_APPEND(arena, entries) = json_skip(&reader);
    }
    return entries;
}

struct acl_info decl_acl(const struct decl *user, struct arena *arena)
{
    struct decl_names entries = decl_acl_entries(user, arena);
    struct account_set set = {.arena = arena};
    struct acl_info acl = {.subject = account_set_format(&set, "User:%.*s", SLICE_ARG(user->name))};
    for (size_t i = 0; i < entries.count; i++) {
        struct listed_entry listed;
        err_t e = bean_decode(&entry_bean, entries.items[i], arena, "entry", &listed);
        assert(!e);
        struct slice type = listed.policy_type.p ? listed.policy_type : SLICE("Custom");
        account_set_add_entry(&set, &acl, type, &listed.entry);
    }
    return acl;
}
