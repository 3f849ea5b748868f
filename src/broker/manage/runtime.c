/* How the broker is doing. Facts: docs/internals/protocol/remoting.md 4.2 (28).
 * No key may be left out: rocketmq-exporter discards the whole answer if one is missing. */
#include "broker/admission/admission.h"
#include "broker/delay/wheel.h"
#include "broker/disk/disk.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/intake/awaited_replies.h"
#include "broker/metrics/collect.h"
#include "meta/delay_offsets.h"
#include "rpc/reply.h"

#include "codec/body/body_lists.h"
#include "codec/stored/record.h"
#include "store/keep.h"

#include <stdarg.h>
#include <stdio.h>

enum { PATH_TEXT = 4096, SIZE_TEXT = 32 };

struct table {
    struct arena arena;
    struct kv_table kv;
};

__attribute__((format(printf, 3, 4))) static void put(struct table *t, const char *key, const char *fmt, ...)
{
    char text[512];
    va_list args;
    struct pair *row = arena_list_add(&t->arena, (void **)&t->kv.pairs.items, &t->kv.pairs.count, sizeof *row);
    if (!row) return;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    *row = (struct pair){arena_copy(&t->arena, slice_text(key)), arena_copy(&t->arena, slice_text(text))};
}

static void put_number(struct table *t, const char *key, int64_t value) { put(t, key, "%lld", (long long)value); }

/* "[ 0 days, 0 hours, 2 minutes, 59 seconds ]" */
static void put_runtime(struct table *t, int64_t seconds)
{
    put(t, "runtime", "[ %lld days, %lld hours, %lld minutes, %lld seconds ]", (long long)(seconds / 86400),
        (long long)(seconds / 3600 % 24), (long long)(seconds / 60 % 60), (long long)(seconds % 60));
}

static void put_times(struct broker *b, struct table *t)
{
    put_number(t, "bootTimestamp", b->start_ms);
    put_runtime(t, (tasks_wall_ms(b->tasks) - b->start_ms) / 1000);
    put_number(t, "brokerVersion", VERSION_5_5_1);
    put(t, "brokerVersionDesc", "V5_5_1");
    put(t, "brokerActive", "true");
    put(t, "startAcceptSendRequestTimeStamp", "0");
}

/* --- rates, by what was sampled last --- */

/* "10 s, 60 s, 600 s" of one kind, or of two together. */
static void put_rates(struct broker *b, struct table *t, const char *key, enum stats_kind kind, const enum stats_kind *other, bool times)
{
    static const struct { enum stats_span span; bool all; } parts[] = {{SPAN_MINUTE, false}, {SPAN_MINUTE, true}, {SPAN_HOUR, false}};
    double rate[3];
    for (int i = 0; i < 3; i++) {
        rate[i] = stats_rate_of(&b->stats, kind, b->cluster, parts[i].span, parts[i].all, times);
        if (other) rate[i] += stats_rate_of(&b->stats, *other, b->cluster, parts[i].span, parts[i].all, true);
    }
    put(t, key, "%.4f %.4f %.4f", rate[0], rate[1], rate[2]);
}

static void put_all_rates(struct broker *b, struct table *t)
{
    static const enum stats_kind misses = STATS_GET_MISSES;
    put_rates(b, t, "putTps", BROKER_PUT_NUMS, NULL, false);
    put_rates(b, t, "getFoundTps", BROKER_GET_NUMS, NULL, true);
    put_rates(b, t, "getMissTps", STATS_GET_MISSES, NULL, true);
    put_rates(b, t, "getTotalTps", BROKER_GET_NUMS, &misses, true);
    put_rates(b, t, "getTransferredTps", BROKER_GET_NUMS, NULL, false);
    put_rates(b, t, "getTransferedTps", BROKER_GET_NUMS, NULL, false); /* as spelled in 4.x */
    put(t, "timerEnqueueTps", "%.1f", stats_rate_of(&b->stats, STATS_TIMERS_IN, b->cluster, SPAN_MINUTE, true, false));
    put(t, "timerDequeueTps", "%.1f", stats_rate_of(&b->stats, STATS_TIMERS_OUT, b->cluster, SPAN_MINUTE, true, false));
}

static void put_days(struct broker *b, struct table *t)
{
    put_number(t, "msgPutTotalYesterdayMorning", b->stats.puts.yesterday);
    put_number(t, "msgPutTotalTodayMorning", b->stats.puts.today);
    put_number(t, "msgGetTotalYesterdayMorning", b->stats.gets.yesterday);
    put_number(t, "msgGetTotalTodayMorning", b->stats.gets.today);
}

