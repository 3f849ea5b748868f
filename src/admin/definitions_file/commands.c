/* commands.c: `cluster export`, `cluster diff` and `cluster apply`. */
#include "admin/command.h"
#include "admin/definitions_file/plan.h"
#include "admin/loss/loss.h"
#include "base/hex.h"

#include <openssl/sha.h>

enum { STEP_TIMEOUT_MS = 30000, PLAN_ID_BYTES = 8 };

static void end_apply(struct job *j)
{
    const struct file_counts *n = &((const struct file_plan *)j->state)->counts;
    if (j->failures.list.count || j->masterless.list.count || j->absent.list.count)
        outcome_line(&j->outcome, "the plan is not complete on all brokers; apply the file again");
    else
        outcome_line(&j->outcome, "applied: %zu created, %zu updated, %zu deleted", n->created,
                     n->updated, n->deleted);
    job_end(j);
}

/* A Java broker acknowledges some changes that it does not make. Deletions are not checked, because
 * clients may create topics and groups at any time. */
static void check_result(struct job *j)
{
    struct file_plan *plan = j->state;
    inventory_read_tables(j, &plan->inventory);
    plan->is_applied = true;
    plan->prunes = false;
    err_drop(file_plan_make(plan), "the cluster has changed since the plan was applied");
    for (size_t i = 0; i < plan->items.count; i++) {
        const struct file_item *item = &plan->items.items[i];
        for (size_t k = 0; k < item->changes.count; k++) {
            const struct file_change *c = &item->changes.items[k];
            if (c->why_skipped) continue;
            job_note_failure(j, &(struct reply){c->holder->member.broker},
                             job_text(j, "%s %.*s still differs; 'cluster diff' shows how",
                                      decl_schemas[item->kind].noun, SLICE_ARG(item->name)));
        }
    }
    end_apply(j);
}

static void read_result(struct job *j)
{
    const struct file_plan *plan = j->state;
    if (j->failures.list.count)
        end_apply(j);
    else
        inventory_ask_tables(j, &plan->inventory, check_result);
}

static void record_result(struct job *j)
{
    struct file_plan *plan = j->state;
    plan->is_sent = j->failures.list.count == plan->early_failures;
    if (plan->is_sent)
        file_save_history(j, read_result);
    else
        end_apply(j);
}

static void send_changes(struct job *j)
{
    const struct file_plan *plan = j->state;
    if (j->failures.list.count > plan->early_failures)
        end_apply(j);
    else
        file_send_changes(j, record_result);
}

/* On a command line, prints the plan before it is carried out, and asks before any loss. */
static err_t confirm(struct job *j, size_t deletions)
{
    if (!j->emit) return NULL;
    const struct invocation *in = j->progress_ctx;
    if (!in->json) j->emit(j);
    struct slice question =
        job_text(j, "deletes %zu definitions, with their messages and offsets", deletions);
    return loss_confirm(j, deletions ? (const char *)question.p : NULL);
}

/* Returns a digest of the plan, which is all that the outcome holds so far. */
static struct slice digest_plan(struct job *j)
{
    uint8_t hash[SHA256_DIGEST_LENGTH];
    struct buf text = BUF_EMPTY;
    outcome_print(&j->outcome, &(struct outcome_style){0}, &text);
    SHA256(text.p, text.n, hash);
    buf_done(&text);
    return hex_encode(slice_of(hash, PLAN_ID_BYTES), HEX_LOWER,
                      job_take(j, (size_t)2 * PLAN_ID_BYTES));
}

static err_t check_previewed(struct job *j)
{
    struct slice expected = job_param(j, "plan");
    if (!expected.p || slice_eq(expected, digest_plan(j))) return NULL;
    return err_new(
        ERR_REFUSED,
        "the plan is not the one that was previewed, so nothing was changed; preview it again");
}

static void show_plan(struct job *j)
{
    struct file_plan *plan = j->state;
    struct file_counts n = plan->counts = file_plan_report(plan, &j->outcome);
    bool differs = n.created || n.updated || n.deleted;
    plan->early_failures = j->failures.list.count;
    if (differs && !plan->is_dry_run) {
        err_t e = check_previewed(j) ?: confirm(j, n.deleted);
        if (e)
            job_fail(j, e);
        else
            file_save_history(j, send_changes);
        return;
    }
    if (param_has(j->params, "text")) outcome_text(&j->outcome, SLICE("plan"), digest_plan(j));
    outcome_line(&j->outcome, "%zu to create, %zu to update, %zu to delete; nothing was changed",
                 n.created, n.updated, n.deleted);
    j->bad = differs && !param_has(j->params, "dry-run");
    plan->is_sent = true;
    if (plan->is_dry_run)
        job_end(j);
    else
        file_save_history(j, job_end);
}

static void count_losses(struct job *j)
{
    file_count_losses(j, show_plan);
}

static void try_bridges(struct job *j)
{
    file_try_bridges(j, count_losses);
}

static void make_plan(struct job *j)
{
    err_t e = file_plan_make(j->state);
    if (e)
        job_fail(j, e);
    else
        file_plan_order(j, try_bridges);
}

static void read_history(struct job *j)
{
    file_read_history(j, make_plan);
}

