/* long_poll.h: a consumer's request that may have to wait: a pull, pop, lite pop or notification.
 *
 * Its kind scans the queues and writes the reply. This file decides whether and where the request
 * waits in between, counts what it holds, and checks its rights again. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_LONG_POLL_LONG_POLL_H
#define SKYLARK_BROKER_LONG_POLL_LONG_POLL_H

#include "broker/disk/disk.h"
#include "broker/quota/holdings.h"
#include "broker/quota/readers.h"
#include "rpc/call_memory.h"

enum scan_result {
    SCAN_FOUND,
    SCAN_EMPTY,
    SCAN_MORE,         /* The scan has used up its share of this loop iteration. */
    SCAN_COLD,         /* The last read needs the disk or the tier. */
    SCAN_LACKS_QUOTA,  /* There is a message, and `quota.must_wait` is set. */
    SCAN_LACKS_MEMORY, /* There is a message, and no memory for the reply. */
    SCAN_BLOCKED,      /* There is a message, but another request or a write must deal with it. */
    SCAN_ANSWERED,     /* The scan has replied, so the request is only freed. */
    SCAN_DETACHED,     /* The kind ends or resumes the request itself, and may have freed it. */
};

enum long_poll_outcome {
    LONG_POLL_FOUND,
    LONG_POLL_EMPTY,
    LONG_POLL_FULL,      /* There is no room to wait, or no memory for the reply. */
    LONG_POLL_THROTTLED, /* Its turn in a quota's line has not come. Has an error. */
    LONG_POLL_FAILED,    /* Has an error. */
};

/* What becomes of a request whose poll time ended more than 500 ms ago. */
enum lateness_rule { LATE_SERVED, LATE_REFUSED_ON_ARRIVAL, LATE_REFUSED };

struct long_poll;

struct long_poll_kind {
    enum wait_kind pool;
    enum lateness_rule lateness;
    bool serves_while_stopping;
    int32_t tier_timeout_ms; /* 0 means STORE_FETCH_TIMEOUT_MS. */

    /* Looks for messages. If `is_resumed`, it first checks the topic and the group again. */
    err_t (*scan)(struct long_poll *poll, enum scan_result *out);
    /* Replies, and takes the error. */
    void (*answer)(struct long_poll *poll, enum long_poll_outcome outcome, err_t e);
    /* Frees the owner of `poll`. The call is gone. */
    void (*free)(struct long_poll *poll);
    /* Returns the memory that the request keeps while it waits. */
    size_t (*kept_bytes)(const struct long_poll *poll);
    /* Returns the free slots of the pool, or 0 if another limit excludes this request. */
    int64_t (*free_slots)(const struct long_poll *poll);
    /* Hands `waiter` to hold.h until `deadline_ms`, so that a new message wakes it. */
    void (*park)(struct long_poll *poll);

    /* The others may be NULL. This one undoes what `park` did outside hold.h. */
    void (*unpark)(struct long_poll *poll);
    /* Wakes another request for the messages that this one leaves. The call may be gone. */
    void (*pass_on)(struct long_poll *poll);
    /* Returns whether the kind's feature has stopped. Its requests are then dropped. */
    bool (*has_stopped)(const struct long_poll *poll);
};

/* Embedded in its owner, which sets the first five fields and zeroes the rest. */
struct long_poll {
    const struct long_poll_kind *kind;
    struct broker *broker;
    struct call *call;
    int64_t deadline_ms;  /* Monotonic. A scan may bring it forward. */
    bool awaits_messages; /* False: an empty scan is answered at once. */

    bool is_reserved, is_resumed;
    bool is_last_scan; /* A wait has timed out or was ended. */
    bool has_lacked_quota, has_lacked_memory, was_blocked;
    struct quota_reader quota;
    struct waiter waiter;
    struct list_node in_line; /* See long_poll_line_up(). */
    struct disk_wait disk;
    struct call_memory memory;
    struct wait_claim claim;
};

/* Returns the deadline for a request's `bornTime` (wall clock) and `pollTime`. */
int64_t long_poll_deadline_ms(const struct broker *b, int64_t born_ms, int64_t poll_ms);
/* Checks that the broker still serves such a request. Errors: POLLING_TIMEOUT. */
err_t long_poll_admit(const struct broker *b, const struct long_poll_kind *kind,
                      int64_t deadline_ms) MUST_CHECK;
/* Completes the request. The names, for its rights and quotas, must live as long as it does. */
void long_poll_init(struct long_poll *poll, struct slice topic, struct slice group);
/* Claims memory and a slot for all of the request's waits, so it never ends with LONG_POLL_FULL for
 * lack of them. Errors: BUSY. */
err_t long_poll_reserve(struct long_poll *poll) MUST_CHECK;
/* For `park`: inserts `in_line` into a list that is ordered by deadline, and parks the request
 * until hold_wake(). It leaves the list before `unpark`. */
void long_poll_line_up(struct long_poll *poll, struct list *line);

/* The functions below may free the request. It must not be waiting in this module. */

/* Scans for the first time, and then answers or waits. */
void long_poll_run(struct long_poll *poll);
/* Does the same after a wait, if the request is still allowed. */
void long_poll_resume(struct long_poll *poll);
/* Begins the wait that a scan's result calls for, or answers if the request cannot wait. */
void long_poll_wait(struct long_poll *poll, enum scan_result result);
/* Answers and frees the request. Takes the error. */
void long_poll_end(struct long_poll *poll, enum long_poll_outcome outcome, err_t e);

#endif
