/* history.h: what producers were told and consumers received, and the rules for it (../README.md).
 *
 * The body of a message is its id, and optionally a space and any padding. A key of a topic has one
 * producer, which sends one message at a time. Sets of topics and of readers have a bit for each.
 */
#ifndef SKYLARK_TESTS_SIM_MODEL_HISTORY_H
#define SKYLARK_TESTS_SIM_MODEL_HISTORY_H

#include "sim/ledger.h"

/* The topics and the readers that every history has. Workloads add more. */
enum { TOPIC_FIFO, TOPIC_PLAIN, TOPIC_LOCAL, TOPIC_COMPACTED };
enum { ORDERED_PULL, ORDERED_POP, PLAIN_PULL, PLAIN_POP, LATE_PULL };

/* What PLAIN_PULL does with a message. */
enum treatment { ACCEPT, RETRY_SOON, RETRY_LATER, DEAD_LETTER, TREATMENT_COUNT };

enum {
    SENDS_MAX = 8192,
    KEYS_MAX = 32,
    ID_BYTES = 16,
    HISTORY_TOPICS_MAX = 24,
    READERS_MAX = 32,
    ATTRIBUTES_BYTES = 256,
    PLAIN_TOPICS = 1 << TOPIC_PLAIN | 1 << TOPIC_LOCAL,
};

struct send;

struct history_topic {
    const char *name;
    const char *options; /* of `topic create`; NULL: its workload creates it. */
    char attributes[ATTRIBUTES_BYTES];
    bool is_local; /* It is created only on the first group. */
};

/* A consumer group. It is owed each acknowledged message that was sent to one of its topics. */
struct reader_group {
    const char *name;
    unsigned topics;
    bool pops, is_ordered;
    bool starts_late;                      /* at the first message, when the faults have ended */
    bool is_external;                      /* Its workload runs it, and not consumers.c. */
    bool may_repeat;                       /* even without faults */
    bool (*selects)(const struct send *s); /* its filter; NULL: all */
};

struct position {
    int queue; /* numbered across the groups, from 1 */
    int64_t offset;
    int group;
};

struct send {
    char id[ID_BYTES];
    int topic;
    int key; /* 0: none */
    enum treatment treatment;
    int64_t sent_wall_ms;
    int64_t due_wall_ms;         /* 0: at once */
    const struct send *previous; /* the key's last acknowledged message when this one was sent */
    bool is_acknowledged;
    bool is_forbidden;   /* It was rolled back or refused, so no reader may get it. */
    unsigned may_lose;   /* readers for which its loss was announced */
    unsigned may_repeat; /* readers that may get it again, and then out of order */
    uint64_t features;   /* that have acted on it: model_use() */
    int read_group;      /* from which a compacted value was last received */
    bool is_consumed[READERS_MAX];
    int64_t consumed_ms[READERS_MAX]; /* monotonic; the last time */
    struct position first_seen[READERS_MAX];
};

struct history {
    struct ledger *ledger;
    struct tasks *clock; /* of a process whose time is never wrong */
    bool forbids_repeats;
    unsigned may_lose;      /* readers whose workload decides for each message whether it is owed */
    int64_t clock_error_ms; /* the most that a broker's clock has been wrong */
    int64_t jumped_ms;      /* monotonic; when all wall clocks last jumped, or 0 */
    int topic_count, reader_count;
    struct history_topic topics[HISTORY_TOPICS_MAX];
    struct reader_group readers[READERS_MAX];
    int count, acknowledged;
    struct send sends[SENDS_MAX];
    const struct send *last_acknowledged[HISTORY_TOPICS_MAX][KEYS_MAX];
    const struct send *last_read[KEYS_MAX]; /* of the compacted topic, if acknowledged */
};

void history_init(struct history *h, struct ledger *ledger);
/* Both return the new index. */
int history_add_topic(struct history *h, const struct history_topic *topic);
int history_add_reader(struct history *h, const struct reader_group *reader);
/* Adds "+key=value" to the attributes with which a topic will be created. */
void history_add_attribute(struct history *h, int topic, const char *attribute);
/* The product has announced that these readers may lose, or get again, what was sent so far. */
void history_announce_loss(struct history *h, unsigned topics, unsigned readers);
void history_announce_repeats(struct history *h, unsigned topics, unsigned readers);

/* Returns the message with this body, or NULL. */
struct send *history_find(struct history *h, struct slice body);
/* Returns NULL if the history is full. */
struct send *history_add(struct history *h, int topic, int key);
void history_acknowledge(struct history *h, struct send *s);
/* Checks a message that a consumer has received. Returns NULL if no producer sent it. */
struct send *history_receive(struct history *h, int reader, struct slice body, struct position at,
                             int64_t wall_ms);
/* Records that the consumer has finished the message. */
void history_consume(struct history *h, int reader, struct send *s);
/* Returns whether a consumer still misses a message, and with `report` makes that a violation. */
bool history_misses_message(struct history *h, bool report);

#endif
