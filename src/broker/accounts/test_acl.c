/* test_acl.c: says what would be decided for a user, and by which entry: for TEST_ACL, and for
 * WHY requests that name a user. */
#include "auth/rules/rules.h"
#include "broker/accounts/access.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "codec/mqtt/topic.h"

/* The needs of one question. The first that is refused decides, or else the first of all. */
struct trial {
    const struct broker *broker;
    const struct account *account;
    struct addr source;
    bool has_source;
    struct mqtt_need mqtt;
    struct verdict verdict;
    bool has_verdict;
};

static err_t try_need(void *ctx, const struct need *need)
{
    struct trial *t = ctx;
    struct need named = *need;
    if (need->type == RESOURCE_CLUSTER && !need->name.n) named.name = t->broker->cluster;
    struct verdict verdict = auth_explain(t->account, &named, t->has_source ? &t->source : NULL);
    if (!t->has_verdict || (t->verdict.allowed && !verdict.allowed)) t->verdict = verdict;
    t->has_verdict = true;
    return NULL;
}

static void put_texts(struct json_out *w, struct slice key, const struct slice *texts, size_t count)
{
    json_put_key(w, key);
    json_put_array(w);
    for (size_t i = 0; i < count; i++)
        json_put_text(w, texts[i]);
    json_put_array_end(w);
}

static void put_entry(struct json_out *w, const struct acl_entry_info *entry)
{
    json_put_object(w);
    put_texts(w, SLICE("actions"), entry->actions.items, entry->actions.count);
    json_put_key(w, SLICE("decision"));
    json_put_text(w, entry->decision);
    json_put_key(w, SLICE("resource"));
    json_put_text(w, entry->resource);
    if (entry->source_ips.count)
        put_texts(w, SLICE("sourceIps"), entry->source_ips.items, entry->source_ips.count);
    json_put_object_end(w);
}

/* The verdict is that of the entries, so that they can be tried before they are enforced. */
static void describe(const struct trial *t, struct slice user, struct buf *out)
{
    const struct config_security *config = &t->broker->cfg->security;
    verdict_describe(&t->verdict, user, out);
    if (t->verdict.allowed) return;
    if (!config->authorization)
        buf_put_text(out, " (not enforced: authorizationEnabled=false)");
    else if (config->report_only)
        buf_put_text(out, " (not enforced: securityReportOnly=true)");
}

static void reply_trial(struct call *call, const struct trial *t, struct slice user)
{
    struct buf reason = BUF_EMPTY;
    struct buf body = BUF_EMPTY;
    struct json_out w;
    describe(t, user, &reason);
    json_out_init(&w, &body, JSON_RAW);
    json_put_object(&w);
    json_put_key(&w, SLICE("allowed"));
    json_put_bool(&w, t->verdict.allowed);
    if (t->verdict.entry) {
        json_put_key(&w, SLICE("entry"));
        put_entry(&w, t->verdict.entry);
        json_put_key(&w, SLICE("policyType"));
        json_put_text(&w, t->verdict.policy_type);
    }
    json_put_key(&w, SLICE("reason"));
    json_put_text(&w, buf_slice(&reason));
    json_put_object_end(&w);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&body));
    buf_done(&body);
    buf_done(&reason);
}

static err_t try_mqtt(struct trial *t, struct need need)
{
    struct mqtt_filter filter;
    if (need.type != RESOURCE_TOPIC || (need.actions != ACTION_PUB && need.actions != ACTION_SUB))
        return err_new(
            ERR_INVALID,
            "mqttTopic needs its RocketMQ topic as the resource, and the action Pub or Sub");
    struct mqtt_verdict verdict = mqtt_filter_parse(t->mqtt.topic, &filter);
    if (!verdict.reason && need.actions == ACTION_PUB) verdict = mqtt_topic_check(t->mqtt.topic);
    if (verdict.reason) return err_new(ERR_INVALID, "mqttTopic is not valid: %s", verdict.text);
    if (need.actions == ACTION_SUB) t->mqtt.topic = filter.pattern;
    need.mqtt = &t->mqtt;
    return try_need(t, &need);
}

static err_t run_trial(struct trial *t, const struct frame *frame)
{
    struct need need;
    err_t e =
        need_parse(frame_get(frame, SLICE("resource")), frame_get(frame, SLICE("action")), &need);
    if (e) return e;
    t->mqtt = (struct mqtt_need){frame_get(frame, SLICE("mqttTopic")),
                                 frame_get(frame, SLICE("clientId"))};
    if (t->mqtt.topic.n) return try_mqtt(t, need);
    if (t->mqtt.client_id.n) return err_new(ERR_INVALID, "clientId needs mqttTopic");
    if (need.type != RESOURCE_TOPIC) return try_need(t, &need);
    return rule_visit_names((struct slice){0}, need.name, need.actions, try_need, t);
}

static err_t begin_trial(const struct broker *b, const struct frame *frame, struct slice user,
                         struct trial *out)
{
    struct slice ip = frame_get(frame, SLICE("sourceIp"));
    struct trial t = {.broker = b, .has_source = ip.n};
    if (ip.n && !source_parse_ip(ip, &t.source))
        return err_new(ERR_INVALID, "sourceIp must be an IPv4 or IPv6 address without a port");
    t.account = auth_find(feature_accounts(b), user);
    *out = t;
    return NULL;
}

void handle_test_acl(struct broker *b, struct call *call)
{
    struct slice user = rule_subject(call->frame);
    struct trial trial = {.broker = b};
    err_t e = user.n ? begin_trial(b, call->frame, user, &trial)
                     : err_new(ERR_INVALID, "the subject must be User:NAME");
    if (!e) e = run_trial(&trial, call->frame);
    if (e)
        call_fail(call, e);
    else
        reply_trial(call, &trial, user);
}

err_t access_explain(struct broker *b, const struct call *call, struct slice group,
                     struct slice topic, uint32_t actions, struct access_explanation *out)
{
    const struct config_security *config = &b->cfg->security;
    struct slice user = frame_get(call->frame, SLICE("user"));
    struct access_explanation explanation = {.reason = BUF_EMPTY};
    struct trial trial = {.broker = b};
    err_t e = NULL;
    if (user.n && config->authentication &&
        !slice_eq(user, guard_user_name(b->guard, &call->principal)))
        e = guard_require_super(b->guard, &call->principal,
                                slice_text(rule_find(call->code)->name));
    if (!e && user.n) e = begin_trial(b, call->frame, user, &trial);
    if (!e && user.n) e = rule_visit_names(group, topic, actions, try_need, &trial);
    if (e) return e;
    if (trial.has_verdict) {
        describe(&trial, user, &explanation.reason);
        explanation.is_refused =
            !trial.verdict.allowed && config->authorization && !config->report_only;
    }
    *out = explanation;
    return NULL;
}
