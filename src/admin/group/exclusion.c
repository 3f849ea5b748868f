/* `group exclude` and `group include`: take a consumer out of its group, and let it back. */
#include "admin/group/detail.h"
#include "admin/rollout.h"
#include "admin/topic/topic.h"
#include "base/edit_distance.h"
#include "meta/exclusions.h"
#include "meta/names.h"

enum {
    /* A restarted consumer usually has a new id. An exclusion ends with the group's next one if it
     * is this old and its consumer is not connected. */
    STALE_MS = 3600000,
    MISSPELLING_MAX = 4,
};

struct exclusion_job {
    bool excludes;
    struct slice client_id;
    struct group_detail detail;
    struct slice warning;
};

static bool is_forced(const struct job *job)
{
    return param_has(job->params, "force");
}

static struct slice format_include(struct job *job, struct slice client_id)
{
    struct buf text = BUF_EMPTY;
    exclusion_put_command(&text, true, group_name(job), client_id);
    struct slice command = job_copy(job, buf_slice(&text));
    buf_done(&text);
    return command;
}

/* --- the change --- */

static void report_change(struct job *job)
{
    const struct exclusion_job *x = job->state;
    struct replies all = job->replies;
    topic_report_changes(job, x->excludes ? "consumer excluded" : "consumer included");
    if (x->warning.n) outcome_text(&job->outcome, SLICE("warning"), x->warning);
    if (x->excludes) outcome_text(&job->outcome, SLICE("undo"), format_include(job, x->client_id));
    job_end_with(job, &all);
}

static void add_edit(struct job *job, struct group_config *edited, char sign, struct pair attribute)
{
    struct pair *edit = arena_list_add(job_arena(job), (void **)&edited->attributes.items,
                                       &edited->attributes.count, sizeof *edit);
    if (!edit) return;
    *edit = (struct pair){job_text(job, "%c%.*s", sign, SLICE_ARG(attribute.key)), attribute.value};
}

static bool is_stale(const struct exclusion_job *x, const struct exclusion *one, int64_t now_ms)
{
    return x->excludes && !x->detail.is_incomplete && one->since_ms < now_ms - STALE_MS &&
           !slice_eq(one->client_id, x->client_id) &&
           !group_detail_member(&x->detail, one->client_id);
}

/* Returns the group's configuration, with edits in place of its attributes. */
static struct group_config edit_group(struct job *job, const struct group_config *now)
{
    const struct exclusion_job *x = job->state;
    int64_t now_ms = job->now_ms;
    struct group_config edited = *now;
    struct exclusion one;
    edited.attributes.items = NULL;
    edited.attributes.count = 0;
    for (size_t at = 0; exclusions_next(now, &at, &one);) {
        bool is_included = !x->excludes && slice_eq(one.client_id, x->client_id);
        if (is_included || is_stale(x, &one, now_ms))
            add_edit(job, &edited, '-', (struct pair){one.key, SLICE("")});
    }
    if (!x->excludes || exclusions_have(now, x->client_id)) return edited;
    struct buf key = BUF_EMPTY;
    exclusion_put_key(&key, x->client_id);
    add_edit(job, &edited, '+',
             (struct pair){buf_slice(&key), job_text(job, "%lld", (long long)now_ms)});
    buf_done(&key);
    return edited;
}

static err_t refuse_inclusion(struct job *job, const struct group_config *group)
{
    const struct exclusion_job *x = job->state;
    struct buf others = BUF_EMPTY;
    struct exclusion one;
    for (size_t at = 0; exclusions_next(group, &at, &one);)
        buf_printf(&others, "%s%.*s", others.n ? ", " : "", SLICE_ARG(one.client_id));
    if (!others.n) buf_put_text(&others, "none");
    err_t e =
        err_new(ERR_NOT_FOUND, "consumer \"%.*s\" is not excluded from group %.*s; excluded: %.*s",
                SLICE_ARG(x->client_id), SLICE_ARG(group->name), SLICE_ARG(buf_slice(&others)));
    buf_done(&others);
    return e;
}

