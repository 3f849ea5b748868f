#include "broker/quota/creation.h"

#include "auth/guard.h"
#include "base/log.h"
#include "base/memory_budget.h"
#include "broker/definitions/definitions.h"
#include "broker/quota/limits.h"
#include "broker/quota/usage.h"
#include "meta/names.h"

#include <inttypes.h>

/* What one tenant may create of one type. */
struct allowance {
    struct tenant tenant;
    enum created_type type;
    enum quota_limit limit;
    bool is_counted;
    bool has_quota;    /* Otherwise the share applies. */
    int64_t max_count; /* 0: no limit. */
};

static struct allowance allowance_of(const struct broker *b, struct tenant tenant,
                                     enum created_type type)
{
    struct allowance a = {tenant, type, type == CREATED_TOPIC ? QUOTA_TOPICS : QUOTA_GROUPS};
    if (tenant.kind != TENANT_USER) return a;
    struct quota_limits limits = quota_limits_of(b, QUOTA_USER, tenant.user, !tenant.is_super);
    a.has_quota = limits.source[a.limit] != QUOTA_FROM_NOWHERE;
    a.max_count = limits.of[a.limit];
    a.is_counted = a.has_quota || !tenant.is_super;
    return a;
}

static bool is_unlimited(const struct allowance *a)
{
    return a->has_quota && !a->max_count;
}

struct slice creation_user(const struct broker *b, const struct call *call, enum created_type type)
{
    struct allowance a = allowance_of(b, tenant_of_call(b, call), type);
    return a.is_counted ? a.tenant.user : (struct slice){0};
}

static size_t share_bytes(void)
{
    size_t most = (size_t)CREATION_SHARE_MAX * CREATED_BYTES;
    size_t quarter = (size_t)memory_allowance(MEMORY_TABLES) / 4;
    return quarter && quarter < most ? quarter : most;
}

static err_t refuse(struct broker *b, const struct allowance *a, struct slice name, err_t why)
{
    const char *limit = quota_limit_names[a->limit].option;
    usage_note_refusal(b, usage_of_tenant(b, &a->tenant), limit);
    log_warn("quota.creation_refused user=\"%.*s\" limit=%s name=\"%.*s\"",
             SLICE_ARG(a->tenant.user), limit, SLICE_ARG(name));
    return why;
}

static err_t refuse_for_share(struct broker *b, const struct allowance *a, struct slice name)
{
    return refuse(b, a, name,
                  err_new(ERR_INVALID,
                          "user %.*s has used up one user's share of this broker's tables, about "
                          "%zu topics and groups; delete some, or ask for 'quota set --%s'",
                          SLICE_ARG(a->tenant.user), share_bytes() / CREATED_BYTES,
                          quota_limit_names[a->limit].option));
}

/* Retry topics and changed settings add to what was created. They get a second share, and a quota
 * adds room for what it allows. */
static err_t check_growth(struct broker *b, const struct allowance *a, struct slice name,
                          size_t more_bytes)
{
    struct slice user = a->tenant.user;
    size_t count = creators_count(b, CREATED_TOPIC, user) + creators_count(b, CREATED_GROUP, user);
    size_t base = count * CREATED_BYTES > share_bytes() ? count * CREATED_BYTES : share_bytes();
    if (is_unlimited(a) || creators_bytes(b, user) + more_bytes <= 2 * base) return NULL;
    return refuse_for_share(b, a, name);
}

static err_t check_new(struct broker *b, const struct allowance *a, struct slice name)
{
    struct slice user = a->tenant.user;
    if (!a->has_quota && creators_bytes(b, user) + CREATED_BYTES > share_bytes())
        return refuse_for_share(b, a, name);
    if (!a->max_count || (int64_t)creators_count(b, a->type, user) < a->max_count)
        return check_growth(b, a, name, 0);
    const char *limit = quota_limit_names[a->limit].option;
    return refuse(b, a, name,
                  err_new(ERR_INVALID,
                          "user %.*s has reached the quota of %" PRId64 " %s, so %.*s is not "
                          "created; delete one, or ask for a higher 'quota set --%s'",
                          SLICE_ARG(user), a->max_count, limit, SLICE_ARG(name), limit));
}

