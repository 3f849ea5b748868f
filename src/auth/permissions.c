/* What users may do: entries for resources, in two policies. */
#include "auth/internal.h"
#include "auth/mqtt_filter.h"

enum { ENTRIES_MAX = 4096 };                    /* of one policy; each change compiles all of them */
enum { SAME_RESOURCE_MAX = 64 };                /* of one policy; a decision may look at all of them */
enum { ACL_BYTES_MAX = 4 << 20 };               /* of one user, who must fit into one reply to a mirror */
enum { ACTIONS_MAX = 64, SOURCES_MAX = 256 };   /* of an entry */

static const char *const type_names[] = {"*", "Cluster", "Namespace", "Topic", "Group"};
static const char *const action_names[] = {"Unknown", "All", "Any", "Pub", "Sub", "Create", "Update", "Delete", "Get", "List"};

uint32_t action_parse(struct slice name)
{
    for (unsigned i = 0; i < sizeof action_names / sizeof *action_names; i++)
        if (same_word(name, action_names[i])) return 1u << i;
    return 0;
}

const char *resource_type_name(enum resource_type type) { return type_names[type]; }
const char *action_name(uint32_t bit) { return action_names[__builtin_ctz(bit)]; }

bool resource_parse(struct slice text, struct resource *out)
{
    struct slice name = text, type;
    if (slice_eq(text, SLICE("*"))) {
        *out = (struct resource){RESOURCE_ANY, PATTERN_ANY, {NULL, 0}};
        return true;
    }
    if (!slice_split(&name, ':', &type)) return false;
    for (int i = RESOURCE_CLUSTER; i <= RESOURCE_GROUP; i++) {
        if (!same_word(type, type_names[i])) continue;
        *out = (struct resource){i, PATTERN_LITERAL, name};
        if (name.n && name.p[name.n - 1] == '*') {
            out->pattern = name.n == 1 ? PATTERN_ANY : PATTERN_PREFIXED;
            out->name.n--;
        }
        return true;
    }
    return false;
}

bool resource_eq(const struct resource *a, const struct resource *b)
{
    return a->type == b->type && a->pattern == b->pattern && slice_eq(a->name, b->name);
}

struct slice subject_user(struct slice subject)
{
    struct slice name = subject, type;
    if (!slice_split(&name, ':', &type) || !same_word(type, "User")) return (struct slice){NULL, 0};
    return name;
}

/* --- what may be asked for --- */

static err_t refuse(const char *why) { return err_new(ERR_NO_PERMISSION, "%s", why); }

static err_t check_entry(const struct acl_entry_info *entry)
{
    struct resource r;
    uint32_t actions = 0;
    if (!entry->resource.n || entry->resource.n > RESOURCE_TEXT_MAX || !resource_parse(entry->resource, &r)) return refuse("The resource is null.");
    if (entry->actions.count > ACTIONS_MAX || entry->source_ips.count > SOURCES_MAX)
        return err_new(ERR_NO_PERMISSION,
                       "an ACL entry can have at most %d actions and %d source IPs", ACTIONS_MAX,
                       SOURCES_MAX);
    for (size_t i = 0; i < entry->actions.count; i++) actions |= action_parse(entry->actions.items[i]);
    if (!actions) return refuse("The actions is empty.");
    if (actions & ACTION_ANY) return refuse("The actions can not be Any.");
    for (size_t i = 0; i < entry->source_ips.count; i++) {
        if (!slice_trim(entry->source_ips.items[i]).n) return refuse("The source ip is empty.");
        if (!source_is_valid(entry->source_ips.items[i])) return refuse("The source ip is invalid.");
    }
    if (!same_word(entry->decision, "Allow") && !same_word(entry->decision, "Deny")) return refuse("The decision is null or illegal.");
    return NULL;
}

err_t acl_check(const struct acl_info *acl)
{
    if (!acl->policies.count) return refuse("The policies is empty.");
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        if (!policy->entries.count) return refuse("The policy entries is empty.");
        for (size_t i = 0; i < policy->entries.count; i++) {
            err_t e = check_entry(&policy->entries.items[i]);
            if (e) return e;
        }
    }
    return NULL;
}

