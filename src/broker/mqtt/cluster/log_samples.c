#include "broker/mqtt/cluster/log_samples.h"

void log_samples_add(struct log_samples *samples, struct log_sample sample)
{
    samples->ring[samples->added++ % LOG_SAMPLES_MAX] = sample;
}

int64_t log_samples_before(const struct log_samples *samples, int64_t wall_ms, int64_t fallback)
{
    for (size_t back = 1; back <= samples->added && back <= LOG_SAMPLES_MAX; back++) {
        const struct log_sample *sample = &samples->ring[(samples->added - back) % LOG_SAMPLES_MAX];
        if (sample->wall_ms < wall_ms) return sample->log_offset;
    }
    return fallback;
}
