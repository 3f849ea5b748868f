/* failover_sim.c: runs the failover model for a range of seeds.
 *
 *   failover_sim FIRST [COUNT]   prints each seed that fails, and totals; status 1 if one failed
 *   failover_sim repeat SEED     runs a seed twice; status 1 if the runs differ
 *   failover_sim planted         plants each bug of planted_bugs.h; status 1 if one is not caught
 *
 * TEST_LOG=1 prints the replicas' logs and the faults. Seeds run in child processes, so an
 * assertion or an endless loop is reported with its seed too.
 */
#include "base/slice.h"
#include "sim/failover_model.h"
#include "sim/planted_bugs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SEED_CPU_SECONDS = 60, PLANTED_SEEDS = 500, SEEDS_PER_CHILD = 100 };

/* A child process that runs consecutive seeds. A new process for each would double the cost. */
static struct {
    pid_t pid; /* 0: none */
    int fd;
    uint64_t next_seed, end_seed;
} child;

static _Noreturn void run_child(int result_fd)
{
    for (uint64_t seed = child.next_seed; seed < child.end_seed; seed++) {
        setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = SEED_CPU_SECONDS}, NULL);
        struct model_result result = failover_model_run(seed);
        if (write(result_fd, &result, sizeof result) != sizeof result) _exit(1);
    }
    _exit(0);
}

static void start_child(uint64_t seed, uint64_t count)
{
    int fds[2];
    fflush(stdout);
    child.next_seed = seed;
    child.end_seed = seed + (count < SEEDS_PER_CHILD ? count : SEEDS_PER_CHILD);
    child.pid = pipe(fds) ? -1 : fork();
    if (child.pid < 0) {
        perror("failover_sim");
        exit(2);
    }
    if (!child.pid) {
        close(fds[0]);
        run_child(fds[1]);
    }
    close(fds[1]);
    child.fd = fds[0];
}

/* Returns the result of a seed. The next `count` - 1 calls must ask for the seeds after it. */
static struct model_result run_first_of(uint64_t seed, uint64_t count)
{
    struct model_result result = {0};
    int status = 0;
    if (!child.pid) start_child(seed, count);
    bool has_result = read(child.fd, &result, sizeof result) == sizeof result;
    if (has_result && ++child.next_seed < child.end_seed) return result;
    close(child.fd);
    waitpid(child.pid, &status, 0);
    child.pid = 0;
    if (!has_result || status)
        snprintf(result.violation, sizeof result.violation, "crash: %s",
                 WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "the process exited");
    return result;
}

static struct model_result run_seed(uint64_t seed)
{
    return run_first_of(seed, 1);
}

static int run_range(const char *program, int64_t first, int64_t count)
{
    struct model_result total = {0};
    int failed = 0;
    for (int64_t seed = first; seed < first + count; seed++) {
        struct model_result result = run_first_of((uint64_t)seed, (uint64_t)(first + count - seed));
        total.acknowledged += result.acknowledged;
        total.epochs += result.epochs;
        total.truncations += result.truncations;
        total.truncation_crashes += result.truncation_crashes;
        if (!result.violation[0]) continue;
        failed++;
        printf("seed %" PRId64 ": %s. Its log: TEST_LOG=1 %s %" PRId64 "\n", seed, result.violation,
               program, seed);
    }
    printf("seeds %" PRId64 " to %" PRId64 ": %d failed, %" PRId64
           " messages acknowledged, %" PRId64 " epochs, %" PRId64 " truncations, %" PRId64
           " of them crashed\n",
           first, first + count - 1, failed, total.acknowledged, total.epochs, total.truncations,
           total.truncation_crashes);
    return failed > 0;
}

/* The second run follows another seed in its process, which must make no difference. */
static int run_twice(int64_t seed)
{
    struct model_result a = run_seed((uint64_t)seed);
    run_first_of((uint64_t)seed - 1, 2);
    struct model_result b = run_seed((uint64_t)seed);
    if (a.turns && a.turns == b.turns && a.trace == b.trace) return 0;
    printf("seed %" PRId64 ": two runs differ\n", seed);
    return 1;
}

/* A group that only gets stuck or crashes would not show that the safety rules can fail. */
static bool is_safety_violation(const char *violation)
{
    return *violation && strncmp(violation, "stuck:", 6) != 0 &&
           strncmp(violation, "crash:", 6) != 0;
}

/* The same seed must pass without the bug. */
static bool is_caught(enum planted_bug bug)
{
    for (uint64_t seed = 1; seed <= PLANTED_SEEDS; seed++) {
        planted_bug = bug;
        struct model_result result = run_seed(seed);
        planted_bug = BUG_NONE;
        if (!is_safety_violation(result.violation) || run_seed(seed).violation[0]) continue;
        printf("%s is caught by seed %" PRIu64 ": %s\n", planted_bug_names[bug], seed,
               result.violation);
        return true;
    }
    printf("%s is not caught by %d seeds\n", planted_bug_names[bug], PLANTED_SEEDS);
    return false;
}

static int run_planted(void)
{
    int missed = 0;
    for (int bug = BUG_NONE + 1; bug < BUG_COUNT; bug++)
        missed += !is_caught((enum planted_bug)bug);
    return missed > 0;
}

int main(int argc, char **argv)
{
    int64_t first, count = 1;
    if (argc == 2 && !strcmp(argv[1], "planted")) return run_planted();
    if (argc == 3 && !strcmp(argv[1], "repeat") && slice_to_i64(slice_text(argv[2]), &first))
        return run_twice(first);
    if ((argc == 2 || (argc == 3 && slice_to_i64(slice_text(argv[2]), &count) && count > 0)) &&
        slice_to_i64(slice_text(argv[1]), &first))
        return run_range(argv[0], first, count);
    fprintf(stderr, "usage: failover_sim FIRST [COUNT] | repeat SEED | planted\n");
    return 2;
}
