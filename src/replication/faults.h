/* faults.h: logs and counts the faults that end a replication connection. Thread: broker loop. */
#ifndef SKYLARK_REPLICATION_FAULTS_H
#define SKYLARK_REPLICATION_FAULTS_H

#include "replication/counters.h"

enum stream_fault {
    FAULT_STRANGER,
    FAULT_IMPOSSIBLE_REPORT,
    FAULT_DIVERGED,
    FAULT_STALE_EPOCH,
    FAULT_CORRUPT_FRAME,
    FAULT_STORE_FAILED,
};

/* Counts the fault and writes its log line. Each kind has a rate limit of its own. */
void stream_fault_record(enum stream_fault fault, struct replication_counters *counters,
                         const char *peer, const char *text);

#endif
