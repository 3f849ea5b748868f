/* The checks of `doctor` that concern the machines of brokers. */
#include "admin/cluster/doctor.h"
#include "admin/members/census.h"
#include "base/version.h"

#include "base/clamped.h"
#include "codec/body/body_host.h"
#include "rpc/rpc.h"

enum { FILES_ADVISED = 16384, BACKLOG_ADVISED = 1024 };
enum { USED_LOOK_PERCENT = 70, USED_WRONG_PERCENT = 90, SYNC_LOOK_US = 10000, SKEW_LOOK_MS = 1000, SKEW_WRONG_MS = 30000 };

static enum verdict graded(bool look, bool wrong) { return wrong ? VERDICT_WRONG : look ? VERDICT_LOOK : VERDICT_FINE; }
static int64_t wall_ms(const struct job *j) { return tasks_wall_ms(rpc_tasks(admin_options(j->admin)->loop)); }
static struct slice name_of(const struct reply *r) { return r->broker.name.p ? r->broker.name : r->broker.address; }

static enum verdict graded_use(int64_t used, int64_t most, bool low)
{
    double percent = 100.0 * (double)used / (double)most;
    return graded(low || percent >= USED_LOOK_PERCENT, percent >= USED_WRONG_PERCENT);
}

static void check_limits(struct job *j, struct slice of, const struct host_facts *f)
{
    if (f->files_max) {
        struct finding *found = doctor_put(j, graded_use(f->files, f->files_max, f->files_max < FILES_ADVISED), "open files", of,
                   job_text(j, "%lld of %lld", (long long)f->files, (long long)f->files_max), "raise LimitNOFILE or ulimit -n");
        if (found && graded_use(f->files, f->files_max, false) == VERDICT_FINE) {   /* The limit is low, but not near. */
            found->severity = FINDING_ADVICE;
            found->state = FOUND_ADVICE;
        }
    }
    if (f->mappings_max)
        doctor_put(j, graded_use(f->mappings, f->mappings_max, false), "mapped files", of,
                   job_text(j, "%lld of %lld", (long long)f->mappings, (long long)f->mappings_max),
                   (const char *)job_text(j, "sysctl vm.max_map_count=%lld",
                                          (long long)clamped_plus(f->mappings_max, f->mappings_max)).p);
    if (f->backlog_max)
        doctor_put(j, graded(f->backlog_max < BACKLOG_ADVISED, false), "listen backlog", of,
                   job_text(j, "%lld connections", (long long)f->backlog_max),
                   "sysctl net.core.somaxconn=4096; then restart the broker: open ports keep their backlog");
    if (f->swap_kib)
        doctor_put(j, VERDICT_LOOK, "swap", of, job_text(j, "%lld KiB swapped out", (long long)f->swap_kib),
                   "sysctl vm.swappiness=1; then restart the broker: pages stay in swap until they are used");
    if (f->sync_us)
        doctor_put(j, graded(f->sync_us >= SYNC_LOOK_US, false), "disk sync", of,
                   job_text(j, "%.2f ms", (double)f->sync_us / 1000),
                       "a SYNC_FLUSH send that needs this broker waits this long: use a faster disk");
}

/* A lower share says little, because a loop handles more in each iteration as its load grows. And
 * even at full load, a leader sleeps at times, while all its clients wait for a sync. */
static void check_loops(struct job *j, struct slice of, const struct host_facts *f)
{
    enum { BUSY_LOOK_PERCENT = 80 };
    int64_t cpu_percent = f->broker_loop_cpu_percent;
    /* More shards would only add to the threads that wait. */
    if (f->broker_loop_percent >= BUSY_LOOK_PERCENT && cpu_percent && 2 * cpu_percent < f->broker_loop_percent) {
        doctor_put(j, VERDICT_LOOK, "broker loop", of,
                   job_text(j, "busy for %lld %% of the last %lld s, but on a CPU for only %lld %%",
                            (long long)f->broker_loop_percent, (long long)f->loop_window_s, (long long)cpu_percent),
                   "it waits for a CPU or the disk: add CPUs, or move other work off this machine");
        return;
    }
    const struct {
        const char *check;
        int64_t percent;
        const char *help;
    } loops[] = {
        {"broker loop", f->broker_loop_percent,
         "if the machine has idle CPUs, add shards; otherwise add CPUs or a broker group"},
        {"connection loops", f->connection_loop_percent,
         "if the machine has idle CPUs, raise edgeLoops; otherwise add CPUs"},
        {"proxy loop", f->proxy_loop_percent, "spread the clients over more proxies, or raise edgeLoops"},
    };
    for (size_t i = 0; f->loop_window_s && i < sizeof loops / sizeof *loops; i++) {
        bool is_limit = loops[i].percent >= BUSY_LOOK_PERCENT;
        if (i && !is_limit) continue; /* Not every process has these loops. */
        doctor_put(j, graded(is_limit, false), loops[i].check, of,
                   job_text(j, "busy for %lld %% of the last %lld s%s", (long long)loops[i].percent,
                            (long long)f->loop_window_s, is_limit ? ", near its limit" : ""),
                   loops[i].help);
    }
}

