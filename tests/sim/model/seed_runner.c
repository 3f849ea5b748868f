#include "sim/model/seed_runner.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

/* A new process for each seed would double the cost. */
enum { SEED_CPU_SECONDS = 120, SEEDS_PER_CHILD = 50 };

/* NULL without the leak sanitizer. */
int __lsan_do_recoverable_leak_check(void) __attribute__((weak));

struct child {
    pid_t pid;
    FILE *results; /* NULL: no child runs. */
    int64_t seeds_left;
};

/* It ends after a violation, whose leftovers must not fail the next seed. */
static _Noreturn void run_child(struct run_options run, int64_t count, int stride, int result_fd)
{
    for (; count; count--, run.seed += (uint64_t)stride) {
        setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = SEED_CPU_SECONDS}, NULL);
        struct run_result result = model_run(&run);
        if (!*result.violation && __lsan_do_recoverable_leak_check &&
            __lsan_do_recoverable_leak_check())
            snprintf(result.violation, sizeof result.violation, "crash: memory has leaked");
        if (write(result_fd, &result, sizeof result) != sizeof result) _exit(1);
        if (*result.violation) _exit(0);
    }
    exit(0);
}

static void start_child(struct child *c, const struct run_options *run, int64_t count, int stride)
{
    int fds[2];
    fflush(stdout);
    c->seeds_left = count < SEEDS_PER_CHILD ? count : SEEDS_PER_CHILD;
    c->pid = pipe(fds) ? -1 : fork();
    if (!c->pid) {
        close(fds[0]);
        run_child(*run, c->seeds_left, stride, fds[1]);
    }
    c->results = c->pid < 0 ? NULL : fdopen(fds[0], "r");
    if (!c->results) {
        perror("start a child");
        exit(2);
    }
    close(fds[1]);
}

static struct run_result take_result(struct child *c)
{
    struct run_result result = {0};
    int status = 0;
    bool has_result = fread(&result, sizeof result, 1, c->results) == 1;
    if (has_result && !*result.violation && --c->seeds_left) return result;
    fclose(c->results);
    c->results = NULL;
    waitpid(c->pid, &status, 0);
    if (!has_result || status)
        snprintf(result.violation, sizeof result.violation, "crash: %s",
                 WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "the process exited");
    return result;
}

void seed_runner_run(const struct run_options *first, int64_t count, int jobs, seed_done *done,
                     void *ctx)
{
    struct child children[JOBS_MAX] = {0};
    struct run_options run = *first;
    for (int64_t i = 0; i < count; i++) {
        for (int64_t next = i; next < count && next < i + jobs; next++) {
            struct child *c = &children[next % jobs];
            run.seed = first->seed + (uint64_t)next;
            if (!c->results) start_child(c, &run, (count - next + jobs - 1) / jobs, jobs);
        }
        run.seed = first->seed + (uint64_t)i;
        struct run_result result = take_result(&children[i % jobs]);
        done(ctx, &run, &result);
    }
}
