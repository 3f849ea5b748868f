#include "meta/attributes.h"

#include "base/text.h"
#include "codec/body/body_topic_restore.h"
#include "meta/attributes_catalog.h"
#include "meta/exclusions.h"

#include <strings.h>

static bool has_spellings(const struct attribute_row *rule) { return rule && (rule->unit != UNIT_NONE || attribute_row_is_boolean(rule)); }

static struct pair *find(const struct attributes *a, struct slice key)
{
    for (size_t i = 0; a && i < a->pairs.count; i++)
        if (slice_eq(a->pairs.items[i].key, key)) return &a->pairs.items[i];
    return NULL;
}

static err_t add(struct attributes *a, struct slice key, struct slice value, struct arena *arena)
{
    struct pair *p = arena_list_add(arena, (void **)&a->pairs.items, &a->pairs.count, sizeof *p);
    if (!p) return err_new(ERR_REFUSED, "the request has too many attributes; set fewer at a time");
    *p = (struct pair){key, value};
    return NULL;
}

static bool contains(struct slice s, char mark) { return s.n && memchr(s.p, mark, s.n); }

static err_t parse_one(struct slice part, struct arena *arena, struct attributes *out)
{
    struct slice rest = part, key = part, value = SLICE("");
    if (contains(part, '=')) {
        slice_split(&rest, '=', &key);
        slice_split(&rest, '=', &value);
        if (!contains(key, '+') && !attribute_row_find(ATTRIBUTES_OF_TOPIC, key))
            return err_new(ERR_REFUSED, "add/alter attribute format is wrong: %.*s", SLICE_ARG(key));
        if (!value.n)
            return err_new(ERR_REFUSED,
                           "attribute %.*s has no value; use +key=value to set an attribute, or "
                           "-key to delete it", SLICE_ARG(key));
    } else if (!contains(part, '-')) {
        return err_new(ERR_REFUSED, "delete attribute format is wrong: %.*s", SLICE_ARG(part));
    }
    if (find(out, key)) return err_new(ERR_REFUSED, "key duplication: %.*s", SLICE_ARG(key));
    return add(out, key, value, arena);
}

err_t attribute_edits_parse(struct slice text, struct arena *arena, struct attributes *out)
{
    struct attributes edits = {{NULL, 0}};
    struct slice rest = text, part;
    while (rest.n && rest.p[rest.n - 1] == ',') rest.n--;   /* Java's split drops empty ends */
    while (rest.n && slice_split(&rest, ',', &part)) {
        err_t e = parse_one(part, arena, &edits);
        if (e) return e;
    }
    *out = edits;
    return NULL;
}

static bool in_values(const char *values, struct slice value)
{
    struct slice rest = slice_text(values), part;
    while (slice_split(&rest, ',', &part))
        if (slice_eq(slice_trim(part), value)) return true;
    return false;
}

static err_t check_number(const struct attribute_row *rule, struct slice value)
{
    int64_t number;
    if (!slice_to_i64(value, &number)) return err_new(ERR_REFUSED, "For input string: \"%.*s\"", SLICE_ARG(value));
    if (number >= rule->min && number <= rule->max) return NULL;
    return err_new(ERR_REFUSED, "value is not in range(%lld, %lld)", (long long)rule->min, (long long)rule->max);
}

static err_t check_limit(const struct attribute_row *rule, struct slice value)
{
    int64_t number;
    if (slice_to_i64(value, &number) && (number > 0 || number == -1)) return NULL;
    return err_new(ERR_REFUSED, "%s must be a positive whole number, or -1 for no limit, not \"%.*s\"", rule->key, SLICE_ARG(value));
}

static err_t check_value(const struct attribute_row *rule, struct slice value)
{
    switch (rule->type) {
    case TYPE_CHOICE:
        if (in_values(rule->choices, value)) return NULL;
        return err_new(ERR_REFUSED, "value is not in set: [%s]", rule->choices);
    case TYPE_NUMBER: return check_number(rule, value);
    case TYPE_LIMIT: return check_limit(rule, value);
    case TYPE_BOOLEAN:
        if (text_eq_nocase(value, "true") || text_eq_nocase(value, "false")) return NULL;
        return err_new(ERR_REFUSED, "boolean attribute format is wrong.");
    case TYPE_TEXT: break;
    }
    return NULL;
}

/* Returns p NULL if the text is not of the rule's kind. The result may lie in `digits`. */
static struct slice convert(const struct attribute_row *rule, struct slice text, uint8_t digits[static I64_TEXT_MAX])
{
    const struct slice none = {NULL, 0};
    int64_t number;
    bool is_on;
    if (attribute_row_is_boolean(rule)) return boolean_parse(text, &is_on) ? slice_text(is_on ? "true" : "false") : none;
    struct pair word;
    for (size_t at = 0; attribute_row_next_word(rule, &at, &word);)
        if (text.n == word.key.n && !strncasecmp((const char *)text.p, (const char *)word.key.p, text.n)) return word.value;
    if (!amount_parse(text, rule->unit, &number)) return none;
    return slice_of(digits, (size_t)(put_i64_text(digits, number) - digits));
}

