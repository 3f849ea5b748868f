/* detector.h: decides when a follower takes its leader for failed, and when it may stand.
 *
 * Pure logic, without I/O. A wrong verdict costs an election, and no message (invariant F4).
 * Offsets count bytes in the commit log; times are monotonic, in ms. Thread: broker loop.
 */
#ifndef SKYLARK_FAILOVER_DETECTOR_H
#define SKYLARK_FAILOVER_DETECTOR_H

#include "replication/epochs.h"

struct detector {
    int32_t epoch;    /* of the leader that the replica follows or tries to */
    int64_t epoch_ms; /* When it learnt of that epoch. */
    int64_t silence_ms;
    bool leader_failed;      /* Reason enough for an election. */
    int64_t connect_ms;      /* No attempt before. */
    int64_t elect_ms;        /* No election before. */
    int64_t yield_until_ms;  /* A fitter replica may stand until then; 0: it is not awaited yet. */
    int32_t corrupt_streams; /* in a row, without progress */
    int64_t corrupt_at;      /* the log's end at the last one */
};

/* The end of a stream, or of an attempt to open one. */
struct stream_end {
    enum err_code why;
    int64_t now_ms;
    bool was_streaming;
    int64_t log_end, confirmed, leader_offset;
    struct epoch_entry last_epoch; /* at `log_end` */
    size_t state_bytes;            /* which a new leader must load */
};

/* Sets `leader_failed`, `connect_ms` and `elect_ms`. */
void detector_note_end(struct detector *detector, const struct stream_end *end);

#endif
