#include "admin/pattern_check.h"

#include "base/json.h"
#include "base/text.h"
#include "meta/names.h"

#include <math.h>

static bool has_any_of(struct slice text, const char *characters)
{
    for (; *characters; characters++) {
        if (text.n && memchr(text.p, *characters, text.n)) return true;
    }
    return false;
}

static const char *check_name(struct slice name, bool is_topic)
{
    if (is_topic && topic_name_is_retry(name))
        return "it matches nothing, because a retry topic counts as its group; write Group:NAME";
    /* Light queues can have any name, and brokers check MQTT filters. */
    if (slice_starts(name, SLICE("%LMQ%"))) return NULL;
    if (is_topic && (has_any_of(name, "/+#") || text_contains(name, "${"))) return NULL;
    err_t e = is_topic ? topic_name_check(name) : group_name_check(name);
    if (!e) return has_any_of(name, "|") ? "| is part of the name, and does not mean \"or\"" : NULL;
    err_free(e);
    return "it matches nothing, because no name can have these characters or this length; "
           "the only wildcard is a * at the end";
}

const char *pattern_check_resource(struct slice resource)
{
    struct slice name = resource, type;
    if (!has_any_of(resource, ":") || !slice_split(&name, ':', &type)) return NULL;
    if (!name.n) return "it matches nothing, because the name is empty";
    if (name.p[name.n - 1] == '*') name.n--;
    if (has_any_of(name, "*?"))
        return "it matches nothing, because the only wildcard is a * at the end";
    if (text_eq_nocase(type, "Namespace"))
        return "it matches nothing, because a namespace is part of a name; write Topic:NAMESPACE%*";
    bool is_topic = text_eq_nocase(type, "Topic");
    return name.n && (is_topic || text_eq_nocase(type, "Group")) ? check_name(name, is_topic)
                                                                 : NULL;
}

const char *pattern_check_tags(struct slice expression)
{
    if (slice_eq(expression, SLICE("*"))) return NULL;
    for (struct slice rest = expression; rest.n;) {
        const uint8_t *bars = memmem(rest.p, rest.n, "||", 2);
        size_t bytes = bars ? (size_t)(bars - rest.p) : rest.n;
        struct slice tag = slice_trim(slice_of(rest.p, bytes));
        if (has_any_of(tag, "*?"))
            return "tags have no wildcards, so this matches only a tag with that very text";
        if (has_any_of(tag, ",;|& \t\n'\"[") || text_contains(tag, "\uFF0C"))
            return "only || separates tags, so this matches only a tag with that very text";
        if (slice_starts(tag, SLICE("!")))
            return "tags cannot be negated, so this matches only a tag with that very text";
        rest = slice_skip(rest, bars ? bytes + 2 : bytes);
    }
    return NULL;
}

/* Reads the operand of `numeric`, such as [">", 0, "<=", 5]. */
static bool is_empty_range(struct json *reader)
{
    double low = -INFINITY, high = INFINITY;
    bool is_open = false;
    for (json_array(reader); json_next(reader);) {
        struct slice symbol = json_text(reader);
        if (!json_next(reader)) return false;
        double bound = json_double(reader);
        if (!has_any_of(symbol, "<!") && bound > low) low = bound;
        if (!has_any_of(symbol, ">!") && bound < high) high = bound;
        is_open |= !has_any_of(symbol, "=") && (bound == low || bound == high);
        if (slice_eq(symbol, SLICE("="))) is_open = false;
    }
    return is_open ? low >= high : low > high;
}

/* NOLINTNEXTLINE(misc-no-recursion): the reader limits the depth. */
static const char *check_event_pattern(struct json *reader, bool is_in_list)
{
    enum json_type type = json_peek(reader);
    const char *why = NULL;
    if (type != JSON_OBJECT && type != JSON_ARRAY)
        return has_any_of(json_skip(reader), "*") ? "a * in a pattern is no wildcard, and matches "
                                                    "only itself; use prefix or suffix"
                                                  : NULL;
    if (!(type == JSON_OBJECT ? json_object(reader) : json_array(reader))) return NULL;
    while (!why && json_next(reader)) {
        if (type == JSON_OBJECT && slice_eq(json_key(reader), SLICE("numeric")) && is_in_list)
            why = is_empty_range(reader) ? "a numeric range of the pattern matches nothing" : NULL;
        else
            why = check_event_pattern(reader, type == JSON_ARRAY);
    }
    return why;
}

const char *pattern_check_rule(struct slice spec)
{
    struct arena arena = {.limit = SIZE_MAX};
    struct json reader, pattern;
    const char *why = NULL;
    json_begin(&reader, spec, &arena);
    for (json_object(&reader); !why && json_next(&reader);) {
        struct slice key = json_key(&reader);
        bool is_text = json_peek(&reader) == JSON_TEXT;
        struct slice value = is_text ? json_text(&reader) : json_skip(&reader);
        if (is_text && slice_eq(key, SLICE("tags"))) why = pattern_check_tags(value);
        if (!slice_eq(key, SLICE("pattern"))) continue;
        json_begin(&pattern, value, &arena);
        why = check_event_pattern(&pattern, false);
    }
    arena_done(&arena);
    return why;
}