static void put_send_times(struct broker *b, struct table *t)
{
    static const char *const classes[PUT_TIMES] = {"<=0ms", "0~10ms", "10~50ms", "50~100ms", "100~200ms", "200~500ms", "500ms~1s", "1~2s", "2~3s",
                                                   "3~4s", "4~5s", "5~10s", "10s~"};
    struct buf text = BUF_EMPTY;
    for (int i = 0; i < PUT_TIMES; i++) buf_printf(&text, "[%s]:%lld ", classes[i], (long long)b->stats.last_put_times[i]);
    put(t, "putMessageDistributeTime", "%.*s", (int)text.n, (const char *)text.p);
    put_number(t, "putMessageEntireTimeMax", b->stats.put_longest_ms);
    put_number(t, "getMessageEntireTimeMax", b->stats.get_longest_ms);
    put(t, "putLatency99", "%.2f", stats_put_percentile_ms(&b->stats, 0.99));
    put(t, "putLatency999", "%.2f", stats_put_percentile_ms(&b->stats, 0.999));
    buf_done(&text);
}

/* What the original has between a request and its answer, and nobody waits in here. */
static void put_queues(struct table *t)
{
    static const char *const empty[] = {"sendThreadPoolQueueSize", "pullThreadPoolQueueSize", "litePullThreadPoolQueueSize", "queryThreadPoolQueueSize",
        "ackThreadPoolQueueSize", "EndTransactionQueueSize", "sendThreadPoolQueueHeadWaitTimeMills", "pullThreadPoolQueueHeadWaitTimeMills",
        "queryThreadPoolQueueHeadWaitTimeMills", "litePullThreadPoolQueueHeadWaitTimeMills", "ackThreadPoolQueueHeadWaitTimeMills",
        "dispatchMaxBuffer", "pageCacheLockTimeMills"};
    for (size_t i = 0; i < sizeof empty / sizeof *empty; i++) put(t, empty[i], "0");
    put(t, "remainTransientStoreBufferNumbs", "2147483647");   /* as there without such buffers */
}

/* Skylark has no thread pools. The capacities are the Java broker's defaults, so that an alert on
 * size divided by capacity sees an empty queue and does not divide by zero. */
static void put_queue_capacities(struct table *t)
{
    put_number(t, "sendThreadPoolQueueCapacity", 10000);
    put_number(t, "pullThreadPoolQueueCapacity", 100000);
    put_number(t, "litePullThreadPoolQueueCapacity", 100000);
    put_number(t, "queryThreadPoolQueueCapacity", 20000);
    put_number(t, "ackThreadPoolQueueCapacity", 100000);
    put_number(t, "EndTransactionThreadPoolQueueCapacity", 100000);
}

/* --- the store --- */

/* Formats a size as the Java broker does: "512 B", "252.0 GiB". */
static const char *format_size(int64_t bytes, char out[static SIZE_TEXT])
{
    double value = (double)bytes;
    int unit = -1;
    for (; value >= 1024; value /= 1024) unit++;
    if (unit < 0) snprintf(out, SIZE_TEXT, "%.0f B", value);
    else snprintf(out, SIZE_TEXT, "%.1f %ciB", value, "KMGTPE"[unit]);
    return out;
}

static void put_disk(struct broker *b, struct table *t)
{
    struct store_counts counts = store_counts(b->store);
    int32_t percent = counts.disk_used_percent;
    char key[PATH_TEXT], total[SIZE_TEXT], unused[SIZE_TEXT];
    if (percent < 0) percent = -100; /* the Java broker reports an unknown ratio as -1 */
    put(t, "commitLogDirCapacity", "Total : %s, Free : %s.",
        format_size(counts.disk_space.total_bytes, total),
        format_size(counts.disk_space.free_bytes, unused));
    snprintf(key, sizeof key, "commitLogDiskRatio_%s/commitlog", b->cfg->store.root);
    put(t, key, "%.2f", percent / 100.0);
    put(t, "commitLogDiskRatio", "%.2f", percent / 100.0);
    put(t, "consumeQueueDiskRatio", "%.2f", percent / 100.0);
    put_number(t, "diskMaxUsedSpaceRatio", b->cfg->store.clean_used_percent);
    put_number(t, "diskSpaceWarningLevelRatio", b->cfg->store.clean_full_percent);
}

static void put_earliest(struct broker *b, struct table *t)
{
    struct pinned record = {.release = NULL};
    err_t e = store_log_max(b->store) > store_log_min(b->store) ? store_oldest_record(b->store, &record) : NULL;
    bool there = !e && record.bytes.n;
    int64_t tier_ms = store_tier_oldest_ms(b->store);
    put_number(t, "earliestMessageTimeStamp", tier_ms >= 0 ? tier_ms : there ? record_store_ms(record.bytes.p) : -1);
    err_drop(e, "earliestMessageTimeStamp is reported as -1 (unknown)");
    pin_release(&record);
}

