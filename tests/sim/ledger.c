#include "sim/ledger.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct ledger *ledger_new(struct sim *sim)
{
    struct ledger *l = must_zero(sizeof *l);
    l->sim = sim;
    return l;
}

void ledger_free(struct ledger *l)
{
    buf_done(&l->body);
    free(l);
}

void ledger_fail(struct ledger *l, const char *format, ...)
{
    if (l->violation[0]) return;
    char text[sizeof l->violation - 40];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    snprintf(l->violation, sizeof l->violation, "%s (at %" PRId64 " ms)", text, sim_now_ms(l->sim));
}

const char *ledger_violation(const struct ledger *l)
{
    return l->violation[0] ? l->violation : NULL;
}

int32_t ledger_add(struct ledger *l, enum message_kind kind)
{
    if (l->last_id == LEDGER_MESSAGES_MAX) return 0;
    l->last_id++;
    l->messages[l->last_id] = (struct ledger_message){.kind = kind, .sent_ms = sim_now_ms(l->sim)};
    return l->last_id;
}

/* A few bodies are larger than a frame of the replication stream. */
struct slice ledger_body(struct ledger *l, int32_t id)
{
    size_t padding = id % 16 == 0 ? 6000 + (size_t)id % 3000 : (size_t)id * 37 % 300;
    buf_clear(&l->body);
    buf_put_be32(&l->body, (uint32_t)id);
    memset(buf_take(&l->body, padding), 'a' + id % 26, padding);
    return buf_slice(&l->body);
}

int32_t ledger_identify(struct ledger *l, struct slice body)
{
    int32_t id = body.n >= 4 ? (int32_t)get_be32(body.p) : 0;
    if (id > 0 && id <= l->last_id && slice_eq(body, ledger_body(l, id))) return id;
    ledger_fail(l, "wrong: no producer sent this body of %zu bytes", body.n);
    return 0;
}

static void fill_slot(struct ledger *l, int32_t id, const struct message *m)
{
    if (m->queue_id < 0 || m->queue_id >= LEDGER_QUEUES || m->queue_offset < 0 ||
        m->queue_offset >= LEDGER_MESSAGES_MAX) {
        ledger_fail(l, "wrong: message %d is at queue %d offset %" PRId64, id, m->queue_id,
                    m->queue_offset);
        return;
    }
    struct ledger_slot *slot = &l->slots[m->queue_id][m->queue_offset];
    if (slot->id == id && slot->log_offset == m->log_offset) return;
    if (slot->id)
        ledger_fail(l, "%s: queue %d offset %" PRId64 " held message %d, and now holds %d",
                    l->messages[slot->id].acknowledged ? "lost" : "taken back", m->queue_id,
                    m->queue_offset, slot->id, id);
    if (l->messages[id].has_slot)
        ledger_fail(l, "duplicate: message %d of kind %d is also at queue %d offset %" PRId64, id,
                    l->messages[id].kind, m->queue_id, m->queue_offset);
    *slot = (struct ledger_slot){id, m->log_offset};
    l->messages[id].has_slot = true;
    if (m->queue_offset >= l->known_end[m->queue_id])
        l->known_end[m->queue_id] = m->queue_offset + 1;
}

void ledger_acknowledge(struct ledger *l, int32_t id, const struct message *reply)
{
    struct ledger_message *message = &l->messages[id];
    if (message->kind == MESSAGE_PLAIN) fill_slot(l, id, reply);
    message->acknowledged = true;
    message->acknowledged_by = reply->store_host;
    message->log_offset = reply->log_offset;
    l->acknowledged++;
}

/* Returns the id of a message that was read from the topic, or 0. */
static int32_t observe(struct ledger *l, const struct message *m)
{
    int32_t id = ledger_identify(l, m->body);
    if (!id) return 0;
    const struct ledger_message *message = &l->messages[id];
    bool is_delayed = message->kind == MESSAGE_DELAY_LEVEL || message->kind == MESSAGE_TIMER;
    int64_t age_ms = sim_now_ms(l->sim) - message->sent_ms;
    if (message->kind == MESSAGE_ROLLED_BACK)
        ledger_fail(l, "wrong: message %d was rolled back, and is delivered", id);
    if (is_delayed && !l->clocks_jumped && age_ms < LEDGER_LEAST_DELAY_MS)
        ledger_fail(l, "wrong: delayed message %d is delivered after %" PRId64 " ms", id, age_ms);
    fill_slot(l, id, m);
    return id;
}

void ledger_pulled(struct ledger *l, const struct message *m)
{
    int32_t id = observe(l, m);
    if (id) l->messages[id].pulled = true;
}

int32_t ledger_popped(struct ledger *l, const struct message *m, bool is_retry)
{
    int32_t id = is_retry ? ledger_identify(l, m->body) : observe(l, m);
    if (!id) return 0;
    if (l->messages[id].pop_ack_confirmed && !l->clocks_jumped)
        ledger_fail(l, "taken back: message %d is popped again%s after its acknowledgement", id,
                    is_retry ? ", as a retry," : "");
    l->messages[id].pops++;
    return id;
}

void ledger_check_offset(struct ledger *l, int32_t queue, int64_t offset)
{
    if (offset > l->highest_commit[queue])
        ledger_fail(l,
                    "wrong: the offset of queue %d is %" PRId64 ", past the commits (%" PRId64 ")",
                    queue, offset, l->highest_commit[queue]);
}

static bool belongs_in_topic(const struct ledger_message *message)
{
    return message->has_slot || (message->acknowledged && message->kind != MESSAGE_ROLLED_BACK);
}

int32_t ledger_undelivered(const struct ledger *l)
{
    for (int32_t id = 1; id <= l->last_id; id++) {
        const struct ledger_message *message = &l->messages[id];
        if (belongs_in_topic(message) && !(message->pulled && message->pop_ack_sent)) return id;
    }
    return 0;
}

void ledger_read_back(struct ledger *l, const struct message *m)
{
    int32_t id = observe(l, m);
    if (id) l->messages[id].read_back = true;
}

void ledger_check_read_back(struct ledger *l)
{
    for (int32_t id = 1; id <= l->last_id; id++) {
        const struct ledger_message *message = &l->messages[id];
        if (belongs_in_topic(message) && !message->read_back)
            ledger_fail(l, "%s: message %d of kind %d is not in the topic",
                        message->acknowledged ? "lost" : "taken back", id, message->kind);
    }
}
