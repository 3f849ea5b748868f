#include "app/shard_names.h"

#include "base/buf.h"

#include <assert.h>
#include <stdlib.h>

static char *insert_suffix(struct slice text, size_t at, size_t index)
{
    struct buf out = BUF_EMPTY;
    buf_put(&out, text.p, at);
    buf_printf(&out, "-shard%zu", index);
    buf_put_slice(&out, slice_skip(text, at));
    char *result = must_dup(buf_slice(&out));
    buf_done(&out);
    return result;
}

char *shard_name(const char *name, size_t index)
{
    return insert_suffix(slice_text(name), strlen(name), index);
}

struct slice shard_trim_path(struct slice path)
{
    while (path.n && path.p[path.n - 1] == '/') {
        path.n--;
    }
    return path;
}

char *shard_path(const char *root, struct slice path, size_t index)
{
    assert(root);
    struct slice store = shard_trim_path(slice_text(root));
    path = shard_trim_path(path);
    bool is_below = path.n > store.n && slice_starts(path, store) && path.p[store.n] == '/';
    return insert_suffix(path, is_below ? store.n : path.n, index);
}

char *shard_path_list(const char *root, const char *paths, size_t index)
{
    struct buf out = BUF_EMPTY;
    if (!paths) return NULL;
    for (struct slice rest = slice_text(paths), path; slice_split(&rest, ',', &path);) {
        if (!slice_trim(path).n) continue;
        char *derived = shard_path(root, slice_trim(path), index);
        buf_printf(&out, "%s%s", out.n ? "," : "", derived);
        free(derived);
    }
    char *result = must_dup(buf_slice(&out));
    buf_done(&out);
    return result;
}
