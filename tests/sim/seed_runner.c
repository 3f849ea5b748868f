#include "sim/seed_runner.h"

#include "base/slice.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SEED_CPU_SECONDS = 60, PLANTED_SEEDS = 500, SEEDS_PER_CHILD = 100 };

static const struct seeded_model *model;
static int planted_bug;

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
        struct model_result result = model->run(seed, planted_bug);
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
        perror("start a child");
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

static bool covers_all(const struct model_result *total, int64_t seeds)
{
    if (!model->covering_seeds || seeds < model->covering_seeds) return true;
    for (int i = 0; i < MODEL_COUNTS_MAX && model->count_names[i]; i++) {
        if (total->counts[i]) continue;
        printf("%" PRId64 " seeds had no %s\n", seeds, model->count_names[i]);
        return false;
    }
    return true;
}

static int run_range(const char *program, int64_t first, int64_t count)
{
    struct model_result total = {0};
    int failed = 0;
    for (int64_t seed = first; seed < first + count; seed++) {
        struct model_result result = run_first_of((uint64_t)seed, (uint64_t)(first + count - seed));
        for (int i = 0; i < MODEL_COUNTS_MAX; i++)
            total.counts[i] += result.counts[i];
        if (!result.violation[0]) continue;
        failed++;
        printf("seed %" PRId64 ": %s. Its log: TEST_LOG=1 %s %" PRId64 "\n", seed, result.violation,
               program, seed);
    }
    printf("seeds %" PRId64 " to %" PRId64 ": %d failed", first, first + count - 1, failed);
    for (int i = 0; i < MODEL_COUNTS_MAX && model->count_names[i]; i++)
        printf(", %" PRId64 " %s", total.counts[i], model->count_names[i]);
    printf("\n");
    return failed > 0 || !covers_all(&total, count);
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
static bool is_caught(int bug)
{
    for (uint64_t seed = 1; seed <= PLANTED_SEEDS; seed++) {
        planted_bug = bug;
        struct model_result result = run_seed(seed);
        planted_bug = 0;
        if (!is_safety_violation(result.violation) || run_seed(seed).violation[0]) continue;
        printf("%s is caught by seed %" PRIu64 ": %s\n", model->bug_names[bug], seed,
               result.violation);
        return true;
    }
    printf("%s is not caught by %d seeds\n", model->bug_names[bug], PLANTED_SEEDS);
    return false;
}

static int run_planted(void)
{
    int missed = 0;
    for (int bug = 1; bug < model->bug_count; bug++)
        missed += !is_caught(bug);
    return missed > 0;
}

int seed_runner_main(const struct seeded_model *seeded, int argc, char **argv)
{
    model = seeded;
    int64_t first, count = 1;
    if (argc == 2 && !strcmp(argv[1], "planted")) return run_planted();
    if (argc == 3 && !strcmp(argv[1], "repeat") && slice_to_i64(slice_text(argv[2]), &first))
        return run_twice(first);
    if ((argc == 2 || (argc == 3 && slice_to_i64(slice_text(argv[2]), &count) && count > 0)) &&
        slice_to_i64(slice_text(argv[1]), &first))
        return run_range(argv[0], first, count);
    fprintf(stderr, "usage: %s FIRST [COUNT] | repeat SEED | planted\n", argv[0]);
    return 2;
}
