/* checks.c: each check of checks.def, followed by its advice. */
#include "broker/admission/checks.h"

#include "base/shell_word.h"
#include "base/memory_budget.h"
#include "broker/feature.h"
#include "broker/intake/intake.h"
#include "broker/master_slave/master_slave.h"
#include "broker/quota/throttling.h"
#include "broker/replicated/deletions.h"
#include "broker/resize/drain_state/drain_state.h"
#include "broker/resize/layout/layout.h"
#include "broker/transaction/transaction.h"
#include "broker/write_gate.h"
#include "codec/body/body_topic_restore.h"
#include "codec/lite_topic.h"
#include "codec/lmq.h"
#include "codec/stored/properties.h"
#include "meta/names.h"
#include "store/writable.h"

#include <time.h>

#define FINDING(advice, ...) buf_printf(&(advice)->out->finding, __VA_ARGS__)
#define REMEDY(advice, ...) buf_printf(&(advice)->out->remedy, __VA_ARGS__)

static struct slice topic_name(const struct admission *a)
{
    return a->header ? a->header->topic : a->topic->config.name;
}

/* The command names this broker, because another one may be closed on purpose. */
static void advise_setting(const struct advice *advice, const char *purpose, const char *key,
                           int value)
{
    REMEDY(advice, "%s with 'skylark admin broker config set %s %d -b %s'", purpose, key, value,
           advice->address);
}

/* --- the broker --- */

err_t admit_role(struct admission *a)
{
    const char *refusal = write_gate_refusal(a->broker);
    return refusal ? err_new(ERR_NOT_AVAILABLE, "%s", refusal) : NULL;
}

void advise_role(const struct advice *advice)
{
    advice->out->is_intended = advice->broker->first_role.kind != BROKER_LEADER;
    REMEDY(advice, "Run 'skylark admin replica status', and start any replica that is missing");
}

err_t admit_broker_permission(struct admission *a)
{
    /* The outbox takes an MQTT message to another broker. */
    bool is_forwarded = a->record && !a->topic;
    return is_forwarded ? NULL : intake_check_permission(a->broker);
}

void advise_broker_permission(const struct advice *advice)
{
    int32_t permission = advice->broker->cfg->broker.permission;
    FINDING(advice, "this broker accepts no messages: brokerPermission=%d", permission);
    advise_setting(advice, "Allow writes", "brokerPermission", permission | PERM_WRITE);
}

err_t admit_store(struct admission *a)
{
    return store_check_append(a->broker->store);
}

void advise_store(const struct advice *advice)
{
    enum { SAFE_LIMIT_PERCENT = 90 };
    struct store *store = advice->broker->store;
    const char *why;
    if (err_code(advice->refusal) != ERR_DISK_FULL) {
        REMEDY(advice, "Check the %s, and read the broker's log",
               store_is_writable(store, &why) ? "replicas" : "disk");
    } else if (store_is_working(store, &why) &&
               store_counts(store).disk_used_percent < SAFE_LIMIT_PERCENT) {
        advise_setting(advice, "Add disk space, or raise the limit", "diskSpaceWarningLevelRatio",
                       SAFE_LIMIT_PERCENT);
    } else {
        REMEDY(advice, "Free or add disk space; the broker then resumes by itself");
    }
}

err_t admit_replicas(struct admission *a)
{
    return rarely(a->broker->cfg->store.min_in_sync_replicas > 1) ? pair_check_send(a->broker)
                                                                  : NULL;
}

void advise_replicas(const struct advice *advice)
{
    FINDING(advice, "sends are refused: too few replicas are in sync, and minInSyncReplicas is %d",
            advice->broker->cfg->store.min_in_sync_replicas);
    REMEDY(advice, "Start the slaves, and check that they reach haListenPort");
}

RARE_PATH static err_t refuse_until(int64_t start_ms)
{
    char text[32];
    struct tm local;
    time_t seconds = (time_t)(start_ms / 1000);
    if (!localtime_r(&seconds, &local)) return err_new(ERR_REFUSED, "broker unable to service");
    strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &local);
    return err_new(ERR_REFUSED, "broker unable to service, until %s,%03d", text,
                   (int)(start_ms % 1000));
}

