/* cursor.h: reads big-endian fields from untrusted bytes.
 *
 * A read past the end yields zeros and sets `failed`, so a decoder checks once per entry.
 */
#ifndef SKYLARK_BASE_CURSOR_H
#define SKYLARK_BASE_CURSOR_H

#include "base/slice.h"

struct cursor {
    struct slice rest;
    bool failed;
};

/* Returns the next n bytes, or an empty slice if there are fewer. */
static inline struct slice cursor_bytes(struct cursor *c, size_t n)
{
    if (n > c->rest.n) {
        *c = (struct cursor){.failed = true};
        return c->rest;
    }
    struct slice bytes = slice_of(c->rest.p, n);
    c->rest = slice_skip(c->rest, n);
    return bytes;
}

/* Returns the next unsigned number of n bytes, at most 8. */
static inline uint64_t cursor_number(struct cursor *c, size_t n)
{
    struct slice bytes = cursor_bytes(c, n);
    uint64_t number = 0;
    for (size_t i = 0; i < bytes.n; i++)
        number = number << 8 | bytes.p[i];
    return number;
}

static inline uint8_t cursor_u8(struct cursor *c)
{
    return (uint8_t)cursor_number(c, 1);
}

static inline uint32_t cursor_u32(struct cursor *c)
{
    return (uint32_t)cursor_number(c, 4);
}

static inline int64_t cursor_i64(struct cursor *c)
{
    return (int64_t)cursor_number(c, 8);
}

/* Reads what buf_put_counted() wrote. */
static inline struct slice cursor_counted(struct cursor *c)
{
    size_t n = cursor_u32(c);
    return cursor_bytes(c, n);
}

#endif
