/* disk.h - requests that wait until a worker has read what they need (store_is_cold). The loop goes on; only they wait.
 * Threads  loop
 * Owns     a request that waits: its call and a copy of its frame */
#ifndef SKYLARK_BROKER_DISK_H
#define SKYLARK_BROKER_DISK_H

#include "base/list.h"
#include "store/store.h"

struct broker;
struct call;
struct saver_waiter;
struct topic;

/* The state that feature_disk() returns. */
struct disk {
    struct list waits;     /* of struct disk_wait */
    int64_t fetched_bytes; /* read from the disk for the request that goes on now; else 0 */
    bool may_read_cold;    /* that request has waited once, and is not held back */
    bool was_throttled;    /* The cold-read throttle has delayed that request. */
    const char *tier_error; /* Why the tier gave that request nothing, or NULL (tier_reads.h). */
    char last_tier_error[512];
    int64_t last_tier_error_ms; /* monotonic */
};

/* One who waits; embedded in its owner. */
struct disk_wait {
    struct list_node node;
    struct store_fetch fetch;
    struct broker *broker;
    void (*go_on)(struct disk_wait *w, bool stopping);   /* stopping: there will be no answer from the store */
    int32_t tier_timeout_ms;   /* 0 means STORE_FETCH_TIMEOUT_MS. */
};

/* What was just read is not in memory: w->go_on runs when it is, or when the broker stops; fetched_bytes tells meanwhile what the disk was
 * read for it. */
void disk_wait(struct broker *b, struct disk_wait *w);

/* For a handler, before it answers. True: what the store told it means nothing, the call is no longer the handler's, and begins anew
 * when the bytes are there. What the handler did so far it will do again. If the tier fails, so does the call. */
bool disk_again(struct broker *b, struct call *call);

/* As disk_again(), after a checked read (store/try_read.h) has missed. Takes the call. */
void disk_fetch_and_repeat(struct broker *b, struct call *call);

/* For a handler that is about to store a message in a topic. True: the topic was made just now and would not survive a crash, so the call
 * begins anew when it would; it is no longer the handler's. */
bool disk_unsaved(struct broker *b, struct call *call, const struct topic *topic);

/* Takes the call, and returns a waiter that dispatches it again, whatever the outcome of the wait. */
struct saver_waiter *disk_repeat_call(struct broker *b, struct call *call);

#endif
