#include "app/app.h"

#include "base/log.h"
#include "bench/bench.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

static atomic_bool interrupted;

static void on_signal(int number)
{
    signal(number, SIG_DFL); /* a second one ends the process */
    interrupted = true;
}

int cmd_bench(int argc, char **argv)
{
    struct bench_call call = {stdout, stderr, isatty(STDERR_FILENO), getenv("NAMESRV_ADDR"), &interrupted};
    log_set_level(LOG_ERROR);
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    err_t e = bench_command(&call, argc, argv);
    return e ? command_failed("bench", e) : EXIT_FINE;
}
