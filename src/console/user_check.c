#include "console/user_check.h"

#include "base/text.h"
#include "codec/body/body_accounts.h"
#include "codec/remoting/requests.h"

#include <stdio.h>
#include <stdlib.h>

#define SUBJECT_PREFIX "User:"

struct user_check {
    struct user_check_options options;
    struct user_check_result result;
    char subject[sizeof SUBJECT_PREFIX + sizeof((struct admin_credentials *)0)->access_key];
    struct map bound_at; /* Names of the brokers whose entries name source addresses. */
    bool has_entries, is_unrestricted;
    bool may_change; /* Something besides Get and List is allowed. */
};

static void raise_verdict(struct user_check *check, enum user_verdict verdict)
{
    if (verdict > check->result.verdict) check->result.verdict = verdict;
}

/* --- the user's type --- */

/* Entries restrict neither a super user, nor anybody while authorization is off. */
static void note_type(struct user_check *check, const struct survey_broker *broker,
                      const char *type, bool is_restricted)
{
    if (type) check->result.facts.type = type;
    if (!is_restricted)
        check->may_change = check->is_unrestricted = true;
    else if (map_get(&check->bound_at, broker->name))
        raise_verdict(check, USER_BOUND_TO_HOST);
}

/* A Java broker that enforces ACLs lets no normal user without entries get this far. */
static void on_user(void *ctx, const struct survey_broker *broker, const struct frame *reply)
{
    struct user_check *check = ctx;
    struct arena arena = ARENA_EMPTY;
    struct user_info user = {0};
    if (reply && !reply->code)
        err_drop(bean_decode(&user_info_bean, reply->body, &arena, "user", &user),
                 "the user's type stays unknown");
    if (text_eq_nocase(user.user_type, "Super"))
        note_type(check, broker, "Super", false);
    else
        note_type(check, broker, user.user_type.n ? "Normal" : NULL, check->has_entries);
    arena_done(&arena);
}

/* The verdict's reason repeats the user's name, so only its end is compared. */
static bool reason_ends_with(const struct frame *reply, const char *end)
{
    struct slice text = slice_text(end), body = reply->body;
    size_t closing_bytes = strlen("\"}");
    return body.n >= text.n + closing_bytes &&
           !memcmp(body.p + body.n - closing_bytes - text.n, text.p, text.n);
}

/* A Skylark broker would refuse and audit AUTH_GET_USER of a normal user, so TEST_ACL comes first.
 */
static void on_trial(void *ctx, const struct survey_broker *broker, const struct frame *reply)
{
    struct user_check *check = ctx;
    if (reply && reply->code == RESPONSE_REQUEST_CODE_NOT_SUPPORTED) {
        struct slice name = slice_text(check->subject + strlen(SUBJECT_PREFIX));
        survey_ask(broker, &(struct survey_request){
                               REQUEST_AUTH_GET_USER, {{SLICE("username"), name}}, 1, on_user});
    } else if (!reply || reply->code) {
        note_type(check, broker, NULL, true);
    } else if (reason_ends_with(reply, " is a super user.")) {
        note_type(check, broker, "Super", false);
    } else {
        note_type(check, broker, "Normal", !reason_ends_with(reply, "authorizationEnabled=false)"));
    }
}

static void ask_for_type(struct user_check *check, const struct survey_broker *broker)
{
    struct survey_request request = {REQUEST_TEST_ACL,
                                     {{SLICE("action"), SLICE("Delete")},
                                      {SLICE("resource"), SLICE("Topic:TBW102")},
                                      {SLICE("subject"), slice_text(check->subject)}},
                                     3,
                                     on_trial};
    survey_ask(broker, &request);
}

/* --- the user's entries --- */

