/* whole_index.h: lookups in one index object that is in memory. Pure; thread: any. */
#ifndef SKYLARK_STORE_TIER_SEGMENT_WHOLE_INDEX_H
#define SKYLARK_STORE_TIER_SEGMENT_WHOLE_INDEX_H

#include "store/tier/segment/format.h"

struct whole_index {
    struct segment_source source;
    struct slice bytes;
};

/* Borrows the plain object, and marks it as the only part. Returns false if it has no header. */
bool whole_index_init(struct whole_index *index, struct buf *object);

#endif
