/* PUT_QUOTA, DELETE_QUOTA and GET_QUOTAS (docs/internals/protocol/quota-requests.md). */
#include "auth/guard.h"
#include "broker/accounts/access.h"
#include "broker/definitions/definitions.h"
#include "broker/handlers.h"
#include "broker/quota/table.h"
#include "codec/lmq.h"
#include "meta/names.h"
#include "rpc/reply.h"

#include <stdlib.h>

struct quota_request {
    struct call *call;
    struct quota_values change;
    struct quota_reply reply;
};

static err_t edit_quota(struct broker *b, void *ctx, struct spec_edit *edit)
{
    const struct quota_request *request = ctx;
    struct quota_values values = {0};
    err_t e = edit->current.n ? quota_spec_decode(edit->current, &values) : NULL;
    if (e) return e;
    bool is_empty = true;
    for (enum quota_limit limit = 0; limit < QUOTA_LIMITS; limit++) {
        if (request->change.of[limit] != QUOTA_KEEP) values.of[limit] = request->change.of[limit];
        if (values.of[limit] != QUOTA_UNSET) is_empty = false;
    }
    if (is_empty) {
        edit->deletes = edit->current.n > 0;
        return NULL;
    }
    if (!edit->current.n && quota_table_count(feature_quota_table(b)) >= QUOTAS_MAX) {
        return err_new(ERR_INVALID, "a broker has at most %d quotas; delete one, or use a default",
                       QUOTAS_MAX);
    }
    quota_spec_encode(&values, edit->spec);
    return NULL;
}

static err_t delete_quota(struct broker *b, void *ctx, struct spec_edit *edit)
{
    (void)b;
    (void)ctx;
    edit->deletes = edit->current.n > 0;
    return NULL;
}

static void on_changed(struct broker *b, void *ctx, err_t e, bool changed)
{
    struct quota_request *request = ctx;
    if (!e && request->reply.warning.n) {
        reply_bean(request->call, NULL, NULL, &quota_reply_bean, &request->reply);
    } else {
        definitions_reply(b, request->call, e, changed);
    }
    free(request);
}

/* A quota may be set before its subject exists, but the name may also be misspelt. */
static const char *find_warning(const struct broker *b, struct quota_subject subject,
                                const struct quota_values *values)
{
    if (subject.type == QUOTA_TOPIC) {
        bool exists = !subject.name.n || topics_find(b->topics, subject.name) ||
                      definitions_get(b, &topic_definitions, subject.name).n;
        return exists ? NULL : "a broker has no such topic; the quota applies once it does";
    }
    if (subject.type == QUOTA_GROUP) {
        bool exists = !subject.name.n || groups_find(b->groups, subject.name) ||
                      definitions_get(b, &group_definitions, subject.name).n;
        return exists ? NULL : "a broker has no such group; the quota applies once it does";
    }
    bool needs_users =
        subject.name.n || values->of[QUOTA_TOPICS] > 0 || values->of[QUOTA_GROUPS] > 0;
    if (needs_users && !b->cfg->security.authentication) {
        return "authentication is off, so the quotas of named users and the limits on topics and "
               "groups have no effect";
    }
    bool exists = !subject.name.n || auth_find(feature_accounts(b), subject.name);
    return exists ? NULL : "a broker has no such user; the quota applies once it does";
}

static err_t check_subject(const struct broker *b, struct quota_subject subject)
{
    if (subject.type == QUOTA_USER || !subject.name.n) return NULL;
    if (subject.type == QUOTA_GROUP) {
        if (!name_is_lmq(subject.name)) return group_name_check(subject.name);
        return err_new(ERR_INVALID,
                       "a light group cannot have a quota; set one for the user instead");
    }
    if (topic_name_is_local(subject.name) || topics_is_system(b->topics, subject.name)) {
        return err_new(ERR_INVALID, "system, retry, dead-letter and light topics cannot have a "
                                    "quota; set one for the user instead");
    }
    return topic_name_check(subject.name);
}

static void change_quota(struct broker *b, struct call *call, bool deletes)
{
    struct arena arena = ARENA_EMPTY;
    struct quota_entry change;
    struct quota_subject subject;
    err_t e = quota_change_decode(call->body, &arena, &change);
    if (!e) e = quota_key_parse(change.key, &subject);
    if (!e && !deletes) e = check_subject(b, subject);
    if (e) {
        call_fail(call, e);
    } else {
        struct quota_request *request = must_alloc(sizeof *request);
        *request = (struct quota_request){call, change.values};
        if (!deletes) request->reply.warning = slice_text(find_warning(b, subject, &change.values));
        definitions_change(b, &(struct spec_change){&quota_definitions, &change.key, 1,
                                                    deletes ? delete_quota : edit_quota, on_changed,
                                                    request});
    }
    arena_done(&arena);
}

void handle_put_quota(struct broker *b, struct call *call)
{
    change_quota(b, call, false);
}

void handle_delete_quota(struct broker *b, struct call *call)
{
    change_quota(b, call, true);
}

struct quota_reader {
    const struct broker *broker;
    const struct call *call;
};

static bool applies_to_reader(void *ctx, struct quota_subject subject)
{
    const struct quota_reader *reader = ctx;
    const struct broker *b = reader->broker;
    if (!subject.name.n) return true;
    if (subject.type == QUOTA_USER)
        return slice_eq(subject.name, guard_user_name(b->guard, &reader->call->principal));
    struct need need = {subject.type == QUOTA_GROUP ? RESOURCE_GROUP : RESOURCE_TOPIC, subject.name,
                        ACTION_PUB | ACTION_SUB | ACTION_GET};
    return access_allows(b, reader->call, &need);
}

void handle_get_quotas(struct broker *b, struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct need need = {.type = RESOURCE_CLUSTER, .actions = ACTION_GET | ACTION_UPDATE};
    struct quota_reader reader = {b, call};
    quota_filter_fn *accepts = access_allows(b, call, &need) ? NULL : applies_to_reader;
    struct quota_list list = quota_table_list(feature_quota_table(b), accepts, &reader, &arena);
    reply_bean(call, NULL, NULL, &quota_list_bean, &list);
    arena_done(&arena);
}
