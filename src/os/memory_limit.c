#include "os/memory_limit.h"

#include "os/process.h"

#include <sys/resource.h>

enum { STACK_BYTES = 2 << 20 };
/* Resource limits also count stacks and heap segments that are mapped but unused. */
enum { UNUSED_BYTES = 128 << 20 };
/* A worker keeps a heap segment of 32 MiB writable. Together they get a third of the limit. */
enum { LIMIT_BYTES_PER_WORKER = 96 << 20, WORKERS_MIN = 4, WORKERS_MAX = 16 };

static size_t workers_per_shard = WORKERS_MAX;

static int64_t read_resource_limit(void)
{
    struct rlimit data, space;
    if (getrlimit(RLIMIT_DATA, &data) || getrlimit(RLIMIT_AS, &space)) return INT64_MAX;
    rlim_t bytes = data.rlim_cur < space.rlim_cur ? data.rlim_cur : space.rlim_cur;
    return bytes < INT64_MAX ? (int64_t)bytes : INT64_MAX;
}

int64_t memory_limit_bytes(void)
{
    int64_t machine = machine_memory_bytes(), process = read_resource_limit();
    process -= process / 4 < UNUSED_BYTES ? process / 4 : UNUSED_BYTES;
    return process < machine ? process : machine;
}

/* libuv reads RLIMIT_STACK when it starts its workers. Loops keep the size that libc has read. */
void memory_limit_shrink_stacks(void)
{
    struct rlimit stack;
    if (read_resource_limit() == INT64_MAX || getrlimit(RLIMIT_STACK, &stack)) return;
    if (stack.rlim_cur > STACK_BYTES) stack.rlim_cur = STACK_BYTES;
    setrlimit(RLIMIT_STACK, &stack);
}

void memory_limit_choose_workers(size_t shards)
{
    size_t fitting = (size_t)read_resource_limit() / LIMIT_BYTES_PER_WORKER / shards;
    if (fitting < WORKERS_MAX) workers_per_shard = fitting > WORKERS_MIN ? fitting : WORKERS_MIN;
}

size_t memory_limit_workers_per_shard(void)
{
    return workers_per_shard;
}
