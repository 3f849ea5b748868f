#include "os/heap_trim.h"

#include <sys/mman.h>
#include <unistd.h>

static void (*trim_heap)(void);
static _Thread_local int64_t due_ms;

void heap_trim_set(void (*trim)(void))
{
    trim_heap = trim;
}

void heap_trim_if_due(int64_t mono_ms)
{
    if (!trim_heap || mono_ms < due_ms) return;
    due_ms = mono_ms + HEAP_TRIM_INTERVAL_MS;
    trim_heap();
}

void heap_discard(void *start, size_t bytes)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), before = -(uintptr_t)start % page;
    if (bytes < before + page) return;
    (void)madvise((char *)start + before, (bytes - before) / page * page, MADV_DONTNEED);
}
