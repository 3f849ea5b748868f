/* subprocess.h: runs a program and collects its output. Blocks. Thread: any but a loop. */
#ifndef SKYLARK_OS_SUBPROCESS_H
#define SKYLARK_OS_SUBPROCESS_H

#include "base/buf.h"

struct subprocess {
    struct slice words; /* The program and its arguments, each followed by a NUL. Not empty. */
    int timeout_ms;
    size_t output_bytes_max;
    bool (*is_cancelled)(void *ctx); /* Polled while the program runs. */
    void *ctx;
};

/* Searches PATH, and uses no shell. The program has no input, and its standard error is discarded.
 * At a limit or a cancellation, its process group is killed. `output` grows also on failure, and
 * no error quotes it or the words. Errors: IO, TIMEOUT, CLOSED. */
err_t subprocess_run(const struct subprocess *process, struct buf *output) MUST_CHECK;

#endif
