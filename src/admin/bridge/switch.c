/* switch.c: `pause`, `resume` and `delete`. They go ahead on the brokers that answer, because they
 * are what an operator needs when something is wrong. */
#include "admin/bridge/bridge.h"

#include "admin/broker/broker.h"
#include "admin/loss/loss.h"
#include "admin/rollout.h"

struct switching {
    enum bridge_kind kind;
    struct slice name;
    const char *action;
};

static bool is_absent(const struct reply *r)
{
    return r->code == ERR_NOT_SUPPORTED || r->heard.code == RESPONSE_QUERY_NOT_FOUND;
}

static const char *past_tense(const struct switching *s)
{
    if (!strcmp(s->action, "delete")) return s->kind == BRIDGE_WEBHOOK ? "revoked" : "deleted";
    return !strcmp(s->action, "pause") ? "paused" : "resumed";
}

static void report_switch(struct job *j)
{
    const struct switching *s = j->state;
    const struct reply *absent = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        if (!is_absent(r))
            j->replies.list.items[kept++] = r;
        else if (!absent || absent->code == ERR_NOT_SUPPORTED)
            absent = r;
    }
    j->replies.list.count = kept;
    if (!kept && absent) {
        bool is_java = absent->code == ERR_NOT_SUPPORTED;
        job_fail(j, is_java ? bridge_reply_error(absent) : bridge_not_found(s->kind, s->name));
        return;
    }
    outcome_line(&j->outcome, "%s %s", bridge_kind_name(s->kind), past_tense(s));
    outcome_text(&j->outcome, SLICE("name"), s->name);
    broker_end_changes(j, NULL);
}

static void ask_switch(struct job *j)
{
    const struct switching *s = j->state;
    struct slice kind = slice_text(bridge_kind_name(s->kind));
    struct request r = {.code = REQUEST_PUT_BRIDGE, .kind = &put_bridge_kind};
    if (!strcmp(s->action, "delete")) {
        struct delete_bridge_header *h = job_take(j, sizeof *h);
        *h = (struct delete_bridge_header){.kind = kind, .name = s->name};
        r = (struct request){
            .code = REQUEST_DELETE_BRIDGE, .kind = &delete_bridge_kind, .header = h};
    } else {
        struct put_bridge_header *h = job_take(j, sizeof *h);
        *h = (struct put_bridge_header){
            .action = slice_text(s->action), .kind = kind, .name = s->name};
        r.header = h;
    }
    rollout_ask_all(j, &r, report_switch);
}

static void check_switch(struct job *j)
{
    const struct switching *s = j->state;
    if (s->kind != BRIDGE_RULE || strcmp(s->action, "delete") != 0) {
        ask_switch(j);
        return;
    }
    struct slice group = job_text(j, BRIDGE_RULE_GROUP_PREFIX "%.*s", SLICE_ARG(s->name));
    loss_add_change(j, (struct loss_change){.deleted_group = group, .keeps_dead_letters = true});
    if (param_has(j->params, "dry-run")) outcome_text(&j->outcome, SLICE("name"), s->name);
    loss_check(j, ask_switch);
}

void bridge_switch(struct job *j, enum bridge_kind kind, const char *action)
{
    struct switching *s = j->state = job_take(j, sizeof *s);
    *s = (struct switching){.kind = kind, .action = action};
    err_t e = bridge_read_name(j, kind, &s->name);
    if (e)
        job_fail(j, e);
    else
        rollout_find_writers(j, check_switch);
}
