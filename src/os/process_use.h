/* process_use.h: the memory, processor time and disk traffic of this process. Thread: worker. */
#ifndef SKYLARK_OS_PROCESS_USE_H
#define SKYLARK_OS_PROCESS_USE_H

#include <stdint.h>

/* The memory figures are 0 if the kernel does not report them. */
struct process_use {
    int64_t anonymous_bytes; /* Resident, and not backed by a file. */
    int64_t mapped_bytes;    /* Resident pages of mapped files, which the kernel can take back. */
    /* These are totals since the start of the process. */
    int64_t cpu_us;
    int64_t disk_read_bytes, disk_written_bytes;
};

/* Reads the figures from the kernel. It may block. */
struct process_use process_use_read(void);

/* Returns the number after a label at the start of a line of a file in /proc, or with a NULL label
 * the number of lines. Returns 0 if there is none. */
int64_t proc_number(const char *path, const char *label);

#endif
