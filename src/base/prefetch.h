/* prefetch.h - has the processor fetch memory that is needed in a moment, so that many misses of its caches overlap.
 * Shape    only a hint: any address may be named, also NULL and one behind an allocation
 * Threads  any */
#ifndef SKYLARK_BASE_PREFETCH_H
#define SKYLARK_BASE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

enum { CACHE_LINE_BYTES = 64 };

/* n bytes that begin `skip` bytes behind p. */
static inline void prefetch(const void *p, size_t skip, size_t n)
{
    for (size_t at = 0; at < n; at += CACHE_LINE_BYTES) __builtin_prefetch((const void *)((uintptr_t)p + skip + at), 1);
}

#endif