static void read_file(struct job *j, bool is_dry_run)
{
    struct file_plan *plan = j->state = job_take(j, sizeof *plan);
    struct slice text = job_param(j, "text");
    *plan = (struct file_plan){
        .arena = job_arena(j),
        .file = {"text", j->call, job_arena(j)},
        .caller = slice_text(admin_options(j->admin)->credentials.access_key),
        .source = job_param(j, "changes-of"),
        .is_dry_run = is_dry_run,
        .prunes = param_has(j->params, "prune"),
        .resizes = param_has(j->params, "resize"),
        .assumes_applied = param_has(j->params, "assume-applied"),
    };
    plan->arena->limit = SIZE_MAX;
    err_t e = NULL;
    if (param_has(j->params, "file") == param_has(j->params, "text"))
        e = err_new(ERR_USAGE, "give either FILE or --text");
    else if (plan->source.p && (plan->prunes || !plan->source.n))
        e = err_new(ERR_USAGE, "--changes-of needs a name, and cannot be used with --prune");
    else if (plan->assumes_applied && !plan->source.p)
        e = err_new(ERR_USAGE, "--assume-applied needs --changes-of");
    else if (text.p)
        e = decl_file_parse(&plan->file, text);
    else
        e = decl_file_load(&plan->file, j->params->repeated, j->params->repeated_count);
    unsigned kinds = plan->file.set.kinds;
    if (plan->prunes) kinds |= 1U << DECL_MIRROR;
    if (plan->source.p) kinds |= 1U << DECL_TOPIC;
    if (e)
        job_fail(j, e);
    else
        file_survey(j, kinds, read_history);
}

static void diff_file(struct job *j)
{
    read_file(j, true);
}

static void apply_file(struct job *j)
{
    read_file(j, param_has(j->params, "dry-run"));
}

/* clang-format off */
#define CLUSTER_PARAM \
    {"cluster", NULL, PARAM_VALUE, "CLUSTER", "The cluster, if the name servers know several."}
#define FILE_PARAMS \
    {"file", NULL, PARAM_WORDS, "FILE", NULL}, \
    {"text", NULL, PARAM_VALUE, "YAML", "The definitions themselves, instead of a file."}, \
    {"prune", NULL, PARAM_SWITCH, NULL, \
     "Delete what a section does not list, and remove a retention that an item omits."}, \
    {"changes-of", NULL, PARAM_VALUE, "NAME", \
     "Only what has changed in the file since the job of this name last applied it."}, \
    {"assume-applied", NULL, PARAM_SWITCH, NULL, \
     "At a job's first --changes-of: it has applied this file before, so create nothing."}, \
    {"resize", NULL, PARAM_SWITCH, NULL, \
     "Allow fewer queues, and other queues or brokers for an ordered topic."}, \
    CLUSTER_PARAM
#define API_FILE \
    {"text", API_TEXT, .is_required = true, .max = API_JSON_MAX_BYTES, .shown_as = "FILE"}, \
    {"prune", API_BOOLEAN}, {"resize", API_BOOLEAN}, API_CLUSTER
/* clang-format on */

static const struct param export_params[] = {CLUSTER_PARAM, {.name = NULL}};
static const struct param diff_params[] = {FILE_PARAMS, {.name = NULL}};
static const struct param apply_params[] = {
    FILE_PARAMS,
    {"dry-run", NULL, PARAM_SWITCH, NULL, "Show the plan without changing anything."},
    {"plan", NULL, PARAM_VALUE, "ID",
     "Refuse any plan but the one that 'cluster diff --text' has named."},
    {.name = NULL},
};

#define SHAPE_PLAN                                                                                 \
    "message! plan? warning? warnings:texts? changes:[action! kind! name! brokers! "               \
    "details!]!" SHAPE_LOSSES

const struct command definitions_file_commands[] = {
    {.name = "cluster export",
     .params = export_params,
     .start = file_export,
     .timeout_ms = STEP_TIMEOUT_MS,
     .summary = "Print the cluster's definitions as YAML, without secrets.",
     .help = "Print the settings, topics, groups, users, ACLs, quotas, mirrors, rules and\n"
             "webhooks of a cluster as a file for 'cluster apply'.\n"
             "Each secret is written as \"keep\".\n\n"
             "Example:\n"
             "  skylark admin cluster export > cluster.yaml\n",
     .result = "yaml! warnings:texts!",
     .routes = API_ROUTES({"GET", "/definitions", "exportDefinitions", API_PARAMS(API_CLUSTER)})},
    {.name = "cluster diff",
     .params = diff_params,
     .start = diff_file,
     .compares = true,
     .timeout_ms = STEP_TIMEOUT_MS,
     .summary = "Show what 'cluster apply' would change; exit status 1 if anything.",
     .result = SHAPE_PLAN,
     .routes =
         API_ROUTES({"POST", "/definitions/preview", "previewDefinitions", API_PARAMS(API_FILE),
                     .summary = "Show what an import of definitions would change."})},
    {.name = "cluster apply",
     .params = apply_params,
     .start = apply_file,
     .timeout_ms = STEP_TIMEOUT_MS,
     .summary = "Make the cluster's definitions match a YAML file.",
     .help = "Check a definitions file, show the plan, and carry it out on all brokers. The\n"
             "command can be repeated. It deletes only with --prune, and then asks first.\n"
             "It counts the messages that a shorter retention expires, and asks on a terminal.\n"
             "Several files, directories and - for standard input give one plan.\n"
             "'cluster export' prints such a file.\n\n"
             "Examples:\n"
             "  skylark admin cluster apply cluster.yaml\n"
             "  skylark admin cluster apply cluster.yaml --prune --dry-run\n",
     .result = SHAPE_PLAN " " SHAPE_BEHIND,
     .routes = API_ROUTES(
         {"POST", "/definitions/apply", "applyDefinitions",
          API_PARAMS(API_FILE, {"plan", .max = 64,
                                .help = "The plan of a preview. Any other plan is refused."})})},
    {.name = NULL},
};
