#include "admin/definitions_file/values.h"

#include "admin/definitions_file/wire.h"
#include "admin/import/account_set.h"
#include "auth/auth.h"
#include "base/text.h"
#include "base/units.h"
#include "codec/body/body_group_config.h"

#include <ctype.h>

/* A node that is read as the value of a field. */
struct input {
    struct decl_file *file;
    const struct decl_field *field;
    const struct yaml_tree *node;
};

static err_t expect(struct input in, const char *what)
{
    return DECL_REFUSE(in.file, in.node, "%s must be %s", in.field->name, what);
}

err_t decl_check_mapping(const struct decl_file *file, const struct yaml_tree *node,
                         const char *const *known)
{
    if (node->kind != YAML_KIND_MAP)
        return DECL_REFUSE(file, node, "expected keys with values, such as \"%s: ...\"", known[0]);
    err_t e = NULL;
    for (size_t i = 0; !e && i < node->count; i += 2) {
        struct yaml_tree pair = {YAML_KIND_MAP, .items = node->items + i, .count = 2};
        if (!slice_starts(node->items[i]->text, SLICE("x-")))
            e = yaml_tree_check_keys(&pair, file->path, known);
    }
    return e;
}

err_t decl_count_text(struct decl_file *file, const struct yaml_tree *node, size_t bytes)
{
    file->text_bytes += bytes;
    if (file->text_bytes <= DECL_FILE_MAX_TEXT_BYTES) return NULL;
    return DECL_REFUSE(file, node, "more than %d MiB of text, with aliases and secrets",
                       DECL_FILE_MAX_TEXT_BYTES >> 20);
}

/* --- scalars --- */

/* Returns the choice as the list spells it, with p NULL if the text is none. */
static struct slice find_choice(const char *choices, struct slice text)
{
    for (struct slice rest = slice_text(choices), one; text_next_item(&rest, ',', &one);) {
        if (one.n == text.n && !strncasecmp((const char *)one.p, (const char *)text.p, one.n))
            return one;
    }
    return (struct slice){0};
}

static err_t choose(struct input in, struct slice text, struct slice *out)
{
    *out = find_choice(in.field->choices, text);
    if (out->p) return NULL;
    return DECL_REFUSE(in.file, in.node, "%s must be one of %s", in.field->name, in.field->choices);
}

static err_t read_text(struct input in, struct slice *out)
{
    struct slice text = in.node->text;
    if (!text.n) return expect(in, "a text that is not empty; quote one that starts with { or [");
    err_t e = in.field->choices ? choose(in, text, &text) : NULL;
    if (!e) *out = decl_quote(text, in.file->arena);
    return e;
}

static err_t read_limit(struct input in, struct slice *out)
{
    enum quota_limit limit = (enum quota_limit)(in.field - decl_schemas[DECL_QUOTA].fields);
    int64_t value;
    if (!quota_value_parse(limit, in.node->text, &value))
        return expect(in, quota_value_syntax(limit));
    *out = decl_encode_limit(value, in.file->arena);
    return NULL;
}

/* Versions of YAML disagree on whether 010 is eight or ten. */
static err_t read_number(struct input in, struct slice *out)
{
    struct slice text = in.node->text;
    struct buf json = BUF_EMPTY;
    int64_t number;
    if (!text.n || !amount_parse(text, in.field->unit, &number) || number < in.field->min ||
        number > in.field->max)
        return DECL_REFUSE(in.file, in.node, "%s must be a whole number from %lld to %lld",
                           in.field->name, (long long)in.field->min, (long long)in.field->max);
    if (text.p[0] == '0' && number > 7 && isdigit(text.p[text.n - 1]))
        return expect(in, "written without a leading zero");
    buf_put_i64_text(&json, number);
    *out = decl_take(&json, in.file->arena);
    return NULL;
}

static err_t read_flag(struct input in, struct slice *out)
{
    bool is_on;
    if (!boolean_parse(in.node->text, &is_on)) return expect(in, "true or false");
    *out = slice_text(is_on ? "true" : "false");
    return NULL;
}

static err_t read_perm(struct input in, struct slice *out)
{
    struct slice text = in.node->text;
    if (text.n && isdigit(text.p[0])) return read_number(in, out);
    if (!find_choice("R, W, RW", text).p) return expect(in, "R, W or RW");
    *out = slice_text(text.n == 2 ? "6" : text_eq_nocase(text, "R") ? "4" : "2");
    return NULL;
}

/* --- lists and objects --- */

/* Takes "a, b" too, as the options of the commands do. */
static err_t read_list(struct input in, struct slice *out)
{
    struct decl_names texts = {0};
    if (in.node->kind == YAML_KIND_MAP) return expect(in, "a list of texts");
    for (struct slice rest = in.node->text, one; rest.n && text_next_item(&rest, ',', &one);) {
        *DECL_APPEND(in.file->arena, texts) = one;
    }
    for (size_t i = 0; i < in.node->count; i++) {
        if (in.node->items[i]->kind != YAML_KIND_TEXT) return expect(in, "a list of texts");
        *DECL_APPEND(in.file->arena, texts) = in.node->items[i]->text;
    }
    if (in.node->kind == YAML_KIND_TEXT && !texts.count)
        decl_file_warn(in.file,
                       DECL_REFUSE(in.file, in.node, "%s is an empty text, which counts as []",
                                   in.field->name));
    for (size_t i = 0; in.field->choices && i < texts.count; i++) {
        err_t e = choose(in, texts.items[i], &texts.items[i]);
        if (e) return e;
    }
    *out = decl_encode_list(texts, in.file->arena);
    return NULL;
}