/* A name that the cluster has keeps its creator. An invalid one is refused by its table. */
static bool is_new(const struct broker *b, enum created_type type, struct slice name)
{
    bool is_topic = type == CREATED_TOPIC;
    if (is_topic ? topics_find(b->topics, name) != NULL : groups_find(b->groups, name) != NULL)
        return false;
    if (definitions_get(b, is_topic ? &topic_definitions : &group_definitions, name).n)
        return false;
    err_t e = is_topic ? topic_name_check(name) : group_name_check(name);
    bool is_valid = !e;
    err_drop(e, "the table reports it");
    return is_valid;
}

err_t creation_reserve(struct broker *b, const struct call *call, enum created_type type,
                       struct slice name, size_t settings_bytes)
{
    struct allowance a = allowance_of(b, tenant_of_call(b, call), type);
    if (!a.is_counted || name.n > RETRY_TOPIC_NAME_MAX) return NULL;
    err_t e = check_growth(b, &a, name, 2 * settings_bytes);
    if (e || !is_new(b, type, name)) return e;
    struct slice reserved_by = creators_find(b, type, name);
    if (!slice_eq(reserved_by, a.tenant.user)) e = check_new(b, &a, name);
    if (!e && !reserved_by.n) creators_set(b, type, name, a.tenant.user);
    return e;
}

err_t creation_check_offsets(struct broker *b, struct slice group)
{
    struct slice user = creators_find(b, CREATED_GROUP, group);
    if (!user.n || creators_offset_bytes(b, user) <= share_bytes()) return NULL;
    struct allowance a = allowance_of(b, tenant_of_names(b, user, SLICE("")), CREATED_GROUP);
    if (!a.is_counted || is_unlimited(&a)) return NULL;
    return refuse(b, &a, group,
                  err_new(ERR_BUSY,
                          "the groups of user %.*s have used up one user's share of the memory for "
                          "consumer offsets; delete some with their offsets",
                          SLICE_ARG(user)));
}

/* With automatic creation off, the client hears that the name is unknown, and not of its quota. */
static bool is_created_on_send(const struct broker *b, const struct send_header *h)
{
    const struct topic *model = topics_find(b->topics, h->default_topic);
    return model && model->config.perm & PERM_INHERIT &&
           (b->cfg->broker.auto_create_topic || !slice_eq(h->default_topic, SLICE("TBW102")));
}

err_t creation_add_topic(struct broker *b, const struct call *call, const struct send_header *h,
                         const struct topic **out)
{
    struct allowance a = allowance_of(b, tenant_of_call(b, call), CREATED_TOPIC);
    bool counts = a.is_counted && is_created_on_send(b, h) && is_new(b, CREATED_TOPIC, h->topic);
    err_t e = counts ? check_new(b, &a, h->topic) : NULL;
    if (e) return e;
    e = topics_create_on_send(b->topics, h->topic, h->default_topic, h->default_topic_queue_nums, 0,
                              out);
    if (!e && counts) creators_set(b, CREATED_TOPIC, h->topic, a.tenant.user);
    return e;
}

static err_t add_group(struct broker *b, struct tenant tenant, struct slice name,
                       const struct group **out)
{
    struct allowance a = allowance_of(b, tenant, CREATED_GROUP);
    bool is_automatic = b->cfg->broker.auto_create_group || group_name_is_system(name);
    bool counts = a.is_counted && is_automatic && is_new(b, CREATED_GROUP, name);
    err_t e = counts ? check_new(b, &a, name) : NULL;
    if (e) return e;
    *out = groups_find_or_create(b->groups, name);
    if (*out && counts) creators_set(b, CREATED_GROUP, name, tenant.user);
    return NULL;
}

err_t creation_find_group_for(struct broker *b, const struct call *call, struct slice creator,
                              struct slice name, const struct group **out)
{
    const struct group *group = groups_find(b->groups, name);
    if (usually(group)) {
        *out = group;
        return NULL;
    }
    bool is_named = creator.n && b->guard && guard_is_super(b->guard, &call->principal);
    return add_group(b, is_named ? tenant_of_names(b, creator, SLICE("")) : tenant_of_call(b, call),
                     name, out);
}
