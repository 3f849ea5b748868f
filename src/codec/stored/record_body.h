/* record_body.h: finds the body of a stored record, and reads nothing behind its head. Thread: any.
 */
#ifndef SKYLARK_CODEC_STORED_RECORD_BODY_H
#define SKYLARK_CODEC_STORED_RECORD_BODY_H

#include "codec/stored/record.h"

/* The record has at least RECORD_SMALLEST bytes. */
static inline uint32_t record_sys_flag(const uint8_t *p)
{
    return get_be32(p + 36);
}

/* Returns an empty body if the lengths do not agree. */
struct slice record_body(struct slice record);

#endif
