#include "app/launch/shards.h"

#include "os/file.h"
#include "os/network.h"
#include "os/saved_table.h"

#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- the keys of a shard --- */

/* Takes `text`. */
static void replace_text(char **field, char *text)
{
    free(*field);
    *field = text;
}

static char *derive_path(const char *root, const char *path, size_t index)
{
    return path ? shard_path(root, slice_text(path), index) : NULL;
}

/* Port 0 means a free port for every shard. The preflight refuses a result above 65535. */
static void derive_port(const struct config *c, const char *key, int32_t base_port, int32_t offset,
                        int32_t *port)
{
    int32_t changed = 0;
    bool is_changed = slice_to_i32(slice_text(map_get(&c->changed, slice_text(key))), &changed);
    if (is_changed && changed == *port) return;
    *port = base_port ? base_port + offset : 0;
}

void shards_derive(const struct config *base, size_t index, struct config *c)
{
    char host[HOST_NAME_MAX_TEXT];
    const struct config_broker *broker = &base->broker;
    const struct config_store *store = &base->store;
    const char *name = broker->name ? broker->name : network_host_name(host), *root = store->root;
    int32_t offset = (int32_t)index * base->broker.shard_port_step;
    derive_port(c, "listenPort", broker->listen_port, offset, &c->broker.listen_port);
    derive_port(c, "haListenPort", store->ha_port, offset, &c->store.ha_port);
    replace_text(&c->broker.name, shard_name(name, index));
    replace_text(&c->store.root, derive_path(root, root, index));
    replace_text(&c->store.log_folder, shard_path_list(root, store->log_folder, index));
    replace_text(&c->store.read_only_folders,
                 shard_path_list(root, store->read_only_folders, index));
    replace_text(&c->broker.controller_epoch_file,
                 derive_path(root, broker->controller_epoch_file, index));
    replace_text(&c->broker.controller_identity_file,
                 derive_path(root, broker->controller_identity_file, index));
}

/* --- settings that do not go with shards --- */

static const char *find_conflict(const struct config *c)
{
    if (c->edge.one_port) return "onePort: clients tell the shards apart by their ports";
    if (c->store.ha_master_address)
        return "haMasterAddress: remove it, so that each shard asks the name servers for its "
               "master";
    return NULL;
}

static bool is_mount_point(const char *path)
{
    char copy[PATH_MAX];
    struct statx own, parent;
    snprintf(copy, sizeof copy, "%s", path);
    if (statx(AT_FDCWD, path, 0, STATX_TYPE, &own)) return false;
    if (statx(AT_FDCWD, dirname(copy), 0, STATX_TYPE, &parent)) return false;
    return own.stx_attributes & STATX_ATTR_MOUNT_ROOT ||
           own.stx_dev_major != parent.stx_dev_major || own.stx_dev_minor != parent.stx_dev_minor;
}

static bool ends_in_name(struct slice path)
{
    path = shard_trim_path(path);
    size_t start = path.n;
    while (start && path.p[start - 1] != '/') {
        start--;
    }
    struct slice name = slice_skip(path, start);
    return name.n && !slice_eq(name, SLICE(".")) && !slice_eq(name, SLICE(".."));
}

/* The sibling of a volume lies outside of it. In a container, its data would be lost with the
 * container. A sibling that exists is the operator's choice. */
static err_t check_siblings(const struct config *c, const char *key, struct slice directory)
{
    if (!ends_in_name(directory))
        return err_new(ERR_CONFIG,
                       "shards are stored beside %.*s (%s), so that path must end in a name",
                       SLICE_ARG(directory), key);
    char *path = must_dup(directory);
    size_t checked = is_mount_point(path) ? (size_t)c->broker.shards : 0;
    err_t e = NULL;
    for (size_t index = 1; !e && index < checked; index++) {
        char *sibling = shard_path(c->store.root, directory, index);
        if (access(sibling, F_OK))
            e = err_new(ERR_CONFIG,
                        "%s is on a file system of its own, but shard %zu would be stored outside "
                        "of it, in %s: create or mount that directory, or set %s to a subdirectory",
                        path, index, sibling, key);
        free(sibling);
    }
    free(path);
    return e;
}

static void check_directories(struct launch *l, const struct config *c)
{
    findings_error(&l->findings, check_siblings(c, "storePathRootDir", slice_text(c->store.root)));
    for (struct slice rest = slice_text(c->store.log_folder), path;
         rest.n && slice_split(&rest, ',', &path);) {
        if (slice_trim(path).n)
            findings_error(&l->findings, check_siblings(c, "storePathCommitLog", slice_trim(path)));
    }
}

