#include "os/file_identity.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

static err_t read_from_kernel(int fd, const char *path, struct file_identity *out)
{
    struct stat basic;
    struct statx more;
    if (fstat(fd, &basic)) return err_new(ERR_IO, "stat %s: %s", path, strerror(errno));
    *out = (struct file_identity){basic.st_ino};
    if (!statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &more) && more.stx_mask & STATX_BTIME)
        out->birth_ns = (uint64_t)more.stx_btime.tv_sec * 1000000000 + more.stx_btime.tv_nsec;
    return NULL;
}

err_t file_identity_read(struct fs *fs, const char *path, enum file_mode mode,
                         struct file_identity *out)
{
    struct file *file;
    err_t e = fs_open(fs, path, mode, &file);
    if (e) return e;
    if (fs->ops->descriptor)
        e = read_from_kernel(fs->ops->descriptor(file), path, out);
    else
        *out = (struct file_identity){0};
    file_close(file);
    return e;
}

bool file_identity_eq(struct file_identity a, struct file_identity b)
{
    return a.inode == b.inode && (a.birth_ns == b.birth_ns || !a.birth_ns || !b.birth_ns);
}
