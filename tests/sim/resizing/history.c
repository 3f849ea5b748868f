#include "sim/resizing/history.h"

#include <stdio.h>

enum { TIMER_PRECISION_MS = 1000, PLAIN_TOPICS = 1 << TOPIC_PLAIN | 1 << TOPIC_LOCAL };

const char *const topic_names[TOPIC_COUNT] = {"Fifo", "Plain", "Local", "Compacted"};

const struct reader_group reader_groups[READER_COUNT] = {
    [ORDERED_PULL] = {"ordered-pull", 1 << TOPIC_FIFO, .is_ordered = true},
    [ORDERED_POP] = {"ordered-pop", 1 << TOPIC_FIFO, .pops = true, .is_ordered = true},
    [PLAIN_PULL] = {"plain-pull", PLAIN_TOPICS},
    [PLAIN_POP] = {"plain-pop", PLAIN_TOPICS | 1 << TOPIC_FIFO, .pops = true},
    [LATE_PULL] = {"late-pull", 1 << TOPIC_COMPACTED, .is_ordered = true},
    [BROADCAST] = {"broadcast", PLAIN_TOPICS | 1 << TOPIC_FIFO},
};

struct send *history_add(struct history *h, enum model_topic topic, int key)
{
    if (h->count == SENDS_MAX) return NULL;
    struct send *s = &h->sends[h->count];
    *s = (struct send){.topic = topic, .key = key, .previous = h->last_acknowledged[topic][key]};
    snprintf(s->id, sizeof s->id, "%d", h->count++);
    return s;
}

void history_acknowledge(struct history *h, struct send *s)
{
    s->is_acknowledged = true;
    h->acknowledged++;
    if (s->key) h->last_acknowledged[s->topic][s->key] = s;
}

/* After a fault, a queue may be repeated from some message on. That must not happen once the key
 * has gone on in another queue, because the consumer would end with an old message. */
static void check_order(struct history *h, enum reader reader, struct send *s, struct position at)
{
    const char *name = reader_groups[reader].name;
    struct position first = s->first_seen[reader];
    if (s->previous && !s->previous->is_consumed[reader])
        ledger_fail(h->ledger, "order: %s received message %s of key %d before it had finished %s",
                    name, s->id, s->key, s->previous->id);
    if (!first.queue) s->first_seen[reader] = at;
    if (!s->is_acknowledged || first.queue != at.queue || first.offset != at.offset) return;
    for (const struct send *later = h->last_acknowledged[s->topic][s->key]; later != s;
         later = later->previous) {
        if (later->is_consumed[reader] && later->first_seen[reader].queue != at.queue)
            ledger_fail(h->ledger, "order: %s received message %s again, after %s of another queue",
                        name, s->id, later->id);
    }
}

struct send *history_receive(struct history *h, enum reader reader, struct slice body,
                             struct position at, int64_t wall_ms)
{
    const struct reader_group *group = &reader_groups[reader];
    int32_t id;
    if (!slice_to_i32(body, &id) || id < 0 || id >= h->count ||
        !(group->topics >> h->sends[id].topic & 1)) {
        ledger_fail(h->ledger, "wrong: %s received a message that was not sent to it", group->name);
        return NULL;
    }
    struct send *s = &h->sends[id];
    if (wall_ms < s->due_wall_ms - TIMER_PRECISION_MS)
        ledger_fail(h->ledger, "wrong: %s received message %s early", group->name, s->id);
    if (group->is_ordered && s->topic == TOPIC_FIFO) check_order(h, reader, s, at);
    return s;
}

void history_consume(struct history *h, enum reader reader, struct send *s)
{
    if (s->topic == TOPIC_COMPACTED) {
        if (s->is_acknowledged) h->last_read[s->key] = s;
    } else if (s->is_consumed[reader] && h->forbids_repeats) {
        ledger_fail(h->ledger, "repeated: %s received message %s again, without a fault",
                    reader_groups[reader].name, s->id);
    }
    s->is_consumed[reader] = true;
}

/* A send that failed may have been stored at any later time, and have replaced the value. */
static bool has_last_value(const struct history *h, int key)
{
    for (const struct send *s = h->sends; s < h->sends + h->count; s++)
        if (s->key == key && !s->is_acknowledged && s->is_consumed[LATE_PULL] &&
            !h->last_acknowledged[TOPIC_COMPACTED][key]->is_consumed[LATE_PULL])
            return true;
    return h->last_read[key] == h->last_acknowledged[TOPIC_COMPACTED][key];
}

static bool is_missing(const struct history *h, const struct send *s, int reader)
{
    if (!s->is_acknowledged || !(reader_groups[reader].topics >> s->topic & 1)) return false;
    if (reader == BROADCAST && !h->has_broadcaster) return false;
    if (s->topic != TOPIC_COMPACTED) return !s->is_consumed[reader];
    return s == h->last_acknowledged[s->topic][s->key] && !has_last_value(h, s->key);
}

bool history_misses_message(struct history *h, bool report)
{
    for (const struct send *s = h->sends; s < h->sends + h->count; s++) {
        for (int reader = 0; reader < READER_COUNT; reader++) {
            if (!is_missing(h, s, reader)) continue;
            if (report)
                ledger_fail(h->ledger, "lost: %s lacks %s %s of %s (key %d, treatment %d)",
                            reader_groups[reader].name, s->due_wall_ms ? "timer" : "message", s->id,
                            topic_names[s->topic], s->key, s->treatment);
            return true;
        }
    }
    return false;
}
