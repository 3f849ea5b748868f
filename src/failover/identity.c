/* Reads and writes the file replica-identity. */
#include "failover/identity.h"

#include <stdio.h>

enum { PATH_TEXT = 4096, FILE_BYTES_MAX = 256 };

static const char *path_of(const char *root, char path[static PATH_TEXT])
{
    snprintf(path, PATH_TEXT, "%s/" IDENTITY_FILE, root);
    return path;
}

static err_t parse(struct slice text, const char *path, struct identity *out)
{
    struct slice rest = slice_trim(text), token = {NULL, 0};
    if (!slice_split(&rest, ' ', &token) || !group_is_token(token) ||
        (rest.n && !group_is_token(rest))) {
        return err_new(ERR_CORRUPT,
                       "%s is damaged; empty the store's directory, and the replica will join as a "
                       "new member and copy the leader's data",
                       path);
    }
    memcpy(out->token, token.p, token.n);
    if (rest.n) memcpy(out->group_id, rest.p, rest.n);
    return NULL;
}

err_t identity_load(struct fs *fs, const char *root, struct identity *out)
{
    char path[PATH_TEXT];
    struct buf text = BUF_EMPTY;
    *out = (struct identity){"", ""};
    err_t e = fs_read_file(fs, path_of(root, path), FILE_BYTES_MAX, &text);
    if (!e) e = parse(buf_slice(&text), path, out);
    buf_done(&text);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}

err_t identity_save(struct fs *fs, const char *root, const struct identity *identity)
{
    char path[PATH_TEXT], text[FILE_BYTES_MAX];
    snprintf(text, sizeof text, "%s %s\n", identity->token, identity->group_id);
    return fs_put_file(fs, path_of(root, path), slice_text(text));
}
