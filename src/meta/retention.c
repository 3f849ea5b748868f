#include "meta/retention.h"

#include "base/config/properties_file.h"
#include "meta/attributes.h"

enum { HOUR_MS = 3600000, PLAUSIBLE_BYTES = 1 << 20 };

/* The time counts hours, as in the tiered storage of Apache RocketMQ, the only one of its stores
 * that heeds it. */
static void read_attribute(struct slice key, struct slice value, struct retention_rule *rule)
{
    int64_t n;
    if (slice_eq(key, SLICE(ATTRIBUTE_UNTIL_CONSUMED)))
        rule->until_consumed = slice_eq(value, SLICE("true"));
    if (!slice_to_i64(value, &n) || n < 0) return;
    if (slice_eq(key, SLICE(ATTRIBUTE_RESERVE_BYTES))) rule->max_bytes = n;
    if (slice_eq(key, SLICE(ATTRIBUTE_RESERVE_TIME)))
        rule->reserved_ms = n > INT64_MAX / HOUR_MS ? INT64_MAX : n * HOUR_MS;
}

static struct retention_rule read_rule(const struct pair *pairs, size_t count)
{
    struct retention_rule rule = RETENTION_DEFAULT;
    for (size_t i = 0; i < count; i++)
        read_attribute(pairs[i].key, pairs[i].value, &rule);
    return rule;
}

struct retention_rule retention_of_topic(const struct topic_config *config)
{
    return read_rule(config->attributes.items, config->attributes.count);
}

struct topic_config retention_edit_topic(const struct topic_config *config, struct slice edits,
                                         struct arena *arena)
{
    struct attributes now = {{config->attributes.items, config->attributes.count}}, parsed, after;
    err_t e = attribute_edits_parse(edits, arena, &parsed);
    if (!e) parsed = attribute_edits_pending(ATTRIBUTES_OF_TOPIC, &now, &parsed, arena);
    if (!e) e = attributes_edit(ATTRIBUTES_OF_TOPIC, &now, &parsed, arena, &after);
    if (e) after = now;
    err_free(e); /* The change itself gets this error. */
    struct topic_config edited = *config;
    edited.attributes.items = after.pairs.items;
    edited.attributes.count = after.pairs.count;
    return edited;
}

struct retention_rule retention_after_edits(const struct topic_config *config, struct slice edits)
{
    struct arena arena = {.limit = SIZE_MAX};
    struct topic_config edited = retention_edit_topic(config, edits, &arena);
    struct retention_rule rule = retention_of_topic(&edited);
    arena_done(&arena);
    return rule;
}

struct retention_rule retention_of_new_topic(struct slice edits)
{
    struct arena arena = {.limit = SIZE_MAX};
    struct attributes parsed, after = {0};
    err_t e = attribute_edits_parse(edits, &arena, &parsed);
    if (!e) e = attributes_edit(ATTRIBUTES_OF_TOPIC, NULL, &parsed, &arena, &after);
    err_drop(e, "the creation itself gets this error");
    struct retention_rule rule = read_rule(after.pairs.items, after.pairs.count);
    arena_done(&arena);
    return rule;
}

static bool is_compacted(const struct topic_config *config)
{
    return slice_eq(topic_attribute(config, SLICE("cleanup.policy")), SLICE("COMPACTION"));
}

/* Returns INT32_MAX if no lite topic expires. */
static int32_t lite_minutes(const struct topic_config *config)
{
    int32_t minutes;
    bool is_set = slice_eq(topic_attribute(config, SLICE("message.type")), SLICE("LITE")) &&
                  slice_to_i32(topic_attribute(config, SLICE("lite.topic.expiration")), &minutes);
    return is_set && minutes > 0 ? minutes : INT32_MAX;
}

struct new_cleanup retention_new_cleanup(const struct topic_config *now,
                                         const struct topic_config *next)
{
    return (struct new_cleanup){is_compacted(next) && !is_compacted(now),
                                lite_minutes(next) < lite_minutes(now) ? lite_minutes(next) : 0};
}

static bool keeps_nothing(struct retention_rule rule)
{
    return !rule.reserved_ms && !rule.until_consumed;
}

bool retention_warn_if_tiny(struct slice topic, struct retention_rule before,
                            struct retention_rule after, struct buf *out)
{
    if (keeps_nothing(after) && !keeps_nothing(before)) {
        buf_printf(out,
                   "with " ATTRIBUTE_RESERVE_TIME "=0, messages of topic %.*s expire within "
                   "seconds, consumed or not; the word for no limit is 'forever'",
                   SLICE_ARG(topic));
        return true;
    }
    if (!after.max_bytes || after.max_bytes >= PLAUSIBLE_BYTES ||
        after.max_bytes == before.max_bytes)
        return false;
    buf_printf(out,
               ATTRIBUTE_RESERVE_BYTES
               " keeps only the newest %d bytes of topic %.*s, and older "
               "messages expire within seconds, consumed or not; check the unit, as in 500MiB",
               (int)after.max_bytes, SLICE_ARG(topic));
    return true;
}

bool retention_is_in_settings(struct slice text)
{
    static const char *const parts[] = {"ReservedTime", "Forcibly", "diskSpace"};
    for (size_t i = 0; text.n && i < sizeof parts / sizeof *parts; i++)
        if (memmem(text.p, text.n, parts[i], strlen(parts[i]))) return true;
    return false;
}

/* The brokers that need this comparison take only plain numbers. */
static int64_t number_in(struct slice settings, const char *key, int64_t unless)
{
    struct arena arena = ARENA_EMPTY;
    struct properties p;
    struct slice name, value;
    int64_t number = unless, n;
    properties_file_begin(&p, settings);
    while (properties_file_next(&p, &arena, &name, &value))
        if (slice_eq(name, slice_text(key)) && slice_to_i64(slice_trim(value), &n)) number = n;
    arena_done(&arena);
    return number;
}

bool retention_settings_keep_less(struct slice now, struct slice changes)
{
    static const char *const keys[] = {"fileReservedTime", "tieredStoreFileReservedTime",
                                       "backupReservedTime", "diskSpaceCleanForciblyRatio"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (number_in(changes, keys[i], INT64_MAX) < number_in(now, keys[i], 0)) return true;
    }
    return false;
}

void retention_put_hours(struct buf *out, int64_t hours)
{
    bool has_days = hours && hours % 24 == 0;
    if (hours >= RESERVE_HOURS_FOREVER)
        buf_put_text(out, "forever");
    else
        buf_printf(out, "%d%c", (int)(has_days ? hours / 24 : hours), has_days ? 'd' : 'h');
}
