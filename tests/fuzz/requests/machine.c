#include "fuzz/requests/machine.h"

#include "fuzz/requests/servers.h"
#include "os/process_use.h"

#include <sys/types.h>

#define FORBID(function)                                                                           \
    void __wrap_##function(void)                                                                   \
    {                                                                                              \
        fail_input("a simulated server has called " #function "()");                               \
    }

FORBID(socket)
FORBID(getaddrinfo)
FORBID(open)
FORBID(uv_loop_init)

static struct random kernel_random = {1};

void machine_reset(void)
{
    random_init(&kernel_random, 1);
}

/* The servers may compare their disk with the real one, but any use of it crashes. */
struct fs *__wrap_fs_real(void)
{
    return NULL;
}

ssize_t __wrap_getrandom(uint8_t *out, size_t n, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < n; i++)
        out[i] = (uint8_t)random_u64(&kernel_random);
    return (ssize_t)n;
}

int64_t __wrap_process_id(void)
{
    return 1;
}

int64_t __wrap_machine_memory_bytes(void)
{
    return (int64_t)1 << 30;
}

struct process_use __wrap_process_use_read(void)
{
    return (struct process_use){0};
}
