#include "os/file.h"
#include "base/buf.h"
#include "os/file_maps.h"
#include "os/residency_epoch.h"
#include "os/server_clock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

struct real_file {
    struct file file;
    int fd;
    char path[];
};

static int fd_of(struct file *f) { return ((struct real_file *)f)->fd; }
static const char *path_of(struct file *f) { return ((struct real_file *)f)->path; }

static err_t failed(const char *what, const char *path)
{
    int number = errno;
    enum err_code code = number == ENOENT ? ERR_NOT_FOUND : number == ENOSPC || number == EDQUOT ? ERR_DISK_FULL
                       : number == EAGAIN ? ERR_NOT_IN_MEMORY : ERR_IO;
    return err_new(code, "%s %s: %s", what, path, strerror(number));
}

/* Fails with EAGAIN when the name is not in memory. Kernels, and sandboxes, that do not know how are asked the usual way. */
static int open_cached(const char *path, int flags)
{
    struct open_how how = {.flags = (uint64_t)flags, .resolve = RESOLVE_CACHED};
    int fd = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
    if (fd >= 0 || errno == EAGAIN || errno == ENOENT) return fd;
    return open(path, flags);
}

static err_t real_open(struct fs *fs, const char *path, enum file_mode mode, struct file **out)
{
    bool creates = mode == FILE_CREATE || mode == FILE_CREATE_SECRET;
    int flags = (mode == FILE_READ ? O_RDONLY : O_RDWR) | (creates ? O_CREAT : 0) | O_CLOEXEC;
    int fd = mode == FILE_WRITE_CACHED ? open_cached(path, flags) : open(path, flags, mode == FILE_CREATE_SECRET ? 0600 : 0644);
    if (fd < 0) return failed("open", path);
    struct real_file *f = must_alloc(sizeof *f + strlen(path) + 1);
    f->file.fs = fs;
    f->fd = fd;
    strcpy(f->path, path);
    *out = &f->file;
    return NULL;
}

static void real_close(struct file *f)
{
    close(fd_of(f));
    free(f);
}

/* Retention compares modification times with the server's time, but the kernel takes them from the system clock. */
static void correct_modification_time(struct file *f)
{
    const struct server_clock *clock = server_clock_of_process();
    if (!server_clock_ignored_ms(clock)) return;
    int64_t now_ms = server_clock_now_ms(clock);
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = now_ms / 1000, .tv_nsec = now_ms % 1000 * 1000000}};
    (void)futimens(fd_of(f), times);   /* Only the file's owner may; the write has succeeded anyway. */
}

static err_t real_write_at(struct file *f, int64_t at, const void *p, size_t n)
{
    const uint8_t *from = p;
    while (n) {
        ssize_t done = pwrite(fd_of(f), from, n, at);
        if (done < 0 && errno == EINTR) continue;
        if (done < 0) return failed("write", path_of(f));
        from += done;
        at += done;
        n -= (size_t)done;
    }
    correct_modification_time(f);
    return NULL;
}

static err_t real_read_at(struct file *f, int64_t at, void *p, size_t n, size_t *out_n)
{
    uint8_t *to = p;
    size_t got = 0;
    while (got < n) {
        ssize_t done = pread(fd_of(f), to + got, n - got, at + (int64_t)got);
        if (done < 0 && errno == EINTR) continue;
        if (done < 0) return failed("read", path_of(f));
        if (done == 0) break;
        got += (size_t)done;
    }
    *out_n = got;
    return NULL;
}

static err_t real_read_cached(struct file *f, int64_t at, void *p, size_t n, size_t *out_n)
{
    uint8_t *to = p;
    size_t got = 0;
    while (got < n) {
        struct iovec part = {to + got, n - got};
        ssize_t done = preadv2(fd_of(f), &part, 1, at + (int64_t)got, RWF_NOWAIT);
        if (done < 0 && errno == EINTR) continue;
        /* Some file systems lack RWF_NOWAIT. In Linux 5.9 and 5.10 it can return 0 before the end of the file (readv(2), BUGS). */
        if (done == 0 || (done < 0 && errno == EOPNOTSUPP)) return real_read_at(f, at, p, n, out_n);
        if (done < 0) return failed("read", path_of(f));
        got += (size_t)done;
    }
    *out_n = got;
    return NULL;
}

