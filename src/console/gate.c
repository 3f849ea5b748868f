#include "console/gate.h"

#include "auth/login_limit.h"
#include "base/log.h"
#include "codec/remoting/requests.h"
#include "console/recent_logins.h"
#include "net/loop.h"
#include "os/random.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* How long the result of a probe counts. A locked broker audits each probe as a refusal. */
enum { OPEN_FRESH_MS = 5000, LOCKED_FRESH_MS = 60000, WAITING_MAX = 512 };

enum lock_state { LOCK_UNKNOWN, LOCK_OPEN, LOCK_LOCKED };

struct gate {
    struct tasks *tasks;
    const struct console_cluster *cluster;
    struct surveyor *surveyor;
    struct admin_credentials nobody; /* For visitors without a user. */
    bool is_exposed, is_closing;

    enum lock_state state;
    struct map locked_brokers; /* The keys are their names. */
    int64_t fresh_until_ms;
    char failure[256]; /* Why the state is unknown. */

    bool is_probing, probe_was_answered;
    struct map probed_locked;
    struct list awaiting_probe;

    struct login_limit *per_address, *in_all;
    struct recent_logins recent;
    struct list awaiting_check;
    size_t guess_count; /* Being checked. */
    size_t waiting_count;
    bool is_starting_checks;
};

static const struct addr all_addresses = {.port = 0};

static void finish(struct gate_attempt *attempt, enum user_verdict verdict, const char *failure)
{
    attempt->result.verdict = verdict;
    if (*failure) snprintf(attempt->result.failure, sizeof attempt->result.failure, "%s", failure);
    attempt->done(attempt);
}

static void enqueue(struct gate *gate, struct list *queue, struct gate_attempt *attempt)
{
    gate->waiting_count++;
    list_add(queue, &attempt->node);
}

static struct gate_attempt *dequeue(struct gate *gate, struct list *queue)
{
    struct gate_attempt *attempt = LIST_OWNER(list_first(queue), struct gate_attempt, node);
    gate->waiting_count--;
    list_remove(&attempt->node);
    return attempt;
}

/* --- passwords --- */

static void start_guess_checks(struct gate *gate);

static bool may_guess(const struct gate *gate, const struct gate_attempt *attempt)
{
    struct slice name = slice_text(attempt->credentials.access_key);
    int64_t now_ms = tasks_mono_ms(gate->tasks);
    return login_limit_may_try(gate->per_address, &attempt->source, name, now_ms) &&
           login_limit_may_try(gate->in_all, &all_addresses, name, now_ms);
}

/* The name is not logged, because it may be a password that was typed into the wrong field. */
static void count_failure(struct gate *gate, const struct gate_attempt *attempt)
{
    char ip[ADDR_TEXT_MAX];
    struct slice name = slice_text(attempt->credentials.access_key);
    int64_t now_ms = tasks_mono_ms(gate->tasks);
    bool is_limited = login_limit_note_failure(gate->per_address, &attempt->source, name, now_ms);
    is_limited |= login_limit_note_failure(gate->in_all, &all_addresses, name, now_ms);
    addr_format_ip(&attempt->source, ip);
    log_often("console.login_failed source=%s", ip);
    if (is_limited)
        log_warn("console.throttled source=%s text=\"too many failed logins; the limits are %d a "
                 "minute for each address and %d for all\"",
                 ip, GATE_FAILURES_PER_ADDRESS, GATE_FAILURES_IN_ALL);
}

static void on_checked(void *ctx, const struct user_check_result *result)
{
    struct gate_attempt *attempt = ctx;
    struct gate *gate = attempt->gate;
    bool has_failed = result->verdict == USER_WRONG;
    if (!attempt->is_proven) gate->guess_count--;
    if (!attempt->is_proven && has_failed) count_failure(gate, attempt);
    if (attempt->is_frequent && !attempt->is_proven && result->verdict == USER_VALID)
        recent_logins_add(&gate->recent, &attempt->credentials);
    attempt->result = *result;
    attempt->done(attempt);
    start_guess_checks(gate);
}

