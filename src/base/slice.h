/* slice.h - borrowed bytes: a pointer and a length, nothing owned. Threads: any. */
#ifndef SKYLARK_BASE_SLICE_H
#define SKYLARK_BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct slice {
    const uint8_t *p;
    size_t n;
};

/* A slice of a string literal. */
#define SLICE(literal) ((struct slice){(const uint8_t *)("" literal), sizeof(literal) - 1})
/* For printf: "%.*s", SLICE_ARG(s) */
#define SLICE_ARG(s) (int)(s).n, (const char *)(s).p

static inline struct slice slice_of(const void *p, size_t n) { return (struct slice){(const uint8_t *)p, n}; }
static inline struct slice slice_text(const char *text) { return (struct slice){(const uint8_t *)text, text ? strlen(text) : 0}; }

/* Of `piece` to twice as many bytes: their first and their last piece are the same. */
__attribute__((always_inline)) static inline bool slice_ends_eq(struct slice a, struct slice b, size_t piece)
{
    return memcmp(a.p, b.p, piece) == 0 && memcmp(a.p + a.n - piece, b.p + a.n - piece, piece) == 0;
}

/* Without a call for what is as short as a name. */
static inline bool slice_eq(struct slice a, struct slice b)
{
    if (a.n != b.n) return false;
    if (a.n > 16) return memcmp(a.p, b.p, a.n) == 0;
    if (a.n >= 8) return slice_ends_eq(a, b, 8);
    if (a.n >= 4) return slice_ends_eq(a, b, 4);
    return a.n == 0 || (a.p[0] == b.p[0] && a.p[a.n / 2] == b.p[a.n / 2] && a.p[a.n - 1] == b.p[a.n - 1]);
}

static inline bool slice_starts(struct slice s, struct slice prefix) { return s.n >= prefix.n && memcmp(s.p, prefix.p, prefix.n) == 0; }
static inline struct slice slice_skip(struct slice s, size_t n)
{
    if (!n) return s;   /* also of no slice at all */
    return n <= s.n ? (struct slice){s.p + n, s.n - n} : (struct slice){NULL, 0};
}

/* From `piece` to twice as many bytes, as their first and their last piece. */
__attribute__((always_inline)) static inline void slice_move_ends(uint8_t *to, struct slice s, size_t piece)
{
    uint8_t first[16], last[16];
    memcpy(first, s.p, piece);
    memcpy(last, s.p + s.n - piece, piece);
    memcpy(to, first, piece);
    memcpy(to + s.n - piece, last, piece);
}

/* As memmove, without a call for what is as short as a name. Returns where the copy ends. */
__attribute__((always_inline)) static inline uint8_t *slice_move(uint8_t *to, struct slice s)
{
    if (s.n > 32) memmove(to, s.p, s.n);
    else if (s.n >= 16) slice_move_ends(to, s, 16);
    else if (s.n >= 8) slice_move_ends(to, s, 8);
    else if (s.n >= 4) slice_move_ends(to, s, 4);
    else if (s.n >= 2) slice_move_ends(to, s, 2);
    else if (s.n) *to = *s.p;
    return to + s.n;
}

/* Copies a text to *room, with a NUL, and moves that on: for several texts in one allocation. */
static inline char *slice_place(char **room, struct slice text)
{
    char *at = *room;
    if (text.n) memcpy(at, text.p, text.n);
    at[text.n] = 0;
    *room += text.n + 1;
    return at;
}

/* Bytewise order; a prefix sorts before the longer one. */
int slice_compare(struct slice a, struct slice b);
/* White space (space, tab, CR, LF) cut from both ends. */
struct slice slice_trim(struct slice s);
/* A NUL-terminated copy; the caller frees it. NULL when memory is short. */
char *slice_dup(struct slice s);
/* Cuts the part before `mark` off the front of *rest; false when *rest is used up. "a;b" gives "a", then "b". */
bool slice_split(struct slice *rest, char mark, struct slice *out);
/* Decimal number, whole slice, optional sign; false on anything else or overflow. */
bool slice_to_i64(struct slice s, int64_t *out);
bool slice_to_i32(struct slice s, int32_t *out);
/* The other way; returns where the text ends. */
enum { I64_TEXT_MAX = 20 };
uint8_t *put_i64_text(uint8_t *p, int64_t v);

static inline uint16_t get_be16(const uint8_t *p) { return (uint16_t)(p[0] << 8 | p[1]); }
static inline uint32_t get_be32(const uint8_t *p) { uint32_t v; memcpy(&v, p, 4); return __builtin_bswap32(v); }
static inline uint64_t get_be64(const uint8_t *p) { uint64_t v; memcpy(&v, p, 8); return __builtin_bswap64(v); }
static inline void put_be16(uint8_t *p, uint16_t v) { p[0] = (uint8_t)(v >> 8); p[1] = (uint8_t)v; }
static inline void put_be32(uint8_t *p, uint32_t v) { v = __builtin_bswap32(v); memcpy(p, &v, 4); }
static inline void put_be64(uint8_t *p, uint64_t v) { v = __builtin_bswap64(v); memcpy(p, &v, 8); }

#endif