/* The broker read its clock between our question and now: only what lies outside of that is skew. */
static void check_clock(struct job *j, struct slice of, int64_t its_ms)
{
    const struct examination *x = j->state;
    int64_t ahead = clamped_minus(its_ms, wall_ms(j)), behind = clamped_minus(x->asked_ms, its_ms);
    int64_t skew = ahead > behind ? ahead : behind;
    struct slice finding = job_text(j, "%.1f s %s this machine", (double)skew / 1000, ahead > 0 ? "ahead of" : "behind");
    doctor_put(j, graded(skew >= SKEW_LOOK_MS, skew >= SKEW_WRONG_MS), "clock", of,
               skew < SKEW_LOOK_MS ? SLICE("agrees with this machine") : finding,
               "delayed messages and pop depend on the clock: run NTP on both machines, then restart a server that has logged clock.step_ignored");
}

static void report_ignored_step(struct job *j, struct slice of, int64_t step_ms)
{
    doctor_put(j, VERDICT_WRONG, "clock step", of,
               job_text(j, "its system clock has jumped by %+.0f s, and the broker keeps its own time", (double)step_ms / 1000),
               "correct the system clock, or restart the broker if that clock is right now");
}

static void on_ports(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        doctor_put(j, graded(r->silent, false), "VIP port", name_of(r),
                   job_text(j, "%.*s %s", SLICE_ARG(r->broker.address), r->silent ? "cannot be reached" : "answers"),
                   "open the port for clients that use vipChannelEnabled");
    }
    admin_restart_deadline(j->admin);
    doctor_next(j);
}

static void ask_port(struct job *j, struct admin_broker who, int64_t port)
{
    while (who.address.n && who.address.p[who.address.n - 1] != ':') who.address.n--;
    who.address = job_text(j, "%.*s%lld", SLICE_ARG(who.address), (long long)port);
    job_ask(j, &who, &(struct request){.code = REQUEST_GET_BROKER_HA_STATUS,
                                       .timeout_ms = job_probe_timeout_ms(j)}, NULL);
}

/* A follower of this release always reports its own machine, also if it has just been elected. */
static bool runs_this_release(const struct job *j, struct slice address)
{
    for (size_t i = 0; i < j->census->members.count; i++) {
        const struct cluster_member *facts = &j->census->members.items[i].facts;
        if (slice_eq(facts->address, address)) return slice_eq(facts->version, SLICE(SKYLARK_VERSION));
    }
    return false;
}

static void on_hosts(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct host_facts f;
        if (r->broker.name.p && slice_starts(r->broker.address, SLICE("127.")))
            doctor_put(j, VERDICT_LOOK, "address", name_of(r), SLICE("loopback: other machines cannot reach it"),
                       "set bindAddress; correct brokerIP1 if it is set")->cause = SLICE("loopback_address");
        if (!doctor_has_answer(j, r, "its machine") || !job_read(j, r, &host_facts_bean, &f)) continue;
        if (i < j->followers.list.count && !f.is_follower && !runs_this_release(j, r->broker.address)) {
            doctor_note_gap(j, GAP_UNSUPPORTED, name_of(r), "its machine");
            continue;
        }
        if (f.is_partial)
            doctor_put(j, VERDICT_LOOK, "not checked", name_of(r), SLICE("limits and disk sync: an earlier check is still running"),
                       "run doctor again; if this stays, the store's disk hangs");
        check_limits(j, name_of(r), &f);
        check_loops(j, name_of(r), &f);
        if (f.ignored_step_ms) report_ignored_step(j, name_of(r), f.ignored_step_ms);
        if (f.clock_ms) check_clock(j, name_of(r), f.clock_ms);
        doctor_check_certificate(j, name_of(r), f.certificate_end_ms, f.certificate_path);
        doctor_check_authority(j, name_of(r), f.authority_end_ms, f.authority_path);
        bool is_older = f.certificate_end_ms && !f.certificate_path.n;
        if (is_older) doctor_note_gap(j, GAP_UNSUPPORTED, name_of(r), "CA certificate");
        if (f.fast_port) ask_port(j, r->broker, f.fast_port);
    }
    job_wait(j, on_ports);
}

void doctor_hosts(struct job *j)
{
    ((struct examination *)j->state)->asked_ms = wall_ms(j);
    struct request r = {.code = REQUEST_GET_HOST_FACTS};
    for (size_t i = 0; i < j->followers.list.count; i++) job_ask(j, &j->followers.list.items[i].broker, &r, NULL);
    job_ask_all(j, &r, on_hosts);
}
