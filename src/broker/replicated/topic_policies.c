#include "broker/replicated/topic_policies.h"

#include "base/log.h"
#include "base/map.h"
#include "base/cursor.h"
#include "codec/dedup.h"
#include "store/topic_retention.h"

#include <stdlib.h>

struct policy {
    struct slice topic;
    struct retention_rule retention;
    bool compacted;
};

/* An empty name separates the short rows from the long ones. Earlier versions stop reading there.
 * A topic with a long row may also have a short one for them, which keeps at least as much.
 * A second empty name ends the long rows in the same way, and the dedup windows follow. */
struct policy_reader {
    struct cursor cursor;
    bool has_long_rows;
};

static bool needs_long_row(struct retention_rule rule)
{
    return rule.max_bytes || rule.until_consumed;
}

static void put_row(const struct topic *topic, int64_t reserved_ms, struct buf *out)
{
    buf_put_counted(out, topic->config.name);
    buf_put_be64(out, (uint64_t)reserved_ms);
    buf_put_u8(out, topic->compacted);
}

void topic_policies_encode(const struct topics *topics, struct buf *out)
{
    const struct topic *topic;
    struct buf long_rows = BUF_EMPTY, windows = BUF_EMPTY;
    for (size_t at = 0; (topic = topics_next(topics, &at));) {
        struct retention_rule rule = topic->retention;
        int64_t short_ms = rule.until_consumed ? INT64_MAX : rule.reserved_ms;
        if (short_ms >= 0 || topic->compacted) put_row(topic, short_ms, out);
        if (topic->dedup_window_s) {
            buf_put_counted(&windows, topic->config.name);
            buf_put_be32(&windows, (uint32_t)topic->dedup_window_s);
        }
        if (!needs_long_row(rule)) continue;
        put_row(topic, rule.reserved_ms, &long_rows);
        buf_put_be64(&long_rows, (uint64_t)rule.max_bytes);
        buf_put_u8(&long_rows, rule.until_consumed);
    }
    if (long_rows.n || windows.n) {
        buf_put_counted(out, SLICE(""));
        buf_put_slice(out, buf_slice(&long_rows));
    }
    if (windows.n) {
        buf_put_counted(out, SLICE(""));
        buf_put_slice(out, buf_slice(&windows));
    }
    buf_done(&long_rows);
    buf_done(&windows);
}

static bool read_policy(struct policy_reader *reader, struct policy *out)
{
    struct cursor *c = &reader->cursor;
    *out = (struct policy){.topic = cursor_counted(c)};
    if (!out->topic.n && !reader->has_long_rows) {
        reader->has_long_rows = true;
        out->topic = cursor_counted(c);
    }
    if (!out->topic.n) return false;
    out->retention.reserved_ms = cursor_i64(c);
    out->compacted = cursor_u8(c);
    if (reader->has_long_rows) {
        out->retention.max_bytes = cursor_i64(c);
        out->retention.until_consumed = cursor_u8(c);
    }
    return !c->failed && out->retention.max_bytes >= 0;
}

static void set_policy(struct store *store, const struct policy *policy, bool at_start)
{
    store_set_retention(store, policy->topic, policy->retention);
    err_t e = store_set_compacted(store, policy->topic, policy->compacted, !at_start);
    if (!e) return;
    log_error("state.compaction_failed topic=\"%.*s\" error=\"%s\" text=\"cannot open the topic's "
              "compaction log on this follower; check the disk\"",
              SLICE_ARG(policy->topic), err_text(e));
    err_free(e);
}

void topic_policies_apply(struct store *store, struct slice before, struct slice after,
                          bool at_start)
{
    struct map listed = MAP_EMPTY;
    struct policy policy;
    for (struct policy_reader c = {{after}}; read_policy(&c, &policy);) {
        if (c.has_long_rows) map_put(&listed, policy.topic, store);
    }
    for (struct policy_reader c = {{after}}; read_policy(&c, &policy);) {
        if (!c.has_long_rows && map_get(&listed, policy.topic)) continue;
        set_policy(store, &policy, at_start);
        map_put(&listed, policy.topic, store);
    }
    for (struct policy_reader c = {{before}}; read_policy(&c, &policy);) {
        if (map_get(&listed, policy.topic)) continue;
        set_policy(store, &(struct policy){policy.topic, RETENTION_DEFAULT, false}, at_start);
    }
    map_done(&listed);
}

void topic_policies_list_compacted(struct slice text, struct map *out)
{
    struct policy policy;
    for (struct policy_reader c = {{text}}; read_policy(&c, &policy);) {
        if (policy.compacted) map_put(out, policy.topic, out);
    }
}

void topic_policies_list_windows(struct slice text, struct map *out)
{
    struct policy_reader reader = {{text}};
    struct policy policy;
    while (read_policy(&reader, &policy))
        continue;
    for (;;) {
        struct slice topic = cursor_counted(&reader.cursor);
        int32_t window_s = (int32_t)cursor_u32(&reader.cursor);
        if (reader.cursor.failed || !topic.n || window_s <= 0) return;
        int32_t *kept = must_alloc(sizeof *kept);
        *kept = window_s < DEDUP_WINDOW_MAX_S ? window_s : DEDUP_WINDOW_MAX_S;
        free(map_put(out, topic, kept));
    }
}