static bool skip_digits(struct slice *text)
{
    size_t n = 0;
    while (n < text->n && isdigit(text->p[n])) {
        n++;
    }
    *text = slice_skip(*text, n);
    return n;
}

static bool is_json_number(struct slice text)
{
    text_skip_nocase(&text, "-");
    if (!text_skip_nocase(&text, "0") && !skip_digits(&text)) return false;
    if (text_skip_nocase(&text, ".") && !skip_digits(&text)) return false;
    if (!text_skip_nocase(&text, "e")) return !text.n;
    if (!text_skip_nocase(&text, "-")) text_skip_nocase(&text, "+");
    return skip_digits(&text) && !text.n;
}

static void put_scalar(const struct yaml_tree *node, bool is_typed, struct json_out *w)
{
    struct slice flag = find_choice("true, false", node->text);
    if (node->kind == YAML_KIND_NULL)
        json_put_source(w, SLICE("null"));
    else if (is_typed && node->is_plain && (flag.p || is_json_number(node->text)))
        json_put_source(w, flag.p ? flag : node->text);
    else
        json_put_text(w, node->text);
}

/* NOLINTNEXTLINE(misc-no-recursion): read.c has limited the depth. */
static void put_json(const struct yaml_tree *node, bool is_typed, struct json_out *w)
{
    if (node->kind == YAML_KIND_MAP) {
        json_put_object(w);
        for (size_t i = 0; i < node->count; i += 2) {
            json_put_key(w, node->items[i]->text);
            put_json(node->items[i + 1], is_typed, w);
        }
        json_put_object_end(w);
    } else if (node->kind == YAML_KIND_LIST) {
        json_put_array(w);
        for (size_t i = 0; i < node->count; i++) {
            put_json(node->items[i], is_typed, w);
        }
        json_put_array_end(w);
    } else {
        put_scalar(node, is_typed, w);
    }
}

static struct slice to_json(struct input in, bool is_typed)
{
    struct buf json = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &json, JSON_RAW);
    put_json(in.node, is_typed, &w);
    return decl_take(&json, in.file->arena);
}

static err_t read_object(struct input in, bool is_typed, struct slice *out)
{
    if (in.node->kind != YAML_KIND_MAP) return expect(in, "keys with values");
    for (size_t i = 1; !is_typed && i < in.node->count; i += 2) {
        if (in.node->items[i]->kind != YAML_KIND_TEXT) return expect(in, "keys with one text each");
    }
    *out = to_json(in, is_typed);
    return NULL;
}

static err_t read_pattern(struct input in, struct slice *out)
{
    if (in.node->kind != YAML_KIND_MAP) return read_text(in, out);
    *out = decl_quote(to_json(in, true), in.file->arena);
    return NULL;
}

/* --- retry policies --- */

/* The decoder of a bean would skip a misspelt key. */
static err_t check_policy_keys(struct input in)
{
    static const char *const keys[] = {"type", "customizedRetryPolicy", "exponentialRetryPolicy",
                                       NULL};
    static const char *const parts[][4] = {{"next"}, {"initial", "max", "multiplier"}};
    err_t e = decl_check_mapping(in.file, in.node, keys);
    for (size_t i = 0; !e && i < sizeof parts / sizeof *parts; i++) {
        const struct yaml_tree *part = yaml_tree_get(in.node, keys[i + 1]);
        if (part) e = decl_check_mapping(in.file, part, parts[i]);
    }
    return e;
}

static err_t read_retry_policy(struct input in, struct slice *out)
{
    struct arena *arena = in.file->arena;
    struct decl_set scratch = {0};
    struct group_config config;
    err_t e = check_policy_keys(in);
    if (e) return e;
    struct decl *group = decl_add(&scratch, DECL_GROUP, SLICE(""), arena);
    struct slice *value = decl_value(group, in.field->name);
    *value = to_json(in, false);
    e = bean_decode(&group_config_bean, decl_write_members(group, NULL, arena), arena, "", &config);
    bool is_valid = !e && config.retry.type != RETRY_POLICY_NONE &&
                    yaml_tree_get(in.node, "type") && !text_contains(*value, ".");
    err_free(e);
    if (!is_valid) return expect(in, "of type CUSTOMIZED or EXPONENTIAL, with whole numbers");
    decl_read_bean(group, &group_config_bean, &config, arena);
    const char *unused = config.retry.type == RETRY_POLICY_EXPONENTIAL ? "customizedRetryPolicy"
                                                                       : "exponentialRetryPolicy";
    if (yaml_tree_get(in.node, unused))
        decl_file_warn(in.file,
                       DECL_REFUSE(in.file, in.node, "%s has no effect with this type", unused));
    *out = *value;
    return NULL;
}

