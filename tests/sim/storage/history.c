#include "sim/storage/history.h"

#include <inttypes.h>

enum { RECORD_OVERHEAD_MAX_BYTES = PROPERTIES_BYTES + 250 };

const struct topic_rule topic_rules[TOPICS] = {
    [DEFAULT] = {"Default", "", 72},
    [LONG] = {"Long", "+reserve.time=1000", 1000},
    [SHORT] = {"Short", "+reserve.time=1", 1},
    [SIZED] = {"Sized", "+reserve.bytes=10000", 72, 10000},
    [UNCONSUMED] = {"Unconsumed", "+reserve.time=1,+reserve.until.consumed=true"},
    [RECREATED] = {"Recreated", "", 72},
};

int64_t history_now_ms(const struct archive_history *h)
{
    return h->start_ms + h->skipped_ms + sim_now_ms(h->ledger->sim);
}

int32_t history_add_message(struct archive_history *h, enum topic_id topic)
{
    if (h->last_id == MESSAGES_MAX - 1) return 0;
    h->last_id = ledger_add(h->ledger, MESSAGE_PLAIN);
    h->messages[h->last_id] = (struct sent_message){topic, history_now_ms(h)};
    return h->last_id;
}

static void fail_at(struct archive_history *h, const char *what, struct place at, int32_t id)
{
    ledger_fail(h->ledger, "%s: message %d, %s queue %d offset %" PRId64, what, id,
                topic_rules[at.topic].name, at.queue, at.offset);
}

void history_place(struct archive_history *h, struct place at, int32_t id)
{
    struct queue_history *q = &h->topics[at.topic].queues[at.queue];
    struct sent_message *message = &h->messages[id];
    if (message->topic != at.topic || at.offset < 0 || at.offset >= MESSAGES_MAX) {
        fail_at(h, "wrong: it was not sent there", at, id);
        return;
    }
    if (q->ids[at.offset] == id) return;
    if (q->ids[at.offset]) fail_at(h, "taken back: the offset had another message", at, id);
    if (message->placed_ms) fail_at(h, "wrong: it was deleted, or had another offset", at, id);
    q->ids[at.offset] = id;
    message->placed_ms = history_now_ms(h);
    if (at.offset >= q->end) q->end = at.offset + 1;
}

/* Returns an upper bound: a send without an answer may have been stored at any later time. */
static int64_t count_newer_bytes(struct archive_history *h, const struct sent_message *message)
{
    int64_t bytes = 0;
    for (int32_t id = 1; id <= h->last_id; id++) {
        const struct sent_message *other = &h->messages[id];
        if (other == message || other->topic != message->topic) continue;
        if (!other->placed_ms || other->placed_ms >= message->sent_ms)
            bytes += (int64_t)ledger_body(h->ledger, id).n + RECORD_OVERHEAD_MAX_BYTES;
    }
    return bytes;
}

static bool may_have_expired(struct archive_history *h, enum topic_id topic, int32_t id)
{
    const struct topic_rule *rule = &topic_rules[topic];
    int64_t age_ms = history_now_ms(h) - (id ? h->messages[id].sent_ms : h->start_ms);
    if (rule->hours && age_ms >= rule->hours * HOUR_MS) return true;
    return rule->bytes && (!id || count_newer_bytes(h, &h->messages[id]) >= rule->bytes);
}

void history_skip(struct archive_history *h, struct place at, int64_t end)
{
    const struct queue_history *q = &h->topics[at.topic].queues[at.queue];
    for (; at.offset < end && at.offset < MESSAGES_MAX; at.offset++) {
        if (!may_have_expired(h, at.topic, q->ids[at.offset]))
            fail_at(h, "skipped: a pull passes a retained message", at, q->ids[at.offset]);
    }
}

void history_delete_topic(struct archive_history *h, enum topic_id topic)
{
    h->topics[topic] = (struct topic_history){.generation = h->topics[topic].generation + 1};
}

static int roll_back_queue(struct archive_history *h, struct queue_history *q, int64_t time_ms)
{
    int remaining = 0;
    for (; q->end; q->end--) {
        int32_t *id = &q->ids[q->end - 1];
        if (*id && h->messages[*id].placed_ms < time_ms) break;
        h->messages[*id].placed_ms = 0;
        *id = 0;
    }
    for (int64_t offset = 0; offset < q->end; offset++)
        remaining += q->ids[offset] != 0;
    return remaining;
}

int history_roll_back(struct archive_history *h, int64_t time_ms)
{
    int remaining = 0;
    for (enum topic_id topic = 0; topic < TOPICS; topic++) {
        h->topics[topic].generation++;
        if (h->topics[topic].created_ms >= time_ms) history_delete_topic(h, topic);
        for (int queue = 0; queue < QUEUES; queue++)
            remaining += roll_back_queue(h, &h->topics[topic].queues[queue], time_ms);
    }
    return remaining;
}
