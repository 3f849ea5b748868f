/* history.h: what producers were told and consumers received, and the rules for it (README.md).
 *
 * The body of a message is its id. A key has one producer, which sends one message at a time.
 */
#ifndef SKYLARK_TESTS_SIM_RESIZING_HISTORY_H
#define SKYLARK_TESTS_SIM_RESIZING_HISTORY_H

#include "sim/ledger.h"

enum model_topic { TOPIC_FIFO, TOPIC_PLAIN, TOPIC_LOCAL, TOPIC_COMPACTED, TOPIC_COUNT };

/* The consumer groups. LATE_PULL starts at the end of a run. BROADCAST does not use libskylark. */
enum reader {
    ORDERED_PULL,
    ORDERED_POP,
    PLAIN_PULL,
    PLAIN_POP,
    LATE_PULL,
    BROADCAST,
    READER_COUNT
};

/* What PLAIN_PULL does with a message. */
enum treatment { ACCEPT, RETRY_SOON, RETRY_LATER, DEAD_LETTER, TREATMENT_COUNT };

enum { SENDS_MAX = 8192, KEYS_MAX = 32, ID_BYTES = 16 };

struct reader_group {
    const char *name;
    unsigned topics; /* a bit for each */
    bool pops, is_ordered;
};

extern const char *const topic_names[TOPIC_COUNT];
extern const struct reader_group reader_groups[READER_COUNT];

struct position {
    int queue; /* numbered across the groups, from 1 */
    int64_t offset;
};

struct send {
    char id[ID_BYTES];
    enum model_topic topic;
    int key; /* 0: none */
    enum treatment treatment;
    int64_t due_wall_ms;         /* 0: at once */
    const struct send *previous; /* the key's last acknowledged message when this one was sent */
    bool is_acknowledged;
    bool is_consumed[READER_COUNT];
    struct position first_seen[READER_COUNT];
};

struct history {
    struct ledger *ledger;
    bool forbids_repeats;
    bool has_broadcaster;
    int count, acknowledged;
    struct send sends[SENDS_MAX];
    const struct send *last_acknowledged[TOPIC_COUNT][KEYS_MAX];
    const struct send *last_read[KEYS_MAX]; /* of the compacted topic, if acknowledged */
};

/* Returns NULL if the history is full. */
struct send *history_add(struct history *h, enum model_topic topic, int key);
void history_acknowledge(struct history *h, struct send *s);
/* Checks a message that a consumer has received. Returns NULL if no producer sent it. */
struct send *history_receive(struct history *h, enum reader reader, struct slice body,
                             struct position at, int64_t wall_ms);
/* Records that the consumer has finished the message. */
void history_consume(struct history *h, enum reader reader, struct send *s);
/* Returns whether a consumer still misses a message, and with `report` makes that a violation. */
bool history_misses_message(struct history *h, bool report);

#endif
