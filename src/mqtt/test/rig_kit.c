/* rig_kit.c: the host, and its log. */
#include "mqtt/test/rig_kit.h"

#include "codec/mqtt/topic.h"
#include "mqtt/state/state.h"
#include "mqtt/test/peer_kit.h"

#include <assert.h>

enum { RECORD_SPACING = 100 };

size_t rig_log_count(const struct rig *rig)
{
    return rig->log.n / sizeof(struct rig_record);
}

struct rig_record *rig_log_at(const struct rig *rig, size_t index)
{
    assert(index < rig_log_count(rig));
    return (struct rig_record *)rig->log.p + index;
}

static struct rig_record *add_record(struct rig *rig)
{
    struct mqtt_ref ref = {(int64_t)rig_log_count(rig) * RECORD_SPACING, RECORD_SPACING};
    struct rig_record *record = (struct rig_record *)buf_take(&rig->log, sizeof *record);
    *record = (struct rig_record){.ref = ref};
    return record;
}

static struct rig_record *add_message(struct rig *rig, const struct mqtt_message *message)
{
    struct rig_record *record = add_record(rig);
    uint8_t *room = buf_take(&record->bytes, message->topic.n + message->payload.n +
                                                 message->properties.n + message->client_id.n);
    record->is_message = true;
    record->message = *message;
    record->message.topic = place_bytes(&room, message->topic);
    record->message.payload = place_bytes(&room, message->payload);
    record->message.properties = place_bytes(&room, message->properties);
    record->message.client_id = place_bytes(&room, message->client_id);
    record->message.store_topic = mqtt_first_level(record->message.topic);
    return record;
}

static int login(void *ctx, void *conn, const struct mqtt_login *given,
                 struct mqtt_identity *identity)
{
    assert(ctx && conn);
    identity->user = given->user_name;
    return slice_eq(given->user_name, SLICE("nobody")) ? MQTT_BAD_USER_OR_PASSWORD : MQTT_SUCCESS;
}

static int check_topic(void *ctx, const struct mqtt_identity *who, struct slice topic)
{
    assert(ctx && who);
    return slice_eq(mqtt_first_level(topic), SLICE("closed")) ? MQTT_NOT_AUTHORIZED : MQTT_SUCCESS;
}

static bool may_receive(void *ctx, const struct mqtt_identity *who, struct slice store_topic,
                        struct slice topic)
{
    assert(ctx && topic.n);
    return !slice_eq(store_topic, SLICE("secret")) || slice_eq(who->user, SLICE("boss"));
}

static int publish(void *ctx, const struct mqtt_identity *who, struct mqtt_message *message,
                   struct mqtt_seal seal, struct mqtt_ref *out)
{
    struct rig *rig = ctx;
    if (rig->defers_publishes) return MQTT_PUBLISH_LATER;
    if (rig->is_over_quota) return MQTT_PUBLISH_OVER_QUOTA;
    int reason = check_topic(ctx, who, message->topic);
    if (reason) return reason;
    struct rig_record *record = add_message(rig, message);
    record->seal = seal;
    message->store_topic = record->message.store_topic;
    *out = record->ref;
    return MQTT_SUCCESS;
}

static int64_t append_journal(void *ctx, struct slice bytes)
{
    struct rig *rig = ctx;
    assert(bytes.n <= 4096);
    if (rig->refuses_journal) return -1;
    struct rig_record *record = add_record(rig);
    buf_put_slice(&record->bytes, bytes);
    return record->ref.log_offset;
}

static enum mqtt_read read_message(void *ctx, struct mqtt_ref ref, struct mqtt_message *out)
{
    struct rig *rig = ctx;
    size_t index = (size_t)ref.log_offset / RECORD_SPACING;
    rig->reads++;
    if (rig->defers_reads) return MQTT_READ_LATER;
    if (ref.log_offset < rig->deleted_below) return MQTT_READ_GONE;
    assert(index < rig->confirmed && ref.size == RECORD_SPACING);
    assert(rig_log_at(rig, index)->is_message);
    *out = rig_log_at(rig, index)->message;
    return MQTT_READ_READY;
}

static enum mqtt_read read_journal(void *ctx, int64_t log_offset, struct slice *out)
{
    struct rig *rig = ctx;
    size_t index = (size_t)log_offset / RECORD_SPACING;
    if (rig->defers_reads) return MQTT_READ_LATER;
    if (log_offset < rig->deleted_below) return MQTT_READ_GONE;
    assert(index < rig->confirmed && !rig_log_at(rig, index)->is_message);
    *out = buf_slice(&rig_log_at(rig, index)->bytes);
    return MQTT_READ_READY;
}

static void checkpoint_written(void *ctx)
{
    struct rig *rig = ctx;
    rig->checkpoint_end = rig_log_count(rig);
}

static bool charge_delivery(void *ctx, const struct mqtt_identity *who, struct slice client_id,
                            const struct mqtt_message *message)
{
    (void)who, (void)client_id, (void)message;
    struct rig *rig = ctx;
    if (!rig->limits_deliveries) return true;
    if (!rig->deliveries_left) return false;
    rig->deliveries_left--;
    return true;
}

