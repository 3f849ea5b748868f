/* history.h: what the clients were told, and which of it the topics' rules still keep.
 *
 * Violations go to the ledger. Times are those of the brokers' wall clocks.
 */
#ifndef SKYLARK_TESTS_SIM_STORAGE_HISTORY_H
#define SKYLARK_TESTS_SIM_STORAGE_HISTORY_H

#include "sim/ledger.h"

enum {
    QUEUES = 2,
    MESSAGES_MAX = 2048,
    PROPERTIES_BYTES = 1500, /* Of each message, so that few of them fill a log file. */
    HOUR_MS = 3600000,
};

enum topic_id { DEFAULT, LONG, SHORT, SIZED, UNCONSUMED, RECREATED, TOPICS };

struct topic_rule {
    const char *name, *attributes;
    int64_t hours, bytes; /* 0: no limit */
};

extern const struct topic_rule topic_rules[TOPICS];

struct sent_message {
    enum topic_id topic;
    int64_t sent_ms;
    int64_t placed_ms; /* When a client learned its offset; 0: none has. */
};

struct queue_history {
    int32_t ids[MESSAGES_MAX]; /* By offset; 0: unknown. */
    int64_t end;               /* After the highest known offset. */
};

struct topic_history {
    bool exists;    /* False also while that is uncertain. */
    int generation; /* Replies to requests of an earlier one say nothing. */
    int64_t created_ms;
    struct queue_history queues[QUEUES];
};

struct archive_history {
    struct ledger *ledger;
    int64_t start_ms, skipped_ms;
    int32_t last_id;
    struct sent_message messages[MESSAGES_MAX];
    struct topic_history topics[TOPICS];
};

struct place {
    enum topic_id topic;
    int32_t queue;
    int64_t offset;
};

int64_t history_now_ms(const struct archive_history *h);
/* Returns the id of a new message, or 0 if the history is full. */
int32_t history_add_message(struct archive_history *h, enum topic_id topic);
/* Records that an acknowledgement or a pull has shown the message there. */
void history_place(struct archive_history *h, struct place at, int32_t id);
/* Checks that the offsets from `at` to `end` may have expired. */
void history_skip(struct archive_history *h, struct place at, int64_t end);
void history_delete_topic(struct archive_history *h, enum topic_id topic);
/* Forgets what was learned from that time on. Returns how many messages remain. */
int history_roll_back(struct archive_history *h, int64_t time_ms);

#endif
