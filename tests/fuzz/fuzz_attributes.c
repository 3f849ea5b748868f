/* Lines of attribute edits, applied in turn to a topic and to a group. */
#include "fuzz/fuzz.h"

#include "base/arena.h"
#include "meta/attributes.h"

static void try_edits(enum attributes_of of, struct slice lines)
{
    struct arena arena = ARENA_EMPTY;
    struct attributes now, edits, edited;
    bool exists = false;
    for (struct slice line, rewritten; slice_split(&lines, '\n', &line);) {
        err_free(attribute_edits_rewrite(of, line, &arena, &rewritten));
        err_t e = attribute_edits_parse(line, &arena, &edits);
        if (!e && exists) edits = attribute_edits_pending(of, &now, &edits, &arena);
        if (!e) e = attributes_edit(of, exists ? &now : NULL, &edits, &arena, &edited);
        if (!e) now = edited;
        exists |= !e;
        err_free(e);
    }
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    try_edits(ATTRIBUTES_OF_TOPIC, slice_of(p, n));
    try_edits(ATTRIBUTES_OF_GROUP, slice_of(p, n));
    return 0;
}
