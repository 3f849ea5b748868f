/* Why is a send refused? (90013; docs/internals/protocol/why.md) */
#include "broker/accounts/access.h"
#include "broker/admission/admission.h"
#include "broker/disk/catch_up.h"
#include "broker/handlers.h"
#include "broker/quota/throttling.h"
#include "broker/registration.h"
#include "broker/replica_admin/status.h"
#include "broker/why/answer.h"
#include "broker/why/arrivals.h"
#include "broker/why/duplicates.h"
#include "broker/why/refusals.h"
#include "broker/why/send_remarks.h"
#include "rpc/reply.h"

#include <ctype.h>

static void list_obstacles(struct broker *b, struct call *call, struct slice topic, struct answer_text *a)
{
    struct send_obstacles obstacles;
    admission_probe(b, call, &topic, &obstacles);
    for (size_t i = 0; i < obstacles.count; i++) {
        const struct send_obstacle *obstacle = &obstacles.items[i];
        struct slice finding = buf_slice(&obstacle->finding), remedy = buf_slice(&obstacle->remedy);
        answer_say(a, "%.*s. %.*s", SLICE_ARG(finding), SLICE_ARG(remedy));
        answer_add_cause(a, &(struct why_cause){.name = slice_text(obstacle->check), .warning = !obstacle->is_intended, .count = 1,
                                    .finding = arena_copy(&a->arena, finding), .remedy = arena_copy(&a->arena, remedy)});
    }
    send_obstacles_done(&obstacles);
}

static void check_replication(struct broker *b, struct answer_text *a)
{
    struct replication_status status;
    replication_status_read(b, &a->arena, &status);
    if (status.held_by.n) answer_fact(a, "logHeldBy", "%.*s", SLICE_ARG(status.held_by));
    if (status.tier.error.n) answer_fact(a, "tierError", "%.*s", SLICE_ARG(status.tier.error));
    if (status.mode == REPLICATION_NONE) return;
    answer_fact(a, "role", "%s", replica_role_names[status.role]);
    answer_fact(a, "inSyncReplicas", "%d", replication_status_in_sync(&status));
    answer_fact(a, "minInSyncReplicas", "%d", status.min_in_sync);
    replication_diagnose(b->cfg, &a->arena, &status);
    for (size_t i = 0; i < status.findings.count; i++) {
        const struct replication_finding *f = &status.findings.items[i];
        if (!f->affects_sends || !f->remedy.n) continue;
        if (a->why.sentence.p) return; /* An obstacle has said the same. */
        answer_find(a, "replicas", true, answer_format(a, "%.*s", SLICE_ARG(f->finding)),
                    answer_format(a, "%c%.*s", toupper(f->remedy.p[0]), SLICE_ARG(slice_skip(f->remedy, 1))));
    }
}

static void put_topic_facts(struct broker *b, const struct call *call, struct slice name, struct answer_text *a)
{
    const struct topic *t = topics_find(b->topics, name);
    if (!t) return;
    answer_fact(a, "perm", "%d", t->config.perm);
    answer_fact(a, "writeQueueNums", "%d", t->config.write_queues);
    const char *quota = throttling_explain(b, &(struct throttled){THROTTLED_SENDS, name});
    if (quota) answer_fact(a, "quota", "%s", throttling_redact(b, call, quota));
}

static void check_pacing(struct broker *b, struct answer_text *a)
{
    struct slice reader;
    int32_t percent = catch_up_paused_percent(b, &reader);
    if (!percent) return;
    answer_fact(a, "pausedPercent", "%d", percent);
    answer_fact(a, "pausedFor", "%.*s", SLICE_ARG(reader));
    answer_find(a, "producers_paused", true,
                answer_format(a, "a valid message would be accepted, but producers are paused for %d percent of "
                              "the time so that %.*s catches up (catchUpReadPercent=%d)", percent,
                              SLICE_ARG(reader), b->cfg->broker.catch_up_percent),
                "To let its backlog grow instead, run 'skylark admin broker config set catchUpReadPercent 0'");
}

/* A producer that already has a route is not affected. */
static void note_unregistered(struct broker *b, struct answer_text *a)
{
    const struct registration *registration = feature_registration(b);
    if (!registration || registration_is_known(registration)) return;
    answer_find(a, "not_registered", true, "this broker cannot register with any name server, so producers may not find it",
                "Check its namesrvAddr and its log");
}

void handle_why_send(struct broker *b, struct call *call)
{
    struct why_send_header h;
    struct answer_text a = ANSWER_EMPTY;
    struct access_explanation permission = {0};
    err_t e = header_decode(&why_send_kind, call->frame, &h);
    if (!e) e = access_explain(b, call, (struct slice){NULL, 0}, h.topic, ACTION_PUB, &permission);
    if (e) {
        call_fail(call, e);
        return;
    }
    answer_permission(&a, &permission);
    buf_done(&permission.reason);
    list_obstacles(b, call, h.topic, &a);
    answer_fact(&a, "brokerPermission", "%d", b->cfg->broker.permission);
    check_replication(b, &a);
    put_topic_facts(b, call, h.topic, &a);
    bool has_obstacle = a.why.sentence.p;
    arrivals_explain_replies(b, h.topic, &a);
    refusals_explain_send(b, call, h.topic, &a);
    check_pacing(b, &a);
    if (!has_obstacle) note_unregistered(b, &a);
    const struct topic *topic = topics_find(b->topics, h.topic);
    if (topic) send_remarks_add(b, topic, &a);
    duplicates_explain_topic(b, h.topic, &a);
    answer_fact(&a, "sendVerdict", "%s", has_obstacle ? "obstacle" : a.why.sentence.p ? "remark" : "clear");
    arrivals_explain(b, call, h.topic, h.is_brief, &a);
    reply_bean(call, NULL, NULL, &why_bean, &a.why);
    answer_done(&a);
}
