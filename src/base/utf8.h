/* utf8.h: reads and writes UTF-8 as RFC 3629 defines it. Threads: any. */
#ifndef SKYLARK_BASE_UTF8_H
#define SKYLARK_BASE_UTF8_H

#include "base/slice.h"

enum { UTF8_MAX_BYTES = 4 };

/* Returns the length of the character at the start of `text` and sets its code point; 0 if the text
 * is empty or does not start with a well-formed character. */
size_t utf8_decode(struct slice text, uint32_t *out_code_point);

/* Writes a code point of at most 0x10FFFF, and returns its length in bytes. */
size_t utf8_encode(uint32_t code_point, uint8_t *out);

/* Returns at most `max_bytes` of the text, without ending inside a character. */
struct slice utf8_cut(struct slice text, size_t max_bytes);

bool utf8_is_valid(struct slice text);

#endif
