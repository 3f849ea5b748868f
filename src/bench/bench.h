/* bench.h - `skylark bench`: load through libskylark, and what it measured.
 * Threads  any; blocks until the run is over */
#ifndef SKYLARK_BENCH_BENCH_H
#define SKYLARK_BENCH_BENCH_H

#include "base/err.h"

#include <stdatomic.h>
#include <stdio.h>

struct bench_call {
    FILE *out;
    FILE *progress;
    bool terminal;                  /* progress is one: its line is overwritten */
    const char *namesrv;            /* without -n; NULL: 127.0.0.1:9876 */
    const atomic_bool *interrupted; /* set from anywhere: the run ends early, with its results */
};

/* argv[0] is "bench". Errors: USAGE; REFUSED when it cannot run, or after the results when messages failed or are missing. */
err_t bench_command(const struct bench_call *call, int argc, char **argv) MUST_CHECK;

#endif