static err_t check_filter(const struct acl_entry_info *entry, const struct resource *r)
{
    const char *problem = acl_filter_problem(r);
    for (size_t i = 0; !problem && i < entry->actions.count; i++)
        if (action_parse(entry->actions.items[i]) > ACTION_SUB) problem = "its actions can be Pub, Sub or All";
    if (!problem) return NULL;
    return err_new(ERR_NO_PERMISSION, "%.*s is not valid as an MQTT topic filter: %s", SLICE_ARG(entry->resource), problem);
}

/* Stored entries are only counted: an earlier release accepted any name, and its file must load. */
static err_t check_filters(const struct acl_info *acl, bool is_new)
{
    size_t count = 0;
    for (size_t p = 0; p < acl->policies.count; p++) {
        for (size_t i = 0; i < acl->policies.items[p].entries.count; i++) {
            const struct acl_entry_info *entry = &acl->policies.items[p].entries.items[i];
            struct resource r;
            if (!resource_parse(entry->resource, &r) || !acl_filter_is_meant(&r)) continue;
            err_t e = is_new ? check_filter(entry, &r) : NULL;
            if (e) return e;
            count++;
        }
    }
    if (count <= ACL_FILTERS_MAX) return NULL;
    return err_new(ERR_NO_PERMISSION, "a user can have at most %d entries with MQTT topic filters", ACL_FILTERS_MAX);
}

/* --- merging --- */

static struct slice policy_type(struct slice given) { return same_word(given, "Default") ? SLICE("Default") : SLICE("Custom"); }

static struct acl_policy_info *policy_of(struct acl_info *acl, struct slice type)
{
    for (size_t i = 0; i < acl->policies.count; i++)
        if (slice_eq(acl->policies.items[i].policy_type, type)) return &acl->policies.items[i];
    return NULL;
}

/* Its words as they are written, whatever their case was; words that mean nothing are left out. */
static struct acl_entry_info normal(const struct acl_entry_info *entry, struct arena *arena)
{
    struct acl_entry_info out = *entry;
    out.actions.items = NULL;
    out.actions.count = 0;
    for (size_t i = 0; i < entry->actions.count; i++) {
        uint32_t bit = action_parse(entry->actions.items[i]);
        struct slice *name = bit ? arena_list_add(arena, (void **)&out.actions.items, &out.actions.count, sizeof *name) : NULL;
        if (name) *name = slice_text(action_name(bit));
    }
    out.decision = same_word(entry->decision, "Deny") ? SLICE("Deny") : SLICE("Allow");
    return out;
}

/* The arena has no limit. */
static void append(struct acl_info *acl, struct slice type, const struct acl_entry_info *entry,
                   struct arena *arena)
{
    struct acl_policy_info *to = policy_of(acl, type);
    if (!to) {
        to = arena_list_add(arena, (void **)&acl->policies.items, &acl->policies.count, sizeof *to);
        to->policy_type = type;
    }
    struct acl_entry_info *last =
        arena_list_add(arena, (void **)&to->entries.items, &to->entries.count, sizeof *last);
    *last = *entry;
}

err_t acl_normalize(const struct acl_info *acl, struct arena *arena, struct acl_info *out)
{
    struct acl_info result = {.subject = acl->subject};
    arena->limit = SIZE_MAX;   /* a copy that lacks something would permit something else */
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++) {
            err_t e = check_entry(&policy->entries.items[i]);
            if (e) return e;
            struct acl_entry_info entry = normal(&policy->entries.items[i], arena);
            append(&result, policy_type(policy->policy_type), &entry, arena);
        }
    }
    *out = result;
    return NULL;
}

/* The entries that a request has for one resource of one policy. */
struct replacement {
    BEAN_LIST(const struct acl_entry_info *) entries;
    bool is_placed;
};