static void check_user(struct gate *gate, struct gate_attempt *attempt)
{
    struct user_check_options options = {.credentials = &attempt->credentials,
                                         .locked_brokers = &gate->locked_brokers,
                                         .wants_facts = attempt->wants_facts,
                                         .done = on_checked,
                                         .ctx = attempt};
    if (!attempt->is_proven) gate->guess_count++;
    user_check_start(gate->surveyor, &options);
}

/* The limit is applied when a check starts, so parallel guesses pass it only by a few. Recent
 * logins are looked at only then, so they allow no further guess. */
static void start_guess_checks(struct gate *gate)
{
    if (gate->is_starting_checks) return;
    gate->is_starting_checks = true;
    while (!list_empty(&gate->awaiting_check) && gate->guess_count < GATE_GUESSES_AT_ONCE) {
        struct gate_attempt *attempt = dequeue(gate, &gate->awaiting_check);
        if (!may_guess(gate, attempt))
            finish(attempt, USER_THROTTLED, "");
        else if (attempt->is_frequent && recent_logins_use(&gate->recent, &attempt->credentials))
            finish(attempt, USER_VALID, "");
        else
            check_user(gate, attempt);
    }
    gate->is_starting_checks = false;
}

static void decide(struct gate *gate, struct gate_attempt *attempt)
{
    if (gate->is_closing) {
        finish(attempt, USER_UNCHECKED, "the console is stopping");
    } else if (gate->state == LOCK_UNKNOWN) {
        attempt->is_undecided = true;
        finish(attempt, USER_UNCHECKED, gate->failure);
    } else if (gate->state == LOCK_OPEN) {
        attempt->is_open = true;
        attempt->credentials = gate->nobody;
        attempt->done(attempt);
    } else if (!attempt->credentials.access_key[0]) {
        finish(attempt, USER_WRONG, "");
    } else if (attempt->is_proven) {
        check_user(gate, attempt);
    } else {
        enqueue(gate, &gate->awaiting_check, attempt);
        start_guess_checks(gate);
    }
}

/* --- whether a login is needed --- */

/* A broker with ACL 1.0 refuses with SYSTEM_ERROR. */
static bool is_refusal(const struct frame *reply)
{
    static const char exception[] = "AclException";
    return reply->code == RESPONSE_NO_PERMISSION ||
           (reply->remark.n &&
            memmem(reply->remark.p, reply->remark.n, exception, sizeof exception - 1));
}

/* A broker that was locked counts as locked until it serves a request without a user. */
static void on_probe_reply(void *ctx, const struct survey_broker *broker, const struct frame *reply)
{
    struct gate *gate = ctx;
    bool is_served = reply && !reply->code;
    bool is_refused = reply && !is_served && is_refusal(reply);
    gate->probe_was_answered |= is_served || is_refused;
    if (is_refused || (!is_served && map_get(&gate->locked_brokers, broker->name)))
        map_put(&gate->probed_locked, broker->name, gate);
}

static void adopt_probe(struct gate *gate)
{
    enum lock_state state = gate->probed_locked.count ? LOCK_LOCKED : LOCK_OPEN;
    if (state != gate->state)
        log_info("console.authentication required=%s", state == LOCK_LOCKED ? "true" : "false");
    if (state != gate->state && state == LOCK_OPEN && gate->is_exposed)
        log_warn("console.open_to_network text=\"the cluster has no authentication, so anyone who "
                 "can reach the console can read and change data and settings\"");
    map_done(&gate->locked_brokers);
    gate->locked_brokers = gate->probed_locked;
    gate->probed_locked = MAP_EMPTY;
    gate->state = state;
    gate->fresh_until_ms =
        tasks_mono_ms(gate->tasks) + (state == LOCK_OPEN ? OPEN_FRESH_MS : LOCKED_FRESH_MS);
}

static void on_probe_end(void *ctx, const char *failure)
{
    struct gate *gate = ctx;
    struct list waiting;
    if (gate->probe_was_answered) adopt_probe(gate);
    snprintf(gate->failure, sizeof gate->failure, "%s", failure ? failure : "no broker answers");
    map_done(&gate->probed_locked);
    gate->probed_locked = MAP_EMPTY;
    gate->is_probing = false;
    list_move(&gate->awaiting_probe, &waiting);
    while (!list_empty(&waiting))
        decide(gate, dequeue(gate, &waiting));
}

