/* dedup.h: the names by which topics and messages ask for deduplication. */
#ifndef SKYLARK_CODEC_DEDUP_H
#define SKYLARK_CODEC_DEDUP_H

#include "base/buf.h"

#include <string.h>

/* A topic attribute: for how many seconds a repeated send is recognized. 0 turns that off. */
#define ATTRIBUTE_DEDUP_WINDOW "dedup.window"
/* A message property: messages of a topic with the same value are the same message. */
#define PROPERTY_DEDUP_ID "DEDUP_ID"
/* The broker adds this property beside each DEDUP_ID (broker/intake/dedup_mark.h). */
#define PROPERTY_DEDUP_MARK "SKYLARK_DEDUP_MARK"

enum { DEDUP_WINDOW_MAX_S = 3600 };

/* Returns false only if the properties have no DEDUP_ID. Many records pass here, so it only
 * searches for the name, from its rare letter. */
static inline bool dedup_may_have_id(struct slice properties)
{
    enum { BEFORE_P = 4, NAME_BYTES = sizeof PROPERTY_DEDUP_ID - 1 };
    for (struct slice rest = properties; rest.n > NAME_BYTES;) {
        const uint8_t *p = memchr(rest.p + BEFORE_P, 'P', rest.n - NAME_BYTES);
        if (!p) break;
        if (!memcmp(p - BEFORE_P, PROPERTY_DEDUP_ID, NAME_BYTES)) return true;
        rest = slice_skip(rest, (size_t)(p - BEFORE_P - rest.p) + 1);
    }
    return false;
}

#endif
