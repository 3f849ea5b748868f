#include "store/log/segment.h"

#include "base/log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

void segment_path(char out[static PATH_BYTES], const char *folder, int64_t start)
{
    int n = snprintf(out, PATH_BYTES, "%s/%020" PRId64, folder, start);
    assert(n < PATH_BYTES);
}

bool segment_start(const char *name, int64_t *out)
{
    struct slice s = slice_text(name);
    if (s.n != FILE_NAME_DIGITS) return false;
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] < '0' || s.p[i] > '9') return false;
    return s.p[0] == '0' && slice_to_i64(slice_skip(s, 1), out);   /* 64 bits have at most 19 digits */
}

void segment_tell_short(const char *path, int64_t bytes, bool removed)
{
    log_warn("store.short_file path=\"%s\" bytes=%" PRId64 " text=\"%s\"", path, bytes,
             removed ? "the last file is too short; deleting it"
             : "the file is too short; padding it with zeros");
}
