#include "mqtt/state/limits.h"

#include "base/log.h"
#include "base/printable.h"
#include "base/utf8.h"

enum { LIMIT_LOG_INTERVAL_MS = 10000 };

static const struct {
    const char *keys, *effect;
} limits[MQTT_LIMIT_COUNT] = {
    [MQTT_LIMIT_SESSIONS] = {"mqttMaxSessions", "a connection was refused"},
    [MQTT_LIMIT_SUBSCRIPTIONS] = {"mqttMaxSubscriptionsPerSession", "a subscription was refused"},
    [MQTT_LIMIT_QUEUED] = {"mqttMaxQueuedMessages,mqttMaxQueuedMessagesTotal",
                           "a subscriber's queue is full, and a message was dropped"},
    [MQTT_LIMIT_RETAINED] = {"mqttMaxRetainedMessages,mqttMaxRetainedBytes",
                             "a message could not be retained"},
    [MQTT_LIMIT_STATE_BYTES] = {"mqttMaxSessionStateBytes",
                                "a connection, subscription, topic alias or publish was refused"},
};

struct logged_text mqtt_logged_text(struct slice text)
{
    struct buf printable = BUF_EMPTY;
    put_printable(&printable, utf8_cut(text, LOGGED_TEXT_MAX_BYTES));
    struct logged_text logged;
    char *end = logged.text;
    for (size_t i = 0; i < printable.n; i++) {
        if (printable.p[i] == '"') {
            end = stpcpy(end, "\\x22");
        } else {
            *end++ = (char)printable.p[i];
        }
    }
    *end = 0;
    buf_done(&printable);
    return logged;
}

static void note_limit(struct mqtt_engine *engine, enum mqtt_limit limit, const char *keys,
                       struct slice subject)
{
    if (engine->replaying) return;
    int64_t total = ++engine->totals.limited[limit];
    int64_t now_ms = tasks_mono_ms(engine->tasks);
    if (total > 1 && now_ms - engine->limit_logged_ms[limit] < LIMIT_LOG_INTERVAL_MS) return;
    engine->limit_logged_ms[limit] = now_ms;
    struct logged_text logged = mqtt_logged_text(subject);
    log_warn("mqtt.limit_reached key=%s subject=\"%s\" total=%lld text=\"%s\"", keys, logged.text,
             (long long)total, limits[limit].effect);
}

void mqtt_limit_reached(struct mqtt_engine *engine, enum mqtt_limit limit, struct slice subject)
{
    note_limit(engine, limit, limits[limit].keys, subject);
}

void mqtt_share_reached(struct mqtt_engine *engine, enum mqtt_limit limit, struct slice user)
{
    struct buf subject = BUF_EMPTY;
    buf_printf(&subject, "the share or quota of %.*s", SLICE_ARG(user));
    mqtt_limit_reached(engine, limit, buf_slice(&subject));
    buf_done(&subject);
}

void mqtt_count_memory(struct mqtt_engine *engine)
{
    size_t queued = memory_budget_cap((size_t)engine->queued_weight * MQTT_QUEUED_BYTES,
                                      MQTT_QUEUE_BUDGET_PARTS);
    queued += engine->page_count * (MQTT_QUEUED_BYTES + sizeof(struct page));
    memory_recount(MEMORY_TABLES, &engine->counted_bytes,
                   (size_t)engine->session_bytes + queued + retained_set_bytes(engine->retained));
}

bool mqtt_has_memory(struct mqtt_engine *engine, enum memory_level level)
{
    mqtt_count_memory(engine);
    return engine->replaying || memory_level(MEMORY_TABLES, 0) < level;
}

void mqtt_budget_reached(struct mqtt_engine *engine, enum mqtt_limit limit, struct slice subject)
{
    memory_note_refusal(MEMORY_TABLES,
                        "a new MQTT session, subscription or retained message is refused");
    note_limit(engine, limit, "memoryBudgetBytes", subject);
}

const char *mqtt_limit_check_bytes(struct mqtt_engine *engine, int64_t bytes, struct slice user,
                                   struct slice client_id)
{
    if (bytes > 0 && engine->session_bytes + bytes > engine->config->max_session_bytes) {
        mqtt_limit_reached(engine, MQTT_LIMIT_STATE_BYTES, client_id);
        return "the broker has reached mqttMaxSessionStateBytes";
    }
    int64_t available = engine->config->max_session_bytes - engine->session_bytes;
    if (!pool_admits(&engine->state_pool, user, bytes, available)) {
        mqtt_share_reached(engine, MQTT_LIMIT_STATE_BYTES, user);
        return "the user has reached its share of mqttMaxSessionStateBytes";
    }
    /* The budget never refuses the packet id of a QoS 2 publish. */
    if (bytes <= (int64_t)sizeof(uint16_t) || mqtt_has_memory(engine, MEMORY_FULL)) return NULL;
    mqtt_budget_reached(engine, MQTT_LIMIT_STATE_BYTES, client_id);
    return "the broker is short of memory (memoryBudgetBytes)";
}

void mqtt_count_drop(struct mqtt_engine *engine, struct session *session, enum mqtt_drop why)
{
    if (engine->replaying) return;
    engine->totals.dropped[why]++;
    if (session) session->dropped[why]++;
}
