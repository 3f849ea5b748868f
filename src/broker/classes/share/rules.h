/* rules.h: the decisions of mode share, as functions without I/O. README.md has the design.
 * Thread: any.
 */
#ifndef SKYLARK_BROKER_CLASSES_SHARE_RULES_H
#define SKYLARK_BROKER_CLASSES_SHARE_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* --- which class a subscription joins --- */

struct class_candidate {
    bool serves_it; /* The class has a variant with exactly this subscription. */
    bool overlaps;  /* A message can match both. */
    bool is_recent; /* It has consumers, or they may only be reconnecting. */
    int64_t seen_ms;
};

enum { SHARE_NEW_CLASS = -1 };

/* Returns the index of the class to join, or SHARE_NEW_CLASS. Without `has_room`, `count` is not 0,
 * and the result is an index. */
int share_choose_class(const struct class_candidate *classes, size_t count, bool has_room);

/* --- what a read does with a message --- */

enum share_action {
    SHARE_DELIVER,
    SHARE_PASS, /* No consumer is owed the message. */
    SHARE_COPY, /* Copy it to the end of the retry topic, and then pass it. */
    SHARE_WAIT, /* Stop before it, until a consumer that subscribes to it has taken it. */
    SHARE_LOSE, /* Pass it, and count it as skipped. */
};

/* A message is copied at most this often on its way to a consumer. */
enum { SHARE_COPIES_MAX = 2 };

struct message_facts {
    bool reader_subscribes;
    bool has_subscriber;   /* Some variant subscribes, perhaps one whose consumers are away. */
    bool has_copy_reader;  /* One of those reads the retry topic. */
    bool pops, is_ordered; /* How the reader consumes. */
    bool is_retry;         /* The message is in a retry topic. */
    int copies;            /* How often it has been copied. */
    bool awaits_heartbeat; /* The reader has just connected, and has not said what it wants. */
};

enum share_action share_decide_message(const struct message_facts *facts);

/* --- which push consumer reads a queue --- */

enum {
    /* While subscriptions differ, a pull waits at most this long, so a live holder pulls often. */
    TURN_POLL_MS = 1000,
    TURN_IDLE_MS = 1500,
    /* Stock clients commit each of their queues every 5 s. */
    TURN_SILENT_MS = 7000,
};

enum turn_decision {
    TURN_TAKE,
    TURN_WAIT,
    TURN_RECALL, /* Give the holder no more messages, and wait until it has finished its own. */
};

/* A claimant pulls a queue that another member holds. */
struct turn_facts {
    bool is_retry;
    bool claimant_collects, holder_collects;
    bool claimant_is_preferred; /* Collectors divide the queues by id, and it has this one. */
    bool holder_is_connected;
    bool subscriptions_differ; /* Those of the claimant and the holder. */
    bool holder_is_blocked;    /* It waits before a message that it does not subscribe to. */
    bool is_drained;           /* The holder has committed all that it has pulled. */
    int64_t idle_ms;           /* Since the holder's last pull. */
    int64_t silent_ms;         /* Since its last pull or commit. */
    int64_t recalled_ms;       /* Since the queue was recalled; 0 if it is not. */
};

enum turn_decision share_decide_turn(const struct turn_facts *facts);

/* --- which messages an ended subscription has missed --- */

/* Where a class is in one queue. */
struct position_facts {
    int64_t committed, pulled, reset; /* -1: none */
    int64_t max_offset;
    bool starts_at_zero; /* A consumer without an offset would start there. */
    bool puller_is_connected;
    bool is_retry, pops;
};

/* Returns an offset before which the class has delivered or copied the subscription's messages. */
int64_t share_find_absence_start(const struct position_facts *facts);

/* Returns an offset from which the class itself serves a consumer that has returned. */
int64_t share_find_absence_end(const struct position_facts *facts);

#endif
