/* A decision can change only at a resource that some entry names, and at the edge of a network that
 * some entry names. Both ACLs are asked about each such resource from each such address. */
#include "auth/lost_rights.h"

#include "auth/mqtt_filter.h"
#include "base/ip_network.h"

#include <stdlib.h>

/* A broker compares on its loop. The cost is about the number of lookups for each action. */
enum { SHOWN_MAX = 20, COST_MAX = 20000, NETWORKS_PER_LOOKUP = 16 };

struct comparison {
    struct stored_account before, after;
    struct map resources; /* Text -> an entry that has it. */
    struct map sources;   /* Address bytes -> struct addr. */
    size_t longest_source_list;
    struct arena arena;
};

/* --- What to ask --- */

static void add_source(struct comparison *c, struct addr address)
{
    struct slice key = slice_of(address.ip, address.v6 ? 16 : 4);
    if (c->sources.count > COST_MAX || map_get(&c->sources, key)) return;
    map_put(&c->sources, key,
            memcpy(arena_take(&c->arena, sizeof address), &address, sizeof address));
}

/* Adds the first address of the network, and the first one after it. */
static void add_edges(struct comparison *c, struct slice text)
{
    struct ip_network network;
    if (!ip_network_parse(text, IP_LENIENT, &network)) return;
    struct addr address = {.v6 = network.v6};
    for (int bit = 0; bit < network.prefix_bits; bit++)
        address.ip[bit / 8] |= network.ip[bit / 8] & 0x80 >> bit % 8;
    add_source(c, address);
    for (int bit = network.prefix_bits - 1; bit >= 0; bit--) {
        address.ip[bit / 8] ^= (uint8_t)(0x80 >> bit % 8);
        if (address.ip[bit / 8] & 0x80 >> bit % 8) break;
    }
    add_source(c, address);
}

static err_t load(struct comparison *c, const struct acl_info *given, struct stored_account *into)
{
    struct acl_info *acl = into->account.acl = arena_take(&c->arena, sizeof *acl);
    err_t e = given ? acl_normalize(given, &c->arena, acl) : NULL;
    if (e) return e;
    into->index = acl_index_new(acl);
    into->account.user.username = SLICE("${username}"); /* A placeholder stands for itself. */
    for (size_t p = 0; p < acl->policies.count; p++) {
        for (size_t i = 0; i < acl->policies.items[p].entries.count; i++) {
            struct acl_entry_info *entry = &acl->policies.items[p].entries.items[i];
            size_t count = entry->source_ips.count;
            map_put(&c->resources, entry->resource, entry);
            for (size_t k = 0; k < count; k++)
                add_edges(c, entry->source_ips.items[k]);
            if (c->longest_source_list < count) c->longest_source_list = count;
        }
    }
    return NULL;
}

/* A prefix keeps its '*', which makes it a name that no more exact entry has. */
static struct need need_for(struct slice text, struct mqtt_need *mqtt)
{
    struct resource resource = {0};
    resource_parse(text, &resource);
    struct need need = {.type = resource.type, .name = resource.name};
    if (acl_filter_is_meant(&resource) && !acl_filter_problem(&resource)) {
        *mqtt = (struct mqtt_need){resource.name, SLICE("${clientId}")};
        need.mqtt = mqtt;
        slice_split(&resource.name, '/', &need.name);
    } else if (resource.pattern == PATTERN_PREFIXED) {
        need.name.n++;
    }
    return need;
}

/* --- Asking --- */

static uint32_t lost_actions(const struct comparison *c, struct need need,
                             const struct addr *source)
{
    uint32_t lost = 0, last = need.mqtt ? ACTION_SUB : ACTION_LIST;
    for (need.actions = ACTION_PUB; need.actions <= last; need.actions <<= 1) {
        if (auth_explain(&c->before.account, &need, source).allowed &&
            !auth_explain(&c->after.account, &need, source).allowed)
            lost |= need.actions;
    }
    return lost;
}

