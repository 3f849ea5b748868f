/* decide.c: which resource a need is judged by, and the verdict. acl_index.c finds the entry. */
#include "auth/internal.h"
#include "auth/mqtt_filter.h"

#include "base/utf8.h"

#define RETRY_PREFIX SLICE("%RETRY%")
#define DLQ_PREFIX SLICE("%DLQ%")

enum { ROUTE_ACTIONS = ACTION_PUB | ACTION_SUB | ACTION_GET, SHOWN_NAME_BYTES = 512 };

/* Official clients ask for these by themselves, whatever the application does. */
static bool is_needed_by_every_client(const struct need *need)
{
    if (need->type != RESOURCE_TOPIC) return false;
    if (slice_eq(need->name, SLICE("RMQ_SYS_TRACE_TOPIC"))) return need->actions & ACTION_PUB;
    return need->actions == ROUTE_ACTIONS && slice_eq(need->name, SLICE("TBW102"));
}

/* Returns how many bytes of a name the entry spells out: 0 for "Topic:*" and "*". */
static size_t spelled_bytes(const struct acl_entry_info *entry)
{
    struct resource resource;
    return entry && resource_parse(entry->resource, &resource) ? resource.name.n : 0;
}

/* A filter goes before the entry for the RocketMQ topic, unless that is a Deny which names it. */
static struct acl_match weigh_filter(struct acl_match of_filter, struct acl_match of_topic)
{
    if (!of_filter.entry) return of_topic;
    if (of_topic.entry && of_topic.is_default != of_filter.is_default)
        return of_topic.is_default ? of_filter : of_topic;
    return !of_topic.allows && spelled_bytes(of_topic.entry) ? of_topic : of_filter;
}

/* Judges the resource as it is named. */
static void judge(const struct account *account, const struct need *need, const struct addr *source,
                  struct verdict *out)
{
    struct acl_match match = acl_index_find(stored(account)->index, need, source);
    if (!match.entry && need->accepts_sub) {
        struct need sub = {.type = need->type, .name = need->name, .actions = ACTION_SUB};
        match = acl_index_find(stored(account)->index, &sub, source);
    }
    if (need->mqtt) {
        struct slice user = account->user.username;
        match = weigh_filter(acl_index_find_filter(stored(account)->index, need, user, source), match);
    }
    *out = (struct verdict){.cause = VERDICT_NO_ENTRY, .judged = *need};
    if (!match.allows && (need->is_implied ? !spelled_bytes(match.entry)
                                           : !match.is_literal && is_needed_by_every_client(need))) {
        out->allowed = true;
        out->cause = VERDICT_ANY_USER;
    } else if (match.entry) {
        out->allowed = match.allows;
        out->cause = VERDICT_ENTRY;
        out->entry = match.entry;
        out->policy_type = match.is_default ? SLICE("Default") : SLICE("Custom");
    }
}

/* Consumers send to the topics of their group, so Sub on the group stands for Pub on those. */
static struct need group_need(struct slice group, uint32_t actions)
{
    if (actions & ACTION_PUB) actions = (actions & ~(uint32_t)ACTION_PUB) | ACTION_SUB;
    return (struct need){.type = RESOURCE_GROUP, .name = group, .actions = actions};
}

static void judge_plain_or_dead_letters(const struct account *account, const struct need *need,
                                        const struct addr *source, struct verdict *out)
{
    judge(account, need, source, out);
    if (out->cause != VERDICT_NO_ENTRY || need->type != RESOURCE_TOPIC) return;
    if (!slice_starts(need->name, DLQ_PREFIX)) return;
    struct need group = group_need(slice_skip(need->name, DLQ_PREFIX.n), need->actions);
    judge(account, &group, source, out);
}

/* The first `group_bytes` of `rest` are the group. The topic follows a separator. */
static struct verdict judge_pop_retries(const struct account *account, uint32_t actions,
                                        struct slice rest, size_t group_bytes,
                                        const struct addr *source)
{
    struct need group = group_need(slice_of(rest.p, group_bytes), actions);
    struct need topic = {.type = RESOURCE_TOPIC,
                         .name = slice_skip(rest, group_bytes + 1),
                         .actions = group.actions};
    struct verdict of_group, of_topic;
    judge(account, &group, source, &of_group);
    if (!of_group.allowed) return of_group;
    judge_plain_or_dead_letters(account, &topic, source, &of_topic);
    return of_topic.allowed ? of_group : of_topic;
}

/* `rest` follows the prefix: "g", or for a pop retry topic "g+t" or "g_t". No group's name has a
 * '+', but "g_t" can also be a group of its own. */
static void judge_retry_topic(const struct account *account, const struct need *need,
                              struct slice rest, const struct addr *source, struct verdict *out)
{
    const uint8_t *plus = rest.n ? memchr(rest.p, '+', rest.n) : NULL;
    if (plus) {
        *out = judge_pop_retries(account, need->actions, rest, (size_t)(plus - rest.p), source);
        return;
    }
    struct slice own = need->group;
    struct need group = group_need(rest, need->actions);
    judge(account, &group, source, out);
    /* A Deny that also matches the request's own group is weighed with that group's entries. */
    if (out->allowed || spelled_bytes(out->entry) > own.n) return;
    if (!own.n || rest.n < own.n + 2 || !slice_starts(rest, own) || rest.p[own.n] != '_') return;
    struct verdict of_both = judge_pop_retries(account, need->actions, rest, own.n, source);
    if (of_both.allowed) *out = of_both;
}

