#include "failover/controller/broker_identity.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

enum { FILE_BYTES_MAX = 4096 };

err_t broker_identity_decode(struct slice text, bool is_temporary, struct broker_identity *identity)
{
    struct slice rest = slice_trim(text), cluster, name, number;
    int64_t id;
    bool is_valid = slice_split(&rest, '#', &cluster) && slice_split(&rest, '#', &name) &&
                    slice_split(&rest, '#', &number) && slice_to_i64(number, &id) && id > 0;
    if (!is_valid || (rest.n > 0) != is_temporary || rest.n >= CHECK_CODE_TEXT ||
        (rest.n && memchr(rest.p, 0, rest.n))) {
        return err_new(ERR_CORRUPT, "it is not CLUSTER#BROKER#ID; delete it, and the broker will "
                                    "join as a new replica");
    }
    if (!slice_eq(cluster, identity->cluster) || !slice_eq(name, identity->name)) {
        return err_new(ERR_CONFIG,
                       "the store belongs to %.*s in cluster %.*s: correct brokerName and "
                       "brokerClusterName, or use an empty store",
                       SLICE_ARG(name), SLICE_ARG(cluster));
    }
    identity->id = id;
    if (rest.n) memcpy(identity->check_code, rest.p, rest.n);
    identity->check_code[rest.n] = 0;
    return NULL;
}

void broker_identity_encode(const struct broker_identity *identity, struct buf *out)
{
    buf_printf(out, "%.*s#%.*s#%" PRId64 "%s%s", SLICE_ARG(identity->cluster),
               SLICE_ARG(identity->name), identity->id, *identity->check_code ? "#" : "",
               identity->check_code);
}

static const char *path_of(const char *path, bool is_temporary, char out[static PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s%s", path, is_temporary ? "-temp" : "");
    return out;
}

static err_t load_file(struct fs *fs, const char *path, bool is_temporary,
                       struct broker_identity *identity)
{
    char file[PATH_MAX];
    struct buf text = BUF_EMPTY;
    err_t e = fs_read_file(fs, path_of(path, is_temporary, file), FILE_BYTES_MAX, &text);
    if (!e && text.n) e = broker_identity_decode(buf_slice(&text), is_temporary, identity);
    buf_done(&text);
    if (err_code(e) != ERR_NOT_FOUND) return err_in(e, "read %s", file);
    err_free(e);
    return NULL;
}

err_t broker_identity_load(struct fs *fs, const char *path, struct broker_identity *identity)
{
    identity->id = -1;
    identity->check_code[0] = 0;
    err_t e = load_file(fs, path, false, identity);
    return e || identity->id > 0 ? e : load_file(fs, path, true, identity);
}

err_t broker_identity_save(struct fs *fs, const char *path, const struct broker_identity *identity)
{
    char file[PATH_MAX];
    struct buf text = BUF_EMPTY;
    bool is_temporary = *identity->check_code;
    broker_identity_encode(identity, &text);
    err_t e = fs_put_file(fs, path_of(path, is_temporary, file), buf_slice(&text));
    buf_done(&text);
    if (e || is_temporary) return err_in(e, "write %s", file);
    err_drop(fs_remove(fs, path_of(path, true, file)), "the final file is read first");
    return NULL;
}
