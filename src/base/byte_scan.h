/* byte_scan.h: skips the ordinary bytes of a text, sixteen at a time. Thread: any. */
#ifndef SKYLARK_BASE_BYTE_SCAN_H
#define SKYLARK_BASE_BYTE_SCAN_H

#include "base/slice.h"

#include <endian.h>

typedef int8_t byte_block __attribute__((vector_size(16)));

/* Returns the length of the start of `text` whose bytes are ASCII from `least` on, and neither
 * `stop` nor `other_stop`. */
static inline size_t scan_ascii(struct slice text, int8_t least, int8_t stop, int8_t other_stop)
{
    size_t n = 0;
    for (; n + sizeof(byte_block) <= text.n; n += sizeof(byte_block)) {
        byte_block block;
        uint64_t halves[2];
        memcpy(&block, text.p + n, sizeof block);
        block = (block < least) | (block == stop) | (block == other_stop);
        memcpy(halves, &block, sizeof halves);
        if (halves[0]) return n + (size_t)__builtin_ctzll(le64toh(halves[0])) / 8;
        if (halves[1]) return n + 8 + (size_t)__builtin_ctzll(le64toh(halves[1])) / 8;
    }
    for (; n < text.n; n++) {
        int8_t c = (int8_t)text.p[n];
        if (c < least || c == stop || c == other_stop) break;
    }
    return n;
}

#endif
