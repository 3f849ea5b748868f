/* Each allocation that the library makes in a round (round.h) fails in turn; the linker sends them here.
 *   client_scarce once     that one alone: the round succeeds, or a call says SKY_MEMORY; nothing leaks
 *   client_scarce grpc     the same over gRPC
 *   client_scarce onward   that one and all later ones: the process ends with the documented line, and in no other way */
#include "round.h"

#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static atomic_int made, failing = -1;
static bool onward, grpc;

static bool fails(void)
{
    int n = made++;
    return failing >= 0 && (onward ? n >= failing : n == failing);
}

#define WRAP(type, name, failure, parameters, arguments)                                                                         \
    type __real_##name parameters;                                                                                               \
    type __wrap_##name parameters { return fails() ? failure : __real_##name arguments; }

WRAP(void *, malloc, NULL, (size_t n), (n))
WRAP(void *, calloc, NULL, (size_t count, size_t n), (count, n))
WRAP(void *, realloc, NULL, (void *p, size_t n), (p, n))
WRAP(char *, strdup, NULL, (const char *text), (text))
WRAP(int, vasprintf, -1, (char **out, const char *format, va_list args), (out, format, args))
#if defined _FORTIFY_SOURCE && _FORTIFY_SOURCE > 0 && defined __GLIBC__
WRAP(int, __vasprintf_chk, -1, (char **out, int flag, const char *format, va_list args),
     (out, flag, format, args))
#endif
WRAP(void *, libdeflate_alloc_compressor, NULL, (int level), (level))
WRAP(void *, libdeflate_alloc_decompressor, NULL, (void), ())

/* Waiting for memory takes no time here. */
int __wrap_nanosleep(const struct timespec *time, struct timespec *left)
{
    (void)time, (void)left;
    return 0;
}

/* False: the round has fewer allocations. */
static bool run(int n)
{
    struct round r = {.topic = onward ? "ScarceOnward" : "Scarce", .grpc = grpc, .number = n};
    made = 0;
    failing = n;
    round_open(&r);
    struct sky_error *e = round_exchange(&r);
    if (sky_error_code(e) != SKY_MEMORY) must_succeed(e);
    sky_error_free(e);
    round_close(&r);
    failing = -1;
    return made > n;
}

static bool run_in_child(int n)
{
    static const char line[] = "skylark: out of memory\n";
    char said[4096] = "";
    int ends[2], status;
    REQUIRE(pipe(ends) == 0);
    if (!fork()) {
        prctl(PR_SET_DUMPABLE, 0);
        alarm(100);
        dup2(ends[1], STDERR_FILENO);
        _exit(run(n) ? 2 : 0);
    }
    close(ends[1]);
    REQUIRE(wait(&status) > 0 && read(ends[0], said, sizeof said - 1) >= 0);
    close(ends[0]);
    if (WIFEXITED(status) && WEXITSTATUS(status) != 1) return WEXITSTATUS(status) == 2;
    require(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT && strncmp(said, line, sizeof line - 1) == 0, said);
    return true;
}

int main(int argc, char **argv)
{
    REQUIRE(argc == 2);
    onward = strcmp(argv[1], "onward") == 0;
    grpc = strcmp(argv[1], "grpc") == 0;
    int n = 0;
    /* The number of allocations varies a little from round to round. */
    for (int beyond = 0; beyond < 10; n++) {
        beyond = (onward ? run_in_child(n) : run(n)) ? 0 : beyond + 1;
        if (onward) run_in_child(-1 - n); /* nothing fails: it consumes what the other one left */
    }
    printf("%d allocations failed in turn\n", n - 10);
    REQUIRE(n > 100);
    return 0;
}
