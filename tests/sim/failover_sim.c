/* failover_sim.c: runs the failover model for a range of seeds.
 *
 *   failover_sim FIRST [COUNT]   prints each seed that fails, and totals; status 1 if one failed
 *   failover_sim repeat SEED     runs a seed twice; status 1 if the runs differ
 *   failover_sim planted         plants each bug of planted_bugs.h; status 1 if one is not caught
 *
 * TEST_LOG=1 prints the replicas' logs and the faults. Each seed runs in a child process, so an
 * assertion or an endless loop is reported with its seed too.
 */
#include "base/slice.h"
#include "sim/failover_model.h"
#include "sim/planted_bugs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SEED_CPU_SECONDS = 60, PLANTED_SEEDS = 500 };

static _Noreturn void run_child(uint64_t seed, int result_fd)
{
    setrlimit(RLIMIT_CPU, &(struct rlimit){SEED_CPU_SECONDS, SEED_CPU_SECONDS});
    struct model_result result = failover_model_run(seed);
    _exit(write(result_fd, &result, sizeof result) != sizeof result);
}

static struct model_result run_seed(uint64_t seed)
{
    struct model_result result = {0};
    int fds[2], status = 0;
    fflush(stdout);
    pid_t child = pipe(fds) ? -1 : fork();
    if (child < 0) {
        perror("failover_sim");
        exit(2);
    }
    if (!child) run_child(seed, fds[1]);
    close(fds[1]);
    bool has_result = read(fds[0], &result, sizeof result) == sizeof result;
    close(fds[0]);
    waitpid(child, &status, 0);
    if (!has_result || status)
        snprintf(result.violation, sizeof result.violation, "crash: %s",
                 WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "the process exited");
    return result;
}

static int run_range(const char *program, int64_t first, int64_t count)
{
    struct model_result total = {0};
    int failed = 0;
    for (int64_t seed = first; seed < first + count; seed++) {
        struct model_result result = run_seed((uint64_t)seed);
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

static int run_twice(int64_t seed)
{
    struct model_result a = run_seed((uint64_t)seed), b = run_seed((uint64_t)seed);
    if (a.turns && a.turns == b.turns && a.acknowledged == b.acknowledged) return 0;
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
