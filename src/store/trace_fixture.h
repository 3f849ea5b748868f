/* trace_fixture.h: records the calls that a store makes to its simulated disk, for tests of what
 * it reads, writes and syncs. One disk is traced at a time. */
#ifndef SKYLARK_STORE_TRACE_FIXTURE_H
#define SKYLARK_STORE_TRACE_FIXTURE_H

#include "store/store_fixture.h"

enum trace_op {
    TRACE_OPEN,
    TRACE_READ,
    TRACE_WRITE,
    TRACE_SET_SIZE,
    TRACE_SYNC,
    TRACE_SYNC_FOLDER,
    TRACE_SYNC_ALL,
    TRACE_EVICT,
    TRACE_USED_PERCENT,
    /* These two ask whether mapped bytes are in memory. Their path is empty. */
    TRACE_CHECK_ONE,
    TRACE_CHECK_MANY, /* `bytes` is the number of parts. */
};

struct trace_sum {
    int count;
    int64_t bytes, largest_bytes;
    int64_t last_at, highest_at; /* Positions in a file. */
};

/* Returns a new fixture whose disk is traced. Its store is not open yet. */
struct store_fixture *trace_fixture_new(void);
/* Forgets the calls so far. */
void trace_clear(void);
/* Sums up the calls of this kind whose path begins with the prefix. */
struct trace_sum trace_sum(enum trace_op op, const char *prefix);
/* Returns how many files are open whose path begins with the prefix. */
int trace_open_files(const char *prefix);

#endif
