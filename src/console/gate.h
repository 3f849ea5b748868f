/* gate.h: decides whether a visitor may use the API.
 *
 * It learns from the brokers whether they demand a login, has them check every password, and limits
 * failed logins. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_GATE_H
#define SKYLARK_CONSOLE_GATE_H

#include "base/list.h"
#include "console/user_check.h"

enum {
    /* Brokers count the failures of all visitors against the console's address, 60 a minute by
     * default. The console stays below that, so that guesses do not lock out its sessions. */
    GATE_FAILURES_PER_ADDRESS = 10, /* A minute. */
    GATE_FAILURES_IN_ALL = 30,      /* A minute. */
    GATE_GUESSES_AT_ONCE = 8,
};

struct gate;

/* Embedded in its owner, which sets the fields before `gate` and keeps it until `done`. */
struct gate_attempt {
    struct admin_credentials credentials; /* An empty access key: the visitor gave none. */
    struct addr source;
    bool is_proven; /* The credentials are those of a session, so this is no guess. */
    bool wants_facts;
    /* The visitor publishes or consumes. Outside of a session, a check of the same credentials
     * that is still recent then counts (recent_logins.h). */
    bool is_frequent;
    void (*done)(struct gate_attempt *attempt);

    struct gate *gate;
    struct list_node node;

    /* No login is needed. `credentials` are then those to use, and `result` means nothing. */
    bool is_open;
    /* No broker has said yet whether a login is needed. The verdict is USER_UNCHECKED. */
    bool is_undecided;
    /* Without credentials the verdict is USER_WRONG. */
    struct user_check_result result;
};

/* `cluster` outlives the gate. `is_exposed` says that other machines can reach the console. */
struct gate *gate_new(struct loop *loop, const struct console_cluster *cluster, bool is_exposed);
/* Attempts that are waiting end first, as USER_UNCHECKED. */
void gate_free(struct gate *gate);

/* The attempt's `done` runs once, maybe before this returns. */
void gate_admit(struct gate *gate, struct gate_attempt *attempt);
/* Returns whether a login was needed at the last probe. Before the first, it starts one. */
bool gate_is_locked(struct gate *gate);

#endif