/* The request is one that no site exempts from authentication, and that every broker knows. */
static void start_probe(struct gate *gate)
{
    struct survey_request request = {.code = REQUEST_GET_BROKER_CONFIG, .answered = on_probe_reply};
    gate->is_probing = true;
    gate->probe_was_answered = false;
    surveyor_start(gate->surveyor, &gate->nobody, &request, on_probe_end, gate);
}

static bool needs_probe(const struct gate *gate, const struct gate_attempt *attempt)
{
    if (gate->cluster->is_own_broker_locked) return false;
    if (gate->state == LOCK_LOCKED && attempt->is_proven) return false;
    return gate->state == LOCK_UNKNOWN || tasks_mono_ms(gate->tasks) >= gate->fresh_until_ms;
}

/* Frequent visitors would all wait for each probe, so theirs ends before it is needed. */
static void probe_ahead(struct gate *gate)
{
    if (gate->cluster->is_own_broker_locked || gate->is_probing) return;
    if (tasks_mono_ms(gate->tasks) >= gate->fresh_until_ms - OPEN_FRESH_MS / 2) start_probe(gate);
}

void gate_admit(struct gate *gate, struct gate_attempt *attempt)
{
    attempt->gate = gate;
    if (gate->waiting_count >= WAITING_MAX && !attempt->is_proven) {
        finish(attempt, USER_UNCHECKED, "too many requests are waiting for the brokers");
    } else if (needs_probe(gate, attempt)) {
        enqueue(gate, &gate->awaiting_probe, attempt);
        if (!gate->is_probing) start_probe(gate);
    } else {
        if (attempt->is_frequent && !attempt->is_proven) probe_ahead(gate);
        decide(gate, attempt);
    }
}

bool gate_is_locked(struct gate *gate)
{
    if (gate->state == LOCK_UNKNOWN) probe_ahead(gate);
    return gate->state == LOCK_LOCKED;
}

/* --- lifetime --- */

/* With authenticationByCertificate, an unsigned request would be made as the certificate's user. A
 * signature that matches no user prevents that, and a broker without authentication ignores it. */
static void invent_user(struct admin_credentials *out)
{
    snprintf(out->access_key, sizeof out->access_key, "console-visitor-%" PRIx64, random_seed());
    snprintf(out->secret_key, sizeof out->secret_key, "none");
}

struct gate *gate_new(struct loop *loop, const struct console_cluster *cluster, bool is_exposed)
{
    struct gate *gate = must_alloc(sizeof *gate);
    *gate = (struct gate){.tasks = &loop->tasks,
                          .cluster = cluster,
                          .surveyor = surveyor_new(loop, cluster),
                          .is_exposed = is_exposed,
                          .state = cluster->own_broker ? LOCK_OPEN : LOCK_UNKNOWN,
                          .locked_brokers = MAP_EMPTY,
                          .probed_locked = MAP_EMPTY,
                          .per_address = login_limit_new(GATE_FAILURES_PER_ADDRESS),
                          .in_all = login_limit_new(GATE_FAILURES_IN_ALL)};
    recent_logins_init(&gate->recent, gate->tasks, gate->surveyor, &gate->locked_brokers);
    list_init(&gate->awaiting_probe);
    list_init(&gate->awaiting_check);
    if (cluster->has_client_certificate) invent_user(&gate->nobody);
    if (cluster->is_own_broker_locked) {
        gate->state = LOCK_LOCKED;
        map_put(&gate->locked_brokers, slice_text(cluster->own_broker), gate);
    }
    return gate;
}

void gate_free(struct gate *gate)
{
    gate->is_closing = true;
    surveyor_free(gate->surveyor);
    recent_logins_done(&gate->recent);
    map_done(&gate->locked_brokers);
    login_limit_free(gate->per_address);
    login_limit_free(gate->in_all);
    free(gate);
}
