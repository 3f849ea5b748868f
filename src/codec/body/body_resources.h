/* body_resources.h: a broker's memory and I/O, the reply to GET_RESOURCE_USE. Thread: any. */
#ifndef SKYLARK_CODEC_BODY_RESOURCES_H
#define SKYLARK_CODEC_BODY_RESOURCES_H

#include "codec/body/bean.h"

/* Only the message bytes are the broker's own. The rest is its whole process's. */
struct resource_use {
    int64_t at_us;                                          /* On a monotonic clock. */
    int64_t memory_bytes, mapped_bytes, memory_limit_bytes; /* 0: unknown. */
    int64_t budget_used_bytes, budget_bytes;                /* Of base/memory_budget.h. */
    /* These are totals. */
    int64_t cpu_us;
    int64_t disk_read_bytes, disk_written_bytes;
    int64_t message_bytes_in, message_bytes_out;
};

extern const struct bean resource_use_bean;

#endif
