#include "broker/quota/readers.h"

#include "broker/quota/delayed.h"
#include "broker/quota/meter.h"
#include "broker/quota/throttling.h"
#include "codec/remoting/quota_refusal.h"
#include "codec/stored/record_body.h"

enum {
    /* Tokens gather for so long, which keeps batches from shrinking to one message. */
    TURN_MIN_MS = 20,
    /* A raised quota takes effect after so long. */
    TURN_MAX_MS = 250,
    TURNS_AT_ONCE = 256,
};

static void open_meter(const struct quota_reader *reader, struct meter *meter)
{
    struct tenant tenant = tenant_of_call(reader->broker, reader->call);
    meter_init(meter, reader->broker, QUOTA_OUT, &tenant, reader->topic);
    meter_add_group(meter, reader->broker, &tenant, reader->group);
}

static struct throttled group_of(const struct quota_reader *reader)
{
    return (struct throttled){THROTTLED_GROUP, reader->topic, reader->group};
}

/* A turn stays valid while the reader waits in its other line, or it could miss both for ever. */
static const struct gauge *find_obstacle(const struct quota_reader *reader,
                                         const struct meter *meter)
{
    const struct gauge *with_line = NULL;
    for (size_t i = 0; i < meter->gauge_count; i++) {
        const struct gauge *gauge = &meter->gauges[i];
        if (reader->turns & 1U << gauge->usage->kind) continue;
        if (!bucket_available(gauge->bucket)) return gauge;
        const struct usage_rates *rates = gauge->usage->rates;
        if (!list_empty(&rates->readers) && (!with_line || gauge->limit == rates->line_limit))
            with_line = gauge;
    }
    return with_line;
}

void quota_reader_allow(struct quota_reader *reader)
{
    reader->max_messages = reader->max_bytes = INT32_MAX;
    reader->must_wait = false;
    if (!meter_has_limits(reader->broker, QUOTA_OUT)) return;
    struct meter meter;
    open_meter(reader, &meter);
    reader->must_wait = find_obstacle(reader, &meter);
    for (size_t i = 0; i < meter.gauge_count; i++) {
        const struct gauge *gauge = &meter.gauges[i];
        int32_t *max = gauge_counts_bytes(gauge) ? &reader->max_bytes : &reader->max_messages;
        int64_t available = reader->must_wait ? 0 : bucket_available(gauge->bucket);
        if (available < *max) *max = available ? (int32_t)available : 1;
    }
}

static void add_cost(struct slice record, struct quota_cost *cost)
{
    struct slice body = record_body(record);
    if (usually(!(record_sys_flag(record.p) & SYS_FLAG_INNER_BATCH))) {
        cost->messages++;
        cost->bytes += (int64_t)body.n;
        return;
    }
    struct message inner;
    for (bool is_broken; batch_next(&body, &inner, &is_broken); cost->messages++) {
        cost->bytes += (int64_t)inner.body.n;
    }
}

void quota_reader_charge(const struct quota_reader *reader, const struct pinned *parts,
                         size_t count)
{
    if (!count || !meter_is_needed(reader->broker, reader->broker->guard)) return;
    struct meter meter;
    struct quota_cost cost = {0};
    open_meter(reader, &meter);
    for (size_t i = 0; meter.record_count && i < count; i++) {
        for (struct slice rest = parts[i].bytes; rest.n >= RECORD_SMALLEST;) {
            size_t size = record_total_size(rest.p);
            if (size < RECORD_SMALLEST || size > rest.n) break;
            add_cost(slice_of(rest.p, size), &cost);
            rest = slice_skip(rest, size);
        }
    }
    meter_charge(&meter, cost);
}

/* --- the line --- */

static void serve_line(void *ctx);

static void arm_line(const struct quota_reader *first, const struct gauge *gauge)
{
    struct usage_rates *rates = gauge->usage->rates;
    int64_t wait_ms = bucket_wait_ms(gauge->bucket, 1);
    wait_ms = wait_ms < TURN_MIN_MS ? TURN_MIN_MS : wait_ms > TURN_MAX_MS ? TURN_MAX_MS : wait_ms;
    struct throttled who = group_of(first);
    throttling_note(rates->broker, &who, gauge, wait_ms);
    if (rates->next_reader.armed) return;
    rates->line_limit = gauge->limit;
    timer_init(&rates->next_reader, serve_line, gauge->usage);
    timer_start(rates->broker->tasks, &rates->next_reader, wait_ms);
}

static void serve_line(void *ctx)
{
    struct quota_usage *usage = ctx;
    struct usage_rates *rates = usage->rates;
    for (int i = 0; i < TURNS_AT_ONCE; i++) {
        if (list_empty(&rates->readers)) return;
        struct delayed *first = LIST_OWNER(list_first(&rates->readers), struct delayed, in_readers);
        struct meter meter;
        int64_t wait_ms;
        meter_init_record(&meter, rates->broker, QUOTA_OUT, usage);
        const struct gauge *gauge = meter_slowest(&meter, 1, &wait_ms);
        if (gauge) {
            arm_line(first->reader, gauge);
            return;
        }
        first->reader->turns |= 1U << usage->kind;
        hold_wake(&first->waiter, WAKE_ARRIVED);
    }
    timer_start(rates->broker->tasks, &rates->next_reader, 0);
}

err_t quota_reader_wait(struct quota_reader *reader, const struct quota_resume *resume)
{
    struct meter meter;
    open_meter(reader, &meter);
    const struct gauge *gauge = find_obstacle(reader, &meter);
    if (!gauge) return err_new(ERR_BUSY, QUOTA_REMARK_PREFIX "a receive quota was reached; retry");
    if (!resume) return throttling_refuse(reader->broker, gauge);
    struct quota_resume extended = *resume;
    int64_t earliest_ms = reader->call->begun_ms + QUOTA_DELAY_MAX_MS;
    if (extended.until_ms < earliest_ms) extended.until_ms = earliest_ms;
    struct delayed *delayed = delayed_start(reader->broker, reader->call, &extended);
    if (!delayed) return throttling_refuse(reader->broker, gauge);
    delayed->reader = reader;
    list_add(&gauge->usage->rates->readers, &delayed->in_readers);
    arm_line(reader, gauge);
    return NULL;
}

bool quota_reader_is_throttled(const struct quota_reader *reader)
{
    struct throttled who = group_of(reader);
    return feature_quota_usage(reader->broker)->notes.count &&
           throttling_explain(reader->broker, &who);
}
