/* main.c: the command line of the simulation. Each check prints "ok   NAME" or "FAIL NAME". */
#include "sim/model/seed_runner.h"

#include <getopt.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

enum { PLANTED_SEEDS = 500, REPEATED_SEEDS = 3, NIGHT_FACTOR = 20 };

static const char usage[] =
    "usage: skylark_sim PRESET SEED [COUNT]   runs COUNT seeds; SEED may be \"random\"\n"
    "       skylark_sim smoke [PRESET]        one seed\n"
    "       skylark_sim quick [PRESET]        a few fixed seeds, and the kept ones\n"
    "       skylark_sim full [PRESET]         many fixed seeds, and all other checks\n"
    "       skylark_sim night [PRESET]        20 times as many seeds, from a random start\n"
    "       skylark_sim repeat [PRESET]       checks that a seed repeats its run\n"
    "       skylark_sim planted [PRESET]      checks that the planted bugs are caught\n"
    "  --jobs N          processes, 1 to 64; default 1\n"
    "  --with A,B        adds workloads, faults or operations\n"
    "  --without A,B     leaves them out\n"
    "  --bug NAME        plants a bug; with `planted`, checks only that one\n"
    "TEST_LOG=1 prints the servers' logs, the operations and the faults.\n";

static const char *program;
static int32_t jobs = 1;
static int failures;

static PRINTF_LIKE(3, 4) void report(bool is_ok, const struct preset *p, const char *format, ...)
{
    va_list arguments;
    failures += !is_ok;
    printf("%s Sim.%s.", is_ok ? "ok  " : "FAIL", p->name);
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    printf("\n");
}

static void print_replay(const struct run_options *run)
{
    printf("     replay: TEST_LOG=1 %s %s %" PRIu64, program, run->preset->name, run->seed);
    if (run->with) printf(" --with %s", run->with);
    if (run->without) printf(" --without %s", run->without);
    if (run->bug) printf(" --bug %s", run->bug);
    printf("\n");
}

static void keep_result(void *last, const struct run_options *run, const struct run_result *result)
{
    (void)run;
    *(struct run_result *)last = *result;
}

/* Returns the result of the last of `count` seeds, which run in one process. */
static struct run_result run_in_child(struct run_options run, int count)
{
    struct run_result last = {0};
    seed_runner_run(&run, count, 1, keep_result, &last);
    return last;
}

static void add_result(void *totals, const struct run_options *run, const struct run_result *result)
{
    coverage_add(totals, &result->coverage);
    if (!*result->violation) return;
    report(false, run->preset, "seed%" PRIu64 ": %s", run->seed, result->violation);
    print_replay(run);
}

static void check_range(struct run_options run, int64_t count)
{
    struct coverage_totals totals = {0};
    int failures_before = failures;
    seed_runner_run(&run, count, jobs, add_result, &totals);
    report(failures == failures_before, run.preset,
           "keepsEveryRule (%" PRId64 " seeds from %" PRIu64 ", %d failed)", count, run.seed,
           failures - failures_before);
    coverage_print(&totals, run.preset);
    if (count >= run.preset->covering_seeds && !run.without)
        report(coverage_check(&totals, run.preset), run.preset, "hasEveryEventAndPair");
}

static void check_random_range(struct run_options run, int64_t count)
{
    uint32_t start;
    if (getrandom(&start, sizeof start, 0) != sizeof start) {
        perror("draw a seed");
        exit(2);
    }
    run.seed = start;
    printf("     %s starts at seed %" PRIu64 "\n", run.preset->name, run.seed);
    check_range(run, count);
}

static void check_kept_seed(struct run_options run, const char *preset, uint64_t seed,
                            const char *finding)
{
    if (strcmp(preset, run.preset->name) != 0) return;
    run.seed = seed;
    struct run_result result = run_in_child(run, 1);
    report(!*result.violation, run.preset, "keptSeed%" PRIu64 " (%s) %s", seed, finding,
           result.violation);
    if (*result.violation) print_replay(&run);
}

static void check_kept(struct run_options run)
{
#define KEPT(preset, seed, finding) check_kept_seed(run, preset, seed, finding);
#include "sim/model/kept_seeds.def"
#undef KEPT
}

/* The second run follows another seed in its process, which must make no difference. */
static void check_repeat(struct run_options run)
{
    for (uint64_t seed = 2; seed < 2 + REPEATED_SEEDS; seed++) {
        run.seed = seed;
        struct run_result a = run_in_child(run, 1);
        run.seed = seed - 1;
        struct run_result b = run_in_child(run, 2);
        report(a.turns && a.turns == b.turns && a.trace == b.trace, run.preset,
               "repeatsSeed%" PRIu64, seed);
    }
}

/* A cluster that only gets stuck or crashes would not show that the safety rules can fail. */
static bool breaks_rule(const struct planted_bug *bug, struct slice violation)
{
    if (bug->rule) return slice_starts(violation, slice_text(bug->rule));
    return violation.n && !slice_starts(violation, SLICE("stuck:")) &&
           !slice_starts(violation, SLICE("crash:"));
}