static bool is_valid(const struct attribute_row *rule, struct slice value)
{
    err_t e = check_value(rule, value);
    if (!e) return true;
    err_free(e);
    return false;
}

/* A text that needs no conversion, or has none, is returned as it is. `rule` may be NULL. */
static struct slice stored_form(const struct attribute_row *rule, struct slice text, struct arena *arena)
{
    uint8_t digits[I64_TEXT_MAX];
    if (!has_spellings(rule) || is_valid(rule, text)) return text;
    struct slice value = arena_copy(arena, convert(rule, text, digits));
    return value.p ? value : text;
}

static err_t explain_syntax(const struct attribute_row *rule, struct slice text)
{
    struct buf syntax = BUF_EMPTY;
    buf_put_text(&syntax, attribute_row_is_boolean(rule) ? "true or false" : amount_syntax(rule->unit));
    if (rule->type == TYPE_LIMIT) buf_put_text(&syntax, ", above 0");
    if (rule->type == TYPE_NUMBER && rule->max < INT64_MAX)
        buf_printf(&syntax, ", from %lld to %lld", (long long)rule->min, (long long)rule->max);
    struct pair word;
    for (size_t at = 0; attribute_row_next_word(rule, &at, &word);)
        buf_printf(&syntax, ", or \"%.*s\"", SLICE_ARG(word.key));
    err_t e = err_new(ERR_REFUSED, "%s must be %.*s; not \"%.*s\"", rule->key, SLICE_ARG(buf_slice(&syntax)), SLICE_ARG(text));
    buf_done(&syntax);
    return e;
}

err_t attribute_value_parse(enum attributes_of of, struct pair given, struct arena *arena, struct slice *out)
{
    const struct attribute_row *rule = attribute_row_find(of, given.key);
    struct slice value = stored_form(rule, given.value, arena);
    if (has_spellings(rule) && !is_valid(rule, value)) return explain_syntax(rule, given.value);
    *out = value;
    return NULL;
}

static err_t rewrite_one(enum attributes_of of, struct slice edit, struct arena *arena, struct buf *out)
{
    struct pair p = {.value = edit};
    text_skip_nocase(&p.value, "+");
    slice_split(&p.value, '=', &p.key);
    if (!p.key.n || !p.value.n || contains(p.key, '-')) {
        buf_printf(out, "%.*s", SLICE_ARG(edit));
        return NULL;
    }
    p.key = slice_trim(p.key);
    err_t e = attribute_value_parse(of, p, arena, &p.value);
    if (!e) buf_printf(out, "+%.*s=%.*s", SLICE_ARG(p.key), SLICE_ARG(p.value));
    return e;
}

err_t attribute_edits_rewrite(enum attributes_of of, struct slice text, struct arena *arena, struct slice *out)
{
    struct buf edits = BUF_EMPTY;
    struct slice rest = text, edit;
    err_t e = NULL;
    while (!e && text_next_item(&rest, ',', &edit)) {
        if (edits.n) buf_put_text(&edits, ",");
        e = rewrite_one(of, edit, arena, &edits);
    }
    if (edits.n) text = arena_copy(arena, buf_slice(&edits));
    if (!e && edits.n && !text.p) e = err_new(ERR_REFUSED, "the request has too many attributes; set fewer at a time");
    if (!e) *out = text;
    buf_done(&edits);
    return e;
}

/* The text begins as Apache RocketMQ's does. */
static err_t refuse_unknown(enum attributes_of of, struct slice key)
{
    const char *nearest = attribute_nearest(of, key);
    if (nearest) return err_new(ERR_REFUSED, "unsupported key: %.*s; did you mean %s?", SLICE_ARG(key), nearest);
    bool of_topic = of == ATTRIBUTES_OF_TOPIC;
    if (attribute_row_find(of_topic ? ATTRIBUTES_OF_GROUP : ATTRIBUTES_OF_TOPIC, key))
        return err_new(ERR_REFUSED, "unsupported key: %.*s; it is an attribute of %s", SLICE_ARG(key),
                       of_topic ? "consumer groups" : "topics");
    return err_new(ERR_REFUSED, "unsupported key: %.*s", SLICE_ARG(key));
}

