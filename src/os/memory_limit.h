/* memory_limit.h: how much memory this process may allocate. Thread: the main one, at the start. */
#ifndef SKYLARK_OS_MEMORY_LIMIT_H
#define SKYLARK_OS_MEMORY_LIMIT_H

#include <stddef.h>
#include <stdint.h>

/* Returns the smallest of physical memory, the cgroup's limit, and the usable part of RLIMIT_DATA
 * and RLIMIT_AS. */
int64_t memory_limit_bytes(void);
/* RLIMIT_DATA and RLIMIT_AS count whole stacks, used or not. Under one of them, this gives smaller
 * stacks to the workers that start later. */
void memory_limit_shrink_stacks(void);
/* They also count the most memory that each worker has ever held. This chooses as many workers for
 * each shard as fit, from 4 to 16. Call it before other threads start. */
void memory_limit_choose_workers(size_t shards);
/* Returns that number, or 16 if none was chosen. */
size_t memory_limit_workers_per_shard(void);

#endif
