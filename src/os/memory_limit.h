/* memory_limit.h: how much memory this process may allocate. Thread: the main one, at the start. */
#ifndef SKYLARK_OS_MEMORY_LIMIT_H
#define SKYLARK_OS_MEMORY_LIMIT_H

#include <stdint.h>

/* Returns the smallest of physical memory, the cgroup's limit, and the usable part of RLIMIT_DATA
 * and RLIMIT_AS. */
int64_t memory_limit_bytes(void);
/* RLIMIT_DATA and RLIMIT_AS count whole stacks, used or not. Under one of them, this gives smaller
 * stacks to the workers that start later. */
void memory_limit_shrink_stacks(void);

#endif
