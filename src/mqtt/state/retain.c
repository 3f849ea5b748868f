#include "mqtt/state/retain.h"

#include "mqtt/journal/entries.h"
#include "mqtt/state/limits.h"

enum { EXPIRED_PER_REFUSAL = 16 };

enum fit { FITS, OVER_LIMIT, OVER_SHARE, OVER_BUDGET };

/* The RocketMQ topic is not known before the append, so it does not count against the owner. */
static int64_t owned_bytes(const struct mqtt_message *message)
{
    return (int64_t)(retained_size(message) - message->store_topic.n);
}

static int64_t owner_growth(const struct mqtt_engine *engine, const struct mqtt_message *message,
                            struct slice owner)
{
    const struct retained *old = retained_set_find(engine->retained, message->topic);
    bool is_own = old && slice_eq(pool_claim_user(&old->owner), owner);
    return owned_bytes(message) - (is_own ? old->owner.amount : 0);
}

static bool fits_quota(struct mqtt_engine *engine, const struct mqtt_message *message,
                       struct slice owner)
{
    if (!owner.n || !engine->host->admit_retained) return true;
    int64_t more = owner_growth(engine, message, owner);
    return more <= 0 || engine->host->admit_retained(
                            engine->ctx, owner, pool_held(&engine->retained_pool, owner) + more);
}

/* A replacement that needs no more room passes even above a limit that has been lowered. */
static enum fit check_fit(struct mqtt_engine *engine, const struct mqtt_message *message,
                          struct slice owner, bool is_stored)
{
    const struct retained *old = retained_set_find(engine->retained, message->topic);
    int64_t free_count =
        engine->config->max_retained - (int64_t)retained_set_count(engine->retained);
    if (!old && free_count <= 0) return OVER_LIMIT;
    if (!old && !pool_admits_claim(&engine->retained_pool, owner, free_count)) return OVER_SHARE;
    int64_t more = (int64_t)retained_size(message);
    if (old) more -= (int64_t)retained_size(&old->message);
    int64_t free_bytes =
        engine->config->max_retained_bytes - (int64_t)retained_set_bytes(engine->retained);
    int64_t more_owned = owned_bytes(message) - (old ? owned_bytes(&old->message) : 0);
    if (more > 0 && more > free_bytes) return OVER_LIMIT;
    if (owner.n && !pool_admits(&engine->retained_pool, owner, more_owned, free_bytes))
        return OVER_SHARE;
    if (more <= 0) return FITS;
    /* Its publisher can no longer be refused, and mqttMaxRetainedBytes bounds the excess. */
    if (is_stored && message->qos) return FITS;
    return mqtt_has_memory(engine, old ? MEMORY_FULL : MEMORY_TIGHT) ? FITS : OVER_BUDGET;
}

bool mqtt_retain_admits(struct mqtt_engine *engine, const struct mqtt_message *message,
                        struct slice owner, bool is_stored)
{
    if (!message->payload.n) return true;
    enum fit fit = check_fit(engine, message, owner, is_stored);
    if (fit != FITS) {
        mqtt_retain_expire(engine, EXPIRED_PER_REFUSAL);
        fit = check_fit(engine, message, owner, is_stored);
    }
    if (fit == FITS && !fits_quota(engine, message, owner)) fit = OVER_SHARE;
    if (fit == OVER_LIMIT) mqtt_limit_reached(engine, MQTT_LIMIT_RETAINED, message->topic);
    if (fit == OVER_SHARE) mqtt_share_reached(engine, MQTT_LIMIT_RETAINED, owner);
    if (fit == OVER_BUDGET) mqtt_budget_reached(engine, MQTT_LIMIT_RETAINED, message->topic);
    return fit == FITS;
}

bool mqtt_engine_may_retain(struct mqtt_engine *engine, const struct mqtt_message *message,
                            struct slice owner)
{
    return mqtt_retain_admits(engine, message, owner, false);
}

static void report_share(struct mqtt_engine *engine, const struct pool_share *share)
{
    if (share && !engine->replaying && engine->host->count_retained)
        engine->host->count_retained(engine->ctx, share->user, share->held);
}

void mqtt_retain_report_all(struct mqtt_engine *engine)
{
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&engine->retained_pool.shares, &at));)
        report_share(engine, entry->value);
}

static void resize_claim(struct mqtt_engine *engine, struct pool_claim *claim, int64_t bytes)
{
    pool_claim_add(claim, bytes - claim->amount);
    report_share(engine, claim->share);
}

void mqtt_retain_set_owner(struct mqtt_engine *engine, struct slice topic, struct slice owner)
{
    if (!owner.n && !engine->retained_pool.shares.count) return;
    struct retained *retained = retained_set_find(engine->retained, topic);
    if (!retained || slice_eq(pool_claim_user(&retained->owner), owner)) return;
    resize_claim(engine, &retained->owner, 0);
    pool_claim_set(&retained->owner, &engine->retained_pool, owner,
                   owned_bytes(&retained->message));
    report_share(engine, retained->owner.share);
    if (!engine->replaying) mqtt_note_retained_owner(engine, retained);
}

/* Prepares the topic's message for leaving the set. The caller takes its claim. */
static struct pool_claim detach(struct mqtt_engine *engine, struct slice topic)
{
    struct pool_claim owner = {0};
    if (!engine->retained_by_offset.count && !engine->retained_pool.shares.count) return owner;
    struct retained *old = retained_set_find(engine->retained, topic);
    if (!old) return owner;
    map_remove(&engine->retained_by_offset, number_key(&old->log_offset));
    owner = old->owner;
    old->owner = (struct pool_claim){0};
    return owner;
}

void mqtt_retain_remove(struct mqtt_engine *engine, struct slice topic)
{
    struct pool_claim owner = detach(engine, topic);
    resize_claim(engine, &owner, 0);
    pool_claim_release(&owner);
    retained_set_remove(engine->retained, topic);
}

void mqtt_retain_apply(struct mqtt_engine *engine, const struct mqtt_message *message,
                       struct mqtt_ref ref)
{
    if (!message->payload.n) {
        mqtt_retain_remove(engine, message->topic); /* [MQTT-3.3.1-6] */
        return;
    }
    struct pool_claim owner = detach(engine, message->topic);
    resize_claim(engine, &owner, owned_bytes(message));
    struct retained *retained = retained_set_put(engine->retained, message, ref.log_offset);
    retained->record_size = ref.size;
    retained->owner = owner;
    if (engine->replaying) mqtt_retain_index(engine, retained);
}

void mqtt_retain_expire(struct mqtt_engine *engine, int max_count)
{
    for (int i = 0; i < max_count; i++) {
        struct retained *first = retained_set_first_to_expire(engine->retained);
        if (!first || !message_is_expired(engine, &first->message)) return;
        retained_ref(first);
        mqtt_retain_remove(engine, first->message.topic);
        retained_unref(first);
    }
}

void mqtt_retain_index(struct mqtt_engine *engine, struct retained *retained)
{
    map_put(&engine->retained_by_offset, number_key(&retained->log_offset), retained);
}

const struct mqtt_message *mqtt_retain_find(const struct mqtt_engine *engine, int64_t log_offset)
{
    const struct retained *retained = map_get(&engine->retained_by_offset, number_key(&log_offset));
    return retained ? &retained->message : NULL;
}
