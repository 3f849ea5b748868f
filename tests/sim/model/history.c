#include "sim/model/history.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { TIMER_PRECISION_MS = 1000 };
/* Without faults, neither a pop's reply nor an acknowledgement takes longer to arrive. */
enum { IN_TRANSIT_MS = 100 };

static const struct history_topic shared_topics[] = {
    [TOPIC_FIFO] = {"Fifo", "--queues 4 --type FIFO"},
    [TOPIC_PLAIN] = {"Plain", "--queues 2"},
    [TOPIC_LOCAL] = {"Local", "--queues 1", .is_local = true},
    [TOPIC_COMPACTED] = {"Compacted", "--queues 2", "+cleanup.policy=COMPACTION"},
};

static const struct reader_group shared_readers[] = {
    [ORDERED_PULL] = {"ordered-pull", 1 << TOPIC_FIFO, .is_ordered = true},
    [ORDERED_POP] = {"ordered-pop", 1 << TOPIC_FIFO, .pops = true, .is_ordered = true},
    [PLAIN_PULL] = {"plain-pull", PLAIN_TOPICS},
    [PLAIN_POP] = {"plain-pop", PLAIN_TOPICS | 1 << TOPIC_FIFO, .pops = true},
    [LATE_PULL] = {"late-pull", 1 << TOPIC_COMPACTED, .is_ordered = true, .starts_late = true},
};

void history_init(struct history *h, struct ledger *ledger)
{
    h->ledger = ledger;
    for (size_t i = 0; i < sizeof shared_topics / sizeof *shared_topics; i++)
        history_add_topic(h, &shared_topics[i]);
    for (size_t i = 0; i < sizeof shared_readers / sizeof *shared_readers; i++)
        history_add_reader(h, &shared_readers[i]);
}

int history_add_topic(struct history *h, const struct history_topic *topic)
{
    assert(h->topic_count < HISTORY_TOPICS_MAX);
    h->topics[h->topic_count] = *topic;
    return h->topic_count++;
}

int history_add_reader(struct history *h, const struct reader_group *reader)
{
    assert(h->reader_count < READERS_MAX);
    h->readers[h->reader_count] = *reader;
    return h->reader_count++;
}

void history_add_attribute(struct history *h, int topic, const char *attribute)
{
    char *text = h->topics[topic].attributes;
    size_t used = strlen(text);
    assert(used + 1 + strlen(attribute) < ATTRIBUTES_BYTES);
    snprintf(text + used, ATTRIBUTES_BYTES - used, "%s%s", used ? "," : "", attribute);
}

void history_announce_loss(struct history *h, unsigned topics, unsigned readers)
{
    for (struct send *s = h->sends; s < h->sends + h->count; s++)
        if (topics >> s->topic & 1) s->may_lose |= readers;
}

void history_announce_repeats(struct history *h, unsigned topics, unsigned readers)
{
    for (struct send *s = h->sends; s < h->sends + h->count; s++)
        if (topics >> s->topic & 1) s->may_repeat |= readers;
}

struct send *history_find(struct history *h, struct slice body)
{
    struct slice word;
    int32_t id;
    if (!slice_split(&body, ' ', &word) || !slice_to_i32(word, &id)) return NULL;
    return id >= 0 && id < h->count ? &h->sends[id] : NULL;
}

static bool is_meant_for(const struct send *s, const struct reader_group *group)
{
    return group->topics >> s->topic & 1 && !s->is_forbidden &&
           (!group->selects || group->selects(s));
}

static bool is_owed(const struct history *h, const struct send *s, int reader)
{
    return s->is_acknowledged && !(s->may_lose >> reader & 1) &&
           is_meant_for(s, &h->readers[reader]);
}

struct send *history_add(struct history *h, int topic, int key)
{
    if (h->count == SENDS_MAX) return NULL;
    struct send *s = &h->sends[h->count];
    *s = (struct send){.topic = topic, .key = key, .previous = h->last_acknowledged[topic][key]};
    s->may_lose = h->may_lose;
    s->sent_wall_ms = tasks_wall_ms(h->clock);
    snprintf(s->id, sizeof s->id, "%d", h->count++);
    return s;
}

void history_acknowledge(struct history *h, struct send *s)
{
    s->is_acknowledged = true;
    h->acknowledged++;
    if (s->key) h->last_acknowledged[s->topic][s->key] = s;
    if (s->is_consumed[LATE_PULL]) h->last_read[s->key] = s; /* It has overtaken the reply. */
}