enum { KEY_BYTES = RESOURCE_TEXT_MAX + 3 };

/* Returns bytes that are the same for all spellings of a checked resource in a policy. */
static struct slice entry_key(struct slice type, struct slice resource, uint8_t key[static KEY_BYTES])
{
    struct resource r = {.type = RESOURCE_NONE};
    resource_parse(resource, &r);
    key[0] = type.p[0];
    key[1] = (uint8_t)r.type;
    key[2] = (uint8_t)r.pattern;
    return slice_of(key, (size_t)(slice_move(key + 3, r.name) - key));
}

static err_t group_by_resource(const struct acl_info *wanted, struct arena *arena, struct map *groups)
{
    uint8_t bytes[KEY_BYTES];
    for (size_t p = 0; p < wanted->policies.count; p++) {
        const struct acl_policy_info *policy = &wanted->policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++) {
            struct slice key = entry_key(policy->policy_type, policy->entries.items[i].resource, bytes);
            struct replacement *group = map_get(groups, key);
            if (!group) map_put(groups, key, group = arena_take(arena, sizeof *group));
            if (group->entries.count == SAME_RESOURCE_MAX)
                return err_new(ERR_NO_PERMISSION,
                               "an ACL policy can have at most %d entries for one resource",
                               SAME_RESOURCE_MAX);
            const struct acl_entry_info **last = arena_list_add(
                arena, (void **)&group->entries.items, &group->entries.count, sizeof *last);
            *last = &policy->entries.items[i];
        }
    }
    return NULL;
}

/* Appends the entries of `from`. A resource's replacements take the place of its first entry. */
static void merge(struct acl_info *into, const struct acl_info *from, const struct map *groups,
                  struct arena *arena)
{
    uint8_t bytes[KEY_BYTES];
    for (size_t p = 0; p < from->policies.count; p++) {
        const struct acl_policy_info *policy = &from->policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++) {
            const struct acl_entry_info *entry = &policy->entries.items[i];
            struct replacement *group = map_get(groups, entry_key(policy->policy_type, entry->resource, bytes));
            if (!group) append(into, policy->policy_type, entry, arena);
            if (!group || group->is_placed) continue;
            for (size_t k = 0; k < group->entries.count; k++)
                append(into, policy->policy_type, group->entries.items[k], arena);
            group->is_placed = true;
        }
    }
}

static err_t check_size(const struct acl_info *acl)
{
    for (size_t p = 0; p < acl->policies.count; p++)
        if (acl->policies.items[p].entries.count > ENTRIES_MAX)
            return err_new(ERR_NO_PERMISSION,
                           "an ACL policy can have at most %d entries; delete unused entries first",
                           ENTRIES_MAX);
    struct buf json = BUF_EMPTY;
    bean_encode(&acl_info_bean, acl, JSON_RAW, &json);
    bool fits = json.n <= ACL_BYTES_MAX;
    buf_done(&json);
    return fits ? NULL : refuse("a user's ACL can take at most 4 MiB as JSON; delete unused entries first");
}

static err_t find_user(const struct auth *a, struct slice subject, struct stored_account **out, const char *unless)
{
    struct slice name = subject_user(subject);
    if (!name.p) return refuse("The subject is null.");
    struct stored_account *account = account_get(a, name);
    if (!account) return unless ? refuse(unless) : err_new(ERR_NO_PERMISSION, "The subject of User:%.*s is not exist.", SLICE_ARG(name));
    *out = account;
    return NULL;
}

err_t auth_set_acl(struct auth *a, struct slice subject, const struct acl_info *wanted)
{
    struct arena arena = ARENA_EMPTY;
    struct map groups = MAP_EMPTY;
    struct stored_account *account;
    struct acl_info added, acl = {.subject = subject};
    err_t e = acl_check(wanted);
    if (!e) e = check_filters(wanted, true);
    if (!e) e = find_user(a, subject, &account, NULL);
    if (e) return e;
    e = acl_normalize(wanted, &arena, &added);
    if (!e) e = group_by_resource(&added, &arena, &groups);
    if (!e) {
        if (account->account.acl) merge(&acl, account->account.acl, &groups, &arena);
        merge(&acl, &added, &groups, &arena);
        e = check_size(&acl);
        if (!e) e = check_filters(&acl, false);
    }
    if (!e && table_set_acl(account, &acl)) table_commit(a, account);
    map_done(&groups);
    arena_done(&arena);
    return e;
}

