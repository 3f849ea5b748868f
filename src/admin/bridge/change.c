/* change.c: `create` and `update`. Every master first says whether it would accept the change, so
 * that a refusal leaves the same definition on all of them. */
#include "admin/bridge/bridge.h"

#include "admin/broker/broker.h"
#include "admin/pattern_check.h"
#include "admin/rollout.h"

/* One PUT_BRIDGE. */
struct step {
    const struct admin_broker *broker;
    const char *action;
    struct slice body;
};

struct change {
    enum bridge_kind kind;
    struct slice name;
    struct slice id;
    struct slice patch;   /* What the options say. */
    struct slice wanted;  /* The spec afterwards; secrets that stay are hidden. */
    struct bridge bridge; /* The copies before an update. */
    bool paused;
    struct bridge_issued issued;
    BEAN_LIST(struct step) steps;
};

static void add_step(struct job *j, const struct admin_broker *broker, const char *action,
                     struct slice body)
{
    struct change *c = j->state;
    struct step *step =
        arena_list_add(job_arena(j), (void **)&c->steps.items, &c->steps.count, sizeof *step);
    if (step) *step = (struct step){broker, action, body};
}

static void ask_step(struct job *j, const struct step *step, bool is_dry_run)
{
    const struct change *c = j->state;
    struct put_bridge_header *h = job_take(j, sizeof *h);
    *h = (struct put_bridge_header){.action = slice_text(step->action),
                                    .change_id = c->id,
                                    .dry_run = is_dry_run,
                                    .kind = slice_text(bridge_kind_name(c->kind)),
                                    .name = c->name,
                                    .paused = c->paused};
    if (is_dry_run) header_set(h, put_bridge, dry_run);
    /* An update repairs a copy that has missed a `pause` or `resume`. */
    if (c->bridge.newest || c->paused) header_set(h, put_bridge, paused);
    struct request r = {
        .code = REQUEST_PUT_BRIDGE, .kind = &put_bridge_kind, .header = h, .body = step->body};
    if (c->bridge.newest) {
        struct frame_field *created = job_take(j, sizeof *created);
        *created = (struct frame_field){
            SLICE("createdMs"), job_text(j, "%lld", (long long)c->bridge.newest->created_ms)};
        r.extra = created;
        r.extra_count = 1;
    }
    rollout_ask(j, step->broker, &r, step);
}

static void ask_steps(struct job *j, bool is_dry_run, job_phase *next)
{
    const struct change *c = j->state;
    for (size_t i = 0; i < c->steps.count; i++)
        ask_step(j, &c->steps.items[i], is_dry_run);
    if (is_dry_run)
        job_wait(j, next);
    else
        rollout_wait(j, next);
}

static void report_change(struct job *j)
{
    const struct change *c = j->state;
    const char *noun = bridge_kind_name(c->kind), *verb = c->bridge.newest ? "updated" : "created";
    const char *note = "";
    if (c->issued.secret.p) note = "; keep the signing secret, which is not shown again";
    if (c->issued.token.p) note = "; keep the token, which is not shown again";
    outcome_line(&j->outcome, "%s %s%s", noun, verb, note);
    outcome_text(&j->outcome, SLICE("name"), c->name);
    bridge_put_issued(j, &c->issued, c->wanted);
    const char *warning = c->kind == BRIDGE_RULE ? pattern_check_rule(c->wanted) : NULL;
    if (warning) outcome_text(&j->outcome, SLICE("warning"), slice_text(warning));
    broker_end_changes(j, NULL);
}

static err_t refusal_of(const struct change *c, const struct reply *r)
{
    const char *noun = bridge_kind_name(c->kind);
    if (r->code == ERR_REFUSED && memmem(r->text.p, r->text.n, " exists already", 15))
        return err_new(ERR_EXISTS,
                       "%s \"%.*s\" exists already; change it with 'skylark admin %s update'", noun,
                       SLICE_ARG(c->name), noun);
    return bridge_reply_error(r);
}

