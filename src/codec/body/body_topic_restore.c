#include "codec/body/body_topic_restore.h"

#define ROW(kind, member, wire, type, more)                                                        \
    {                                                                                              \
        wire, offsetof(struct kind, member), &bean_##type, more, false                             \
    }

static const struct bean_field request_rows[] = {
    ROW(topic_restore_request, from_broker, "fromBroker", text, NULL),
    ROW(topic_restore_request, lineage, "lineage", text, NULL),
    ROW(topic_restore_request, log_offset, "logOffset", i64, NULL),
    ROW(topic_restore_request, marker, "marker", text, NULL),
    ROW(topic_restore_request, point, "point", i64, NULL),
    ROW(topic_restore_request, step, "step", i32, NULL),
    ROW(topic_restore_request, target, "target", text, NULL),
    ROW(topic_restore_request, time_ms, "timeMs", i64, NULL),
    ROW(topic_restore_request, topic, "topic", text, NULL),
};
const struct bean topic_restore_request_bean =
    BEAN(struct topic_restore_request, request_rows, NULL);

static const struct bean_field report_rows[] = {
    ROW(topic_restore_report, broker, "broker", text, NULL),
    ROW(topic_restore_report, bytes, "bytes", i64, NULL),
    ROW(topic_restore_report, config, "config", ref, &topic_config_bean),
    ROW(topic_restore_report, dead_letters, "deadLetters", i64, NULL),
    ROW(topic_restore_report, is_deleted, "deleted", bool, NULL),
    ROW(topic_restore_report, deleted_ms, "deletedMs", i64, NULL),
    ROW(topic_restore_report, ended_ms, "endedMs", i64, NULL),
    ROW(topic_restore_report, is_finished, "finished", bool, NULL),
    ROW(topic_restore_report, given_up, "givenUp", i64, NULL),
    ROW(topic_restore_report, lacks_end, "lacksEnd", bool, NULL),
    ROW(topic_restore_report, light_entries, "lightEntries", i64, NULL),
    ROW(topic_restore_report, live_retries, "liveRetries", i64, NULL),
    ROW(topic_restore_report, log_offset, "logOffset", i64, NULL),
    ROW(topic_restore_report, marker, "marker", text, NULL),
    ROW(topic_restore_report, may_repeat, "mayRepeat", bool, NULL),
    ROW(topic_restore_report, messages, "messages", i64, NULL),
    ROW(topic_restore_report, missing, "missing", i64, NULL),
    ROW(topic_restore_report, offsets, "offsets", i64, NULL),
    ROW(topic_restore_report, point, "point", i64, NULL),
    ROW(topic_restore_report, point_ms, "pointMs", i64, NULL),
    ROW(topic_restore_report, step, "step", i32, NULL),
    ROW(topic_restore_report, target, "target", ref, &topic_config_bean),
    ROW(topic_restore_report, target_has_messages, "targetHasMessages", bool, NULL),
    ROW(topic_restore_report, total_bytes, "totalBytes", i64, NULL),
    ROW(topic_restore_report, waiting, "waiting", i64, NULL),
};
const struct bean topic_restore_report_bean = BEAN(struct topic_restore_report, report_rows, NULL);

static bool take_number(struct slice *rest, char separator, int64_t *out)
{
    struct slice text;
    return rest->n && slice_split(rest, separator, &text) && slice_to_i64(text, out);
}

int32_t restore_marker_step(struct slice marker)
{
    int64_t step;
    bool is_valid = take_number(&marker, '/', &step) && step > 0 && step <= RESTORE_WAITING;
    return is_valid ? (int32_t)step : RESTORE_NONE;
}

struct slice restore_marker_take_source(struct slice *rest)
{
    struct slice source = SLICE("");
    if (take_number(rest, '/', &(int64_t){0})) slice_split(rest, '/', &source);
    return source;
}

bool restore_marker_take_share(struct slice *rest, struct marked_share *out)
{
    return slice_split(rest, '/', &out->broker) && take_number(&out->broker, ':', &out->point) &&
           take_number(&out->broker, ':', &out->log_offset);
}
