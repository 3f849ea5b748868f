/* state.h: what the files of this directory share. Thread: broker loop. */
#ifndef SKYLARK_BROKER_RETENTION_STATE_H
#define SKYLARK_BROKER_RETENTION_STATE_H

#include "broker/feature.h"
#include "broker/retention/marks.h"
#include "broker/retention/retention.h"

/* The search for messages that expire in topics without a reader. */
struct never_read_check {
    struct timer timer;
    struct walk walk;
    uint64_t expiry_count;
    bool is_walking, has_stopped;
};

struct losses {
    struct loss_marks marks;
    struct never_read_check never_read;
    struct walk walk;
    bool is_walking;
    bool is_retention_paused;
    int32_t checked_queue; /* of the row at which the walk stands; -1: none */
    /* As of the start of the last walk. */
    uint64_t expiry_count;
    size_t rows;
    int64_t walk_ms;
    int64_t known_before_ms; /* A walk has seen the groups that began earlier; 0: none. */
};

/* --- skips.c --- */

/* Notes that [first, end) expired before the reader got it. Returns how many of those are new. */
int64_t skips_add(struct broker *b, const struct group_queue *queue, int64_t first, int64_t end);
/* Notes that the reader gets the messages from this offset on. */
void skips_end_at(struct broker *b, const struct group_queue *queue, int64_t offset);
/* A step that forgets the skips whose messages or readers are gone. */
enum walk_result skips_prune(struct walk *walk);

/* --- never_read.c --- */

void never_read_init(struct broker *b);
/* Has the check run shortly, when the current round of cleaning is likely to be over. */
void never_read_schedule(struct broker *b);
void never_read_stop(struct broker *b);

#endif