err_t fs_real_sync_error(struct file *f, int number)
{
    errno = number;
    return failed("sync", path_of(f));
}

static err_t real_sync(struct file *f)
{
    return fdatasync(fd_of(f)) ? fs_real_sync_error(f, errno) : NULL;
}

static err_t real_set_size(struct file *f, int64_t size)
{
    return ftruncate(fd_of(f), size) ? failed("set the size of", path_of(f)) : NULL;
}

/* Offsets and tables must still be saved when the log has filled the disk. An allocation that is
 * bound to fail is not tried either: it takes all free blocks first, and ext4 keeps them. */
static bool leaves_spare_space(struct file *f, int64_t size)
{
    enum { SPARE_PERCENT = 2, SPARE_BYTES_MAX = 64 << 20, STAT_BLOCK_BYTES = 512 };
    struct stat s;
    struct statvfs v;
    if (fstat(fd_of(f), &s) || fstatvfs(fd_of(f), &v) || !v.f_blocks) return true;
    int64_t missing = size - (int64_t)s.st_blocks * STAT_BLOCK_BYTES;
    uint64_t spare = v.f_blocks * v.f_frsize / 100 * SPARE_PERCENT;
    if (spare > SPARE_BYTES_MAX) spare = SPARE_BYTES_MAX;
    return missing <= 0 || v.f_bavail * v.f_frsize >= (uint64_t)missing + spare;
}

static err_t real_allocate(struct file *f, int64_t size)
{
    int number = leaves_spare_space(f, size) ? posix_fallocate(fd_of(f), 0, size) : ENOSPC;
    if (!number) return NULL;
    errno = number;
    return failed("allocate", path_of(f));
}

static err_t real_size(struct file *f, int64_t *out)
{
    struct stat s;
    if (fstat(fd_of(f), &s)) return failed("stat", path_of(f));
    *out = s.st_size;
    return NULL;
}

static err_t real_map(struct file *f, int64_t size, const uint8_t **out)
{
    void *p = mmap(NULL, (size_t)size, PROT_READ, MAP_SHARED, fd_of(f), 0);
    if (p == MAP_FAILED) return failed("map", path_of(f));
    file_maps_add(p, (size_t)size, fd_of(f), path_of(f));
    *out = p;
    return NULL;
}

static _Atomic uint32_t evictions_begun, evictions_ended;

static int64_t count_major_faults(void)
{
    struct rusage usage;
    return getrusage(RUSAGE_THREAD, &usage) ? 0 : usage.ru_majflt;
}

static uint32_t real_residency_epoch(struct fs *fs, int64_t mono_ms)
{
    static _Thread_local struct residency_epoch epoch = {.count_major_faults = count_major_faults};
    (void)fs;
    return residency_epoch_at(&epoch, mono_ms, (struct eviction_counts){evictions_begun, evictions_ended});
}

/* The epoch ends before another file can get the address. */
static void real_unmap(struct fs *fs, const uint8_t *p, int64_t size)
{
    (void)fs;
    evictions_begun++;
    evictions_ended++;
    file_maps_remove(p);
    munmap((void *)p, (size_t)size);
}

static size_t page_bytes(void) { return (size_t)sysconf(_SC_PAGESIZE); }