static void note_entry(struct user_check *check, const struct survey_broker *broker,
                       const struct acl_entry_info *entry)
{
    check->has_entries = true;
    if (entry->source_ips.count) map_put(&check->bound_at, broker->name, check);
    if (!text_eq_nocase(entry->decision, "Allow")) return;
    bool covers_cluster = !slice_starts(entry->resource, SLICE("Topic:")) &&
                          !slice_starts(entry->resource, SLICE("Group:"));
    for (size_t i = 0; i < entry->actions.count; i++) {
        struct slice action = entry->actions.items[i];
        if (covers_cluster && (text_eq_nocase(action, "Get") || text_eq_nocase(action, "All")))
            check->result.facts.may_get_cluster = true;
        if (!text_eq_nocase(action, "Get") && !text_eq_nocase(action, "List"))
            check->may_change = true;
    }
}

/* A user without entries has no body. */
static void note_acl(struct user_check *check, const struct survey_broker *broker,
                     struct slice body)
{
    struct arena arena = ARENA_EMPTY;
    struct acl_info acl = {0};
    err_t e = body.n ? bean_decode(&acl_info_bean, body, &arena, "ACL", &acl) : NULL;
    for (size_t p = 0; !e && p < acl.policies.count; p++) {
        const struct acl_policy_info *policy = &acl.policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++) {
            note_entry(check, broker, &policy->entries.items[i]);
        }
    }
    if (e) raise_verdict(check, USER_ACL_HIDDEN);
    err_drop(e, "the login is refused");
    arena_done(&arena);
}

static void note_refusal(struct user_check *check, const struct survey_broker *broker,
                         const struct frame *reply)
{
    enum admin_refusal refusal = admin_classify_refusal(reply->remark);
    if (slice_starts(reply->remark, SLICE("too many failed logins")))
        raise_verdict(check, USER_THROTTLED);
    else if (refusal == ADMIN_REFUSAL_LOGIN)
        raise_verdict(check, USER_WRONG);
    else if (refusal == ADMIN_REFUSAL_RIGHTS)
        raise_verdict(check, USER_ACL_HIDDEN);
    else
        snprintf(check->result.failure, sizeof check->result.failure,
                 "broker %.*s cannot check users of ACL 2.0 (response code %d)",
                 SLICE_ARG(broker->name), reply->code);
}

/* A Java broker with authentication alone has checked the signature, and has no store of ACLs. */
static bool lacks_authorization(const struct frame *reply)
{
    return reply->code == RESPONSE_SYSTEM_ERROR &&
           text_contains(reply->remark, "authorizationMetadataProvider is not configured");
}

static void on_acl(void *ctx, const struct survey_broker *broker, const struct frame *reply)
{
    struct user_check *check = ctx;
    if (!reply) return;
    if (reply->code && !lacks_authorization(reply)) {
        note_refusal(check, broker, reply);
        return;
    }
    if (map_get(check->options.locked_brokers, broker->name)) raise_verdict(check, USER_VALID);
    if (!reply->code) note_acl(check, broker, reply->body);
    if (check->options.wants_facts || map_get(&check->bound_at, broker->name))
        ask_for_type(check, broker);
}

static void on_end(void *ctx, const char *failure)
{
    struct user_check *check = ctx;
    if (failure) snprintf(check->result.failure, sizeof check->result.failure, "%s", failure);
    check->result.facts.is_read_only = !check->may_change;
    check->result.facts.is_restricted = !check->is_unrestricted;
    check->options.done(check->options.ctx, &check->result);
    map_done(&check->bound_at);
    free(check);
}

void user_check_start(struct surveyor *surveyor, const struct user_check_options *options)
{
    struct user_check *check = must_alloc(sizeof *check);
    *check = (struct user_check){
        .options = *options, .result.failure = "no broker answers", .bound_at = MAP_EMPTY};
    snprintf(check->subject, sizeof check->subject, SUBJECT_PREFIX "%s",
             options->credentials->access_key);
    struct survey_request request = {
        REQUEST_AUTH_GET_ACL, {{SLICE("subject"), slice_text(check->subject)}}, 1, on_acl};
    surveyor_start(surveyor, options->credentials, &request, on_end, check);
}