static void send_edits(struct job *job)
{
    struct exclusion_job *x = job->state;
    struct replies configs = job->replies;
    const struct group_config *any = NULL;
    size_t sent = 0;
    for (size_t i = 0; i < configs.list.count; i++) {
        const struct group_config *now = group_find_config(job, configs.list.items[i]);
        if (!now) continue;
        any = now;
        if (!x->excludes && !exclusions_have(now, x->client_id)) continue;
        struct group_config edited = edit_group(job, now);
        struct request update = {.code = REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
                                 .body = job_encode(job, &group_config_bean, &edited)};
        rollout_ask(job, &configs.list.items[i]->broker, &update, NULL);
        sent++;
    }
    if (sent) {
        rollout_wait(job, report_change);
    } else if (!any) {
        group_fail_unknown(job);
    } else if (group_detail_member(&x->detail, x->client_id)) {
        x->warning = SLICE("the consumer was not excluded");
        report_change(job);
    } else {
        job_fail(job, refuse_inclusion(job, any));
    }
}

static void ask_configs(struct job *job)
{
    group_ask_config(job, send_edits);
}

static void change_group(struct job *job)
{
    struct rollout_choice choice = {.is_local = group_name_is_local(group_name(job))};
    rollout_find(job, choice, ask_configs);
}

/* --- the checks before an exclusion --- */

/* A broker that still listed the consumer would disagree with the others about the queues. */
static bool is_too_old(struct job *job, const struct reply *reply)
{
    struct group_queues queues;
    if (reply_is_unsupported(reply)) return true;
    return reply_peek(job, reply, &group_queues_bean, &queues) && queues.members.count &&
           queues.members.items[0].state < 0;
}

static err_t check_brokers(struct job *job)
{
    for (size_t i = 0; i < job->replies.list.count; i++) {
        const struct reply *reply = job->replies.list.items[i];
        if (!is_too_old(job, reply)) continue;
        return err_new(ERR_NOT_SUPPORTED,
                       "nothing was changed: broker %.*s cannot exclude consumers; that needs a "
                       "Skylark release after 0.4.0 on all masters",
                       SLICE_ARG(reply->broker.address));
    }
    return NULL;
}

static err_t refuse_stranger(struct job *job)
{
    const struct exclusion_job *x = job->state;
    struct slice hint = SLICE("'skylark admin group describe' lists the client ids");
    size_t nearest = MISSPELLING_MAX + 1;
    for (size_t i = 0; i < x->detail.members.count; i++) {
        struct slice id = x->detail.members.items[i].client_id;
        size_t distance = edit_distance(id, x->client_id);
        if (distance >= nearest) continue;
        nearest = distance;
        hint = job_text(job, "the nearest client id is \"%.*s\"", SLICE_ARG(id));
    }
    return err_new(ERR_NOT_FOUND,
                   "group %.*s has no consumer \"%.*s\": %.*s. To exclude one that is not "
                   "connected, add --force",
                   SLICE_ARG(group_name(job)), SLICE_ARG(x->client_id), SLICE_ARG(hint));
}

static bool has_other_active(const struct exclusion_job *x)
{
    for (size_t i = 0; i < x->detail.members.count; i++) {
        const struct member_summary *member = &x->detail.members.items[i];
        if (member->state == CONSUMER_ACTIVE && !slice_eq(member->client_id, x->client_id))
            return true;
    }
    return false;
}

static err_t check_consumer(struct job *job)
{
    struct exclusion_job *x = job->state;
    const struct member_summary *member = group_detail_member(&x->detail, x->client_id);
    if (!member) {
        x->warning = SLICE("no consumer with this client id is connected");
        return is_forced(job) ? NULL : refuse_stranger(job);
    }
    if (x->detail.broadcasts)
        x->warning = SLICE("the group is broadcasting, so no other consumer does this one's work");
    if (member->state == CONSUMER_EXCLUDED || has_other_active(x)) return NULL;
    x->warning = SLICE("the group has no other working consumer, so its messages wait");
    if (is_forced(job)) return NULL;
    return err_new(ERR_REFUSED,
                   "nothing was changed: \"%.*s\" is the last working consumer of group %.*s. "
                   "Start another first, or add --force",
                   SLICE_ARG(x->client_id), SLICE_ARG(group_name(job)));
}