/* One edit against the topic or group as it is. */
static err_t check_edit(enum attributes_of of, const struct attributes *now, struct slice key, bool removes, struct slice value)
{
    bool there = find(now, key);
    if (!now && removes)
        return err_new(ERR_REFUSED, "only add attribute is supported while creating topic. key: %.*s", SLICE_ARG(key));
    if (removes && !there) return err_new(ERR_REFUSED, "attempt to delete a nonexistent key: %.*s", SLICE_ARG(key));
    const struct attribute_row *rule = attribute_row_find(of, key);
    if (!rule) return refuse_unknown(of, key);
    if (now && !removes && slice_eq(key, SLICE(ATTRIBUTE_RESTORING))) {
        int32_t step = there ? restore_marker_step(find(now, key)->value) : RESTORE_NONE;
        if (restore_marker_step(value) < (step ? step : RESTORE_PLAN) || restore_marker_step(value) > step + 1)
            return err_new(ERR_REFUSED, "the topic is not at this step of a restore; only 'skylark admin topic restore' sets that attribute");
    }
    if (there && rule->changes == CHANGES_FIXED)
        return err_new(ERR_REFUSED, "attempt to update an unchangeable attribute. key: %.*s", SLICE_ARG(key));
    return removes ? NULL : check_value(rule, value);
}

static struct slice real_key(struct slice signed_key) { return slice_skip(signed_key, 1); }

static err_t check_edits(enum attributes_of of, const struct attributes *now, const struct attributes *edits)
{
    for (size_t i = 0; i < edits->pairs.count; i++) {
        struct slice sign = edits->pairs.items[i].key, key = real_key(sign);
        if (!key.n || contains(key, '+') || contains(key, '-')) return err_new(ERR_REFUSED, "kv string format wrong.");
        for (size_t k = 0; k < i; k++)
            if (slice_eq(real_key(edits->pairs.items[k].key), key))
                return err_new(ERR_REFUSED, "alter duplication key. key: %.*s", SLICE_ARG(key));
        if (sign.p[0] != '+' && sign.p[0] != '-') return err_new(ERR_REFUSED, "wrong format key: %.*s", SLICE_ARG(sign));
        err_t e = check_edit(of, now, key, sign.p[0] == '-', edits->pairs.items[i].value);
        if (e) return e;
    }
    return NULL;
}

static bool edited(const struct attributes *edits, struct slice key)
{
    for (size_t i = 0; i < edits->pairs.count; i++)
        if (slice_eq(real_key(edits->pairs.items[i].key), key)) return true;
    return false;
}

/* Converts the values, and leaves out what a tool has read and written back unchanged. */
static err_t prepare_edits(enum attributes_of of, const struct attributes *now, const struct attributes *edits, struct arena *arena,
                           struct attributes *out)
{
    err_t e = NULL;
    for (size_t i = 0; !e && i < edits->pairs.count; i++) {
        const struct pair *edit = &edits->pairs.items[i], *there = find(now, edit->key);
        if (there && slice_eq(there->value, edit->value)) continue;
        e = add(out, edit->key, stored_form(attribute_row_find(of, real_key(edit->key)), edit->value, arena), arena);
    }
    return e;
}

static err_t check_exclusion_count(const struct attributes *all)
{
    size_t count = 0;
    for (size_t i = 0; i < all->pairs.count; i++) count += exclusion_is_key(all->pairs.items[i].key);
    if (count <= EXCLUSIONS_MAX) return NULL;
    return err_new(ERR_REFUSED, "a group can exclude at most %d consumers; end an exclusion with 'skylark admin group include'", EXCLUSIONS_MAX);
}

err_t attributes_edit(enum attributes_of of, const struct attributes *now, const struct attributes *edits, struct arena *arena,
                      struct attributes *out)
{
    struct attributes result = {{NULL, 0}}, prepared = {{NULL, 0}};
    err_t e = prepare_edits(of, now, edits, arena, &prepared);
    edits = &prepared;
    if (!e) e = check_edits(of, now, edits);
    for (size_t i = 0; !e && now && i < now->pairs.count; i++) {
        struct pair *p = &now->pairs.items[i];
        if (!edited(edits, p->key)) e = add(&result, p->key, p->value, arena);
    }
    for (size_t i = 0; !e && i < edits->pairs.count; i++) {
        struct pair *p = &edits->pairs.items[i];
        if (p->key.p[0] == '+') e = add(&result, real_key(p->key), p->value, arena);
    }
    if (!e) e = check_exclusion_count(&result);
    if (!e) *out = result;
    return e;
}

static bool is_reflected(enum attributes_of of, const struct attributes *now, const struct pair *edit)
{
    struct slice key = real_key(edit->key);
    const struct pair *there = find(now, key);
    if (slice_starts(edit->key, SLICE("-"))) return !there && attribute_row_find(of, key);
    return slice_starts(edit->key, SLICE("+")) && there && slice_eq(there->value, edit->value);
}

struct attributes attribute_edits_pending(enum attributes_of of, const struct attributes *now,
                                          const struct attributes *edits, struct arena *arena)
{
    struct attributes pending = {{arena_take(arena, (edits->pairs.count + 1) * sizeof(struct pair)), 0}};
    for (size_t i = 0; i < edits->pairs.count; i++) {
        const struct pair *edit = &edits->pairs.items[i];
        if (!is_reflected(of, now, edit)) pending.pairs.items[pending.pairs.count++] = *edit;
    }
    return pending;
}
