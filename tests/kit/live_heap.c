/* The library that live_heap.py preloads. It counts the allocations that have not been freed in
 * the file $LIVE_HEAP_FILE, by their size. glibc and mimalloc both export the __libc_ names. */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

void *real_malloc(size_t size) __asm__("__libc_malloc");
void *real_calloc(size_t count, size_t size) __asm__("__libc_calloc");
void *real_realloc(void *block, size_t size) __asm__("__libc_realloc");
void *real_memalign(size_t alignment, size_t size) __asm__("__libc_memalign");
void real_free(void *block) __asm__("__libc_free");

enum { SIZE_STEP = 8, SIZES = 1024 };

/* The last row has all larger blocks. */
static struct row {
    _Atomic int64_t blocks, bytes;
} * rows;

__attribute__((constructor)) static void map_rows(void)
{
    const char *path = getenv("LIVE_HEAP_FILE");
    int fd = path ? open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    if (fd < 0 || ftruncate(fd, SIZES * sizeof *rows) != 0) abort();
    rows = mmap(NULL, SIZES * sizeof *rows, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (rows == MAP_FAILED) abort();
    close(fd);
}

static void *count(void *block, int64_t change)
{
    if (!block || !rows) return block;
    size_t size = malloc_usable_size(block);
    struct row *row = &rows[size / SIZE_STEP < SIZES ? size / SIZE_STEP : SIZES - 1];
    row->blocks += change;
    row->bytes += change * (int64_t)size;
    return block;
}

void *malloc(size_t size)
{
    return count(real_malloc(size), 1);
}

void *calloc(size_t nmemb, size_t size)
{
    return count(real_calloc(nmemb, size), 1);
}

void *realloc(void *ptr, size_t size)
{
    void *moved = real_realloc(count(ptr, -1), size);
    count(moved || !size ? moved : ptr, 1);
    return moved;
}

void *reallocarray(void *ptr, size_t nmemb, size_t size)
{
    size_t bytes;
    return realloc(ptr, __builtin_mul_overflow(nmemb, size, &bytes) ? PTRDIFF_MAX : bytes);
}

void *aligned_alloc(size_t alignment, size_t size)
{
    return count(real_memalign(alignment, size), 1);
}

int posix_memalign(void **memptr, size_t alignment, size_t size)
{
    *memptr = aligned_alloc(alignment, size);
    return *memptr ? 0 : ENOMEM;
}

void free(void *ptr)
{
    real_free(count(ptr, -1));
}
