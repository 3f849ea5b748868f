#include "app/rocksdb.h"

#include <dlfcn.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>

/* The part of RocksDB's C interface that is used, with its opaque handles as void *. */
#define FUNCTIONS(F)                                                                                                             \
    F(void *, options_create, void)                                                                                              \
    F(void, options_destroy, void *)                                                                                             \
    F(void, options_set_max_open_files, void *, int)                                                                             \
    F(void, options_set_wal_recovery_mode, void *, int)                                                                          \
    F(void *, readoptions_create, void)                                                                                          \
    F(void, readoptions_destroy, void *)                                                                                         \
    F(char **, list_column_families, void *, const char *, size_t *, char **)                                                    \
    F(void, list_column_families_destroy, char **, size_t)                                                                       \
    F(void *, open_for_read_only_column_families, void *, const char *, int, const char **, void **, void **, unsigned char,     \
      char **)                                                                                                                   \
    F(void, column_family_handle_destroy, void *)                                                                                \
    F(void, close, void *)                                                                                                       \
    F(void *, create_iterator_cf, void *, void *, void *)                                                                        \
    F(void, iter_seek_to_first, void *)                                                                                          \
    F(unsigned char, iter_valid, void *)                                                                                         \
    F(void, iter_next, void *)                                                                                                   \
    F(const uint8_t *, iter_key, void *, size_t *)                                                                               \
    F(const uint8_t *, iter_value, void *, size_t *)                                                                             \
    F(void, iter_get_error, void *, char **)                                                                                     \
    F(void, iter_destroy, void *)                                                                                                \
    F(void, free, void *)

/* Each open table file keeps its index in memory. By default RocksDB silently drops all that follows corruption in its write-ahead log. */
enum { OPEN_FILES_MAX = 128, TOLERATE_ONLY_A_TORN_TAIL = 0 };

#define MEMBER(result, name, ...) result (*name)(__VA_ARGS__);
static struct {
    FUNCTIONS(MEMBER)
} rocks;

/* Its soname changes with every release, and the name without a version comes with the headers alone. */
static void *open_library(void)
{
    const char *named = getenv("SKYLARK_ROCKSDB");
    if (named && *named) return dlopen(named, RTLD_LAZY);
    void *library = dlopen("librocksdb.so", RTLD_LAZY);
    glob_t found;
    if (library || glob("/usr/{local/lib,lib/*-linux-*,lib64,lib}/librocksdb.so.*", GLOB_BRACE, NULL, &found)) return library;
    for (size_t i = 0; !library && i < found.gl_pathc; i++) library = dlopen(found.gl_pathv[i], RTLD_LAZY);
    globfree(&found);
    return library;
}

static err_t load(void)
{
    void *library = open_library();
    bool whole = library;
#define FIND(result, name, ...) whole = whole && (rocks.name = (result(*)(__VA_ARGS__))dlsym(library, "rocksdb_" #name));
    FUNCTIONS(FIND)
    if (whole) return NULL;
    return err_new(ERR_IO,
                   "this command needs librocksdb: install it (Debian 12: librocksdb7.8, Debian 13: librocksdb9.10), or name its file in "
                   "SKYLARK_ROCKSDB (%s)",
                   dlerror());
}

static bool has_family(void *options, const char *path, const char *family, char **complaint)
{
    size_t count = 0;
    bool has = false;
    char **names = rocks.list_column_families(options, path, &count, complaint);
    for (size_t i = 0; i < count; i++) has |= !strcmp(names[i], family);
    rocks.list_column_families_destroy(names, count);
    return has && !*complaint;
}

static err_t walk(void *db, void *family, admin_rocksdb_entry *each, void *ctx, char **complaint)
{
    void *options = rocks.readoptions_create(), *at = rocks.create_iterator_cf(db, options, family);
    err_t e = NULL;
    for (rocks.iter_seek_to_first(at); !e && rocks.iter_valid(at); rocks.iter_next(at)) {
        struct slice key, value;
        key.p = rocks.iter_key(at, &key.n);
        value.p = rocks.iter_value(at, &value.n);
        e = each(ctx, key, value);
    }
    rocks.iter_get_error(at, complaint);
    rocks.iter_destroy(at);
    rocks.readoptions_destroy(options);
    return e;
}

err_t rocksdb_read(const char *path, const char *family, admin_rocksdb_entry *each, void *ctx)
{
    err_t e = load();
    if (e) return e;
    const char *names[] = {"default", family}; /* the default one must always be opened */
    int count = strcmp(family, "default") ? 2 : 1;
    char *complaint = NULL;
    void *options = rocks.options_create(), *of_each[] = {options, options}, *handles[2], *db = NULL;
    rocks.options_set_max_open_files(options, OPEN_FILES_MAX);
    rocks.options_set_wal_recovery_mode(options, TOLERATE_ONLY_A_TORN_TAIL);
    if (has_family(options, path, family, &complaint))
        db = rocks.open_for_read_only_column_families(options, path, count, names, of_each, handles, 0, &complaint);
    if (db) {
        e = walk(db, handles[count - 1], each, ctx, &complaint);
        while (count--) rocks.column_family_handle_destroy(handles[count]);
        rocks.close(db);
    }
    if (!e && complaint) e = err_new(ERR_IO, "%s is not a readable RocksDB database: %s", path, complaint);
    rocks.free(complaint);
    rocks.options_destroy(options);
    return e;
}
