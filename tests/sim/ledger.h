/* ledger.h: what the clients of a simulated failover group were told, and the rules for it.
 *
 * The text of a violation begins with the name of its rule:
 *   lost        An acknowledged message is missing, or was acknowledged with too few copies.
 *   taken back  A message, or the acknowledgement of a pop, was observed and later undone.
 *   two leaders Two replicas led or acknowledged in one epoch.
 *   unequal     Replicas differ below a confirm offset.
 *   duplicate   A message that was sent once is in the topic twice.
 *   wrong       A client received something that must not be delivered.
 *   stuck       The group does not work although the faults have ended.
 * Only the first violation is kept. Times are those of the simulation.
 */
#ifndef SKYLARK_TESTS_SIM_LEDGER_H
#define SKYLARK_TESTS_SIM_LEDGER_H

#include "base/buf.h"
#include "codec/message.h"
#include "kit/sim_loop.h"

#define LEDGER_TOPIC "Orders"

enum {
    LEDGER_QUEUES = 2,
    LEDGER_MESSAGES_MAX = 4096,
    LEDGER_LEAST_DELAY_MS = 1000, /* of both kinds of delayed message */
};

enum message_kind {
    MESSAGE_PLAIN,
    MESSAGE_DELAY_LEVEL,
    MESSAGE_TIMER,
    MESSAGE_COMMITTED,
    MESSAGE_ROLLED_BACK,
};

/* One send. Producers never repeat one, so an id belongs in the topic at most once. */
struct ledger_message {
    enum message_kind kind;
    int64_t sent_ms;
    bool acknowledged;
    struct addr acknowledged_by;
    int64_t log_offset; /* from the acknowledgement */
    bool has_slot;
    bool pulled;
    bool read_back;
    int pops;
    bool pop_ack_sent;
    bool pop_ack_confirmed; /* The first delivery was acknowledged while it was invisible. */
};

/* One queue offset. */
struct ledger_slot {
    int32_t id; /* 0: nothing is known */
    int64_t log_offset;
};

struct ledger {
    struct sim *sim;
    char violation[400];
    bool clocks_jumped; /* Rules that compare times do not apply then. */
    int32_t last_id;
    int acknowledged;
    struct ledger_message messages[LEDGER_MESSAGES_MAX + 1]; /* by id, from 1 */
    struct ledger_slot slots[LEDGER_QUEUES][LEDGER_MESSAGES_MAX];
    int64_t known_end[LEDGER_QUEUES]; /* past the highest offset that a client has heard of */
    int64_t highest_commit[LEDGER_QUEUES];
    struct buf body;
};

struct ledger *ledger_new(struct sim *sim);
void ledger_free(struct ledger *l);
/* Records a violation, unless there is one already. */
void ledger_fail(struct ledger *l, const char *format, ...) PRINTF_LIKE(2, 3);
/* Returns the first violation, or NULL. */
const char *ledger_violation(const struct ledger *l);

/* Returns the id of a new message, or 0 if the ledger is full. */
int32_t ledger_add(struct ledger *l, enum message_kind kind);
/* Returns the body of a message, valid until the next call of a ledger function. */
struct slice ledger_body(struct ledger *l, int32_t id);
/* Returns the id in a body, or 0 after recording a violation if no producer sent that body. */
int32_t ledger_identify(struct ledger *l, struct slice body);
/* Records a successful send. Only the offsets and the store host of `reply` are used. */
void ledger_acknowledge(struct ledger *l, int32_t id, const struct message *reply);

/* Records a message that the pulling consumer received. */
void ledger_pulled(struct ledger *l, const struct message *m);
/* Records a message that the popping consumer received. Returns its id, or 0. */
int32_t ledger_popped(struct ledger *l, const struct message *m, bool is_retry);
/* Checks a consumer offset that the group returned against those that were committed. */
void ledger_check_offset(struct ledger *l, int32_t queue, int64_t offset);

/* Returns the first message that a consumer still has to receive, or 0. */
int32_t ledger_undelivered(const struct ledger *l);
/* Records a message of the final read of the whole topic. */
void ledger_read_back(struct ledger *l, const struct message *m);
/* Checks that the final read has found all that was acknowledged or consumed. */
void ledger_check_read_back(struct ledger *l);

#endif
