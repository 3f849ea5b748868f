#include "broker/dedup/drops.h"

#include "base/log.h"
#include "broker/dedup/state.h"
#include "codec/dedup.h"
#include "codec/stored/properties.h"

enum {
    RETRIES_USUAL = 2, /* The default of Apache RocketMQ's producers. */
    RESENDS_USUAL = 9, /* An application's own resends have new message ids. */
    REPEATER_SHOWN_MS = 3600 * 1000,
    KEY_SLOTS = 4 * DEDUP_DROPS_MAX,
};

struct dedup_drops {
    size_t added;
    uint16_t by_key[KEY_SLOTS]; /* The position of the last drop with a hash; it may be stale. */
    struct dedup_drop ring[DEDUP_DROPS_MAX];
};

static size_t slot_of(const struct dedup_send *send, const struct dedup_item *item)
{
    return ((item->key.hash >> 32) + send->topic->number) % KEY_SLOTS;
}

/* This keeps UTF-8 characters whole. */
static struct slice shorten(struct slice text)
{
    if (text.n < DEDUP_DROP_TEXT) return text;
    text.n = DEDUP_DROP_TEXT - 1;
    while (text.n && (text.p[text.n] & 0xC0) == 0x80)
        text.n--;
    return text;
}

static void copy_text(struct slice text, char out[static DEDUP_DROP_TEXT])
{
    *slice_move((uint8_t *)out, shorten(text)) = 0;
}

const struct dedup_drop *dedup_drops_find_earlier(const struct broker *b,
                                                  const struct dedup_send *send,
                                                  const struct dedup_item *item)
{
    const struct dedup_drops *drops = feature_dedup(b)->drops;
    if (!drops) return NULL;
    const struct dedup_drop *drop = &drops->ring[drops->by_key[slot_of(send, item)]];
    bool is_same = drop->topic_number == send->topic->number && drop->hash == item->key.hash;
    return is_same && addr_eq(&drop->attempt.client, &send->attempt.client) ? drop : NULL;
}

static void add_drop(struct broker *b, const struct dedup_send *send, const struct dedup_item *item)
{
    struct dedup_drops *drops = feature_dedup(b)->drops;
    const struct dedup_drop *earlier = dedup_drops_find_earlier(b, send, item);
    const struct dedup_item *named = item->twin && item->twin->is_duplicate ? item->twin : item;
    struct slice properties = item->content.properties;
    struct dedup_drop drop = {send->topic->number,     item->key.hash,
                              send->attempt,           earlier ? earlier->count + 1 : 1,
                              tasks_mono_ms(b->tasks), send->received_bytes};
    char client[ADDR_TEXT_MAX];
    copy_text(properties_get(properties, SLICE("UNIQ_KEY")), drop.message_id);
    if (named->unique_key_bytes) {
        copy_text(slice_of(send->unique_keys.p + named->unique_key_at, named->unique_key_bytes),
                  drop.first_id);
    }
    if (item->key.has_own_id)
        copy_text(properties_get(properties, SLICE(PROPERTY_DEDUP_ID)), drop.dedup_id);
    bool keeps_id = earlier && !strcmp(earlier->message_id, drop.message_id);
    if (drop.count > (keeps_id ? RETRIES_USUAL : RESENDS_USUAL))
        send->topic->dropped_repeats =
            (struct dedup_repeater){drop.attempt.client, drop.attempt.arrival_ms};
    size_t at = drops->added++ % DEDUP_DROPS_MAX;
    drops->ring[at] = drop;
    drops->by_key[slot_of(send, item)] = (uint16_t)at;
    log_often("dedup.dropped topic=\"%.*s\" id=\"%s\" first_id=\"%s\" client=%s",
              SLICE_ARG(send->topic_name), drop.message_id, drop.first_id,
              addr_format(&drop.attempt.client, client));
}

void dedup_drops_add(struct broker *b, const struct dedup_send *send)
{
    struct dedup *dedup = feature_dedup(b);
    if (!send->duplicates) return;
    if (!dedup->drops) dedup->drops = must_zero(sizeof *dedup->drops);
    send->topic->duplicates += (int64_t)send->duplicates;
    for (size_t i = 0; i < send->count; i++) {
        if (send->items[i].is_duplicate) add_drop(b, send, &send->items[i]);
    }
}

const struct dedup_drop *dedup_drops_find(const struct broker *b, struct slice topic,
                                          struct slice message_id)
{
    const struct dedup_topic *known = dedup_find_topic(b, topic);
    const struct dedup_drops *drops = known ? feature_dedup(b)->drops : NULL;
    for (size_t back = 1; drops && back <= drops->added && back <= DEDUP_DROPS_MAX; back++) {
        const struct dedup_drop *drop = &drops->ring[(drops->added - back) % DEDUP_DROPS_MAX];
        if (drop->topic_number != known->number) continue;
        if (!message_id.n || slice_eq(shorten(message_id), slice_text(drop->message_id)))
            return drop;
    }
    return NULL;
}

const char *dedup_repeater_format(const struct broker *b, const struct dedup_repeater *repeater,
                                  char out[static ADDR_TEXT_MAX])
{
    if (!repeater->at_ms || tasks_wall_ms(b->tasks) - repeater->at_ms > REPEATER_SHOWN_MS)
        return NULL;
    return addr_format(&repeater->client, out);
}
