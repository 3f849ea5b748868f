/* load.c: reads several files, directories and standard input as one definitions file. */
#include "admin/definitions_file/file.h"

#include "admin/run.h"
#include "base/config/properties_file.h"
#include "base/text.h"
#include "os/file.h"

struct listing {
    struct arena *arena;
    const char *directory;
    struct decl_names paths;
};

/* Hidden names include .git, and the second copy of each file in a mounted ConfigMap. */
static void add_entry(void *ctx, const char *name)
{
    struct listing *listing = ctx;
    struct buf path = BUF_EMPTY;
    if (name[0] == '.') return;
    buf_put_text(&path, listing->directory);
    buf_printf(&path, "%s%s", path.p[path.n - 1] == '/' ? "" : "/", name);
    *DECL_APPEND(listing->arena, listing->paths) = decl_take(&path, listing->arena);
}

static bool has_known_extension(const char *path)
{
    const char *dot = strrchr(path, '.');
    return dot &&
           !(strcasecmp(dot, ".yaml") && strcasecmp(dot, ".yml") && strcasecmp(dot, ".json"));
}

static err_t load_text(struct decl_file *file, const char *path)
{
    bool is_input = !strcmp(path, "-");
    struct slice text = {0};
    if (++file->file_count > DECL_FILES_MAX)
        return err_new(ERR_CONFIG, "%s: more than %d files", path, DECL_FILES_MAX);
    file->path = is_input ? "standard input" : path;
    return file->call->read_file(is_input ? "/dev/stdin" : path, &text)
               ?: decl_file_add(file, text);
}

/* With --prune, to overlook a file would delete its topics. So every entry must be readable. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static err_t load_directory(struct decl_file *file, const char *path, int depth)
{
    struct listing listing = {file->arena, path};
    if (depth > DECL_DIRECTORY_DEPTH_MAX)
        return err_new(ERR_CONFIG, "%s: more than %d levels of directories", path,
                       DECL_DIRECTORY_DEPTH_MAX);
    err_t e = fs_list(file->call->fs, path, add_entry, &listing);
    for (size_t i = 0; !e && i < listing.paths.count; i++) {
        const char *entry = (const char *)listing.paths.items[i].p;
        struct file_info info;
        e = fs_info(file->call->fs, entry, &info);
        if (!e && info.folder)
            e = load_directory(file, entry, depth + 1);
        else if (!e && has_known_extension(entry))
            e = load_text(file, entry);
    }
    return e;
}

static err_t load_path(struct decl_file *file, const char *path)
{
    struct file_info info = {0};
    size_t earlier = file->file_count;
    if (file->call->fs && strcmp(path, "-") != 0)
        err_drop(fs_info(file->call->fs, path, &info), "reading the file gives the error");
    err_t e = info.folder ? load_directory(file, path, 1) : load_text(file, path);
    if (e || file->file_count > earlier) return e;
    return err_new(ERR_CONFIG, "%s: the directory has no .yaml, .yml or .json file", path);
}

err_t decl_file_load(struct decl_file *file, const struct slice *paths, size_t count)
{
    if (!file->call || !file->call->read_file)
        return err_new(ERR_NOT_SUPPORTED, "reading files is not available in this environment");
    err_t e = NULL;
    for (size_t i = 0; !e && i < count; i++) {
        char *room = arena_take(file->arena, paths[i].n + 1);
        e = load_path(file, slice_place(&room, paths[i]));
    }
    return e ? e : decl_file_finish(file);
}

err_t definitions_file_settings(const struct admin_call *call, const struct slice *paths,
                                size_t count, struct slice broker_name, struct buf *out)
{
    struct arena arena = {.limit = SIZE_MAX};
    struct decl_file file = {.call = call, .arena = &arena};
    err_t e = decl_file_load(&file, paths, count);
    for (size_t i = 0; !e && i < file.set.lists[DECL_SETTING].count; i++) {
        const struct decl *setting = &file.set.lists[DECL_SETTING].items[i];
        if (setting->brokers.count && !decl_names_have(setting->brokers, broker_name)) continue;
        properties_file_put(out, setting->name, decl_text(setting, "value", &arena));
    }
    arena_done(&arena);
    return e;
}

err_t admin_check_definitions_file(const struct admin_call *call, const struct slice *paths,
                                   size_t count)
{
    struct arena arena = {.limit = SIZE_MAX};
    err_t e = decl_file_load(&(struct decl_file){.call = call, .arena = &arena}, paths, count);
    arena_done(&arena);
    return e;
}