/* After a fault, a queue may be repeated from some message on. That must not happen once the key
 * has gone on in another queue, because the consumer would end with an old message. */
static void check_order(struct history *h, int reader, struct send *s, struct position at)
{
    const char *name = h->readers[reader].name;
    struct position first = s->first_seen[reader];
    const struct send *previous = s->previous;
    while (previous && !is_owed(h, previous, reader))
        previous = previous->previous;
    if (previous && !previous->is_consumed[reader])
        ledger_fail(h->ledger, "order: %s received message %s of key %d before it had finished %s",
                    name, s->id, s->key, previous->id);
    if (!first.queue) s->first_seen[reader] = at;
    if (s->may_repeat >> reader & 1) return;
    if (!s->is_acknowledged || first.queue != at.queue || first.offset != at.offset) return;
    for (const struct send *later = h->last_acknowledged[s->topic][s->key]; later != s;
         later = later->previous) {
        if (later->is_consumed[reader] && later->first_seen[reader].queue != at.queue)
            ledger_fail(h->ledger, "order: %s received message %s again, after %s of another queue",
                        name, s->id, later->id);
    }
}

/* A drained group has its old values until it is removed, and two groups have no common order. So
 * the consumer compares their born times, as the manual asks. Within a group, the last value wins.
 */
static void note_value(struct history *h, struct send *s, struct position at)
{
    const struct send *last = h->last_read[s->key];
    s->read_group = at.group;
    bool is_outdated = last && s < last && last->read_group != at.group;
    if (s->is_acknowledged && !is_outdated) h->last_read[s->key] = s;
}

struct send *history_receive(struct history *h, int reader, struct slice body, struct position at,
                             int64_t wall_ms)
{
    const struct reader_group *group = &h->readers[reader];
    struct send *s = history_find(h, body);
    if (!s || !is_meant_for(s, group)) {
        ledger_fail(h->ledger, "wrong: %s received message %s, which was not meant for it",
                    group->name, s ? s->id : "without an id");
        return NULL;
    }
    if (wall_ms < s->due_wall_ms - TIMER_PRECISION_MS - 2 * h->clock_error_ms)
        ledger_fail(h->ledger, "wrong: %s received message %s early", group->name, s->id);
    if (s->topic == TOPIC_COMPACTED) note_value(h, s, at);
    if (group->is_ordered && s->key && s->topic != TOPIC_COMPACTED) check_order(h, reader, s, at);
    return s;
}

static bool may_repeat(const struct history *h, int reader, const struct send *s)
{
    if (!h->forbids_repeats || s->topic == TOPIC_COMPACTED) return true;
    if (h->readers[reader].may_repeat || s->may_repeat >> reader & 1) return true;
    /* A jump of the clocks ends the invisible time of a popped message that is in transit, so its
     * acknowledgement comes too late. */
    return h->readers[reader].pops && h->jumped_ms &&
           llabs(s->consumed_ms[reader] - h->jumped_ms) <= IN_TRANSIT_MS;
}

void history_consume(struct history *h, int reader, struct send *s)
{
    if (s->is_consumed[reader] && !may_repeat(h, reader, s)) {
        ledger_fail(h->ledger, "repeated: %s received message %s again, without a fault",
                    h->readers[reader].name, s->id);
    }
    s->is_consumed[reader] = true;
    s->consumed_ms[reader] = tasks_mono_ms(h->clock);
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
    if (!is_owed(h, s, reader)) return false;
    if (s->topic != TOPIC_COMPACTED) return !s->is_consumed[reader];
    return s == h->last_acknowledged[s->topic][s->key] && !has_last_value(h, s->key);
}

bool history_misses_message(struct history *h, bool report)
{
    for (const struct send *s = h->sends; s < h->sends + h->count; s++) {
        for (int reader = 0; reader < h->reader_count; reader++) {
            if (!is_missing(h, s, reader)) continue;
            if (report)
                ledger_fail(h->ledger, "lost: %s lacks %s %s of %s (key %d, treatment %d)",
                            h->readers[reader].name, s->due_wall_ms ? "timer" : "message", s->id,
                            h->topics[s->topic].name, s->key, s->treatment);
            return true;
        }
    }
    return false;
}