static size_t real_in_memory(struct fs *fs, const uint8_t *p, size_t n)
{
    enum { PAGES = 4096 };
    unsigned char there[PAGES];
    n = map_guard_intact_bytes(p, n);
    size_t page = page_bytes(), before = (uintptr_t)p % page, left = before + n, found = 0;
    uint8_t *from = (uint8_t *)p - before;
    (void)fs;
    while (found < left) {
        size_t pages = (left - found + page - 1) / page;
        if (pages > PAGES) pages = PAGES;
        if (mincore(from + found, pages * page, there)) return n;   /* it cannot be told: as if there were only memory */
        for (size_t i = 0; i < pages; i++, found += page)
            if (!(there[i] & 1)) return found > before ? found - before : 0;
    }
    return n;
}

/* Without target nodes, move_pages(2) moves nothing, and reports the node of each page that is in
 * the page table. Kernels without NUMA, and most containers, refuse the call. */
static uint64_t real_which_in_memory(struct fs *fs, const struct slice *parts, size_t count)
{
    enum { PARTS = 64, PAGES = 256 };
    static _Thread_local bool is_refused;
    const void *pages[PAGES];
    int node[PAGES];
    uint8_t part_of[PAGES];
    size_t page = page_bytes(), n = 0;
    uint64_t found = 0;
    (void)fs;
    if (is_refused) return 0;
    for (size_t i = 0; i < count && i < PARTS; i++) {
        size_t before = (uintptr_t)parts[i].p % page;
        if ((before + parts[i].n + page - 1) / page > PAGES - n) continue;
        for (size_t at = 0; at < before + parts[i].n; at += page, n++) {
            pages[n] = parts[i].p - before + at;
            part_of[n] = (uint8_t)i;
        }
        found |= (uint64_t)1 << i;
    }
    if (!n) return 0;
    is_refused = syscall(SYS_move_pages, 0, n, pages, NULL, node, 0) != 0;
    if (is_refused) return 0;
    for (size_t i = 0; i < n; i++)
        if (node[i] < 0) found &= ~((uint64_t)1 << part_of[i]);
    return found;
}

/* Enters the pages into the page table, so that their reader takes no faults. Returns false if one is unreadable. */
static bool touch_pages(const uint8_t *from, size_t n)
{
    map_guard_begin();
    for (size_t i = 0, page = page_bytes(); i < n; i += page) (void)*(const volatile uint8_t *)(from + i);
    bool is_intact = map_guard_intact_bytes(from, n) == n;
    map_guard_end();
    return is_intact;
}

/* First all of it is asked for, so that the disk can read it in one go; then what is needed is waited for. */
static err_t real_fetch(struct fs *fs, const uint8_t *p, size_t n, size_t ahead)
{
    size_t before = (uintptr_t)p % page_bytes();
    uint8_t *from = (uint8_t *)p - before;
    (void)madvise(from, before + n + ahead, MADV_WILLNEED);   /* advice: what counts is told below */
    if (!n) return NULL;
    size_t present = real_in_memory(fs, p, n);
    err_t e = present < n ? file_maps_read(p + present, n - present) : NULL;
    if (!e && !touch_pages(from, before + n)) e = err_new(ERR_IO, "read a mapped file: %s", strerror(EIO));
    return e;
}

/* The kernel keeps a page for as long as a map has it. */
static void real_evict(struct file *f, const uint8_t *map, int64_t at, int64_t n)
{
    int64_t page = (int64_t)page_bytes(), from = (at + page - 1) / page * page, to = (at + n) / page * page;
    if (from >= to) return;
    evictions_begun++;
    (void)madvise((void *)(map + from), (size_t)(to - from), MADV_DONTNEED);
    (void)posix_fadvise(fd_of(f), from, to - from, POSIX_FADV_DONTNEED);
    evictions_ended++;
}

/* An open file description lock conflicts with the Java broker's fcntl lock on the first byte, and
 * with a second open of the file in this process. It must be the only lock taken: on NFS, flock(2)
 * is a byte-range lock too, and the two would conflict with each other. */