/* The same seed must pass without the bug. */
static void check_bug(struct run_options run, const struct planted_bug *bug)
{
    for (run.seed = 1; run.seed <= PLANTED_SEEDS; run.seed++) {
        run.bug = bug->name;
        struct run_result result = run_in_child(run, 1);
        run.bug = NULL;
        if (!breaks_rule(bug, slice_text(result.violation)) || *run_in_child(run, 1).violation)
            continue;
        report(true, run.preset, "catches.%s (seed %" PRIu64 ": %s)", bug->name, run.seed,
               result.violation);
        return;
    }
    report(false, run.preset, "catches.%s (%d seeds)", bug->name, PLANTED_SEEDS);
}

static void check_planted(struct run_options run)
{
    for (const struct workload *const *w = workloads; *w; w++) {
        run.with = (*w)->name;
        for (const struct planted_bug *bug = (*w)->bugs; bug && bug->name; bug++) {
            bool is_wanted = !run.bug || !strcmp(run.bug, bug->name);
            if (is_wanted && !strcmp(bug->preset, run.preset->name)) check_bug(run, bug);
        }
    }
}

/* --- suites --- */

static void check_smoke(struct run_options run)
{
    check_range(run, 1);
}

static void check_quick(struct run_options run)
{
    check_range(run, run.preset->quick_seeds);
    check_kept(run);
}

static void check_full(struct run_options run)
{
    const struct preset *p = run.preset;
    check_range(run, p->full_seeds > p->covering_seeds ? p->full_seeds : p->covering_seeds);
    check_kept(run);
    check_repeat(run);
    check_planted(run);
}

static void check_night(struct run_options run)
{
    check_random_range(run, (int64_t)NIGHT_FACTOR * run.preset->full_seeds);
}

static const struct suite {
    const char *name;
    void (*check)(struct run_options run);
} suites[] = {
    {"smoke", check_smoke},
    {"quick", check_quick},
    {"full", check_full},
    {"night", check_night},
    {"repeat", check_repeat},
    {"planted", check_planted},
    {0},
};

/* --- arguments; each function returns whether they are valid --- */

static const struct preset *find_preset(const char *name)
{
    const struct preset *const *p = presets;
    while (*p && strcmp((*p)->name, name) != 0)
        p++;
    return *p;
}

static bool run_suite(struct run_options run, int count, char **words)
{
    const struct suite *suite = suites;
    const struct preset *only = count == 2 ? find_preset(words[1]) : NULL;
    while (suite->name && strcmp(suite->name, words[0]) != 0)
        suite++;
    if (!suite->name || (count > 1 && !only)) return false;
    for (const struct preset *const *p = presets; *p; p++) {
        run.preset = *p;
        if (!only || only == *p) suite->check(run);
    }
    return true;
}

static bool run_preset(struct run_options run, int count, char **words)
{
    int64_t first, seeds = 1;
    run.preset = find_preset(words[0]);
    if (!run.preset || count < 2 || count > 3) return false;
    if (count == 3 && (!slice_to_i64(slice_text(words[2]), &seeds) || seeds < 1)) return false;
    if (!strcmp(words[1], "random")) {
        check_random_range(run, seeds);
        return true;
    }
    if (!slice_to_i64(slice_text(words[1]), &first)) return false;
    run.seed = (uint64_t)first;
    check_range(run, seeds);
    return true;
}

static bool is_bug(const char *name)
{
    for (const struct workload *const *w = workloads; *w; w++)
        for (const struct planted_bug *bug = (*w)->bugs; bug && bug->name; bug++)
            if (!strcmp(bug->name, name)) return true;
    fprintf(stderr, "no planted bug is named \"%s\"\n", name);
    return false;
}

static bool parse_options(int argc, char **argv, struct run_options *run)
{
    static const struct option options[] = {{"jobs", required_argument, NULL, 'j'},
                                            {"with", required_argument, NULL, 'w'},
                                            {"without", required_argument, NULL, 'x'},
                                            {"bug", required_argument, NULL, 'b'},
                                            {0}};
    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        switch (option) {
        case 'w': run->with = optarg; break;
        case 'x': run->without = optarg; break;
        case 'b': run->bug = optarg; break;
        case 'j':
            if (!slice_to_i32(slice_text(optarg), &jobs)) return false;
            break;
        default: return false;
        }
    }
    if (run->bug && !is_bug(run->bug)) return false;
    return optind < argc && jobs >= 1 && jobs <= JOBS_MAX;
}

int main(int argc, char **argv)
{
    struct run_options run = {.seed = 1};
    program = argv[0];
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (parse_options(argc, argv, &run) && (run_suite(run, argc - optind, argv + optind) ||
                                            run_preset(run, argc - optind, argv + optind)))
        return failures > 0;
    fprintf(stderr, "%sPresets:", usage);
    for (const struct preset *const *p = presets; *p; p++)
        fprintf(stderr, " %s", (*p)->name);
    fprintf(stderr, "\n");
    return 2;
}
