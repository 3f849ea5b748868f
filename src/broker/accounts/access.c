#include "broker/accounts/access.h"

#include "auth/precheck.h"
#include "auth/rules/rules.h"

#include "broker/real_topic.h"
#include "broker/storage_names.h"
#include "codec/handle/pop_info.h"
#include "codec/lmq.h"
#include "codec/remoting/request_facts.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"

struct judging {
    struct broker *broker;
    const struct call *call;
    bool is_allowed; /* The result of try_need(). */
};

static struct slice request_name(const struct call *call)
{
    return slice_text(rule_find(call->code)->name);
}

err_t access_require_group(struct broker *b, const struct call *call, struct slice group,
                           uint32_t actions)
{
    if (!b->guard) return NULL;
    struct need need = {.type = RESOURCE_GROUP, .name = group, .actions = actions};
    return guard_require(b->guard, &call->principal, request_name(call), &need);
}

bool access_allows(const struct broker *b, const struct call *call, const struct need *need)
{
    return !b->guard || guard_allows(b->guard, &call->principal, need);
}

bool access_allows_group(const struct broker *b, const struct call *call, struct slice group,
                         uint32_t actions)
{
    struct need need = {.type = RESOURCE_GROUP, .name = group, .actions = actions};
    return access_allows(b, call, &need);
}

bool access_shows_topic_row(const struct broker *b, const struct call *call, struct slice topic)
{
    struct need need = {.type = RESOURCE_TOPIC, .name = topic, .actions = ACTION_GET};
    return guard_shows_row(b->guard, &call->principal, &need);
}

struct slice access_listed_user(const struct broker *b, const struct call *call)
{
    if (call->principal.list_scope != LIST_OWN) return (struct slice){0};
    return guard_user_name(b->guard, &call->principal);
}

err_t access_check_reply(struct broker *b, const struct call *call)
{
    if (!b->cfg->security.authorization) return NULL;
    struct buf topic = BUF_EMPTY;
    buf_printf(&topic, "%.*s_REPLY_TOPIC", SLICE_ARG(b->cluster));
    struct need need = {.type = RESOURCE_TOPIC, .name = buf_slice(&topic), .actions = ACTION_PUB};
    err_t e = guard_require(b->guard, &call->principal, request_name(call), &need);
    buf_done(&topic);
    return e;
}

err_t access_check_append(struct broker *b, const struct call *call, struct slice topic)
{
    if (!b->cfg->security.authentication || !rule_topic_is_internal(topic)) return NULL;
    return guard_require_super(b->guard, &call->principal, request_name(call));
}

bool access_client_may_send(const struct broker *b, const struct client *client, struct slice topic)
{
    if (!b->guard) return true;
    struct need need = {.type = RESOURCE_TOPIC, .name = topic, .actions = ACTION_PUB};
    return guard_allows(b->guard, &client->principal, &need);
}

/* --- retry topics with two meanings --- */

/* Returns t if the need is for %RETRY%g_t in a request of the group g; else p is NULL. */
static struct slice popped_topic(const struct need *need)
{
    if (!need->group.n || !topic_name_is_retry(need->name)) return (struct slice){0};
    struct slice rest = topic_name_group(need->name);
    size_t n = need->group.n;
    bool is_pop_retry = rest.n > n && slice_starts(rest, need->group) && rest.p[n] == '_';
    return is_pop_retry ? slice_skip(rest, n + 1) : (struct slice){0};
}

static bool is_known_topic(const struct broker *b, struct slice topic)
{
    return name_is_lmq(topic) || topics_find(b->topics, topic);
}

static err_t require_as_named(void *ctx, const struct need *need)
{
    const struct judging *j = ctx;
    return guard_require(j->broker->guard, &j->call->principal, request_name(j->call), need);
}

static err_t require_other_group(void *ctx, const struct need *need)
{
    const struct broker *b = ((const struct judging *)ctx)->broker;
    struct slice topic = popped_topic(need);
    if (!topic.p) return NULL;
    if (is_known_topic(b, topic) && !groups_find(b->groups, topic_name_group(need->name)))
        return NULL;
    struct need without_group = {.type = need->type, .name = need->name, .actions = need->actions};
    return require_as_named(ctx, &without_group);
}