/* --- ACLs --- */

/* An entry has no ACL among its fields, so these recurse once. */
/* NOLINTBEGIN(misc-no-recursion) */
static err_t read_acl_entry(struct decl_file *file, const struct yaml_tree *node,
                            struct acl_info *acl)
{
    enum { RESOURCE, ACTIONS, SOURCES, DECISION, POLICY, FIELDS };
    static const struct decl_field fields[FIELDS] = {
        {"resource", VALUE_TEXT, .is_required = true},
        {"actions", VALUE_LIST, .choices = "Pub, Sub, Create, Update, Delete, Get, List, All",
         .is_required = true},
        {"sourceIps", VALUE_LIST},
        {"decision", VALUE_CHOICE, "\"Allow\"", .choices = "Allow, Deny"},
        {"policyType", VALUE_CHOICE, "\"Custom\"", .choices = "Custom, Default"},
    };
    static const char *const keys[] = {"resource", "actions",    "sourceIps",
                                       "decision", "policyType", NULL};
    struct slice values[FIELDS] = {{0}};
    err_t e = decl_check_mapping(file, node, keys);
    for (size_t i = 0; !e && i < FIELDS; i++) {
        e = decl_read_field(file, &fields[i], node, &values[i]);
    }
    if (e) return e;
    struct decl_names actions = decl_decode_list(values[ACTIONS], file->arena);
    struct decl_names sources = decl_decode_list(values[SOURCES], file->arena);
    struct acl_entry_info entry = {.actions = {actions.items, actions.count},
                                   .decision = decl_unquote(values[DECISION], file->arena),
                                   .resource = decl_unquote(values[RESOURCE], file->arena),
                                   .source_ips = {sources.items, sources.count}};
    struct slice name = entry.resource, type = {0};
    slice_split(&name, ':', &type);
    if (!slice_eq(entry.resource, SLICE("*")) &&
        (!name.n || !find_choice("Topic, Group, Cluster, Namespace", type).p ||
         text_contains(name, " ") || text_contains(name, ",")))
        return DECL_REFUSE(file, node,
                           "resource must be one Topic:NAME, Group:NAME, "
                           "Cluster:NAME, Namespace:NAME or \"*\"");
    const struct yaml_tree *listed = sources.count ? NULL : yaml_tree_get(node, "sourceIps");
    if (listed)
        decl_file_warn(file, DECL_REFUSE(file, listed, "an empty sourceIps matches every address"));
    for (size_t i = 0; i < sources.count; i++) {
        if (source_is_valid(sources.items[i])) continue;
        return DECL_REFUSE(file, node, "sourceIps must be addresses or networks, as 10.0.0.0/8");
    }
    account_set_add_entry(&(struct account_set){.arena = file->arena}, acl,
                          decl_unquote(values[POLICY], file->arena), &entry);
    return NULL;
}

static err_t read_acl(struct input in, struct slice *out)
{
    struct acl_info acl = {0};
    err_t e = in.node->kind == YAML_KIND_LIST ? NULL : expect(in, "a list of entries");
    for (size_t i = 0; !e && i < in.node->count; i++) {
        e = read_acl_entry(in.file, in.node->items[i], &acl);
    }
    if (!e) *out = decl_encode_acl(&acl, in.file->arena);
    return e;
}

/* A template whose variable was not set leaves a key without a value, which must not mean the
 * default: an empty `sourceIps` would admit every address. */
static err_t read_absent(const struct decl_file *file, const struct decl_field *field,
                         const struct yaml_tree *map, struct slice *out)
{
    for (size_t i = 0; i < map->count; i += 2) {
        if (!slice_eq(map->items[i]->text, slice_text(field->name))) continue;
        return DECL_REFUSE(file, map->items[i], "%s has no value", field->name);
    }
    if (field->is_required) return DECL_REFUSE(file, map, "%s is missing", field->name);
    *out = slice_text(field->fallback);
    return NULL;
}

err_t decl_read_field(struct decl_file *file, const struct decl_field *field,
                      const struct yaml_tree *map, struct slice *out)
{
    struct input in = {file, field, yaml_tree_get(map, field->name)};
    if (!in.node) return read_absent(file, field, map, out);
    switch (field->type) {
    case VALUE_TEXT:
    case VALUE_CHOICE: return read_text(in, out);
    case VALUE_NUMBER: return read_number(in, out);
    case VALUE_LIMIT: return read_limit(in, out);
    case VALUE_FLAG: return read_flag(in, out);
    case VALUE_PERM: return read_perm(in, out);
    case VALUE_LIST: return read_list(in, out);
    case VALUE_ATTRIBUTES:
    case VALUE_TEXT_MAP: return read_object(in, false, out);
    case VALUE_OBJECT: return read_object(in, true, out);
    case VALUE_PATTERN: return read_pattern(in, out);
    case VALUE_RETRY_POLICY: return read_retry_policy(in, out);
    case VALUE_ACL: return read_acl(in, out);
    default: return decl_read_secret(file, field, in.node, out);
    }
}
/* NOLINTEND(misc-no-recursion) */
