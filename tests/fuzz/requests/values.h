/* values.h: expands the escapes, variables and functions in a script's values (../README.md). */
#ifndef SKYLARK_TESTS_FUZZ_REQUESTS_VALUES_H
#define SKYLARK_TESTS_FUZZ_REQUESTS_VALUES_H

#include "base/map.h"
#include "codec/remoting/frame.h"

enum { VALUE_MAX_BYTES = 128 << 10 };

/* It starts out zeroed. */
struct values {
    struct map variables; /* name -> struct buf */
};

void values_done(struct values *values);
void values_set_number(struct values *values, const char *name, int64_t number);

/* Sets variables from the fields and the body of a server's frame. */
void values_learn(struct values *values, const struct frame *frame);

/* Appends what the text stands for, until `out` has VALUE_MAX_BYTES. Any text is valid. */
void values_expand(const struct values *values, struct slice text, struct buf *out);

/* Returns 0 for a text that is no number. */
int64_t value_number(struct slice text);

/* Takes the text up to the next separator off the front of *rest. It may be empty. */
struct slice value_take(struct slice *rest, char separator);

#endif