static err_t real_lock(struct file *f)
{
    struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = 0, .l_len = 1};
    if (!fcntl(fd_of(f), F_OFD_SETLK, &range)) return NULL;
    if (errno == EWOULDBLOCK || errno == EACCES || errno == EAGAIN)
        return err_new(ERR_LOCKED, "%s is locked by another process", path_of(f));
    return failed("lock", path_of(f));
}

static err_t real_make_folder(struct fs *fs, const char *path)
{
    (void)fs;
    char part[PATH_MAX];
    size_t n = strlen(path);
    if (n >= sizeof part) return err_new(ERR_IO, "path too long: %s", path);
    for (size_t i = 1; i <= n; i++) {
        if (path[i] != '/' && path[i]) continue;
        memcpy(part, path, i);
        part[i] = 0;
        if (mkdir(part, 0755) && errno != EEXIST) return failed("create the directory", part);
    }
    struct stat s;
    if (stat(path, &s)) return failed("stat", path);
    return S_ISDIR(s.st_mode) ? NULL : err_new(ERR_IO, "%s is not a directory", path);
}

static err_t real_sync_folder(struct fs *fs, const char *path)
{
    (void)fs;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return failed("open the directory", path);
    err_t e = fsync(fd) ? failed("sync the directory", path) : NULL;
    close(fd);
    return e;
}

static err_t real_sync_all(struct fs *fs, const char *path)
{
    (void)fs;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return failed("open the directory", path);
    err_t e = syncfs(fd) ? failed("sync the file system of", path) : NULL;
    close(fd);
    return e;
}

static err_t real_remove(struct fs *fs, const char *path)
{
    (void)fs;
    return remove(path) ? failed("remove", path) : NULL;
}

static err_t real_rename(struct fs *fs, const char *from, const char *to)
{
    (void)fs;
    return rename(from, to) ? failed("rename", from) : NULL;
}

static err_t real_used_percent(struct fs *fs, const char *path, int32_t *out)
{
    (void)fs;
    struct statvfs v;
    if (statvfs(path, &v)) return failed("get the free disk space of", path);
    uint64_t used = v.f_blocks - v.f_bfree, all = used + v.f_bavail;
    *out = all ? (int32_t)((used * 100 + all - 1) / all) : 0;
    return NULL;
}

static struct disk_space real_space(struct fs *fs, const char *path)
{
    (void)fs;
    struct statvfs v;
    if (statvfs(path, &v)) return (struct disk_space){0};
    return (struct disk_space){
        .total_bytes = (int64_t)(v.f_blocks * v.f_frsize),
        .free_bytes = (int64_t)(v.f_bfree * v.f_frsize),
    };
}

static err_t real_exchange(struct fs *fs, const char *a, const char *b)
{
    (void)fs;
    if (!renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE)) return NULL;
    if (errno == EINVAL || errno == ENOSYS)
        return err_new(ERR_NOT_SUPPORTED, "the file system cannot atomically exchange %s and %s", a,
                       b);
    return failed("exchange", a);
}

static err_t real_link(struct fs *fs, const char *from, const char *to, bool *out_existed)
{
    (void)fs;
    struct stat s;
    bool is_refused = link(from, to) != 0;
    if (is_refused && errno != EEXIST) return failed("create the hard link", to);
    /* NFS answers a repeated request with EEXIST, although the first one made the link. */
    if (is_refused && stat(from, &s)) return failed("stat", from);
    *out_existed = is_refused && s.st_nlink == 1;
    return NULL;
}

static err_t real_info(struct fs *fs, const char *path, struct file_info *out)
{
    (void)fs;
    struct stat s;
    if (stat(path, &s)) return failed("stat", path);
    *out = (struct file_info){
        .size = s.st_size,
        .modified_ms = (int64_t)s.st_mtim.tv_sec * 1000 + s.st_mtim.tv_nsec / 1000000,
        .disk_bytes = (int64_t)s.st_blocks * 512,
        .folder = S_ISDIR(s.st_mode),
    };
    return NULL;
}

