#include "broker/pull/pull_filter.h"

#include "broker/breaks/breaks.h"
#include "broker/classes/share.h"
#include "broker/filters/filters.h"
#include "broker/filters/mistakes.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "rpc/conn_facts.h"

/* What one read may spend on expressions, and what is spent on a message besides its properties: some ms. */
enum { WORK_MAX = 32 << 20, WORK_MESSAGE_BYTES = 64 };

static void take_codes(const struct subscription *s, struct pull_filter *out)
{
    out->all = subscription_is_all(s);
    out->codes = s->codes.items;
    out->count = out->all ? 0 : s->codes.count;
}

/* With filterSupportRetry, the messages of a retry topic are those of the topics that they came from. */
static void take_sql(struct broker *b, const struct pull_header *h, const struct filter *sql, struct pull_filter *out)
{
    out->sql = sql;
    if (!b->cfg->broker.filter_retry || !topic_name_is_retry(h->topic)) return;
    out->by_retry = b->filters;
    out->group = topic_name_group(h->topic);
}

static err_t open_carried_tags(const struct pull_header *h, struct pull_filter *out)
{
    struct subscription s;
    err_t e = subscription_parse(h->topic, h->subscription, &out->arena, &s);
    if (e) {
        err_drop(e, "the client gets Apache RocketMQ's standard remark instead");
        return err_new(ERR_SUBSCRIPTION_PARSE, "parse the consumer's subscription failed");
    }
    take_codes(&s, out);
    return NULL;
}

/* The pull brings its own subscription. */
static err_t open_carried(struct broker *b, const struct pull_header *h, struct pull_filter *out)
{
    if (subscription_is_tag(h->expression_type)) return open_carried_tags(h, out);
    err_t e = filters_compile(h->expression_type, h->subscription, b->cfg->broker.property_filter, &out->own);
    if (!e) take_sql(b, h, out->own, out);
    if (e && err_code(e) != ERR_SUBSCRIPTION_PARSE) return e;
    filter_mistakes_note(b, &(struct filter_use){h->consumer_group, h->topic, h->subscription, out->own, .is_pull = true});
    if (e) metric_add(&b->metrics, METRIC_FILTERS_IGNORED, 1);
    err_drop(e, "as in RocketMQ, an invalid expression that a pull brings filters nothing");
    return NULL;
}

/* Of a group whose expression cannot be compiled: as clients know it, and why. */
static err_t no_filter(const struct subscription *s)
{
    struct filter *f = NULL;
    err_t why = filter_compile(s->expression, &f), e;
    e = err_new(ERR_FILTER_MISSING, "The broker's consumer filter data is not exist!Your expression may be wrong! %s",
                why ? err_text(why) : "");
    err_free(why);
    filter_free(f);
    return e;
}

/* Returns whether all consumers of the group have one set of offsets, and may differ. */
static bool is_tolerant(const struct broker *b, struct slice group)
{
    enum subscription_consistency mode = classes_mode(b, group);
    return mode == CONSISTENCY_WARN || mode == CONSISTENCY_SHARE || share_is_unsplit(b, group);
}

/* The Java client raises its subscription's version at a rebalance, and can skip the heartbeat that
 * declares it. The expression may have changed too, so the known one must not filter. Clients check
 * tags themselves, but not SQL92. In the modes isolate and reject, a client with other tags would
 * commit past messages of the members whose offsets it still shares. */
static bool may_serve_unfiltered(struct broker *b, const struct pull_header *h,
                                 const struct subscription *known)
{
    return subscription_is_tag(known->type) && subscription_is_tag(h->expression_type) &&
           is_tolerant(b, h->consumer_group);
}

/* A Java client always skips that heartbeat if its first rebalance meets the heartbeats of its
 * start, and the next one comes up to 30 s later. Its expression is still the one that it has just
 * declared, so the version that it pulls with right after joining counts as declared. */
static bool is_version_of_start(struct broker *b, struct member *member, int64_t version)
{
    enum { START_MS = 5000 };
    if (!member || member->client->language != LANGUAGE_JAVA) return false;
    if (tasks_mono_ms(b->tasks) - member->joined_ms < START_MS && version > member->start_version)
        member->start_version = version;
    return version <= member->start_version;
}

