/* input_budget.h: bounds the memory and the time that partly received requests may take.
 *
 * One budget serves all loops of a process. Whatever buffers a client's input (a connection, a
 * gRPC call, a TLS session) has a claim on it. The budget has two parts:
 *
 * - 11/16 are for reservations. A large request reserves its whole size, so it can always finish.
 *   Without a reservation its sender is paused. The main lane (9/16) serves waiting requests
 *   alternately from the oldest and the newest, so that none starves. The express lane (2/16)
 *   serves the smallest, so that a flood of huge requests does not delay ordinary messages.
 *   While any request waits, a reservation whose sender has stalled for a second is revoked.
 * - 5/16 are for input without a reservation. Above 4/16 the oldest claims are revoked; input that
 *   would exceed the 5/16 is refused.
 *
 * Threads: a budget is shared and has a lock; a claim belongs to its loop. A request that arrives
 * in one read never touches the budget.
 */
#ifndef SKYLARK_NET_INPUT_BUDGET_H
#define SKYLARK_NET_INPUT_BUDGET_H

#include "base/err.h"
#include "os/tasks.h"

#include <pthread.h>
#include <stdatomic.h>

/* A request reserves its size once this much of it has arrived; a length field alone does not. */
enum { INPUT_RESERVE_FROM_BYTES = 16 << 10 };

struct input_budget {
    size_t limit_bytes;
    int64_t deadline_ms;
    pthread_mutex_t lock;             /* Guards the fields below. */
    size_t main_bytes, express_bytes; /* Reserved in each lane. */
    size_t unreserved_bytes;
    size_t revoked_bytes;   /* The part of unreserved_bytes that is about to be released. */
    struct list unreserved; /* Claims, oldest first. */
    struct list waiting;    /* Claims that want a reservation, oldest first. */
    bool newest_is_next;
};

/* These run from a timer of the claim's loop, never inside an input_claim function. */
struct input_claim_events {
    /* The request must be dropped and its claim released or closed. Takes the BUSY error. */
    void (*revoked)(void *ctx, err_t why);
    /* A reservation that had to wait is granted. NULL if the owner never reserves. */
    void (*granted)(void *ctx);
    /* True while the server itself does not read; the deadline then restarts. May be NULL. */
    bool (*is_blocked)(void *ctx);
};

struct input_claim {
    struct input_budget *budget; /* NULL: nothing is limited. */
    struct tasks *tasks;
    const struct input_claim_events *events;
    void *ctx;
    struct timer timer;
    bool active; /* A request is unfinished. */
    bool paused; /* The owner waits for `granted`. */
    int64_t begun_ms;
    size_t progress_bytes; /* held_bytes when the sender last made enough progress. */
    int stalled_checks;
    /* Other loops use the following fields, under the budget's lock. */
    struct list_node unreserved_node, waiting_node;
    size_t held_bytes;
    size_t wanted_bytes;
    size_t *lane_bytes; /* The budget's counter that holds the reservation. */
    atomic_bool reserved, revoked;
};

/* Prepares a budget. It must outlive its claims and needs no cleanup. */
void input_budget_init(struct input_budget *budget, size_t limit_bytes, int64_t deadline_ms);
/* Returns the size of the largest request that can get a reservation. */
size_t input_budget_largest_request(const struct input_budget *budget);
/* Returns the bytes that are held or reserved now. */
size_t input_budget_used(struct input_budget *budget);

/* Prepares a claim. With a NULL budget every function below succeeds and does nothing. */
void input_claim_init(struct input_claim *claim, struct input_budget *budget, struct tasks *tasks,
                      const struct input_claim_events *events, void *ctx);
/* Records how many bytes of the unfinished request are buffered; the first call starts the
 * deadline. Errors: BUSY, after which the owner must drop the request. */
err_t input_claim_hold(struct input_claim *claim, size_t bytes) MUST_CHECK;
/* Reserves the full size of the request that is held. False: the owner must pause the sender
 * until `granted`. It may be called again for the same request. */
bool input_claim_reserve(struct input_claim *claim, size_t size_bytes);
/* Ends the request, whether it is complete or dropped. The claim can be used for the next one. */
void input_claim_release(struct input_claim *claim);
/* Releases the claim for good; no event follows. */
void input_claim_close(struct input_claim *claim);

#endif
