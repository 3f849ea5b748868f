/* prefetch.h - has the processor fetch memory that is needed in a moment, so that many misses of its caches overlap.
 * Shape    only a hint: any address may be named, also NULL and one behind an allocation
 * Threads  any */
#ifndef SKYLARK_BASE_PREFETCH_H
#define SKYLARK_BASE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

enum { CACHE_LINE_BYTES = 64, PREFETCH_RUN_BYTES = 1536 };   /* a longer run the processor notices by itself */

/* n bytes that begin `skip` bytes behind p. */
static inline void prefetch(const void *p, size_t skip, size_t n)
{
    for (size_t at = 0; at < n; at += CACHE_LINE_BYTES) __builtin_prefetch((const void *)((uintptr_t)p + skip + at), 1);
}

/* The beginning of n bytes that are read next. */
static inline void prefetch_to_read(const void *p, size_t n) { prefetch(p, 0, n < PREFETCH_RUN_BYTES ? n : PREFETCH_RUN_BYTES); }

/* The same to write them: other processors give their copies up, which on x86 the compiler's own hint does not ask of them. */
static inline void prefetch_to_write(const void *p, size_t n)
{
#ifdef __x86_64__
    for (size_t at = 0; at < n && at < PREFETCH_RUN_BYTES; at += CACHE_LINE_BYTES) __asm__ volatile("prefetchw (%0)" : : "r"((uintptr_t)p + at));
#else
    prefetch_to_read(p, n);
#endif
}

#endif