bool pull_precedes_heartbeat(struct broker *b, const struct call *call)
{
    enum { FIRST_HEARTBEAT_MS = 35000 };
    int64_t age_ms = tasks_wall_ms(b->tasks) - rpc_conn_activity(call->conn)->opened_ms;
    return age_ms >= 0 && age_ms < FIRST_HEARTBEAT_MS &&
           !members_client_of(&b->members, rpc_conn_id(call->conn));
}

/* Java 4 and Go send no heartbeat when they connect again, as after a proxy's crash. libskylark
 * answers the refusal with a heartbeat. */
static bool awaits_heartbeat(struct broker *b, const struct call *call, const struct pull_header *h)
{
    return call->language != LANGUAGE_OTHER && pull_precedes_heartbeat(b, call) &&
           offsets_find(b->offsets, h->topic, h->consumer_group) &&
           is_tolerant(b, h->consumer_group) &&
           !groups_is_read_forbidden(b->groups, h->consumer_group, h->topic);
}

/* Returns whether such a pull can be served: by the group's saved SQL92 filter, or unfiltered if it
 * has none. Go names the type TAG and no version even for SQL92, so it cannot use a saved filter. */
static bool open_saved(struct broker *b, const struct pull_header *h, struct pull_filter *out)
{
    const struct filter *sql = filters_find(b->filters, h->consumer_group, h->topic);
    if (!sql) return slice_eq(h->expression_type, SLICE("TAG"));
    if (!slice_eq(h->expression_type, SLICE("SQL92")) || !b->cfg->broker.property_filter ||
        !filters_has_version(b->filters, h->consumer_group, h->topic, h->sub_version))
        return false;
    take_sql(b, h, sql, out);
    return true;
}

/* Clients do not check SQL92 themselves, and the sender may have an expression that this broker has
 * not seen since its start. A group with classes knows the expressions of its consumers. */
static bool may_have_other_sql(struct broker *b, const struct call *call, const struct pull_header *h,
                               const struct subscription *known)
{
    return slice_eq(h->expression_type, SLICE("SQL92")) && h->sub_version != known->version &&
           classes_mode(b, h->consumer_group) == CONSISTENCY_SHARE && pull_precedes_heartbeat(b, call);
}

/* The pull relies on what the group's heartbeats said. */
static err_t open_known(struct broker *b, const struct call *call, const struct pull_header *h, const struct group *group,
                        struct pull_filter *out, int32_t *forbidden)
{
    struct member_group *members = members_consumers(&b->members, h->consumer_group);
    out->is_guess = true;
    if (!members && awaits_heartbeat(b, call, h) && open_saved(b, h, out)) return NULL;
    if (!members) return err_new(ERR_SUBSCRIPTION_MISSING, "the consumer's group info not exist" SEE_FAQ);
    enum subscription_consistency mode = classes_mode(b, h->consumer_group);
    bool isolates = mode == CONSISTENCY_ISOLATE;
    struct class_request sender = {call->conn, h->consumer_group, h->client_id, .queue_id = 0};
    /* Broadcasting consumers have no classes, and nothing to share. */
    bool is_own = isolates || (mode == CONSISTENCY_SHARE && members->model == MODEL_BROADCASTING);
    struct member *one = is_own ? classes_find_member(b, &sender) : NULL;
    *forbidden = FORBIDDEN_BROADCAST;
    if (!group->config.consume_broadcast_enable && (one ? one->model : members->model) == MODEL_BROADCASTING)
        return err_new(ERR_NO_PERMISSION, "the consumer group[%.*s] can not consume by broadcast way", SLICE_ARG(h->consumer_group));
    *forbidden = FORBIDDEN_SUBSCRIPTION;
    if (groups_is_read_forbidden(b->groups, h->consumer_group, h->topic))
        return err_new(ERR_NO_PERMISSION, "the consumer group[%.*s] is forbidden for topic[%.*s]", SLICE_ARG(h->consumer_group), SLICE_ARG(h->topic));
    *forbidden = 0;
    bool is_declared = one && one->subscribed;
    bool takes_newest = !is_declared && (!isolates || share_is_unsplit(b, h->consumer_group));
    const struct interest *x = takes_newest ? members_interest(members, h->topic) : members_own_interest(members, one, h->topic);
    if (!x || may_have_other_sql(b, call, h, &x->subscription))
        return err_new(ERR_SUBSCRIPTION_MISSING, "the consumer's subscription not exist" SEE_FAQ);
    if (x->subscription.version < h->sub_version) {
        members_outdated(&b->members, call->conn, h->consumer_group);
        if (may_serve_unfiltered(b, h, &x->subscription)) return NULL;
        if (!is_version_of_start(b, members_find(&b->members, call->conn, h->consumer_group), h->sub_version))
            return err_new(ERR_SUBSCRIPTION_OLD, "the consumer's subscription not latest");
    }
    /* The members can agree while the sender, whose heartbeat is still to come, differs. */
    out->is_guess = !is_declared;
    if (subscription_is_tag(x->subscription.type)) {
        take_codes(&x->subscription, out);
        return NULL;
    }
    err_t e = filters_check_type(x->subscription.type, b->cfg->broker.property_filter);
    if (!e && !x->filter) e = no_filter(&x->subscription);
    if (!e) take_sql(b, h, x->filter, out);
    return e;
}

