/* status.h: the replication state of the broker, for the features that show it.
 *
 * The state comes from broker_options.replication_status, which the failover owner or classic
 * replication sets. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_REPLICA_ADMIN_STATUS_H
#define SKYLARK_BROKER_REPLICA_ADMIN_STATUS_H

#include "base/metrics/metric_page.h"
#include "broker/replica.h"
#include "codec/body/body_replication.h"

/* Fills in the current status, without findings. Its lists and texts lie in the arena. */
void replication_status_read(struct broker *b, struct arena *arena, struct replication_status *out);

/* Derives status->findings from the rest of the status. Errors come before warnings. */
void replication_diagnose(const struct config *cfg, struct arena *arena,
                          struct replication_status *status);

/* Sets the totals of the replication counters, which GET_BROKER_RUNTIME_INFO reports. */
void replication_set_totals(const struct replication_status *status, struct metrics *metrics);

/* Adds the replication series that have labels or are gauges. `metrics` supplies the labels of the
 * process. A broker that does not replicate gets only those of its tier. */
void replication_put_series(const struct replication_status *status, const struct metrics *metrics,
                            struct metric_page *page);

#endif