struct verdict auth_explain(const struct account *account, const struct need *need,
                            const struct addr *source)
{
    struct verdict verdict = {.cause = VERDICT_UNKNOWN_USER, .judged = *need};
    if (!account) return verdict;
    if (account->disabled || account->super) {
        verdict.allowed = !account->disabled;
        verdict.cause = account->disabled ? VERDICT_DISABLED_USER : VERDICT_SUPER_USER;
        return verdict;
    }
    bool is_topic = need->type == RESOURCE_TOPIC;
    if ((is_topic || need->type == RESOURCE_GROUP) && slice_starts(need->name, RETRY_PREFIX)) {
        judge_retry_topic(account, need, slice_skip(need->name, RETRY_PREFIX.n), source, &verdict);
        return verdict;
    }
    judge_plain_or_dead_letters(account, need, source, &verdict);
    return verdict;
}

static struct slice shown(struct slice name)
{
    if (!name.n) return SLICE("");
    return slice_of(name.p, name.n < SHOWN_NAME_BYTES ? name.n : SHOWN_NAME_BYTES);
}

err_t verdict_error(const struct verdict *verdict, struct slice user, const struct addr *source)
{
    char ip[ADDR_TEXT_MAX] = "";
    if (verdict->allowed) return NULL;
    user = shown(user);
    if (verdict->cause == VERDICT_UNKNOWN_USER)
        return err_new(ERR_NO_PERMISSION, "User:%.*s not found.", SLICE_ARG(user));
    if (verdict->cause == VERDICT_DISABLED_USER)
        return err_new(ERR_NO_PERMISSION, "User:%.*s is disabled.", SLICE_ARG(user));
    if (source) addr_format_ip(source, ip);
    return err_new(ERR_NO_PERMISSION, "User:%.*s has no permission to access %s:%.*s from %s, %s",
                   SLICE_ARG(user), resource_type_name(verdict->judged.type),
                   SLICE_ARG(shown(verdict->judged.name)), ip,
                   verdict->entry ? "the decision is deny." : "no matched policies.");
}

static void describe_need(const struct need *need, struct buf *out)
{
    for (uint32_t rest = need->actions; rest; rest &= rest - 1)
        buf_printf(out, "%s%s", rest == need->actions ? "" : " or ", action_name(rest));
    buf_printf(out, " on %s:%.*s", resource_type_name(need->type), SLICE_ARG(shown(need->name)));
    if (need->mqtt) buf_printf(out, " for the MQTT topic %.*s", SLICE_ARG(utf8_cut(need->mqtt->topic, SHOWN_NAME_BYTES)));
}

void verdict_describe(const struct verdict *verdict, struct slice user, struct buf *out)
{
    user = shown(user);
    switch (verdict->cause) {
    case VERDICT_UNKNOWN_USER:
        buf_printf(out, "User:%.*s does not exist.", SLICE_ARG(user));
        return;
    case VERDICT_DISABLED_USER: buf_printf(out, "User:%.*s is disabled.", SLICE_ARG(user)); return;
    case VERDICT_SUPER_USER: buf_printf(out, "User:%.*s is a super user.", SLICE_ARG(user)); return;
    case VERDICT_ENTRY:
        buf_printf(out, "The %.*s entry %.*s of User:%.*s %s ", SLICE_ARG(verdict->policy_type),
                   SLICE_ARG(verdict->entry->resource), SLICE_ARG(user),
                   verdict->allowed ? "allows" : "denies");
        break;
    case VERDICT_NO_ENTRY:
        buf_printf(out, "No entry of User:%.*s matches ", SLICE_ARG(user));
        break;
    case VERDICT_ANY_USER: buf_put_text(out, "Every user has "); break;
    }
    describe_need(&verdict->judged, out);
    buf_put_u8(out, '.');
    if (acl_filter_is_meant(&(struct resource){verdict->judged.type, .name = verdict->judged.name}))
        buf_put_text(out, " To ask about an MQTT topic, name its RocketMQ topic and give mqttTopic.");
}

err_t need_parse(struct slice resource, struct slice actions, struct need *out)
{
    struct resource parsed;
    struct slice word;
    uint32_t bits = 0;
    if (!resource_parse(resource, &parsed) || parsed.pattern != PATTERN_LITERAL || !parsed.name.n)
        return err_new(ERR_INVALID,
                       "the resource must be Topic:NAME, Group:NAME or Cluster:NAME, without '*'");
    while (slice_split(&actions, ',', &word)) {
        uint32_t bit = action_parse(slice_trim(word));
        if (bit < ACTION_PUB) {
            bits = 0;
            break;
        }
        bits |= bit;
    }
    if (!bits)
        return err_new(ERR_INVALID,
                       "the action must be Pub, Sub, Create, Update, Delete, Get or List");
    *out = (struct need){.type = parsed.type, .name = parsed.name, .actions = bits};
    return NULL;
}

err_t auth_decide(const struct auth *a, struct slice user, enum resource_type type,
                  struct slice name, uint32_t actions, struct slice source_ip)
{
    struct addr address;
    const struct addr *source = source_parse_ip(source_ip, &address) ? &address : NULL;
    struct need need = {.type = type, .name = name, .actions = actions};
    struct verdict verdict = auth_explain(auth_find(a, user), &need, source);
    return verdict_error(&verdict, user, source);
}
