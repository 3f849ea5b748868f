#include "store/tier/segment/whole_index.h"

#include "base/list.h"
#include "store/tier/segment/layout.h"

static bool read_index(struct segment_source *source, uint32_t object, int64_t position,
                       size_t size, uint8_t *out)
{
    struct slice bytes = LIST_OWNER(source, struct whole_index, source)->bytes;
    if (object != SEGMENT_INDEX_OBJECT || (size_t)position + size > bytes.n) return false;
    memcpy(out, bytes.p + position, size);
    return true;
}

bool whole_index_init(struct whole_index *index, struct buf *object)
{
    enum { LOW_FLAGS_AT = 7 };
    if (object->n < PART_HEADER_BYTES) return false;
    object->p[LOW_FLAGS_AT] |= PART_IS_LAST;
    *index = (struct whole_index){{.read = read_index}, buf_slice(object)};
    return true;
}
