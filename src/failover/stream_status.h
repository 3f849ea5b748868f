/* stream_status.h: turns the stream's counters and epochs into parts of a status. Thread: any. */
#ifndef SKYLARK_FAILOVER_STREAM_STATUS_H
#define SKYLARK_FAILOVER_STREAM_STATUS_H

#include "codec/body/body_replication.h"
#include "replication/counters.h"
#include "replication/epochs.h"

/* Returns totals with the stream's counts. The others are 0. */
struct replication_totals stream_status_totals(const struct replication_counters *counters);

/* Lists the epochs that begin at or below out->max_offset. */
void stream_status_add_epochs(const struct epoch_list *epochs, struct arena *arena,
                              struct replication_status *out);

#endif