/* The name of a retry topic begins with '%', also as the parent in a light queue's name. */
static bool may_name_retry_topic(const struct call *call)
{
    const struct frame *frame = call->frame;
    for (size_t i = 0; i < frame->count; i++)
        if (slice_starts(frame->fields[i].value, SLICE("%"))) return true;
    return call->body.n > 0;
}

/* Judges a request that reads %RETRY%g_t as the pop retries of its group g by the group g_t, if
 * that group exists or the topic t does not. Acknowledgements are left out: a pop of g and t hands
 * out what the shared topic holds. */
static err_t check_retry_name(struct broker *b, const struct call *call)
{
    if (!b->cfg->security.authorization || request_facts(call->code)->effect != EFFECT_FETCHES)
        return NULL;
    if (!may_name_retry_topic(call)) return NULL;
    if (!call->principal.user_id || guard_is_super(b->guard, &call->principal)) return NULL;
    struct judging j = {.broker = b, .call = call};
    return rule_visit_needs(call->frame, call->body, require_other_group, &j);
}

/* --- records --- */

/* A producer can put bytes that look like a record into a message. Their lengths can reach into
 * the messages that follow, and their properties can name another party's transaction. Only a real
 * record has an entry in its queue. */
bool access_record_is_real(struct store *store, const struct message *m)
{
    struct store_entry entry;
    if (store_entries(store, m->topic, m->queue_id, m->queue_offset, 1, &entry))
        return entry.queue_offset == m->queue_offset && entry.log_offset == m->log_offset;
    if (store_is_cold(store)) return false;
    struct read_request of_batches = {
        .topic = m->topic,
        .queue_id = m->queue_id,
        .offset = m->queue_offset,
        .max_messages = 1,
        .max_bytes = 1,
        .max_scan = 1,
    };
    struct read_result found;
    store_read(store, &of_batches, &found);
    bool is_same = found.slices && record_log_offset(found.slice[0].bytes.p) == m->log_offset;
    read_result_release(&found);
    return is_same;
}

/* Returns the topic as entries name it: the pop retry topic of a subscription class is its group's.
 */
static struct slice shown_topic(const struct broker *b, struct slice topic, struct buf *text)
{
    if (!topic_name_is_retry(topic)) return topic;
    struct slice name = topic_name_group(topic);
    for (size_t n = 1; n < name.n; n++) {
        struct slice stored_as = slice_of(name.p, n);
        if (name.p[n] != '_' && name.p[n] != '+') continue;
        if (!slice_eq(classes_group_name(b, stored_as), stored_as))
            return classes_shown_topic(b, stored_as, topic, text);
    }
    return topic;
}

/* The group only says whose pop retry topic the record's topic may be. */
static err_t require_need(void *ctx, const struct need *need)
{
    const struct judging *j = ctx;
    if (need->type == RESOURCE_GROUP) return NULL;
    struct need judged = *need;
    struct slice topic = popped_topic(need);
    if (topic.p && !is_known_topic(j->broker, topic)) judged.group = (struct slice){0};
    return require_as_named(ctx, &judged);
}

static err_t try_need(void *ctx, const struct need *need)
{
    struct judging *j = ctx;
    j->is_allowed &= guard_allows(j->broker->guard, &j->call->principal, need);
    return NULL;
}

static bool allows_light_queue(struct judging *j, const struct message *m, uint32_t actions)
{
    if (!properties_get(m->properties, LMQ_OFFSETS).n) return false;
    struct slice names = properties_get(m->properties, LMQ_NAMES);
    for (struct slice name; names.n && slice_split(&names, ',', &name);) {
        j->is_allowed = name_is_lmq(name);
        err_drop(rule_visit_names((struct slice){0}, name, actions, try_need, j),
                 "try_need() never fails");
        if (j->is_allowed) return true;
    }
    return false;
}

