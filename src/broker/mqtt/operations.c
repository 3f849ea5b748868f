/* operations.c: creates the engine with the host's operations, and judges logins and filters. */
#include "broker/mqtt/state.h"

#include "broker/mqtt/access/access.h"
#include "broker/mqtt/producers.h"
#include "broker/quota/rates.h"
#include "broker/mqtt/retained_quota.h"
#include "codec/mqtt/topic.h"
#include "store/clock_step.h"
#include "store/replica.h"

enum { JOURNAL_RECORD_MAX_BYTES = 256 << 10 };

static int log_in(void *ctx, void *conn, const struct mqtt_login *login,
                  struct mqtt_identity *identity)
{
    struct mqtt_state *host = ctx;
    return mqtt_access_login(host->broker, login, host->link->origin(conn),
                             host->link->principal(conn), identity, host->refusal);
}

typedef bool may_use(const struct broker *, const struct mqtt_identity *, struct slice topic,
                     struct slice name);

/* Returns the RocketMQ topic by which a will or a filter is judged. These cannot wait for the name
 * server, so the right to either candidate is enough; each message is judged again. */
static struct slice judged_topic(struct broker *b, const struct mqtt_identity *who,
                                 struct slice name, may_use *may)
{
    struct slice topic, level = mqtt_first_level(name);
    return mqtt_host_store_topic(b, name, &topic) || !may(b, who, level, name) ? topic : level;
}

static int check_will(void *ctx, const struct mqtt_identity *who, struct slice topic)
{
    struct mqtt_state *host = ctx;
    struct broker *b = host->broker;
    if (!b->guard) return MQTT_SUCCESS;
    return mqtt_access_check_publish(b, who, judged_topic(b, who, topic, mqtt_access_may_publish),
                                     topic, host->refusal);
}

/* A wildcard in the first level spans topics, so only may_receive() can judge it. */
static int check_subscribe(void *ctx, const struct mqtt_identity *who, struct slice filter)
{
    struct mqtt_state *host = ctx;
    struct broker *b = host->broker;
    struct slice level = mqtt_first_level(filter);
    if (!b->guard || slice_eq(level, SLICE("+")) || slice_eq(level, SLICE("#"))) {
        return MQTT_SUCCESS;
    }
    return mqtt_access_check_subscribe(
        b, who, judged_topic(b, who, filter, mqtt_access_may_receive), filter, host->refusal);
}

static bool may_receive(void *ctx, const struct mqtt_identity *who, struct slice store_topic,
                        struct slice topic)
{
    const struct broker *b = ((struct mqtt_state *)ctx)->broker;
    return !b->guard || mqtt_access_may_receive(b, who, store_topic, topic);
}

static bool charge_delivery(void *ctx, const struct mqtt_identity *who, struct slice client_id,
                            const struct mqtt_message *message)
{
    struct mqtt_state *host = ctx;
    struct quota_mqtt_message charged = {who->user, client_id, message->store_topic,
                                         message->payload.n};
    if (usually(quota_try_mqtt(host->broker, QUOTA_OUT, &charged))) return true;
    mqtt_resume_after(host, QUOTA_RETRY_MS);
    return false;
}

static int64_t journal_record_limit(const struct broker *b)
{
    int64_t limit = store_log_file_bytes(b->store) / 4;
    if (limit > b->cfg->store.max_message_bytes) limit = b->cfg->store.max_message_bytes;
    return limit < JOURNAL_RECORD_MAX_BYTES ? limit : JOURNAL_RECORD_MAX_BYTES;
}

err_t mqtt_host_check_limits(const struct broker *b)
{
    if (journal_record_limit(b) >= MQTT_JOURNAL_RECORD_MIN_BYTES) return NULL;
    return err_new(ERR_CONFIG,
                   "MQTT needs a maxMessageSize of at least %d, and a mappedFileSizeCommitLog of "
                   "at least %d",
                   MQTT_JOURNAL_RECORD_MIN_BYTES, 4 * MQTT_JOURNAL_RECORD_MIN_BYTES);
}

static const char *explain_refusal(void *ctx)
{
    return ((const struct mqtt_state *)ctx)->refusal;
}

struct mqtt_engine *mqtt_create_engine(struct mqtt_state *host, const struct config_mqtt *config)
{
    struct broker *b = host->broker;
    struct mqtt_host *operations = &host->operations;
    operations->login = log_in;
    operations->check_will = check_will;
    operations->check_subscribe = check_subscribe;
    operations->may_receive = may_receive;
    operations->charge_delivery = charge_delivery;
    operations->publish = mqtt_publish;
    operations->explain_refusal = explain_refusal;
    operations->append_journal = mqtt_journal_append;
    operations->read = mqtt_read_message;
    operations->read_journal = mqtt_read_journal;
    operations->checkpoint_written = mqtt_checkpoint_written;
    operations->admit_retained = retained_quota_admit;
    operations->count_retained = retained_quota_count;
    return mqtt_engine_new(&(struct mqtt_engine_options){
        .host = operations,
        .ctx = host,
        .tasks = b->tasks,
        .clock_stepped_ms = store_clock_stepped_ms(b->store),
        .config = config,
        .journal_record_max_bytes = (size_t)journal_record_limit(b),
        .seed = random_u64(&b->random),
    });
}