/* --- shards that are no longer configured --- */

struct log_search {
    const char *directory;
    bool has_records;
};

/* A store prepares log files ahead, which hold only zeros until a record is written. A file that
 * cannot be read counts as data. */
static void examine_log_file(void *ctx, const char *name)
{
    struct log_search *search = ctx;
    char path[PATH_MAX];
    struct file *file = NULL;
    uint64_t start = 0;
    size_t length = 0;
    if (search->has_records || strspn(name, "0123456789") != strlen(name)) return;
    snprintf(path, sizeof path, "%s/%s", search->directory, name);
    err_t e = fs_open(fs_real(), path, FILE_READ, &file);
    if (!e) e = file_read_at(file, 0, &start, sizeof start, &length);
    search->has_records = e || start;
    err_free(e);
    file_close(file);
}

static bool has_records_in(const char *directory)
{
    struct log_search search = {.directory = directory};
    if (access(directory, F_OK)) return false;
    err_t e = fs_list(fs_real(), directory, examine_log_file, &search);
    bool has_records = e || search.has_records;
    err_free(e);
    return has_records;
}

bool shards_has_records(const struct config *c)
{
    struct buf list = BUF_EMPTY;
    bool has_records = false;
    buf_printf(&list, "%s,%s", c->store.read_only_folders ?: "", c->store.log_folder ?: "");
    if (!c->store.log_folder) buf_printf(&list, "%s/commitlog", c->store.root);
    for (struct slice rest = buf_slice(&list), item; rest.n && slice_split(&rest, ',', &item);) {
        char *path = must_dup(slice_trim(item));
        has_records |= has_records_in(path);
        free(path);
    }
    buf_done(&list);
    return has_records;
}

static err_t check_unused_log(const struct config *c, size_t index, struct slice directory)
{
    char *path = shard_path(c->store.root, directory, index);
    err_t e = NULL;
    if (has_records_in(path))
        e = err_new(ERR_CONFIG,
                    "shards=%d would leave the messages of shard %zu in %s unserved: set "
                    "shards=%zu or more, or drain that shard and move its directories away",
                    c->broker.shards, index, path, index + 1);
    free(path);
    return e;
}

/* If the shard came back, it would accept users, passwords and webhook tokens that were removed
 * meanwhile. */
static err_t check_unused_accounts(const struct config *c, size_t index)
{
    static const struct {
        enum table_id id;
        const char *suffix;
    } files[] = {{TABLE_ACCOUNTS, ""}, {TABLE_ACCOUNTS, ".bak"}, {TABLE_BRIDGES, ""}};
    char *store = shard_path(c->store.root, slice_text(c->store.root), index);
    err_t e = NULL;
    for (size_t i = 0; !e && i < sizeof files / sizeof *files; i++) {
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s/config/%s%s", store, saved_tables[files[i].id].file,
                 files[i].suffix);
        if (access(path, F_OK)) continue;
        e = err_new(ERR_CONFIG,
                    "shards=%d leaves out shard %zu, whose %s in %s would become outdated: set "
                    "shards=%zu or more, or move that directory away",
                    c->broker.shards, index,
                    files[i].id == TABLE_ACCOUNTS ? "users" : "mirrors, rules and webhooks", store,
                    index + 1);
    }
    free(store);
    return e;
}

static err_t check_unused_shard(const struct config *c, size_t index)
{
    char usual[PATH_MAX];
    const char *lists[] = {c->store.log_folder, c->store.read_only_folders};
    snprintf(usual, sizeof usual, "%s/commitlog", c->store.root);
    err_t e = check_unused_log(c, index, slice_text(usual));
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        for (struct slice rest = slice_text(lists[i]), path;
             !e && rest.n && slice_split(&rest, ',', &path);) {
            if (slice_trim(path).n) e = check_unused_log(c, index, slice_trim(path));
        }
    }
    return e ? e : check_unused_accounts(c, index);
}

void shards_preflight(struct launch *l)
{
    const struct config *c = l->broker;
    if (!c || !c->store.root) return;
    err_t e = NULL;
    for (size_t index = SHARDS_MAX - 1; !e && index >= l->shard_count; index--) {
        e = check_unused_shard(c, index);
    }
    findings_error(&l->findings, e);
    if (l->shard_count == 1) return;
    const char *conflict = find_conflict(c);
    if (conflict)
        findings_error(&l->findings, err_new(ERR_CONFIG, "shards=%d is not supported with %s",
                                             c->broker.shards, conflict));
    check_directories(l, c);
}
