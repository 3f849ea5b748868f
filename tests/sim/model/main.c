/* main.c: the command line of the simulation. Each check prints "ok   NAME" or "FAIL NAME". */
#include "sim/model/seed_runner.h"
#include "sim/model/selection.h"

#include <getopt.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

enum { PLANTED_SEEDS = 500, REPEATED_SEEDS = 3, NIGHT_FACTOR = 20, NAMES_BYTES = 4096 };

static const char usage[] =
    "usage: skylark_sim PRESET SEED [COUNT]   runs COUNT seeds; SEED may be \"random\"\n"
    "       skylark_sim smoke [PRESET]        one seed\n"
    "       skylark_sim quick [PRESET]        a few fixed seeds, and the kept ones\n"
    "       skylark_sim list [PRESET]         prints the presets and seeds of `quick`\n"
    "       skylark_sim full [PRESET]         many fixed seeds, and all other checks\n"
    "       skylark_sim night [PRESET]        20 times as many seeds, from a random start\n"
    "       skylark_sim repeat [PRESET]       checks that a seed repeats its run\n"
    "       skylark_sim planted [PRESET]      checks that the planted bugs are caught\n"
    "  --jobs N          processes, 1 to 64; default 1\n"
    "  --with A,B        adds workloads, faults or operations\n"
    "  --without A,B     leaves them out, and the workloads that need them\n"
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
    const char *missed = selection_find_missed(&run, &totals);
    if (missed && failures == failures_before)
        report(false, run.preset, "hasWhatWasAdded (%s never happened; try more seeds)", missed);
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

static void list_quick(struct run_options run)
{
    const char *name = run.preset->name;
    for (int seed = 1; seed <= run.preset->quick_seeds; seed++)
        printf("%s %d\n", name, seed);
#define KEPT(preset, seed, finding)                                                                \
    if (!strcmp(preset, name)) printf("%s %s\n", name, #seed);
#include "sim/model/kept_seeds.def"
#undef KEPT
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
    bool plants_bugs;
} suites[] = {
    {"smoke", check_smoke},
    {"quick", check_quick},
    {"list", list_quick},
    {"full", check_full, .plants_bugs = true},
    {"night", check_night},
    {"repeat", check_repeat},
    {"planted", check_planted, .plants_bugs = true},
    {0},
};

/* --- arguments --- */

static void print_usage(FILE *to)
{
    fprintf(to, "%sPresets:", usage);
    for (const struct preset *const *p = presets; *p; p++)
        fprintf(to, " %s", (*p)->name);
    fprintf(to, "\n");
}

static const struct preset *parse_preset(const char *name)
{
    for (const struct preset *const *p = presets; *p; p++)
        if (!strcmp((*p)->name, name)) return *p;
    usage_error("no preset is named \"%s\"", name);
}

static const struct planted_bug *parse_bug(const char *name)
{
    for (const struct workload *const *w = workloads; *w; w++)
        for (const struct planted_bug *bug = (*w)->bugs; bug && bug->name; bug++)
            if (!strcmp(bug->name, name)) return bug;
    fprintf(stderr, "Planted bugs, and their presets:\n");
    for (const struct workload *const *w = workloads; *w; w++)
        for (const struct planted_bug *bug = (*w)->bugs; bug && bug->name; bug++)
            fprintf(stderr, "  %-28s %s\n", bug->name, bug->preset);
    usage_error("no planted bug is named \"%s\"", name);
}

static int64_t parse_number(const char *what, const char *text, int64_t min, int64_t max)
{
    int64_t number;
    if (slice_to_i64(slice_text(text), &number) && number >= min && number <= max) return number;
    usage_error("%s is \"%s\", but must be a number from %" PRId64 " to %" PRId64, what, text, min,
                max);
}

static void run_suite(const struct suite *suite, struct run_options run, int count, char **words)
{
    if (count > 2) usage_error("unexpected argument \"%s\"", words[2]);
    if (suite->plants_bugs && (run.with || run.without))
        usage_error("%s takes no --with or --without", suite->name);
    const struct preset *only = count == 2 ? parse_preset(words[1]) : NULL;
    if (run.bug && (suite->plants_bugs || !only)) {
        const struct preset *owner = parse_preset(parse_bug(run.bug)->preset);
        if (only && only != owner)
            usage_error("the bug %s belongs to the preset %s", run.bug, owner->name);
        only = owner;
    }
    const struct preset *const one[] = {only, NULL};
    for (const struct preset *const *p = only ? one : presets; *p; p++) {
        run.preset = *p;
        selection_check(&run);
    }
    for (const struct preset *const *p = only ? one : presets; *p; p++) {
        run.preset = *p;
        suite->check(run);
    }
}

static void run_preset(struct run_options run, int count, char **words)
{
    run.preset = parse_preset(words[0]);
    if (count < 2) usage_error("SEED is missing");
    if (count > 3) usage_error("unexpected argument \"%s\"", words[3]);
    int64_t seeds = count == 3 ? parse_number("COUNT", words[2], 1, INT32_MAX) : 1;
    selection_check(&run);
    if (!strcmp(words[1], "random")) {
        check_random_range(run, seeds);
        return;
    }
    run.seed = (uint64_t)parse_number("SEED", words[1], 0, INT64_MAX);
    check_range(run, seeds);
}

static const char *append_names(char list[static NAMES_BYTES], const char *option,
                                const char *names)
{
    size_t used = strlen(list), room = NAMES_BYTES - used;
    if (!*names) usage_error("%s needs a name", option);
    if ((size_t)snprintf(list + used, room, "%s%s", used ? "," : "", names) >= room)
        usage_error("%s takes at most %d bytes", option, NAMES_BYTES - 1);
    return list;
}

static void parse_options(int argc, char **argv, struct run_options *run)
{
    static char with[NAMES_BYTES], without[NAMES_BYTES];
    static const struct option options[] = {
        {"jobs", required_argument, NULL, 'j'},    {"with", required_argument, NULL, 'w'},
        {"without", required_argument, NULL, 'x'}, {"bug", required_argument, NULL, 'b'},
        {"help", no_argument, NULL, 'h'},          {0}};
    for (int option; (option = getopt_long(argc, argv, "h", options, NULL)) != -1;) {
        switch (option) {
        case 'w': run->with = append_names(with, "--with", optarg); break;
        case 'x': run->without = append_names(without, "--without", optarg); break;
        case 'b':
            if (run->bug) usage_error("--bug may be given only once");
            run->bug = parse_bug(optarg)->name;
            break;
        case 'j': jobs = (int32_t)parse_number("--jobs", optarg, 1, JOBS_MAX); break;
        case 'h': print_usage(stdout); exit(0);
        default: print_usage(stderr); exit(2);
        }
    }
}

int main(int argc, char **argv)
{
    struct run_options run = {.seed = 1};
    const struct suite *suite = suites;
    program = argv[0];
    setvbuf(stdout, NULL, _IOLBF, 0);
    parse_options(argc, argv, &run);
    if (optind == argc) {
        print_usage(stderr);
        return 2;
    }
    while (suite->name && strcmp(suite->name, argv[optind]) != 0)
        suite++;
    if (suite->name)
        run_suite(suite, run, argc - optind, argv + optind);
    else
        run_preset(run, argc - optind, argv + optind);
    return failures > 0;
}
