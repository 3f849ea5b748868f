/* heap_trim.h: lets long-lived threads return their freed memory to the system. An allocator with
 * a heap for each thread cannot do that from another thread.
 *
 * Each loop and each worker trims its own heap, at most every 5 s: a loop before it sleeps, and a
 * worker after a job. A worker without jobs keeps what it has. mimalloc 2.0 also keeps freed memory
 * in segments that a thread no longer uses, so the tier's idle cache returns its blocks itself.
 */
#ifndef SKYLARK_OS_HEAP_TRIM_H
#define SKYLARK_OS_HEAP_TRIM_H

#include <stddef.h>
#include <stdint.h>

enum { HEAP_TRIM_INTERVAL_MS = 5000 };

/* Sets the function that trims the calling thread's heap, or NULL for none, which is the default.
 * Call it before any loop runs. */
void heap_trim_set(void (*trim)(void));
/* Calls that function, unless this thread did so within the interval. Thread: any. */
void heap_trim_if_due(int64_t mono_ms);
/* Returns the whole pages of an allocation to the system, before it is freed. A trim does not
 * reach freed memory in a part of the heap where nothing happens any more. */
void heap_discard(void *start, size_t bytes);

#endif