static int by_name(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

static err_t real_list(struct fs *fs, const char *path, void (*each)(void *ctx, const char *name), void *ctx)
{
    (void)fs;
    DIR *d = opendir(path);
    if (!d) return errno == ENOENT ? NULL : failed("list", path);
    struct buf names = BUF_EMPTY;   /* of char * */
    for (;;) {
        errno = 0;
        struct dirent *entry = readdir(d);
        if (!entry) break;
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, "..")) continue;
        char *name = must_strdup(entry->d_name);
        buf_put(&names, &name, sizeof name);
    }
    err_t e = errno ? failed("list", path) : NULL;
    closedir(d);
    char **all = (char **)(void *)names.p;
    size_t n = names.n / sizeof *all;
    if (n) qsort(all, n, sizeof *all, by_name);
    for (size_t i = 0; i < n; i++) {
        if (!e) each(ctx, all[i]);
        free(all[i]);
    }
    buf_done(&names);
    return e;
}

static const struct fs_ops real_ops = {
    .open = real_open, .close = real_close, .write_at = real_write_at, .read_at = real_read_at,
    .read_cached = real_read_cached, .in_memory = real_in_memory, .which_in_memory = real_which_in_memory,
    .residency_epoch = real_residency_epoch, .fetch = real_fetch, .evict = real_evict, .sync = real_sync,
    .set_size = real_set_size, .allocate = real_allocate, .size = real_size, .map = real_map, .unmap = real_unmap,
    .lock = real_lock, .make_folder = real_make_folder, .sync_folder = real_sync_folder,
    .sync_all = real_sync_all, .used_percent = real_used_percent, .space = real_space, .remove = real_remove,
    .rename = real_rename, .exchange = real_exchange, .link = real_link, .info = real_info, .list = real_list, .descriptor = fd_of,
};

struct fs *fs_real(void)
{
    static struct fs real = {&real_ops};
    return &real;
}

err_t fs_read_file(struct fs *fs, const char *path, size_t limit, struct buf *out)
{
    struct file *f;
    err_t e = fs_open(fs, path, FILE_READ, &f);
    if (e) return e;
    int64_t size;
    size_t got = 0;
    e = file_size(f, &size);
    if (!e && (uint64_t)size > limit) e = err_new(ERR_CORRUPT, "%s is larger than %zu bytes", path, limit);
    if (!e && size > 0) {
        buf_reserve(out, (size_t)size);
        e = file_read_at(f, 0, out->p + out->n, (size_t)size, &got);
    }
    if (!e) out->n += got;
    file_close(f);
    return e;
}

static err_t write_whole(struct fs *fs, const char *path, enum file_mode mode, struct slice text)
{
    struct file *f;
    err_t e = fs_open(fs, path, mode, &f);
    if (e) return e;
    int64_t size = 0;
    e = file_size(f, &size);
    if (!e && size > (int64_t)text.n) e = file_set_size(f, (int64_t)text.n);
    if (!e) e = file_write_at(f, 0, text.p, text.n);
    if (!e) e = file_sync(f);
    file_close(f);
    return e;
}

static const char *folder_of(const char *path, char folder[static PATH_MAX])
{
    snprintf(folder, PATH_MAX, "%s", path);
    char *slash = strrchr(folder, '/');
    if (slash) slash[slash == folder] = 0;   /* the root keeps its slash */
    return slash ? folder : ".";
}

/* Its name, or that it has none any more, survives a power cut. */
static err_t sync_folder_of(struct fs *fs, const char *path)
{
    char folder[PATH_MAX];
    return fs_sync_folder(fs, folder_of(path, folder));
}

