/* send_pacer.h: decides when producers must pause so that a consumer with a backlog catches up.
 *
 * A reader is one queue as one consumer reads it. It is "starved" in a window if the broker kept it
 * waiting for half of the time: for the disk, or behind iterations of the loop that stored
 * messages. A consumer that is slow by itself is not starved. While a starved reader advances
 * through the commit log too slowly, the pause at the start of each period grows; otherwise it
 * shrinks.
 *
 * Pure logic, without I/O. Positions count bytes in the commit log. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_DISK_SEND_PACER_H
#define SKYLARK_BROKER_DISK_SEND_PACER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    PACER_WINDOW_MS = 250,
    PACER_PERIOD_MS = 20,
    PACER_PAUSE_MAX_MS = 15,
    PACER_READERS = 256,
    PACER_EXEMPT_MAX = 32,
};

/* The state of the loop and the log at one moment. All members only grow. */
struct pacer_clock {
    int64_t mono_ms;
    int64_t idle_us;
    int64_t log_end;
};

enum pacer_outcome {
    PACER_COLD,     /* The read must wait for the disk. */
    PACER_SKIPPED,  /* The filter matched nothing, so the position is unknown. */
    PACER_ADVANCED, /* The read returned messages, and more follow. */
    PACER_AT_END,
};

struct pacer_read {
    uint64_t key; /* identifies the reader; never 0 */
    uint64_t conn_id;
    enum pacer_outcome outcome;
    int64_t lag_bytes; /* with PACER_ADVANCED: from the last message to the end of the log */
    bool is_shared;    /* Many consumers read the queue, so only waits for the disk count. */
};

struct pacer_reader {
    uint64_t key; /* 0: the slot is free */
    uint64_t conn_id;
    struct pacer_clock start; /* of its window */
    struct pacer_clock last;  /* of its last read */
    uint64_t last_write_turn;
    int64_t start_position;
    int64_t position;
    int64_t cold_until_ms; /* It waits for the disk, which counts until then; else 0. */
    int64_t disk_wait_ms;
    int64_t loop_wait_us;
    int32_t score; /* rises in each window in which it is starved, and falls in the others */
};

/* All zeros is the initial state. */
struct send_pacer {
    size_t reader_count;
    int32_t pause_ms;     /* of each period */
    uint64_t paced_for;   /* the key of the reader for which the pause last grew */
    int64_t window_ms;    /* when the window began */
    int64_t log_end;      /* after the last iteration */
    uint64_t write_turns; /* iterations in which the log grew */
    size_t exempt_count;
    uint64_t exempt[PACER_EXEMPT_MAX]; /* connections of starved readers */
    struct pacer_reader readers[PACER_READERS];
};

/* Records a read. A reader is followed from a lag of `min_lag_bytes` on, if its slot is free, until
 * it reaches the end of its queue or is no longer starved. */
void send_pacer_note_read(struct send_pacer *pacer, const struct pacer_clock *now,
                          const struct pacer_read *read, int64_t min_lag_bytes);

/* Ends an iteration of the loop; needed only while reader_count is not 0. Starved readers shall
 * advance by `read_percent` of what the log grows. With 0, nothing is paused. */
void send_pacer_end_turn(struct send_pacer *pacer, const struct pacer_clock *now,
                         int32_t read_percent);

/* Returns the length of the pause in each period; 0 if producers are not paced. */
int32_t send_pacer_pause_ms(const struct send_pacer *pacer, int64_t mono_ms);

/* Returns for how long a connection that has just sent a message must not be read; 0: go on. */
int64_t send_pacer_wait_ms(const struct send_pacer *pacer, int64_t mono_ms, uint64_t conn_id);

#endif
