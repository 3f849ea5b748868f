#include "base/buf.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { MEMORY_TRIES = 100, MEMORY_PAUSE_NS = 10000000 };

/* The one place where a loop may sleep: all else that it could do is to end the process. */
RARE_PATH void memory_wait(int *tries)
{
    if (++*tries > MEMORY_TRIES) {
        fputs("skylark: out of memory\n", stderr);
        abort();
    }
    nanosleep(&(struct timespec){0, MEMORY_PAUSE_NS}, NULL);
}

void *must_alloc(size_t n)
{
    void *p;
    for (int tries = 0; !(p = malloc(n ? n : 1));) memory_wait(&tries);
    return p;
}

void *must_zero(size_t n)
{
    void *p;
    for (int tries = 0; !(p = calloc(1, n ? n : 1));) memory_wait(&tries);
    return p;
}

void *must_realloc(void *old, size_t n)
{
    void *p;
    for (int tries = 0; !(p = realloc(old, n ? n : 1));) memory_wait(&tries);
    return p;
}

char *must_dup(struct slice s)
{
    char *p;
    for (int tries = 0; !(p = slice_dup(s));) memory_wait(&tries);
    return p;
}

char *must_strdup(const char *text) { return must_dup(slice_text(text)); }

void buf_done(struct buf *b)
{
    if (b->p) free(b->p);   /* most were never used: no call for those */
    *b = BUF_EMPTY;
}

__attribute__((noinline)) void buf_wipe(struct buf *b)
{
    if (b->n) explicit_bzero(b->p, b->n);
    buf_done(b);
}

void buf_reserve(struct buf *b, size_t more)
{
    if (b->cap - b->n >= more) return;
    size_t cap = b->cap ? b->cap * 2 : 256;
    if (cap - b->n < more) cap = b->n + more;
    b->p = must_realloc(b->p, cap);
    b->cap = cap;
}

void buf_put_text(struct buf *b, const char *text) { buf_put(b, text, strlen(text)); }

void buf_put_i64_text(struct buf *b, int64_t v)
{
    uint8_t *end = put_i64_text(buf_take(b, I64_TEXT_MAX), v);
    b->n = (size_t)(end - b->p);
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
    va_list args, again;
    va_start(args, fmt);
    va_copy(again, args);
    int n = vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    if (n > 0) {
        buf_reserve(b, (size_t)n + 1);
        vsnprintf((char *)b->p + b->n, (size_t)n + 1, fmt, again);
        b->n += (size_t)n;
    }
    va_end(again);
}