static void put_store(struct broker *b, struct table *t)
{
    const struct metrics *m = &b->metrics;
    int64_t stored = metric_get(m, METRIC_MESSAGES_IN), bytes = metric_get(m, METRIC_THROUGHPUT_IN);
    put_number(t, "putMessageTimesTotal", stored);
    put_number(t, "msgPutTotalTodayNow", stored);
    put_number(t, "msgGetTotalTodayNow", metric_get(m, METRIC_MESSAGES_OUT));
    put_number(t, "putMessageSizeTotal", bytes);
    put_number(t, "putMessageFailedTimes", metric_get(m, METRIC_SENDS_REFUSED));
    put(t, "putMessageAverageSize", "%.1f", stored ? (double)bytes / (double)stored : 0);
    put_number(t, "commitLogMinOffset", store_log_min(b->store));
    put_number(t, "commitLogMaxOffset", store_log_max(b->store));
    struct log_hold holds[KEEPERS];
    for (size_t i = 0, count = store_list_holds(b->store, holds); i < count; i++) {
        if (!holds[i].is_blocking) continue;
        put(t, "commitLogHeldBy", "%s", holds[i].reason);
        break;
    }
    put(t, "remainHowManyDataToCommit", "0 B"); /* there is no transient store pool */
    put(t, "remainHowManyDataToFlush", "%lld B", (long long)(store_log_max(b->store) - store_log_flushed(b->store)));
    put(t, "dispatchBehindBytes", "0");   /* queue entries are written in the turn of their messages */
}

/* How far each delay level is: delivered, and stored. */
static void put_delay_levels(struct broker *b, struct table *t)
{
    for (int32_t level = 1; level <= DELAY_LEVELS_MAX; level++) {
        char key[40];
        int64_t offset = delay_offsets_get(feature_delay_offsets(b), level);
        if (level > b->delay_levels.count) break;
        snprintf(key, sizeof key, "scheduleMessageOffset_%d", level);
        put(t, key, "%lld,%lld", (long long)(offset > 0 ? offset : 0), (long long)store_max_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), level - 1));
    }
}

static void put_timers(struct broker *b, struct table *t)
{
    int64_t now = tasks_wall_ms(b->tasks),
            due_ms = feature_wheel(b)->timers
                         ? timers_next(feature_wheel(b)->timers, feature_wheel(b)->check.read_ms,
                                       now - now % b->cfg->store.timer_tick_ms)
                         : -1;
    int64_t looked_at = feature_wheel(b)->check.queue_offset,
            max = store_max_offset(b->store, SLICE("rmq_sys_wheel_timer"), 0);
    put_number(t, "timerReadBehind", due_ms >= 0 ? (now - due_ms) / 1000 : 0);
    put_number(t, "timerOffsetBehind",
               feature_wheel(b)->timers && max > looked_at ? max - looked_at : 0);
    put_number(t, "timerCongestNum",
               feature_wheel(b)->timers ? timers_count(feature_wheel(b)->timers) : 0);
}

/* On a broker that is closed on purpose, no other obstacle matters. */
static void put_admission(struct broker *b, struct call *call, struct table *t)
{
    struct send_obstacles obstacles;
    bool is_closed = false;
    admission_probe(b, call, NULL, &obstacles);
    for (size_t i = 0; i < obstacles.count; i++) is_closed |= obstacles.items[i].is_intended;
    put(t, "sendAdmission", "%s", is_closed ? "closed" : obstacles.count ? "refusing" : "open");
    for (size_t i = 0; i < obstacles.count; i++) {
        const struct send_obstacle *obstacle = &obstacles.items[i];
        char key[64];
        if (is_closed && !obstacle->is_intended) continue;
        snprintf(key, sizeof key, "sendObstacle_%s", obstacle->check);
        put(t, key, "%.*s", SLICE_ARG(buf_slice(&obstacle->finding)));
        snprintf(key, sizeof key, "sendRemedy_%s", obstacle->check);
        put(t, key, "%.*s", SLICE_ARG(buf_slice(&obstacle->remedy)));
    }
    send_obstacles_done(&obstacles);
}

static void put_overdue_replies(const struct broker *b, struct table *t)
{
    struct overdue_replies overdue;
    put(t, "foreignReplies", "%s", awaited_replies_saw_foreign(b) ? "true" : "false");
    for (size_t at = 0; awaited_replies_next(b, &at, &overdue);) {
        char key[sizeof "repliesMissing_" + UINT8_MAX];
        snprintf(key, sizeof key, "replies%s_%.*s", overdue.late ? "Late" : "Missing", SLICE_ARG(overdue.topic));
        put(t, key, "%s", overdue.finding);
    }
}

void handle_runtime_info(struct broker *b, struct call *call)
{
    struct table t = {.arena = ARENA_EMPTY, .kv = {.pairs = {NULL, 0}}};
    collect_totals(b);
    put_times(b, &t);
    put_store(b, &t);
    put_disk(b, &t);
    put_admission(b, call, &t);
    put_overdue_replies(b, &t);
    put_earliest(b, &t);
    put_all_rates(b, &t);
    put_days(b, &t);
    put_send_times(b, &t);
    put_queues(&t);
    put_queue_capacities(&t);
    put_delay_levels(b, &t);
    put_timers(b, &t);
    for (int i = 0; i < METRICS_COUNT; i++)
        if (metric_rows[i].has_total) put_number(&t, metric_rows[i].name, b->metrics.values[i]);
    if (!disk_again(b, call)) reply_bean(call, NULL, NULL, &kv_table_bean, &t.kv);
    arena_done(&t.arena);
}
