#include "console/path_prefix.h"

#include "console/console.h"

#include <ctype.h>

struct slice path_prefix_of(const char *setting)
{
    struct slice prefix = slice_text(setting ?: "");
    prefix.n -= prefix.n && prefix.p[prefix.n - 1] == '/';
    return prefix;
}

static bool is_below(struct slice prefix, struct slice path)
{
    return slice_starts(path, prefix) && (path.n == prefix.n || path.p[prefix.n] == '/');
}

struct slice path_prefix_skip(struct slice prefix, struct slice path)
{
    return is_below(prefix, path) ? slice_skip(path, prefix.n) : path;
}

/* These characters need no escape in HTML, JSON, a URL or a cookie. */
static bool is_plain_path(struct slice path)
{
    for (size_t i = 0; i < path.n; i++) {
        bool is_valid = path.p[i] == '/' ? i + 1 < path.n && !strchr("/.", path.p[i + 1])
                                         : i && (isalnum(path.p[i]) || strchr("-._~", path.p[i]));
        if (!is_valid) return false;
    }
    return true;
}

err_t console_check_prefix(const char *setting)
{
    struct slice prefix = path_prefix_of(setting);
    if (prefix.n > PATH_PREFIX_MAX_BYTES || !is_plain_path(prefix))
        return err_new(ERR_CONFIG,
                       "give a path such as /mq or /tools/mq, of at most %d letters, digits and "
                       "the characters - . _ ~ /",
                       PATH_PREFIX_MAX_BYTES);
    if (is_below(SLICE("/api"), prefix) || is_below(SLICE("/assets"), prefix))
        return err_new(ERR_CONFIG, "the console uses /api and /assets itself; choose another path");
    return NULL;
}
