/* crc.h - the CRC-32 of gzip and of Java's java.util.zip.CRC32.
 * Threads  any */
#ifndef SKYLARK_CODEC_CRC_H
#define SKYLARK_CODEC_CRC_H

#include "base/slice.h"

uint32_t crc_of(struct slice bytes);
/* The same, and the bytes are copied to `out`, which does not overlap them. */
uint32_t crc_copy(struct slice bytes, uint8_t *out);

#endif
