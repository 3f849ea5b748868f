#include "replication/faults.h"

#include "base/log.h"

void stream_fault_record(enum stream_fault fault, struct replication_counters *counters,
                         const char *peer, const char *text)
{
    switch (fault) {
    case FAULT_STRANGER:
        counters->strangers++;
        log_warn("replication.stranger peer=%s text=\"%s\"", peer, text);
        break;
    case FAULT_IMPOSSIBLE_REPORT:
        counters->impossible_reports++;
        log_warn("replication.impossible_report peer=%s text=\"%s\"", peer, text);
        break;
    case FAULT_DIVERGED:
        counters->diverged++;
        log_error("replication.diverged peer=%s text=\"%s\"", peer, text);
        break;
    case FAULT_STALE_EPOCH:
        counters->stale_epochs++;
        log_warn("replication.stale_epoch peer=%s text=\"%s\"", peer, text);
        break;
    case FAULT_CORRUPT_FRAME:
        counters->corrupt_frames++;
        log_warn("replication.corrupt_frame peer=%s text=\"%s\"", peer, text);
        break;
    case FAULT_STORE_FAILED:
        counters->store_failures++;
        log_error("replication.store_failed peer=%s text=\"%s\"", peer, text);
        break;
    }
}
