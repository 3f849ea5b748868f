#include "meta/loss_limits.h"

#include "base/config/properties_file.h"
#include "base/text.h"
#include "base/units.h"

#include <inttypes.h>

#define GIVES_UP "open transactions are given up sooner"
#define DROPS_QUEUED "further messages for an MQTT session are dropped"
#define DROPS_RETAINED "further MQTT messages are not retained"

static const struct {
    const char *name;
    enum amount_unit unit;
    int64_t least_plausible;
    const char *effect;
} keys[LOSS_LIMITS] = {
    [LOSS_LIMIT_CLASS_MS] = {"subscriptionClassReservedMillis", UNIT_MS, UNIT_HOURS,
                             "a subscription class is dropped with its messages soon after its "
                             "consumers stop"},
    [LOSS_LIMIT_CHECKS] = {"transactionCheckMax", UNIT_NONE, 3, GIVES_UP},
    [LOSS_LIMIT_CHECK_INTERVAL] = {"transactionCheckInterval", UNIT_MS, UNIT_SECONDS, GIVES_UP},
    [LOSS_LIMIT_FIRST_CHECK] = {"transactionTimeOut", UNIT_MS, UNIT_SECONDS, GIVES_UP},
    [LOSS_LIMIT_LITE_MS] = {"minLiteTTl", UNIT_MS, UNIT_MINUTES,
                            "idle lite topics are deleted sooner, also right after a start"},
    [LOSS_LIMIT_DELAY] = {"timerMaxDelaySec", UNIT_SECONDS, 3600,
                          "longer delays are refused, and an heir does not wait for them"},
    [LOSS_LIMIT_SESSION] = {"mqttMaxSessionExpirySeconds", UNIT_SECONDS, 3600,
                            "an MQTT session loses its messages soon after it disconnects"},
    [LOSS_LIMIT_QUEUED] = {"mqttMaxQueuedMessages", UNIT_NONE, 100, DROPS_QUEUED},
    [LOSS_LIMIT_QUEUED_TOTAL] = {"mqttMaxQueuedMessagesTotal", UNIT_NONE, 10000, DROPS_QUEUED},
    [LOSS_LIMIT_RETAINED] = {"mqttMaxRetainedMessages", UNIT_NONE, 100, DROPS_RETAINED},
    [LOSS_LIMIT_RETAINED_BYTES] = {"mqttMaxRetainedBytes", UNIT_BYTES, 1 << 20, DROPS_RETAINED},
};

bool loss_limits_are_in(struct slice text)
{
    for (size_t i = 0; text.n && i < LOSS_LIMITS; i++)
        if (text_contains(text, keys[i].name)) return true;
    return false;
}

void loss_limits_read(struct loss_limits *limits, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct properties lines;
    struct slice key, value;
    int64_t number;
    properties_file_begin(&lines, text);
    while (properties_file_next(&lines, &arena, &key, &value)) {
        for (size_t i = 0; i < LOSS_LIMITS; i++) {
            if (!slice_eq(key, slice_text(keys[i].name))) continue;
            if (amount_parse(value, keys[i].unit, &number) && number >= 0)
                limits->values[i] = number;
        }
    }
    arena_done(&arena);
}

bool loss_limits_keep_less(const struct loss_limits *before, const struct loss_limits *after)
{
    return after->values[LOSS_LIMIT_CLASS_MS] < before->values[LOSS_LIMIT_CLASS_MS] ||
           after->values[LOSS_LIMIT_CHECKS] < before->values[LOSS_LIMIT_CHECKS] ||
           after->values[LOSS_LIMIT_LITE_MS] < before->values[LOSS_LIMIT_LITE_MS];
}

static void put_amount(struct buf *out, int64_t count, enum amount_unit unit)
{
    static const struct {
        enum amount_unit unit;
        const char *name;
    } times[] = {{UNIT_HOURS, "h"}, {UNIT_MINUTES, "m"}, {UNIT_SECONDS, "s"}, {UNIT_MS, "ms"}};
    if (unit < UNIT_MS || !count) {
        buf_printf(out, "%" PRId64 "%s", count, unit == UNIT_BYTES ? " bytes" : "");
        return;
    }
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        int64_t factor = times[i].unit / unit;
        if (!factor || count % factor) continue;
        buf_printf(out, "%" PRId64 "%s", count / factor, times[i].name);
        return;
    }
}

bool loss_limits_warn_if_tiny(const struct loss_limits *before, const struct loss_limits *after,
                              enum loss_limit limit, struct buf *out)
{
    int64_t from = before->values[limit], to = after->values[limit];
    enum amount_unit unit = keys[limit].unit;
    if (to >= from || to >= keys[limit].least_plausible) return false;
    buf_clear(out);
    buf_printf(out, "%s falls from ", keys[limit].name);
    put_amount(out, from, unit);
    buf_put_text(out, " to ");
    put_amount(out, to, unit);
    buf_printf(out, ", so %s", keys[limit].effect);
    if (unit != UNIT_NONE)
        buf_printf(out, "; check the unit, as in %s", unit == UNIT_BYTES ? "64MiB" : "60s or 72h");
    return true;
}