static err_t replace(struct fs *fs, const char *path, enum file_mode mode, struct slice text)
{
    char fresh[PATH_MAX], old[PATH_MAX];
    if (snprintf(fresh, sizeof fresh, "%s.tmp", path) >= (int)sizeof fresh) return err_new(ERR_IO, "path too long: %s", path);
    snprintf(old, sizeof old, "%s.bak", path);
    err_t e = write_whole(fs, fresh, mode, text);
    if (e) return e;
    e = fs_rename(fs, path, old);
    if (e && err_code(e) == ERR_NOT_FOUND) {
        err_free(e);   /* the first time there is no old file */
        e = NULL;
    }
    if (!e) e = fs_rename(fs, fresh, path);
    return e ? e : sync_folder_of(fs, path);
}

err_t fs_replace_file(struct fs *fs, const char *path, struct slice text) { return replace(fs, path, FILE_CREATE, text); }
err_t fs_replace_secret_file(struct fs *fs, const char *path, struct slice text) { return replace(fs, path, FILE_CREATE_SECRET, text); }

err_t fs_put_file(struct fs *fs, const char *path, struct slice text)
{
    char fresh[PATH_MAX], folder[PATH_MAX];
    if (snprintf(fresh, sizeof fresh, "%s.tmp", path) >= (int)sizeof fresh) return err_new(ERR_IO, "path too long: %s", path);
    err_t e = fs_make_durable_folder(fs, folder_of(path, folder));
    if (!e) e = write_whole(fs, fresh, FILE_CREATE, text);
    if (!e) e = fs_rename(fs, fresh, path);
    return e ? e : sync_folder_of(fs, path);
}

bool fs_real_may_replace(const char *path)
{
    char folder[PATH_MAX];
    return (!access(path, W_OK) || errno == ENOENT) && !access(folder_of(path, folder), W_OK);
}

err_t fs_remove_for_good(struct fs *fs, const char *path)
{
    err_t e = fs_remove(fs, path);
    return e ? e : sync_folder_of(fs, path);
}

static bool is_there(struct fs *fs, const char *path)
{
    struct file_info info;
    err_t e = fs_info(fs, path, &info);
    err_free(e);
    return !e;
}

/* Cuts the last name off; nothing is left of "name" and "/name". Returns the folder that holds it. */
static const char *cut_last(char *path)
{
    char *slash = strrchr(path, '/');
    if (!slash) {
        *path = 0;
        return ".";
    }
    *slash = 0;
    return slash == path ? "/" : path;
}

err_t fs_make_durable_folder(struct fs *fs, const char *path)
{
    char parent[PATH_MAX];
    if (snprintf(parent, sizeof parent, "%s", path) >= (int)sizeof parent) return err_new(ERR_IO, "path too long: %s", path);
    if (is_there(fs, path)) {   /* perhaps since a moment ago, by somebody who failed or died before the names were synced */
        while (*parent)
            err_drop(fs_sync_folder(fs, cut_last(parent)),
                     "a parent directory that cannot be opened was not created by this process");
        return NULL;
    }
    size_t there;
    do {
        there = strlen(cut_last(parent));
    } while (*parent && !is_there(fs, parent));
    snprintf(parent, sizeof parent, "%s", path);
    err_t e = fs_make_folder(fs, path);
    while (!e && strlen(parent) > there) e = fs_sync_folder(fs, cut_last(parent));
    return e;
}

struct tree {
    struct fs *fs;
    const char *path;
    err_t e;
};

static void remove_below(void *ctx, const char *name)
{
    struct tree *t = ctx;
    if (t->e) return;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", t->path, name);
    t->e = fs_remove_tree(t->fs, path);
}

err_t fs_remove_tree(struct fs *fs, const char *path)
{
    struct file_info info;
    err_t e = fs_info(fs, path, &info);
    if (e && err_code(e) == ERR_NOT_FOUND) {
        err_free(e);
        return NULL;
    }
    if (e) return e;
    if (info.folder) {
        struct tree t = {fs, path, NULL};
        e = fs_list(fs, path, remove_below, &t);
        if (!e) e = t.e;
        if (e) return e;
    }
    return fs_remove(fs, path);
}