static void compare_resource(const struct comparison *c, struct slice resource, size_t *count,
                             struct buf *out)
{
    struct mqtt_need mqtt;
    struct need need = need_for(resource, &mqtt);
    uint32_t lost = lost_actions(c, need, NULL);
    const struct map_entry *source;
    for (size_t at = 0; (source = map_next(&c->sources, &at));)
        lost |= lost_actions(c, need, source->value);
    if (!lost || ++*count > SHOWN_MAX) return;
    if (*count > 1) buf_put_text(out, "; ");
    for (uint32_t rest = lost; rest; rest &= rest - 1)
        buf_printf(out, "%s%s", rest == lost ? "" : ", ", action_name(rest));
    buf_printf(out, " on %.*s", SLICE_ARG(resource));
    need.actions = lost;
    bool is_partial = auth_explain(&c->after.account, &need, NULL).allowed;
    for (size_t at = 0; !is_partial && (source = map_next(&c->sources, &at));)
        is_partial = auth_explain(&c->after.account, &need, source->value).allowed;
    if (is_partial) buf_put_text(out, " from some addresses");
}

/* --- ACLs that are too large for that --- */

/* Puts the entries with this decision into the set, or takes them out of it. */
static void mark_entries(const struct acl_info *acl, const char *decision, bool puts,
                         struct map *set)
{
    struct buf key = BUF_EMPTY;
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++) {
            struct acl_policy_info one = {{&policy->entries.items[i], 1}, policy->policy_type};
            if (!same_word(one.entries.items->decision, decision)) continue;
            buf_clear(&key);
            bean_encode(&acl_info_bean, &(struct acl_info){.policies = {&one, 1}}, JSON_RAW, &key);
            if (puts)
                map_put(set, buf_slice(&key), one.entries.items);
            else
                map_remove(set, buf_slice(&key));
        }
    }
    buf_done(&key);
}

/* Only an Allow that goes and a Deny that comes can take a right away. */
static size_t compare_entries(const struct comparison *c, struct buf *out)
{
    struct map changed = MAP_EMPTY;
    mark_entries(c->before.account.acl, "Allow", true, &changed);
    mark_entries(c->after.account.acl, "Allow", false, &changed);
    mark_entries(c->after.account.acl, "Deny", true, &changed);
    mark_entries(c->before.account.acl, "Deny", false, &changed);
    size_t count = changed.count, at = 0;
    for (size_t i = 0; i < count && i < SHOWN_MAX; i++) {
        const struct acl_entry_info *entry = map_next(&changed, &at)->value;
        buf_printf(out, "%spossibly rights on %.*s", i ? "; " : "", SLICE_ARG(entry->resource));
    }
    map_done(&changed);
    return count;
}

static size_t compare(const struct comparison *c, struct buf *out)
{
    size_t count = 0, lookups = c->resources.count * (c->sources.count + 1);
    const struct map_entry *resource;
    if (lookups * (1 + c->longest_source_list / NETWORKS_PER_LOOKUP) > COST_MAX)
        return compare_entries(c, out);
    for (size_t at = 0; (resource = map_next(&c->resources, &at));)
        compare_resource(c, resource->key, &count, out);
    return count;
}

size_t rights_lost(const struct acl_info *before, const struct acl_info *after, struct buf *out)
{
    struct comparison c = {.resources = MAP_EMPTY, .sources = MAP_EMPTY, .arena.limit = SIZE_MAX};
    err_t e = load(&c, before, &c.before);
    if (!e) e = load(&c, after, &c.after);
    size_t count = e ? 1 : compare(&c, out);
    if (e) buf_printf(out, "rights that could not be determined (%s)", err_text(e));
    if (count > SHOWN_MAX) buf_printf(out, "; and rights on %zu more resources", count - SHOWN_MAX);
    err_free(e);
    free(c.before.index);
    free(c.after.index);
    map_done(&c.resources);
    map_done(&c.sources);
    arena_done(&c.arena);
    return count;
}

size_t rights_lost_by_account(const struct account *before, const struct account *after,
                              struct buf *out)
{
    if (!before) return 0;
    if (!after || (after->disabled && !before->disabled)) {
        buf_put_text(out, "all rights");
        return 1;
    }
    if (after->super) return 0;
    if (before->super) {
        buf_put_text(out, "the rights of a Super user");
        return 1;
    }
    return auth_is_same_acl(before, after) ? 0 : rights_lost(before->acl, after->acl, out);
}
