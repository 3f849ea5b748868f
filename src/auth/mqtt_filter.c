#include "auth/mqtt_filter.h"

#include "base/text.h"
#include "codec/mqtt/topic.h"

#define USER_PLACEHOLDER SLICE("${username}")
#define CLIENT_PLACEHOLDER SLICE("${clientId}")

static bool has_filter_syntax(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '/' || text.p[i] == '+' || text.p[i] == '#') return true;
    }
    return false;
}

static bool is_placeholder(struct slice level)
{
    return slice_eq(level, USER_PLACEHOLDER) || slice_eq(level, CLIENT_PLACEHOLDER);
}

/* The names of light queues and pop retry topics start with '%', and can have these characters. */
bool acl_filter_is_meant(const struct resource *resource)
{
    struct slice name = resource->name;
    if (resource->type != RESOURCE_TOPIC || !name.n || name.p[0] == '%') return false;
    return has_filter_syntax(name) || text_contains(name, "${");
}

const char *acl_filter_problem(const struct resource *resource)
{
    struct mqtt_filter filter;
    if (resource->pattern != PATTERN_LITERAL) return "its wildcards are + and #, not *";
    struct mqtt_verdict verdict = mqtt_filter_parse(resource->name, &filter);
    if (verdict.reason) return verdict.text;
    if (filter.share.n) return "leave out $share/NAME/; the rest also covers shared subscriptions";
    if (slice_eq(mqtt_first_level(resource->name), CLIENT_PLACEHOLDER))
        return "with ${clientId} as the first level, a client could choose any RocketMQ topic";
    for (struct slice rest = resource->name, level; slice_split(&rest, '/', &level);) {
        bool is_of_mosquitto = slice_eq(level, SLICE("%u")) || slice_eq(level, SLICE("%c"));
        if (is_of_mosquitto || (text_contains(level, "${") && !is_placeholder(level)))
            return "a placeholder is ${username} or ${clientId}, and fills a whole level";
    }
    return NULL;
}

bool acl_filter_covers(struct slice filter, bool is_deny, struct slice user,
                       const struct mqtt_need *need)
{
    struct slice rest = need->topic, level, asked;
    bool starts_with_wildcard = filter.p[0] == '+' || filter.p[0] == '#';
    if (starts_with_wildcard && !is_deny && slice_starts(rest, SLICE("$"))) return false;
    while (mqtt_level_next(&filter, &level)) {
        if (slice_eq(level, SLICE("#"))) return true;
        if (!mqtt_level_next(&rest, &asked)) return false;
        if (slice_eq(level, SLICE("+")) && !slice_eq(asked, SLICE("#"))) continue;
        if (is_placeholder(level)) {
            level = slice_eq(level, USER_PLACEHOLDER) ? user : need->client_id;
            if (!level.n || has_filter_syntax(level)) return is_deny;
        }
        if (!slice_eq(level, asked)) return false;
    }
    return !rest.p;
}