err_t pull_filter_open(struct broker *b, const struct call *call, const struct pull_header *h, const struct group *group,
                       struct pull_filter *out, int32_t *forbidden)
{
    *out = PULL_FILTER_EMPTY;
    if (h->sys_flag & PULL_HAS_SUBSCRIPTION) return open_carried(b, h, out);
    return open_known(b, call, h, group, out, forbidden);
}

void pull_filter_done(struct pull_filter *f)
{
    filter_free(f->own);
    arena_done(&f->arena);
    *f = PULL_FILTER_EMPTY;
}

/* --- matching --- */

static bool matches_tags(void *ctx, int64_t tag_hash)
{
    const struct pull_filter *f = ctx;
    return filter_tags_match(f->codes, f->count, tag_hash);
}

/* NULL: nobody asked for anything of the message's first topic, so that it passes, as in the original. */
static const struct filter *filter_for(const struct pull_filter *f, struct slice properties)
{
    return f->by_retry ? filters_find(f->by_retry, f->group, properties_get(properties, SLICE("RETRY_TOPIC"))) : f->sql;
}

static bool matches_sql(void *ctx, struct slice record)
{
    struct pull_filter *f = ctx;
    struct slice properties = record_properties(record);
    const struct filter *sql = filter_for(f, properties);
    f->work += (int64_t)(properties.n + WORK_MESSAGE_BYTES) * (int64_t)filter_parts(f->sql);
    f->enough = f->work > WORK_MAX;
    return !sql || filter_evaluate(sql, properties) == FILTER_TRUE;
}

static bool matches_retry(void *ctx, struct slice record)
{
    const struct pull_filter *f = ctx;
    struct message m;
    if (f->retries_of && !classes_gets_retry(f->retries_of, record_properties(record))) return false;
    if (f->leftovers_of && record_read(record, &m) == RECORD_WHOLE && breaks_drop_leftover(f->leftovers_of, &m, m.topic, "retry"))
        return false;
    return !f->sql || matches_sql(ctx, record) || properties_get(record_properties(record), SLICE(INHERITED_PROPERTY)).n;
}

const struct read_filter *pull_filter_begin(struct pull_filter *f)
{
    f->work = 0;
    f->enough = false;
    if (!f->sql && f->all && !f->retries_of && !f->leftovers_of) return NULL;
    f->read = (struct read_filter){.ctx = f, .enough = &f->enough};
    if (f->sql) f->read.record = matches_sql;
    else if (!f->all) f->read.entry = matches_tags;
    if (f->retries_of || f->leftovers_of) f->read.record = matches_retry;
    return &f->read;
}