static bool has_any_answer(const struct job *job)
{
    for (size_t i = 0; i < job->replies.list.count; i++)
        if (!job->replies.list.items[i]->code) return true;
    return false;
}

static void check_exclusion(struct job *job)
{
    err_t e = check_brokers(job);
    if (!e && !has_any_answer(job)) {
        group_fail_unknown(job);
        return;
    }
    if (!e) e = check_consumer(job);
    if (e)
        job_fail(job, e);
    else
        change_group(job);
}

static void take_members(struct job *job)
{
    struct exclusion_job *x = job->state;
    group_detail_read(job, &job->replies, &x->detail);
    if (x->excludes)
        check_exclusion(job);
    else
        change_group(job);
}

static void ask_members(struct job *job)
{
    group_detail_ask(job, take_members);
}

/* --- the commands --- */

static void begin(struct job *job, bool excludes)
{
    struct exclusion_job *x = job->state = job_take(job, sizeof *x);
    x->excludes = excludes;
    x->client_id = job_param(job, "client-id");
    if (!x->client_id.n || x->client_id.n > EXCLUSION_ID_MAX_BYTES)
        job_fail(job,
                 err_new(ERR_USAGE, "a client id must have 1 to %d bytes", EXCLUSION_ID_MAX_BYTES));
    else
        job_brokers(job, ask_members);
}

static void exclude_consumer(struct job *job)
{
    begin(job, true);
}

static void include_consumer(struct job *job)
{
    begin(job, false);
}

/* clang-format off */
#define CONSUMER_PARAMS \
    {"group", NULL, PARAM_WORD, "GROUP", NULL}, \
    {"client-id", NULL, PARAM_WORD, "CLIENT_ID", NULL}, \
    {"cluster", NULL, PARAM_VALUE, "CLUSTER", "Only the masters of this cluster."}
#define API_CONSUMER \
    API_GROUP, API_CLUSTER, \
    {"clientId", .max = EXCLUSION_ID_MAX_BYTES, .is_required = true, \
     .help = "The consumer's client id."}
/* clang-format on */

static const struct param include_params[] = {CONSUMER_PARAMS, {.name = NULL}};
static const struct param exclude_params[] = {
    CONSUMER_PARAMS,
    {"force", NULL, PARAM_SWITCH, NULL, "Also if it is not connected, or is the last consumer."},
    {.name = NULL},
};

const struct command group_exclusion_commands[] = {
    {
        .name = "group exclude",
        .params = exclude_params,
        .start = exclude_consumer,
        .summary = "Take a hung or retiring consumer out of its group.",
        .help = "Give a consumer's queues and unfinished messages to the others, and give it no\n"
                "more. What it is still working on may be consumed twice. The exclusion holds\n"
                "for this client id until 'group include'; 'group describe' lists the ids.\n\n"
                "Example:\n"
                "  skylark admin group exclude billing 10.0.0.7@4711\n",
        .result = SHAPE_CHANGED " warning? undo?",
        .routes = API_ROUTES({"POST", "/groups/{group}/exclusions", "excludeConsumer",
                              API_PARAMS(API_CONSUMER, {"force", API_BOOLEAN})}),
    },
    {
        .name = "group include",
        .params = include_params,
        .start = include_consumer,
        .summary = "Let an excluded consumer back into its group.",
        .help = "End the exclusion of a consumer, so that it gets its share of messages again.\n\n"
                "Example:\n"
                "  skylark admin group include billing 10.0.0.7@4711\n",
        .result = SHAPE_CHANGED " warning?",
        .routes = API_ROUTES(
            {"DELETE", "/groups/{group}/exclusions", "includeConsumer", API_PARAMS(API_CONSUMER)}),
    },
    {.name = NULL},
};
