/* metrics.h: the counts of a handle as metrics. Thread: the owner's loop. */
#ifndef SKYLARK_OBJECT_STORE_METRICS_H
#define SKYLARK_OBJECT_STORE_METRICS_H

#include "base/metrics/metric_page.h"
#include "object_store/object_store.h"

/* `purpose` is the label's value: "tier" or "backup". */
void object_store_put_metrics(const struct object_counts counts[static OBJECT_METHODS],
                              const char *purpose, const struct metrics *metrics,
                              struct metric_page *page);

#endif
