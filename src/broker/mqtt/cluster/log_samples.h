/* log_samples.h: recent pairs of a time and the end of the commit log. They let a scan for the
 * first record of some time begin near it. */
#ifndef SKYLARK_BROKER_MQTT_CLUSTER_LOG_SAMPLES_H
#define SKYLARK_BROKER_MQTT_CLUSTER_LOG_SAMPLES_H

#include <stddef.h>
#include <stdint.h>

enum { LOG_SAMPLES_MAX = 64 };

struct log_sample {
    int64_t wall_ms, log_offset;
};

/* All zeros is empty. */
struct log_samples {
    struct log_sample ring[LOG_SAMPLES_MAX];
    size_t added;
};

/* The oldest sample is dropped when there are too many. */
void log_samples_add(struct log_samples *samples, struct log_sample sample);
/* Returns the offset of the newest sample from before `wall_ms`, or `fallback` if none is kept. */
int64_t log_samples_before(const struct log_samples *samples, int64_t wall_ms, int64_t fallback);

#endif
