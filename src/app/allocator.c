#include "app/allocator.h"

#ifdef SKYLARK_MIMALLOC
#include "os/heap_trim.h"
#include "os/memory_limit.h"
#include "os/process.h"

#include <mimalloc.h>

/* A block of this size gets a mimalloc page of its own. */
enum { LARGE_BLOCK_BYTES = 256 * 1024 };

/* mi_collect() frees the thread's empty pages. mimalloc 2.0 returns them to the system only when
 * the thread later takes a page, so the large block does that for the previous call. */
static void trim_heap(void)
{
    /* An empty heap would give up its segment, and might next take one of which all 32 MiB are
     * writable. RLIMIT_DATA counts those. */
    static _Thread_local void *kept;
    if (!kept) kept = mi_malloc(1);
    mi_free(mi_malloc(LARGE_BLOCK_BYTES));
    mi_collect(false);
}

void allocator_configure(void)
{
    /* mimalloc makes 32 MiB writable at once for each busy thread, and RLIMIT_DATA counts it. */
    if (memory_limit_bytes() < machine_memory_bytes()) mi_option_disable(mi_option_eager_commit);
    heap_trim_set(trim_heap);
}
#else
void allocator_configure(void)
{
}
#endif
