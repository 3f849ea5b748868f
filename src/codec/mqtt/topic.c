#include "codec/mqtt/topic.h"

#include "base/byte_scan.h"
#include "base/utf8.h"

bool mqtt_string_is_valid(struct slice text)
{
    struct slice rest = slice_skip(text, scan_ascii(text, 1, 0, 0));
    return !rest.n || (!memchr(rest.p, 0, rest.n) && utf8_is_valid(rest));
}

static bool has_wildcard(struct slice text)
{
    return text.n && (memchr(text.p, '+', text.n) || memchr(text.p, '#', text.n));
}

static bool has_too_many_levels(struct slice text)
{
    if (text.n < MQTT_TOPIC_MAX_LEVELS) return false;
    size_t levels = 1;
    for (size_t i = 0; i < text.n; i++) {
        levels += text.p[i] == '/';
    }
    return levels > MQTT_TOPIC_MAX_LEVELS;
}

static struct mqtt_verdict bad_name(const char *text)
{
    return mqtt_refuse(MQTT_TOPIC_NAME_INVALID, text);
}

struct mqtt_verdict mqtt_topic_check(struct slice name)
{
    if (!name.n) return bad_name("the topic name is empty");
    if (name.n > MQTT_TOPIC_MAX_BYTES) return bad_name("the topic name has more than 4096 bytes");
    if (has_too_many_levels(name)) return bad_name("the topic name has more than 128 levels");
    struct slice rest = slice_skip(name, scan_ascii(name, 1, '+', '#'));
    if (!rest.n) return MQTT_ACCEPTED;
    if (!mqtt_string_is_valid(rest)) return bad_name("the topic name is not UTF-8, or has U+0000");
    if (has_wildcard(rest)) return bad_name("the topic name has a wildcard");
    return MQTT_ACCEPTED;
}

static struct mqtt_verdict bad_filter(const char *text)
{
    return mqtt_refuse(MQTT_TOPIC_FILTER_INVALID, text);
}

static struct mqtt_verdict check_pattern(struct slice pattern)
{
    if (!pattern.n) return bad_filter("the topic filter is empty");
    if (has_too_many_levels(pattern)) {
        return bad_filter("the topic filter has more than 128 levels");
    }
    for (struct slice level; mqtt_level_next(&pattern, &level);) {
        if (level.n > 1 && has_wildcard(level)) {
            return bad_filter("a wildcard must be a whole level of the topic filter");
        }
        if (slice_eq(level, SLICE("#")) && pattern.p) {
            return bad_filter("'#' must be the last level of the topic filter");
        }
    }
    return MQTT_ACCEPTED;
}

struct mqtt_verdict mqtt_filter_parse(struct slice filter, struct mqtt_filter *out)
{
    if (!filter.n) return bad_filter("the topic filter is empty");
    if (filter.n > MQTT_TOPIC_MAX_BYTES) {
        return bad_filter("the topic filter has more than 4096 bytes");
    }
    if (!mqtt_string_is_valid(filter)) {
        return bad_filter("the topic filter is not UTF-8, or has U+0000");
    }
    struct mqtt_filter parsed = {.pattern = filter};
    if (slice_starts(filter, MQTT_SHARE_PREFIX)) {
        parsed.pattern = slice_skip(filter, MQTT_SHARE_PREFIX.n);
        mqtt_level_next(&parsed.pattern, &parsed.share);
        if (!parsed.share.n || has_wildcard(parsed.share)) {
            return bad_filter("the share name is empty, or has a wildcard");
        }
    }
    struct mqtt_verdict verdict = check_pattern(parsed.pattern);
    if (verdict.reason) return verdict;
    parsed.has_wildcard = has_wildcard(parsed.pattern);
    *out = parsed;
    return MQTT_ACCEPTED;
}

bool mqtt_filter_matches(struct slice pattern, struct slice name)
{
    if (name.p[0] == '$' && (pattern.p[0] == '+' || pattern.p[0] == '#')) return false;
    for (struct slice wanted, level; mqtt_level_next(&pattern, &wanted);) {
        if (slice_eq(wanted, SLICE("#"))) return true;
        if (!mqtt_level_next(&name, &level)) return false;
        if (!slice_eq(wanted, SLICE("+")) && !slice_eq(wanted, level)) return false;
    }
    return !name.p;
}

struct slice mqtt_first_level(struct slice name_or_pattern)
{
    bool has_leading_slash = name_or_pattern.n && name_or_pattern.p[0] == '/';
    struct slice rest = slice_skip(name_or_pattern, has_leading_slash), level = SLICE("");
    mqtt_level_next(&rest, &level);
    return level;
}
