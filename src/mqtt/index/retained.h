/* retained.h: the retained messages, at most one per topic name, in the order of their topics.
 *
 * The caller validates filters and topics, and enforces limits. Operations take logarithmic time,
 * and none recurses. Thread: the set's owner.
 */
#ifndef SKYLARK_MQTT_INDEX_RETAINED_H
#define SKYLARK_MQTT_INDEX_RETAINED_H

#include "base/buf.h"
#include "base/pool.h"
#include "codec/mqtt/message.h"

struct retained_set;

/* An immutable copy of a message. It lives until the set changes, or while a reference is held. */
struct retained {
    struct mqtt_message message;
    int64_t log_offset;      /* As given to retained_set_put(). */
    int32_t record_size;     /* The caller's; 0 at first. */
    struct pool_claim owner; /* The caller's; empty at first, and released with the message. */
};

/* Takes a reference, which may outlive the message's place in the set, and the set itself. */
struct retained *retained_ref(struct retained *retained);
/* NULL is fine. */
void retained_unref(struct retained *retained);
/* Returns what a message adds to retained_set_bytes(): the lengths of all its slices. */
size_t retained_size(const struct mqtt_message *message);

struct retained_set *retained_set_new(void);
/* NULL is fine. */
void retained_set_free(struct retained_set *set);
size_t retained_set_count(const struct retained_set *set);
size_t retained_set_bytes(const struct retained_set *set);

/* Stores a copy in place of the topic's previous message, and returns it. */
struct retained *retained_set_put(struct retained_set *set, const struct mqtt_message *message,
                                  int64_t log_offset);
/* Returns whether the topic had a message. */
bool retained_set_remove(struct retained_set *set, struct slice topic);
/* Returns NULL if the topic has no message. */
struct retained *retained_set_find(const struct retained_set *set, struct slice topic);
/* Returns the message with the lowest expires_ms other than 0, or NULL. The set has no clock: an
 * expired message is found and scanned like any other until the caller removes it. */
struct retained *retained_set_first_to_expire(const struct retained_set *set);

/* A scan holds no pointer into the set, which may change between any two steps. It returns each
 * matching topic at most once, and misses none that has a message from its start to its end. */
struct retained_scan {
    struct buf filter;
    struct buf position; /* The topic at which it continues; empty before the first one. */
    bool ended;
};

enum retained_step {
    RETAINED_FOUND,
    RETAINED_PAUSED, /* The budget is used up. */
    RETAINED_END,
};

/* Copies both slices. An empty filter matches all topics, even those that begin with '$'. `from` is
 * empty, or the `position` of an earlier scan; any other bytes are harmless. */
void retained_scan_init(struct retained_scan *scan, struct slice filter, struct slice from);
void retained_scan_done(struct retained_scan *scan);
/* Finds the next matching message. Each topic that it examines takes at least 1 from `*budget`
 * (long ones more), and ranges of topics that cannot match are skipped in one step. */
enum retained_step retained_scan_next(struct retained_scan *scan, const struct retained_set *set,
                                      size_t *budget, struct retained **out);

#endif