static const struct mqtt_host host = {
    .write = peer_on_write,
    .can_write = peer_on_can_write,
    .consumed = peer_on_consumed,
    .close = peer_on_close,
    .login = login,
    .check_will = check_topic,
    .check_subscribe = check_topic,
    .charge_delivery = charge_delivery,
    .may_receive = may_receive,
    .publish = publish,
    .append_journal = append_journal,
    .read = read_message,
    .read_journal = read_journal,
    .checkpoint_written = checkpoint_written,
};

struct mqtt_engine *rig_new_engine(struct rig *rig)
{
    return mqtt_engine_new(&(struct mqtt_engine_options){.host = &host,
                                                         .ctx = rig,
                                                         .tasks = &rig->tasks.tasks,
                                                         .config = &rig->config.mqtt,
                                                         .journal_record_max_bytes = 4096,
                                                         .seed = 1});
}

struct rig *rig_new(void)
{
    struct rig *rig = must_zero(sizeof *rig);
    fake_tasks_init(&rig->tasks, 1700000000000);
    config_init(&rig->config, CONFIG_BROKER);
    for (size_t i = 0; i < RIG_PEERS; i++)
        rig->peers[i].rig = rig;
    rig->engine = rig_new_engine(rig);
    mqtt_engine_start(rig->engine);
    return rig;
}

static void truncate_log(struct rig *rig, size_t count)
{
    for (size_t i = count; i < rig_log_count(rig); i++)
        buf_done(&rig_log_at(rig, i)->bytes);
    rig->log.n = count * sizeof(struct rig_record);
}

void rig_free(struct rig *rig)
{
    mqtt_engine_free(rig->engine);
    assert(!fake_tasks_timers(&rig->tasks));
    for (size_t i = 0; i < RIG_PEERS; i++) {
        buf_done(&rig->peers[i].got);
        buf_done(&rig->peers[i].shown);
        buf_done(&rig->peers[i].properties);
    }
    truncate_log(rig, 0);
    buf_done(&rig->log);
    config_done(&rig->config);
    fake_tasks_done(&rig->tasks);
    free(rig);
}

struct mqtt_totals rig_totals(const struct rig *rig)
{
    struct mqtt_totals totals;
    mqtt_engine_totals(rig->engine, &totals);
    return totals;
}

static void mark_confirmed(struct rig *rig, size_t count)
{
    if (count > rig->confirmed) rig->confirmed = count;
    if (!rig->checkpoint_end || rig->checkpoint_end > rig->confirmed) return;
    rig->replay_start = rig->checkpoint_start;
    rig->checkpoint_end = 0;
}

void rig_confirm(struct rig *rig, size_t count)
{
    mark_confirmed(rig, count);
    mqtt_engine_confirm(rig->engine, (int64_t)rig->confirmed * RECORD_SPACING);
}

static bool has_due_timer(struct rig *rig)
{
    struct list_node *first = list_first(&rig->tasks.timers);
    return first && LIST_OWNER(first, struct timer, node)->due_ms <= rig->tasks.mono_ms;
}

void rig_settle(struct rig *rig)
{
    for (;;) {
        if (has_due_timer(rig)) {
            fake_tasks_advance(&rig->tasks, 0);
        } else if (!rig->holds_confirmations && rig->confirmed < rig_log_count(rig)) {
            rig_confirm(rig, rig_log_count(rig));
        } else {
            return;
        }
    }
}

void rig_advance(struct rig *rig, int64_t ms)
{
    rig_settle(rig);
    fake_tasks_advance(&rig->tasks, ms);
    rig_settle(rig);
}

void rig_begin_checkpoint(struct rig *rig)
{
    rig->checkpoint_start = (size_t)mqtt_engine_begin_checkpoint(rig->engine) / RECORD_SPACING;
    rig->checkpoint_end = 0;
}

struct mqtt_engine *rig_replay(struct rig *rig)
{
    struct mqtt_engine *engine = rig_new_engine(rig);
    for (size_t i = rig->replay_start; i < rig_log_count(rig); i++) {
        const struct rig_record *record = rig_log_at(rig, i);
        if (record->is_message) {
            mqtt_engine_replay_message(engine, &record->message, record->seal, record->ref);
        } else {
            err_t e = mqtt_engine_replay_journal(engine, buf_slice(&record->bytes));
            assert(!e);
        }
    }
    return engine;
}

void rig_kill(struct rig *rig, size_t count)
{
    mqtt_engine_free(rig->engine);
    for (size_t i = 0; i < RIG_PEERS; i++)
        rig->peers[i].client = NULL;
    truncate_log(rig, count > rig->confirmed ? count : rig->confirmed);
    mark_confirmed(rig, rig_log_count(rig));
    rig->checkpoint_end = 0;
    rig->engine = rig_replay(rig);
    mqtt_engine_start(rig->engine);
}

void rig_produce(struct rig *rig, const struct mqtt_message *message)
{
    mqtt_engine_order_journal(rig->engine);
    struct rig_record record = *add_message(rig, message);
    mqtt_engine_route(rig->engine, &record.message, record.ref);
}