static void commit_steps(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        if (!j->replies.list.items[i]->code) continue;
        job_fail(j, refusal_of(j->state, j->replies.list.items[i]));
        return;
    }
    ask_steps(j, false, report_change);
}

static err_t merge(struct job *j, struct slice base, struct slice patch, struct slice *out)
{
    struct buf merged = BUF_EMPTY;
    err_t e = bridge_spec_merge(base, patch, &merged);
    if (!e) *out = job_copy(j, buf_slice(&merged));
    buf_wipe(&merged);
    return e;
}

static void begin_change(struct job *j, enum bridge_kind kind, job_phase *next)
{
    struct change *c = j->state = job_take(j, sizeof *c);
    c->kind = kind;
    c->id = job_text(j, "%016llx", (unsigned long long)random_u64(&j->random));
    c->paused = param_has(j->params, "paused");
    err_t e = bridge_read_name(j, kind, &c->name);
    if (!e) e = bridge_read_options(j, kind, &c->patch);
    if (e)
        job_fail(j, e);
    else
        rollout_find_writers(j, next);
}

/* --- create --- */

/* The list decides which broker copies which source broker, so all copies must have the same. */
static err_t add_target_brokers(struct job *j, struct change *c)
{
    struct buf names = BUF_EMPTY;
    struct slice member = SLICE("targetBrokers");
    if (bridge_spec_member(c->patch, member).p) return NULL;
    if (!j->brokers.list.items[0].broker.name.n)
        return err_new(ERR_USAGE, "with --broker, give that broker's name with --target-brokers");
    struct rollout_names groups = rollout_group_names(j);
    for (size_t i = 0; i < groups.count; i++) {
        buf_put_u8(&names, i ? ',' : '[');
        buf_put_slice(&names, bridge_quote(j, groups.items[i]));
    }
    buf_put_u8(&names, ']');
    c->patch = bridge_patch_add(j, c->patch, member, buf_slice(&names));
    buf_done(&names);
    return NULL;
}

/* Each cluster would get a part of the source's messages. */
static err_t check_one_cluster(const struct job *j)
{
    const struct member *brokers = j->brokers.list.items;
    for (size_t i = 1; i < j->brokers.list.count; i++) {
        if (slice_eq(brokers[i].broker.cluster, brokers[0].broker.cluster)) continue;
        return err_new(ERR_USAGE,
                       "the name servers know several clusters (%.*s, %.*s); choose the "
                       "mirror's with --cluster",
                       SLICE_ARG(brokers[0].broker.cluster), SLICE_ARG(brokers[i].broker.cluster));
    }
    return NULL;
}

static void plan_creation(struct job *j)
{
    struct change *c = j->state;
    err_t e = c->kind == BRIDGE_MIRROR ? check_one_cluster(j) : NULL;
    if (!e && c->kind == BRIDGE_MIRROR) e = add_target_brokers(j, c);
    if (!e) e = bridge_issue_secrets(j, c->kind, SLICE(""), &c->patch, &c->issued);
    if (!e) e = merge(j, SLICE(""), c->patch, &c->wanted);
    if (e) {
        job_fail(j, e);
        return;
    }
    for (size_t i = 0; i < j->brokers.list.count; i++)
        add_step(j, &j->brokers.list.items[i].broker, "create", c->wanted);
    ask_steps(j, true, commit_steps);
}

void bridge_create(struct job *j, enum bridge_kind kind)
{
    const char *needed = kind == BRIDGE_MIRROR ? "source-namesrv" : "topic";
    if (param_has(j->params, needed))
        begin_change(j, kind, plan_creation);
    else
        job_fail(j, err_new(ERR_USAGE, "--%s is required; see 'skylark admin %s create --help'",
                            needed, bridge_kind_name(kind)));
}

/* --- update --- */

