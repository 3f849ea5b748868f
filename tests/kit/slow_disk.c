/* The library that slow_disk.py preloads. While the file $SLOW_DISK_FILE exists, each sync appends
 * a byte to it, and takes $SLOW_DISK_MS longer. With $SLOW_DISK_READS, so does each pread.
 * io_submit is refused meanwhile, so that Skylark syncs on a worker. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static void delay_call(void)
{
    const char *path = getenv("SLOW_DISK_FILE");
    const char *delay_ms = getenv("SLOW_DISK_MS");
    if (!path || !delay_ms) return;
    int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fd < 0) return;
    if (write(fd, ".", 1) == 1) poll(NULL, 0, (int)strtol(delay_ms, NULL, 10));
    close(fd);
}

long syscall(long sysno, ...)
{
    const char *path = getenv("SLOW_DISK_FILE");
    if (sysno == SYS_io_submit && path && !access(path, F_OK)) {
        errno = EAGAIN;
        return -1;
    }
    long args[6];
    va_list list;
    va_start(list, sysno);
    for (int i = 0; i < 6; i++)
        args[i] = va_arg(list, long);
    va_end(list);
    long (*next)(long, ...) = dlsym(RTLD_NEXT, "syscall");
    return next(sysno, args[0], args[1], args[2], args[3], args[4], args[5]);
}

int fsync(int fd)
{
    delay_call();
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    delay_call();
    return (int)syscall(SYS_fdatasync, fildes);
}

int msync(void *addr, size_t len, int flags)
{
    delay_call();
    return (int)syscall(SYS_msync, addr, len, flags);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    if (getenv("SLOW_DISK_READS")) delay_call();
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}