err_t admit_start_time(struct admission *a)
{
    int64_t start_ms = a->broker->cfg->broker.start_accept_send_ms;
    if (usually(!start_ms) || start_ms <= tasks_wall_ms(a->broker->tasks)) return NULL;
    return refuse_until(start_ms);
}

void advise_start_time(const struct advice *advice)
{
    const struct broker *b = advice->broker;
    int64_t left_ms = b->cfg->broker.start_accept_send_ms - tasks_wall_ms(b->tasks);
    FINDING(advice, "this broker rejects messages for another %lld s",
            (long long)left_ms / 1000 + 1);
    advise_setting(advice, "Wait, or accept them now", "startAcceptSendRequestTimeStamp", 0);
}

/* --- memory for the tables --- */

static bool adds_light_queue(struct broker *b, struct slice topic, struct slice properties)
{
    struct slice names = properties_get(properties, LMQ_NAMES), name;
    while (names.n && slice_split(&names, ',', &name)) {
        if (name_is_lmq(name) && store_max_offset(b->store, name, 0) <= 0) return true;
    }
    struct slice lite_topic = properties_get(properties, SLICE("__LITE_TOPIC"));
    if (!lite_topic.n) return false;
    struct buf queue = BUF_EMPTY;
    lite_queue_name(topic, lite_topic, &queue);
    bool is_new = store_max_offset(b->store, buf_slice(&queue), 0) <= 0;
    buf_done(&queue);
    return is_new;
}

static bool opens_transaction(const struct admission *a)
{
    return a->origin == FROM_SEND && a->header &&
           properties_get(a->header->properties, SLICE("TRAN_MSG")).n;
}

/* Open transactions would otherwise fill the tables for all users. */
static bool exceeds_transaction_share(const struct admission *a)
{
    const struct transactions *transactions = feature_transactions(a->broker);
    return transactions && a->call && a->call->principal.user_id &&
           !pool_admits_memory(&transactions->halves.by_topic, topic_name(a), MEMORY_TABLES,
                               sizeof(struct half)) &&
           opens_transaction(a);
}

/* Returns what the message would add although the tables have no room for it, or NULL. */
RARE_PATH static const char *find_excess(const struct admission *a, enum memory_level level)
{
    struct broker *b = a->broker;
    if (exceeds_transaction_share(a)) return "a transaction beyond its topic's share is refused";
    if (level < MEMORY_TIGHT) return NULL;
    struct slice properties = a->header ? a->header->properties : a->record->properties;
    if (b->cfg->store.lmq && adds_light_queue(b, topic_name(a), properties))
        return "a new light queue is refused";
    if (level < MEMORY_FULL) return NULL;
    if (opens_transaction(a)) return "a new transaction is refused";
    int32_t queue_id = a->header ? a->header->queue_id : a->record->queue_id;
    if (store_max_offset(b->store, topic_name(a), queue_id < 0 ? 0 : queue_id) > 0) return NULL;
    return "the first message of a queue is refused";
}

err_t admit_memory(struct admission *a)
{
    enum memory_level level = memory_level(MEMORY_TABLES, 0);
    const char *excess = usually(level == MEMORY_LOW) ? NULL : find_excess(a, level);
    if (usually(!excess)) return NULL;
    if (!a->is_probe) return memory_refuse(MEMORY_TABLES, excess);
    return err_new(ERR_BUSY, "the broker's tables are short of memory: %s", excess);
}

void advise_memory(const struct advice *advice)
{
    REMEDY(advice, "Delete unused topics and groups, or restart with a larger memoryBudgetBytes");
}

/* --- the topic --- */

err_t admit_layout(struct admission *a)
{
    const struct send_header *h = a->header;
    if (rarely(a->is_probe)) return layout_probe_send(a->broker, h->topic);
    if (!h) return layout_check_accepting(a->broker, topic_name(a));
    return layout_check_send(a->broker, h->topic, &a->header->queue_id, h->layout_version);
}

