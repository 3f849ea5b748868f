/* survey.c: gathers the copies of definitions from all masters, and compares them. */
#include "admin/bridge/bridge.h"

#include "admin/account/account.h"

#include <assert.h>
#include <stdlib.h>

enum { NAMES_SHOWN = 5 };

const struct param bridge_list_params[] = {BRIDGE_CLUSTER, {.name = NULL}};
const struct param bridge_name_params[] = {BRIDGE_NAME, BRIDGE_CLUSTER, {.name = NULL}};
const struct param bridge_status_params[] = {
    BRIDGE_NAME,  BRIDGE_CLUSTER, PARAM_INTERVAL(NULL, "Repeat every S seconds."),
    PARAM_ROUNDS, {.name = NULL},
};

const struct command_hint bridge_hints[] = {
    {ERR_NOT_SUPPORTED, "select Skylark brokers with --cluster or --broker"},
    {.text = NULL},
};

struct slice bridge_broker_name(const struct admin_broker *broker)
{
    return broker->name.n ? broker->name : broker->address;
}

err_t bridge_read_name(struct job *j, enum bridge_kind kind, struct slice *out)
{
    struct slice name = job_param(j, "name");
    err_t e = bridge_check_name(kind, name);
    err_t usage = e ? err_new(ERR_USAGE, "%s", err_text(e)) : NULL;
    err_free(e);
    if (!usage) *out = name;
    return usage;
}

err_t bridge_reply_error(const struct reply *r)
{
    struct slice name = bridge_broker_name(&r->broker);
    if (r->code == ERR_NOT_SUPPORTED)
        return err_new(ERR_NOT_SUPPORTED,
                       "broker %.*s has no mirrors, rules or webhooks: it is a Java broker or an "
                       "older Skylark",
                       SLICE_ARG(name));
    return err_new(r->code, "broker %.*s: %.*s", SLICE_ARG(name), SLICE_ARG(r->text));
}

err_t bridge_not_found(enum bridge_kind kind, struct slice name)
{
    const char *noun = bridge_kind_name(kind);
    return err_new(ERR_NOT_FOUND, "there is no %s \"%.*s\"; 'skylark admin %s list' lists them",
                   noun, SLICE_ARG(name), noun);
}

void bridge_survey_ask(struct job *j, struct slice kind, struct slice name, int64_t timeout_ms,
                       job_phase *next)
{
    struct get_bridges_header *h = job_take(j, sizeof *h);
    *h = (struct get_bridges_header){.kind = kind, .name = name, .with_status = true};
    header_set(h, get_bridges, with_status);
    struct request r = {.code = REQUEST_GET_BRIDGES,
                        .kind = &get_bridges_kind,
                        .header = h,
                        .timeout_ms = timeout_ms,
                        VISIBLE_ROWS_ONLY};
    for (size_t i = 0; i < j->brokers.list.count; i++)
        if (j->brokers.list.items[i].id == 0) job_ask(j, &j->brokers.list.items[i].broker, &r, h);
    job_wait(j, next);
}

/* --- reading --- */

struct answer {
    const struct admin_broker *broker;
    struct bridge_list list; /* Sorted. */
    size_t next;             /* The first entry that is not part of a bridge yet. */
};

static int compare_entries(const void *a, const void *b)
{
    const struct bridge_definition *x = a, *y = b; /* The first member of an entry. */
    return x->kind != y->kind ? (int)x->kind - (int)y->kind : slice_compare(x->name, y->name);
}

static const struct bridge_entry *peek(const struct answer *answer)
{
    return answer->next < answer->list.count ? &answer->list.items[answer->next] : NULL;
}

static bool is_in_cluster(const struct bridge_copy *copies, size_t count, struct slice cluster)
{
    for (size_t i = 0; i < count; i++)
        if (copies[i].entry && slice_eq(copies[i].broker->cluster, cluster)) return true;
    return false;
}

static void choose_newest(struct bridge *bridge)
{
    int64_t switched_ms = INT64_MIN;
    for (size_t i = 0; i < bridge->copies.count; i++) {
        const struct bridge_copy *copy = &bridge->copies.items[i];
        if (!copy->entry) continue;
        const struct bridge_definition *d = &copy->entry->definition;
        if (!bridge->newest || d->updated_ms > bridge->newest->updated_ms) {
            bridge->newest = d;
            bridge->newest_at = copy->broker;
        }
        if (d->switched_ms < switched_ms) continue;
        switched_ms = d->switched_ms;
        bridge->paused = d->paused;
    }
}

/* Takes the smallest definition off each answer that has it. Returns false if all are used up. */
static bool take_bridge(struct job *j, struct answer *answers, size_t count, struct bridge *out)
{
    const struct bridge_entry *least = NULL, *entry;
    for (size_t i = 0; i < count; i++)
        if ((entry = peek(&answers[i])) && (!least || compare_entries(entry, least) < 0))
            least = entry;
    if (!least) return false;
    struct bridge_copy *all = job_take(j, count * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        entry = peek(&answers[i]);
        bool has_it = entry && !compare_entries(entry, least);
        all[i] = (struct bridge_copy){answers[i].broker, has_it ? entry : NULL};
        answers[i].next += has_it;
    }
    *out = (struct bridge){.copies.items = job_take(j, count * sizeof *all)};
    for (size_t i = 0; i < count; i++)
        if (is_in_cluster(all, count, all[i].broker->cluster))
            out->copies.items[out->copies.count++] = all[i];
    choose_newest(out);
    assert(out->newest); /* The broker that gave `least` is among the copies. */
    return true;
}

/* The columns of a table fit only the kind that was asked for. */
static void drop_other_kinds(struct bridge_list *list, struct slice kind)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++)
        if (!kind.n || slice_eq(kind, slice_text(bridge_kind_name(list->items[i].definition.kind))))
            list->items[kept++] = list->items[i];
    list->count = kept;
}

