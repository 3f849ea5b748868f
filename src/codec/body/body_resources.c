#include "codec/body/body_resources.h"

// clang-format off
#define ROW(member, wire) {wire, offsetof(struct resource_use, member), &bean_i64, NULL, false}

static const struct bean_field rows[] = {
    ROW(at_us, "atMicros"),
    ROW(budget_bytes, "budgetBytes"),
    ROW(budget_used_bytes, "budgetUsedBytes"),
    ROW(cpu_us, "cpuMicros"),
    ROW(disk_read_bytes, "diskReadBytes"),
    ROW(disk_written_bytes, "diskWrittenBytes"),
    ROW(mapped_bytes, "mappedBytes"),
    ROW(memory_bytes, "memoryBytes"),
    ROW(memory_limit_bytes, "memoryLimitBytes"),
    ROW(message_bytes_in, "messageBytesIn"),
    ROW(message_bytes_out, "messageBytesOut"),
};
const struct bean resource_use_bean = BEAN(struct resource_use, rows, NULL);
