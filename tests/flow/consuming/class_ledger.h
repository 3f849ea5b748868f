/* class_ledger.h: what each subscription class of a group must and may receive.
 *
 * The reference of class_model.c. It knows nothing of the broker: the test reports what its
 * producers and consumers did, and a delivery that breaks a rule fails the test. A class is an
 * index into class_subscriptions; a set of classes is a bit mask.
 */
#ifndef SKYLARK_TESTS_FLOW_CLASS_LEDGER_H
#define SKYLARK_TESTS_FLOW_CLASS_LEDGER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TOPICS = 2, QUEUES = 2, TAGS = 3, CLASSES = 7, LEDGER_MAX = 4096 };

/* Tag number i is the letter 'x' + i; the message also has the property n = i. */
struct class_subscription {
    const char *expression[TOPICS]; /* NULL: the topic is not subscribed */
    uint8_t tags[TOPICS];           /* bit i: tag number i matches */
    bool is_sql;
    const char *respelled; /* another text for expression[0] with the same meaning, or NULL */
};

enum { SQL_CLASS = CLASSES - 1 };

/* The first DEPLOYABLE classes all match tag x of the first topic. */
enum { DEPLOYABLE = 4 };
extern const struct class_subscription class_subscriptions[CLASSES];

struct ledger_message {
    int topic, queue, tag;
    int64_t queue_offset;
    unsigned owed_to;
    unsigned delivered_to; /* as the original */
    unsigned reached;      /* as the original or as a retry */
};

/* A delivery that was not confirmed, so that the message can return as a retry. */
struct ledger_attempt {
    int message, class_id;
    int32_t reconsume_times;
    bool must_return, may_return, has_returned;
    unsigned stand_ins; /* it need not return once the message has reached one of these classes */
    bool orphaned;      /* its class has been without members since then */
    struct ledger_attempt *twin; /* it explained the same delivery as well as this one */
    bool is_rewound;             /* the original may come again in place of the retry */
    bool anonymous; /* the broker cannot know its class: any matching class may get it */
};

/* Zeroes are an empty ledger. */
struct ledger {
    bool forbids_duplicates;
    bool has_heirs; /* any class may, and one must, get what a class that has left is owed */
    unsigned has_left;
    int inherited_messages;
    unsigned bystanders; /* classes that replace no other class */
    int members[CLASSES];
    int starts, first_start[CLASSES], last_start[CLASSES]; /* the order in which classes began */
    unsigned known, last_to_leave;
    int64_t lowest_start[CLASSES][TOPICS][QUEUES], position[CLASSES][TOPICS][QUEUES];
    struct ledger_message messages[LEDGER_MAX];
    struct ledger_attempt attempts[LEDGER_MAX];
    int message_count, attempt_count;
    int inherited_retries; /* retries that reached another class than the one that failed them */
};

/* Notes a stored message, whose number is the previous message_count. Every class that has a
 * member and matches the message must receive it. */
void ledger_add_message(struct ledger *l, int topic, int queue, int tag, int64_t queue_offset);

/* Notes a new member. A new class must receive the matching messages that the running classes
 * have yet to receive, and none that every class has passed. */
void ledger_join(struct ledger *l, int class_id);

/* Notes that a gone class of pops returns. If it has followed a successor meanwhile, each queue is
 * delivered again from its first unacknowledged message (invariant SC15). */
void ledger_rewind_to_unacknowledged(struct ledger *l, int class_id);

/* Notes that a member has left. Its class keeps what it is owed. */
void ledger_leave(struct ledger *l, int class_id);

/* Notes that a running member has changed its class. The last member of a class that moves to a
 * wider one takes the class's backlog and retries along, and the class ends. */
void ledger_move(struct ledger *l, int from, int to);

/* Notes that a class will not return. Its retries remain owed if they match the successor;
 * a successor that is older than the class must receive the message itself instead. */
void ledger_retire(struct ledger *l, int class_id, int successor);

/* Checks and notes a delivery to a member of the class. */
void ledger_deliver(struct ledger *l, int class_id, int message, int32_t reconsume_times);

/* Notes that a delivered message must return with one more reconsume time. */
struct ledger_attempt *ledger_expect_retry(struct ledger *l, int class_id, int message,
                                           int32_t reconsume_times);

/* Returns the number of deliveries that are still owed, and prints them on request. */
int ledger_count_owed(const struct ledger *l, bool print);

#endif
