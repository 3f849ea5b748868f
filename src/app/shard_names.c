#include "app/shard_names.h"

#include "base/buf.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

static void put_with_suffix(struct buf *out, struct slice text, size_t index)
{
    buf_put_slice(out, text);
    buf_printf(out, "-shard%zu", index);
}

static char *finish_text(struct buf *text)
{
    char *result = must_dup(buf_slice(text));
    buf_done(text);
    return result;
}

char *shard_name(const char *name, size_t index)
{
    struct buf out = BUF_EMPTY;
    put_with_suffix(&out, slice_text(name), index);
    return finish_text(&out);
}

struct slice shard_trim_path(struct slice path)
{
    while (path.n && path.p[path.n - 1] == '/') {
        path.n--;
    }
    return path;
}

static void put_components(struct buf *out, struct slice path)
{
    for (struct slice name; path.n && slice_split(&path, '/', &name);) {
        if (!name.n || slice_eq(name, SLICE("."))) continue;
        buf_put_u8(out, '/');
        buf_put_slice(out, name);
    }
}

/* Links are not followed, so the result is the same before and after the directories exist. */
static void put_absolute(struct buf *out, struct slice path)
{
    char current[PATH_MAX];
    if (!slice_starts(path, SLICE("/")) && getcwd(current, sizeof current))
        put_components(out, slice_text(current));
    put_components(out, path);
}

char *shard_path(const char *root, struct slice path, size_t index)
{
    assert(root);
    struct buf store = BUF_EMPTY, place = BUF_EMPTY, out = BUF_EMPTY;
    put_absolute(&store, slice_text(root));
    put_absolute(&place, path);
    buf_put_u8(&store, '/');
    if (place.n > store.n && slice_starts(buf_slice(&place), buf_slice(&store))) {
        put_with_suffix(&out, shard_trim_path(slice_text(root)), index);
        buf_put_slice(&out, slice_skip(buf_slice(&place), store.n - 1));
    } else {
        put_with_suffix(&out, shard_trim_path(path), index);
    }
    buf_done(&store);
    buf_done(&place);
    return finish_text(&out);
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
    return finish_text(&out);
}
