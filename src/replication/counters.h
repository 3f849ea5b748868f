/* counters.h: counts the traffic and the faults of replication streams.
 *
 * The owner keeps one set for the life of the process, and lends it to each sender and receiver.
 * Thread: broker loop.
 */
#ifndef SKYLARK_REPLICATION_COUNTERS_H
#define SKYLARK_REPLICATION_COUNTERS_H

#include <stdint.h>

struct replication_counters {
    uint64_t strangers;          /* Peers that were not admitted, or failed to authenticate. */
    uint64_t impossible_reports; /* Reports that went back, or named bytes that were never sent. */
    uint64_t diverged;           /* Connections ended because the two logs do not fit together. */
    uint64_t stale_epochs;       /* Connections between replicas in different epochs. */
    uint64_t corrupt_frames;     /* Frames and records that failed verification. */
    uint64_t store_failures;     /* Connections ended because the local store failed. */
    uint64_t sent_bytes;         /* Commit log bytes, without frame headers. */
    uint64_t received_bytes;     /* Commit log bytes, without frame headers. */
};

#endif