void advise_layout(const struct advice *advice)
{
    REMEDY(advice, "Wait; if it lasts, check that all broker groups of the topic are up");
}

err_t admit_drain(struct admission *a)
{
    return drain_check_send(a->broker, topic_name(a));
}

void advise_drain(const struct advice *advice)
{
    advice->out->is_intended = true;
    FINDING(advice, "this broker is being retired, and takes no new messages");
    REMEDY(advice, "Send to another");
    if (drain_state(advice->broker) == DRAIN_REMOVED) return;
    REMEDY(advice, ", or run 'skylark admin broker drain %s --cancel'",
           SHELL_WORD(slice_text(advice->broker->cfg->broker.name)));
}

/* After a probe, a->topic is NULL if the send would create it. */
err_t admit_topic(struct admission *a)
{
    if (rarely(a->is_probe)) return intake_probe_topic(a->broker, a->header, &a->topic);
    return intake_topic(a->broker, a->call, a->header, &a->topic);
}

void advise_topic(const struct advice *advice)
{
    struct slice name = advice->topic_name;
    const struct topic *topic = topics_find(advice->broker->topics, name);
    err_t invalid = topic_name_check(name);
    if (invalid) {
        FINDING(advice, "the topic name is invalid: %s", err_text(invalid));
        REMEDY(advice, "Use another name");
    } else if (topic && topic_attribute(&topic->config, SLICE(ATTRIBUTE_RESTORING)).n) {
        FINDING(advice, "topic %.*s takes no sends until its restore is finished", SLICE_ARG(name));
        REMEDY(advice, "Wait for 'skylark admin topic restore', or repeat that command if it has "
                       "stopped");
    } else if (err_code(advice->refusal) == ERR_NO_PERMISSION) {
        FINDING(advice, "topic %.*s is a system topic: clients may not send to it",
                SLICE_ARG(name));
        REMEDY(advice, "Use another topic");
    } else if (err_code(advice->refusal) == ERR_TOPIC_NOT_FOUND) {
        FINDING(advice, "topic %.*s is not known to this broker, and %s", SLICE_ARG(name),
                advice->broker->cfg->broker.auto_create_topic ? "TBW102 is not a template here"
                                                              : "autoCreateTopicEnable=false");
        REMEDY(advice, "Create it with 'skylark admin topic create %s'", SHELL_WORD(name));
    } else {
        REMEDY(advice, "Delete unused topics, or send to one that exists");
    }
    err_free(invalid);
}

err_t admit_topic_permission(struct admission *a)
{
    if (!a->topic || usually(a->topic->config.perm & PERM_WRITE)) return NULL;
    return err_new(ERR_NO_PERMISSION, "the topic[%.*s] sending message is forbidden",
                   SLICE_ARG(a->topic->config.name));
}

void advise_topic_permission(const struct advice *advice)
{
    FINDING(advice, "topic %.*s is not writable (perm=%d), so producers look for another broker",
            SLICE_ARG(advice->topic_name), advice->topic->config.perm);
    REMEDY(advice, "Allow writes with 'skylark admin topic update %s --perm RW'",
           SHELL_WORD(advice->topic_name));
}

err_t admit_write_queues(struct admission *a)
{
    if (!a->topic || a->topic->config.write_queues > 0) return NULL;
    return err_new(ERR_NO_PERMISSION, "topic %.*s has no write queues",
                   SLICE_ARG(a->topic->config.name));
}

void advise_write_queues(const struct advice *advice)
{
    int32_t read_queues = advice->topic->config.read_queues;
    REMEDY(advice, "Add some with 'skylark admin topic update %s --queues %d -b %s'",
           SHELL_WORD(advice->topic_name), read_queues > 0 ? read_queues : 1, advice->address);
}

err_t admit_deletion(struct admission *a)
{
    return replicated_probe_append(a->broker, topic_name(a));
}