/* Appends the entries of `from`, except for those of one resource in one policy. */
static void copy_without(struct acl_info *into, const struct acl_info *from, struct slice type,
                         struct slice resource, struct arena *arena)
{
    struct resource unwanted = {.type = RESOURCE_NONE}, has;
    resource_parse(resource, &unwanted);
    for (size_t p = 0; p < from->policies.count; p++) {
        const struct acl_policy_info *policy = &from->policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++) {
            const struct acl_entry_info *entry = &policy->entries.items[i];
            bool is_unwanted = slice_eq(policy->policy_type, type) &&
                               resource_parse(entry->resource, &has) && resource_eq(&has, &unwanted);
            if (!is_unwanted) append(into, policy->policy_type, entry, arena);
        }
    }
}

err_t auth_delete_acl(struct auth *a, struct slice subject, struct slice type, struct slice resource)
{
    struct arena arena = ARENA_EMPTY;
    struct stored_account *account;
    err_t e = find_user(a, subject, &account, "The subject is not exist.");
    if (!e && !account->account.acl) e = refuse("The acl is not exist.");
    if (e) return e;
    struct acl_info acl = {.subject = account->account.acl->subject};
    arena.limit = SIZE_MAX;   /* our own data */
    if (resource.n) copy_without(&acl, account->account.acl, policy_type(type), resource, &arena);
    if (table_set_acl(account, &acl)) table_commit(a, account);
    arena_done(&arena);
    return NULL;
}

err_t auth_get_acl(const struct auth *a, struct slice subject, const struct acl_info **out)
{
    struct stored_account *account;
    err_t e = find_user(a, subject, &account, "The subject is not exist.");
    if (!e) *out = account->account.acl;
    return e;
}

static bool holds(struct slice text, struct slice part) { return !part.n || memmem(text.p, text.n, part.p, part.n); }

/* The policies with the entries whose resources hold the text; false: none is left. */
static bool filter(const struct acl_info *acl, struct slice resource, struct arena *arena, struct acl_info *out)
{
    *out = (struct acl_info){.subject = acl->subject};
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        struct acl_policy_info kept = {.policy_type = policy->policy_type};
        for (size_t i = 0; i < policy->entries.count; i++) {
            if (!holds(policy->entries.items[i].resource, resource)) continue;
            struct acl_entry_info *entry = arena_list_add(arena, (void **)&kept.entries.items, &kept.entries.count, sizeof *entry);
            if (entry) *entry = policy->entries.items[i];
        }
        struct acl_policy_info *to = kept.entries.count ? arena_list_add(arena, (void **)&out->policies.items, &out->policies.count, sizeof *to) : NULL;
        if (to) *to = kept;
    }
    return out->policies.count > 0;
}

void auth_list_acls(const struct auth *a, struct slice subject, struct slice resource, struct arena *arena, struct acl_info_list *out)
{
    const struct account *account;
    struct acl_info acl;
    *out = (struct acl_info_list){NULL, 0};
    arena->limit = SIZE_MAX;   /* our own data */
    for (size_t at = 0; (account = auth_next(a, &at));) {
        if (!account->acl || !holds(account->acl->subject, subject)) continue;
        bool all = resource.n && holds(account->acl->subject, resource);   /* as the original: then the name is what was meant */
        if (!filter(account->acl, all ? (struct slice){NULL, 0} : resource, arena, &acl)) continue;
        struct acl_info *one = arena_list_add(arena, (void **)&out->items, &out->count, sizeof *one);
        if (one) *one = acl;
    }
}