static err_t check_real_topic(struct broker *b, const struct call *call, const struct message *m,
                              struct slice group, uint32_t actions)
{
    struct judging j = {.broker = b, .call = call};
    bool reads = actions & (ACTION_SUB | ACTION_GET);
    if (reads && allows_light_queue(&j, m, actions)) return NULL;
    if (!group.n) group = properties_get(m->properties, SLICE("ORIGIN_GROUP"));
    if (group.n) group = classes_group_name(b, group);
    struct buf text = BUF_EMPTY;
    struct slice topic = shown_topic(b, half_real_topic(m), &text);
    err_t e = rule_visit_names(group, topic, actions, require_need, &j);
    buf_done(&text);
    return e;
}

err_t access_check_record(struct broker *b, const struct call *call, const struct message *record,
                          struct slice group, uint32_t actions)
{
    if (!b->cfg->security.authentication || guard_is_super(b->guard, &call->principal)) return NULL;
    bool is_real = access_record_is_real(b->store, record);
    if (store_is_cold(b->store)) return err_new(ERR_NOT_IN_MEMORY, "the queue is not in memory");
    if (!is_real) return guard_require_super(b->guard, &call->principal, request_name(call));
    return check_real_topic(b, call, record, group, actions);
}

err_t access_check_bytes(struct broker *b, const struct call *call, struct slice record,
                         struct slice group, uint32_t actions)
{
    struct message m;
    if (!b->cfg->security.authentication) return NULL;
    if (record_read(record, &m) != RECORD_WHOLE)
        return err_new(ERR_NOT_FOUND, "the message's commit log record is corrupt");
    return access_check_record(b, call, &m, group, actions);
}

/* --- long polls --- */

static bool is_revoked(const struct broker *b, const struct principal *principal)
{
    return b->guard && guard_is_revoked(b->guard, principal);
}

err_t access_check_waiting(struct broker *b, const struct call *call, struct slice group,
                           struct slice topic)
{
    const struct principal *principal = &call->principal;
    if (!principal->user_id) return NULL;
    if (is_revoked(b, principal))
        return err_new(ERR_NO_PERMISSION, "the user was disabled or deleted, or got a new "
                                          "password, while the request waited");
    /* A proxy judges the names in its own waiting requests. A report was made on admission. */
    if (principal->kind == PRINCIPAL_DELEGATED || b->cfg->security.report_only) return NULL;
    bool was_judged = request_facts(call->code)->effect == EFFECT_FETCHES;
    if (was_judged && !guard_may_have_changed(b->guard, call->begun_ms)) return NULL;
    struct judging j = {.broker = b, .call = call};
    return rule_visit_names(group, topic, ACTION_SUB, require_as_named, &j);
}

static bool select_revoked(void *ctx, const struct principal *principal)
{
    return is_revoked(ctx, principal);
}

void access_end_revoked_waits(struct broker *b)
{
    if (b->guard) hold_end_waits_if(&b->hold, select_revoked, b);
}

/* Lets the thread that reads the connection check its later requests against this one's key. */
static void share_key(struct broker *b, struct call *call)
{
    if (!rpc_conn_can_tap(call->conn)) return;
    const struct mac_key *key = guard_signing_key(b->guard, call->frame);
    if (!key) return;
    if (!rpc_conn_tap(call->conn)) rpc_conn_set_tap(call->conn, precheck_new());
    precheck_set_key(rpc_conn_tap(call->conn), key);
}

err_t access_admit(struct broker *b, struct call *call)
{
    struct origin origin = rpc_conn_origin(call->conn);
    struct stream_tap *tap = rpc_conn_tap(call->conn);
    if (tap) origin.verified_key_id = precheck_take(tap, call->stream_offset);
    err_t e = guard_admit_frame(b->guard, call->frame, call->body, &origin, &call->principal);
    if (!e && !origin.verified_key_id && call->principal.user_id) share_key(b, call);
    return e ? e : check_retry_name(b, call);
}
