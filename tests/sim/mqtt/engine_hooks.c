#include "sim/mqtt/engine_hooks.h"

#include "mqtt/mqtt.h"
#include "sim/mqtt/counts.h"

enum { LEAST_JOURNAL_RECORD_BYTES = 4096 };

struct engine_hooks engine_hooks;

static struct mqtt_host broker_host, watched_host;

__typeof__(mqtt_engine_new) __real_mqtt_engine_new, __wrap_mqtt_engine_new;
__typeof__(mqtt_engine_start) __real_mqtt_engine_start, __wrap_mqtt_engine_start;
__typeof__(mqtt_engine_begin_checkpoint) __real_mqtt_engine_begin_checkpoint,
    __wrap_mqtt_engine_begin_checkpoint;
__typeof__(mqtt_engine_confirm) __real_mqtt_engine_confirm, __wrap_mqtt_engine_confirm;
__typeof__(mqtt_engine_replay_message) __real_mqtt_engine_replay_message,
    __wrap_mqtt_engine_replay_message;

/* An operation counts as interrupted until it ends. */
static void begin_operation(enum model_count interrupted)
{
    model_counts[interrupted]++;
    if (engine_hooks.on_delicate_moment)
        engine_hooks.on_delicate_moment(engine_hooks.ctx, host_running());
}

static void checkpoint_written(void *ctx)
{
    model_counts[COUNT_BROKEN_CHECKPOINTS]--;
    model_counts[COUNT_CHECKPOINTS]++;
    log_info("sim.checkpoint_written");
    broker_host.checkpoint_written(ctx);
}

/* Short journal records make even the model's small state span many of them. */
struct mqtt_engine *__wrap_mqtt_engine_new(const struct mqtt_engine_options *options)
{
    struct mqtt_engine_options changed = *options;
    watched_host = broker_host = *options->host;
    watched_host.checkpoint_written = checkpoint_written;
    changed.host = &watched_host;
    changed.journal_record_max_bytes = LEAST_JOURNAL_RECORD_BYTES;
    begin_operation(COUNT_BROKEN_RECOVERIES);
    return __real_mqtt_engine_new(&changed);
}

void __wrap_mqtt_engine_start(struct mqtt_engine *engine)
{
    model_counts[COUNT_BROKEN_RECOVERIES]--;
    model_counts[COUNT_RECOVERIES]++;
    __real_mqtt_engine_start(engine);
}

int64_t __wrap_mqtt_engine_begin_checkpoint(struct mqtt_engine *engine)
{
    log_info("sim.checkpoint_begins");
    begin_operation(COUNT_BROKEN_CHECKPOINTS);
    return __real_mqtt_engine_begin_checkpoint(engine);
}

void __wrap_mqtt_engine_confirm(struct mqtt_engine *engine, int64_t log_offset)
{
    if (engine_hooks.bug == MQTT_BUG_CONFIRMS_EARLY) log_offset += GROUP_LOG_FILE_BYTES;
    __real_mqtt_engine_confirm(engine, log_offset);
}

void __wrap_mqtt_engine_replay_message(struct mqtt_engine *engine,
                                       const struct mqtt_message *message, struct mqtt_seal seal,
                                       struct mqtt_ref ref)
{
    struct mqtt_message changed = *message;
    if (engine_hooks.bug == MQTT_BUG_FORGETS_MESSAGES && message->qos == 1 && !seal.is_will &&
        !message->retain)
        return;
    if (engine_hooks.bug == MQTT_BUG_FORGETS_PACKET_IDS) seal.packet_id = 0;
    if (engine_hooks.bug == MQTT_BUG_FORGETS_WILLS) seal.is_will = false;
    if (engine_hooks.bug == MQTT_BUG_FORGETS_RETAINED) changed.retain = false;
    __real_mqtt_engine_replay_message(engine, &changed, seal, ref);
}