static void plan_update(struct job *j)
{
    struct change *c = j->state;
    for (size_t i = 0; i < c->bridge.copies.count; i++) {
        const struct bridge_copy *copy = &c->bridge.copies.items[i];
        struct buf patch = BUF_EMPTY;
        bridge_spec_diff(copy->entry ? copy->entry->definition.spec : SLICE(""), c->wanted, &patch);
        add_step(j, copy->broker, copy->entry ? "update" : "create",
                 job_copy(j, buf_slice(&patch)));
        buf_wipe(&patch);
    }
    ask_steps(j, true, commit_steps);
}

/* Returns a secret that some broker lacks and that the options do not give, or p NULL. */
static struct slice lacking_secret(const struct change *c)
{
    for (size_t i = 0; i < c->bridge.copies.count; i++)
        if (!bridge_has_same_secrets(&c->bridge, &c->bridge.copies.items[i]))
            return bridge_spec_first_hidden(c->wanted);
    return (struct slice){0};
}

static err_t take_stored_secrets(struct job *j, const struct reply *r)
{
    struct change *c = j->state;
    struct bridge_list file = {0};
    if (reply_is_refusal(r))
        return err_new(
            ERR_NO_PERMISSION,
            "a broker lacks the current %.*s, which only a Super user may copy; run this "
            "as one, or give --%s",
            SLICE_ARG(lacking_secret(c)), bridge_option_of(c->kind, lacking_secret(c)));
    err_t e = r->code ? bridge_reply_error(r) : bridge_list_decode(r->body, job_arena(j), &file);
    if (e) return e;
    for (size_t i = 0; i < file.count; i++) {
        const struct bridge_definition *d = &file.items[i].definition;
        if (d->kind != c->kind || !slice_eq(d->name, c->name)) continue;
        e = merge(j, d->spec, c->patch, &c->wanted);
        return e ? e : bridge_spec_check_secrets(d->spec, c->patch, c->wanted);
    }
    return err_new(ERR_NOT_FOUND, "the %s has just been deleted", bridge_kind_name(c->kind));
}

static void read_stored_secrets(struct job *j)
{
    err_t e = take_stored_secrets(j, j->replies.list.items[0]);
    if (e)
        job_fail(j, e);
    else
        plan_update(j);
}

static void ask_stored_secrets(struct job *j)
{
    const struct change *c = j->state;
    struct get_bridges_header *h = job_take(j, sizeof *h);
    h->as_file = true;
    header_set(h, get_bridges, as_file);
    struct request r = {.code = REQUEST_GET_BRIDGES, .kind = &get_bridges_kind, .header = h};
    job_ask(j, c->bridge.newest_at, &r, NULL);
    job_wait(j, read_stored_secrets);
}

/* A broker that does not answer may have the newest copy, which an update must not undo. */
static err_t require_all_answers(const struct bridge_survey *survey)
{
    const struct reply *r = survey->worst;
    if (!r || r->code == ERR_NOT_SUPPORTED) return NULL;
    return err_in(bridge_reply_error(r), "nothing was changed");
}

static void read_copies(struct job *j)
{
    struct change *c = j->state;
    struct bridge_survey survey;
    if (!bridge_survey_one(j, c->kind, &survey)) return;
    c->bridge = survey.bridges.items[0];
    c->paused = c->bridge.paused;
    struct slice spec = c->bridge.newest->spec;
    err_t e = require_all_answers(&survey);
    if (!e) e = bridge_issue_secrets(j, c->kind, spec, &c->patch, &c->issued);
    if (!e) e = merge(j, spec, c->patch, &c->wanted);
    if (e)
        job_fail(j, e);
    else if (lacking_secret(c).p)
        ask_stored_secrets(j);
    else
        plan_update(j);
}

static void ask_copies(struct job *j)
{
    const struct change *c = j->state;
    bridge_survey_ask(j, slice_text(bridge_kind_name(c->kind)), c->name, job_probe_timeout_ms(j),
                      read_copies);
}

void bridge_update(struct job *j, enum bridge_kind kind)
{
    begin_change(j, kind, ask_copies);
}