void advise_deletion(const struct advice *advice)
{
    REMEDY(advice, "Wait; if it lasts, check etcd and the replicas");
}

/* A message in a topic that a crash would undo could not be found (invariant B11). */
err_t admit_saved(struct admission *a)
{
    if (!a->topic || usually(topics_is_saved(a->broker->topics, a->topic))) return NULL;
    return err_new(ERR_NOT_AVAILABLE, "topic %.*s was just created and is not persisted yet",
                   SLICE_ARG(a->topic->config.name));
}

void advise_saved(const struct advice *advice)
{
    REMEDY(advice, "If this lasts, check whether the disk is full or failing");
}

/* --- the message --- */

/* Without its light queue, no lite consumer would ever get the message. */
RARE_PATH static err_t check_lite_topic(const struct admission *a)
{
    const struct config *cfg = a->broker->cfg;
    if (a->origin != FROM_SEND || (cfg->store.lmq && cfg->store.multi_dispatch) ||
        !slice_eq(topic_attribute(&a->topic->config, SLICE("message.type")), SLICE("LITE")))
        return NULL;
    return err_new(ERR_MESSAGE_ILLEGAL, "lite topics are disabled; set enableLmq and "
                                        "enableMultiDispatch to true, and restart the broker");
}

err_t admit_key(struct admission *a)
{
    if (!a->known) return a->is_probe && a->topic ? check_lite_topic(a) : NULL;
    err_t e = a->known->lite_topic.n ? check_lite_topic(a) : NULL;
    return e ? e : intake_check_key(a->topic, a->known);
}

/* A probe has no message, so only check_lite_topic() can refuse it. */
void advise_key(const struct advice *advice)
{
    const struct config *cfg = advice->broker->cfg;
    advice->out->check = "lite_disabled";
    FINDING(advice,
            "sends to lite topics of %.*s are refused: enableLmq=%s, enableMultiDispatch=%s",
            SLICE_ARG(advice->topic_name), cfg->store.lmq ? "true" : "false",
            cfg->store.multi_dispatch ? "true" : "false");
    REMEDY(advice, "Set both to true on every broker and replica; enableLmq needs a restart");
}

RARE_PATH static err_t refuse_size(size_t body_bytes, int32_t limit)
{
    return err_new(ERR_MESSAGE_ILLEGAL,
                   "the message is illegal: its body has %zu bytes, the limit is %d", body_bytes,
                   limit);
}

/* All rules on size belong here. a->topic is NULL in the MQTT outbox, and may be in a probe. */
err_t admit_size(struct admission *a)
{
    int32_t limit = a->broker->cfg->store.max_message_bytes;
    /* A rule's transform has stopped at maxMessageSize. Without one, the body was accepted before,
     * and must not become a dead letter because that key was lowered since. */
    if (rarely(a->body_bytes > (size_t)limit) && a->origin != FROM_RULE)
        return refuse_size(a->body_bytes, limit);
    return NULL;
}

void advise_size(const struct advice *advice)
{
    REMEDY(advice, "Send smaller messages");
}

/* Quotas depend on the sender and refill within a second, so a probe asks what they did lately. */
RARE_PATH static err_t probe_quota(const struct admission *a)
{
    const char *quota =
        throttling_explain(a->broker, &(struct throttled){THROTTLED_SENDS, topic_name(a)});
    if (!quota) return NULL;
    return err_new(ERR_BUSY, "sends were slowed or refused in the last 10 s: %s",
                   throttling_redact(a->broker, a->call, quota));
}

err_t admit_quota(struct admission *a)
{
    if (rarely(a->is_probe)) return probe_quota(a);
    if (a->header) return quota_admit_send(a->broker, a->call, a->header, a->quota);
    return quota_admit_record(a->broker, a->record, a->quota);
}

void advise_quota(const struct advice *advice)
{
    REMEDY(advice, "Send more slowly, or see 'skylark admin quota usage' and raise that limit, as "
                   "in 'skylark admin quota set --topic TOPIC --messages-in N'");
}
