/* crc.h - the CRC-32 of gzip and of Java's java.util.zip.CRC32.
 * Threads  any */
#ifndef SKYLARK_CODEC_CRC_H
#define SKYLARK_CODEC_CRC_H

#include "base/slice.h"

uint32_t crc_of(struct slice bytes);
/* The same, and the bytes are copied to `out`, which does not overlap them. */
uint32_t crc_copy(struct slice bytes, uint8_t *out);

/* For tests: crc_copy() chooses among these. A processor that can go one way with n bytes can go those before it. */
enum crc_way { CRC_BY_LIBRARY, CRC_NARROW, CRC_WIDE };
enum crc_way crc_widest_way(size_t n);
uint32_t crc_copy_by(enum crc_way way, struct slice bytes, uint8_t *out);

#endif