static bool read_answer(struct job *j, struct reply *r, struct answer *out)
{
    if (r->code) return false;
    *out = (struct answer){.broker = &r->broker};
    err_t e = bridge_list_decode(r->body, job_arena(j), &out->list);
    if (e) {
        r->code = err_code(e);
        r->text = job_copy(j, slice_text(err_text(e)));
        err_free(e);
        return false;
    }
    drop_other_kinds(&out->list, ((const struct get_bridges_header *)r->tag)->kind);
    if (out->list.count)
        qsort(out->list.items, out->list.count, sizeof *out->list.items, compare_entries);
    return true;
}

static bool has_master(const struct route_broker *b)
{
    for (size_t i = 0; i < b->addresses.count; i++)
        if (b->addresses.items[i].id == 0) return true;
    return false;
}

static size_t note_absent_masters(struct job *j)
{
    struct slice cluster = slice_trim(job_param(j, "cluster"));
    size_t count = 0;
    for (size_t i = 0; i < j->cluster.brokers.count; i++) {
        const struct route_broker *b = &j->cluster.brokers.items[i];
        if (has_master(b) || (cluster.n && !slice_eq(cluster, b->cluster))) continue;
        struct reply none = {.broker = {.cluster = b->cluster, .name = b->name}, .silent = true};
        job_note_failure(j, &none, SLICE("it has no master now"));
        count++;
    }
    return count;
}

static bool has_reported(const struct bridge *bridge, struct slice broker_name)
{
    for (size_t i = 0; i < bridge->copies.count; i++) {
        const struct bridge_copy *copy = &bridge->copies.items[i];
        if (copy->entry && slice_eq(copy->broker->name, broker_name)) return true;
    }
    return false;
}

/* A mirror names its brokers, so one that is not even registered is missed. */
static bool is_complete(struct job *j, const struct bridge *bridge, size_t failed_brokers)
{
    struct account_texts targets =
        account_split(j, bridge_shown_member(j, bridge->newest->spec, SLICE("targetBrokers")));
    if (targets.count && !bridge->newest_at->name.n) return targets.count == 1;
    for (size_t i = 0; i < targets.count; i++)
        if (!has_reported(bridge, targets.items[i])) return false;
    if (targets.count) return true;
    for (size_t i = 0; i < bridge->copies.count; i++)
        if (!bridge->copies.items[i].entry) return false;
    return !failed_brokers;
}

struct bridge_survey bridge_survey_read(struct job *j, bool notes_failures)
{
    struct bridge_survey survey = {0};
    struct answer *answers = job_take(j, (j->replies.list.count + 1) * sizeof *answers);
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        if (read_answer(j, r, &answers[survey.answered])) {
            survey.answered++;
            continue;
        }
        if (!survey.worst || survey.worst->code == ERR_NOT_SUPPORTED) survey.worst = r;
        if (r->code == ERR_NOT_SUPPORTED) continue;
        survey.failed++;
        if (notes_failures) job_note_failure(j, r, r->text);
    }
    /* A change knows better which groups it misses. */
    if (notes_failures && !j->rollout) survey.failed += note_absent_masters(j);
    for (struct bridge bridge; take_bridge(j, answers, survey.answered, &bridge);) {
        struct bridge *slot = arena_list_add(job_arena(j), (void **)&survey.bridges.items,
                                             &survey.bridges.count, sizeof *slot);
        bridge.is_complete = is_complete(j, &bridge, survey.failed);
        if (slot) *slot = bridge;
    }
    return survey;
}

bool bridge_survey_one(struct job *j, enum bridge_kind kind, struct bridge_survey *out)
{
    *out = bridge_survey_read(j, true);
    if (out->bridges.count) return true;
    if (out->worst && (!out->answered || out->worst->code != ERR_NOT_SUPPORTED))
        job_fail(j, bridge_reply_error(out->worst));
    else
        job_fail(j, bridge_not_found(kind, job_param(j, "name")));
    return false;
}

/* --- comparing --- */

bool bridge_has_same_secrets(const struct bridge *bridge, const struct bridge_copy *copy)
{
    return copy->entry &&
           slice_eq(copy->entry->definition.secret_versions, bridge->newest->secret_versions);
}

static bool is_same(const struct bridge *bridge, const struct bridge_copy *copy)
{
    const struct bridge_definition *d = &copy->entry->definition;
    return bridge_has_same_secrets(bridge, copy) && slice_eq(d->spec, bridge->newest->spec) &&
           slice_eq(d->owner, bridge->newest->owner) && d->paused == bridge->paused;
}

static void put_brokers(const struct bridge *bridge, bool missing, struct buf *out)
{
    size_t count = 0;
    for (size_t i = 0; i < bridge->copies.count; i++) {
        const struct bridge_copy *copy = &bridge->copies.items[i];
        if (missing ? copy->entry != NULL : !copy->entry || is_same(bridge, copy)) continue;
        if (!count)
            buf_printf(out, "%s%s on ", out->n ? "; " : "", missing ? "missing" : "differs");
        if (count < NAMES_SHOWN)
            buf_printf(out, "%s%.*s", count ? ", " : "",
                       SLICE_ARG(bridge_broker_name(copy->broker)));
        count++;
    }
    if (count > NAMES_SHOWN) buf_printf(out, " and %zu more", count - NAMES_SHOWN);
}

struct slice bridge_out_of_sync(struct job *j, const struct bridge *bridge)
{
    struct buf text = BUF_EMPTY;
    put_brokers(bridge, true, &text);
    put_brokers(bridge, false, &text);
    struct slice kept = job_copy(j, buf_slice(&text));
    buf_done(&text);
    return kept;
}
