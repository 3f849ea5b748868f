/* acl_index.c: one user's entries, compiled so that their number does not affect a decision.
 *
 * A hash table leads from a resource, literal or prefix, to its entries. The hash of a name is
 * built byte by byte, so one pass yields the hashes of all its prefixes. A bit filter tells which
 * of them can be in the table. Only super users choose the keys, so the hash needs no secret seed.
 */
#include "auth/internal.h"
#include "auth/mqtt_filter.h"

#include "base/ip_network.h"

#include <assert.h>
#include <stdlib.h>

enum { SLOTS_PER_ENTRY = 2, FILTER_BITS_PER_SLOT = 32 };
enum { CACHE_LINE_BYTES = 64, PREFETCHED_BYTES = 512 };

struct compiled_entry {
    struct resource resource;
    uint32_t actions;
    uint32_t network_count;
    const struct ip_network *networks;
    const struct compiled_entry *next; /* For the same resource. */
    struct acl_match match;
};

struct slot {
    uint32_t hash;
    uint32_t entry; /* The number of the resource's first entry plus one; 0 if the slot is free. */
};

/* One allocation, which also holds the filter, the slots, the entries and the names. */
struct acl_index {
    uint32_t slot_mask, filter_mask;
    size_t longest_name; /* Of all entries, in bytes. No later byte of a name can matter. */
    struct slot *slots;
    struct compiled_entry *entries;
    const struct compiled_entry *any_resource; /* "*" */
    const struct compiled_entry *any_name[RESOURCE_GROUP + 1];
    const struct compiled_entry *mqtt_filters;
    uint32_t filter[];
};

static uint64_t hash_step(uint64_t state, uint8_t byte)
{
    return (state ^ byte) * 0x9E3779B97F4A7C15u;
}

static uint64_t hash_begin(enum resource_type type)
{
    return hash_step(0xD6E8FEB86659FD93u, (uint8_t)type);
}

static uint32_t prefix_hash(uint64_t state)
{
    return (uint32_t)(state >> 32);
}

static uint32_t literal_hash(uint64_t state)
{
    return prefix_hash(hash_step(state, 0));
}

/* Returns the slot of the resource, or the free one that it would take. */
static struct slot *find_slot(const struct acl_index *index, uint32_t hash,
                              const struct resource *resource)
{
    for (uint32_t i = hash;; i++) {
        struct slot *slot = &index->slots[i & index->slot_mask];
        if (!slot->entry) return slot;
        if (slot->hash == hash && resource_eq(&index->entries[slot->entry - 1].resource, resource))
            return slot;
    }
}

static const struct compiled_entry *slot_entries(const struct acl_index *index,
                                                 const struct slot *slot)
{
    return slot->entry ? &index->entries[slot->entry - 1] : NULL;
}

/* Puts the entry before the others of its resource. */
static void link_entry(struct acl_index *index, struct compiled_entry *entry)
{
    const struct resource *resource = &entry->resource;
    if (acl_filter_is_meant(resource) && !acl_filter_problem(resource)) {
        entry->next = index->mqtt_filters;
        index->mqtt_filters = entry;
        return;
    }
    if (resource->pattern == PATTERN_ANY) {
        const struct compiled_entry **first = resource->type == RESOURCE_ANY
                                                  ? &index->any_resource
                                                  : &index->any_name[resource->type];
        entry->next = *first;
        *first = entry;
        return;
    }
    if (index->longest_name < resource->name.n) index->longest_name = resource->name.n;
    uint64_t state = hash_begin(resource->type);
    for (size_t i = 0; i < resource->name.n; i++)
        state = hash_step(state, resource->name.p[i]);
    uint32_t hash = entry->match.is_literal ? literal_hash(state) : prefix_hash(state);
    if (!entry->match.is_literal)
        index->filter[(hash & index->filter_mask) / 32] |= 1u << hash % 32;
    struct slot *slot = find_slot(index, hash, resource);
    entry->next = slot_entries(index, slot);
    *slot = (struct slot){hash, (uint32_t)(entry - index->entries) + 1};
}

/* Takes the memory for the name and the networks from *spare. */
static void compile_entry(const struct acl_entry_info *info, bool is_default, uint8_t **spare,
                          struct compiled_entry *out)
{
    resource_parse(info->resource, &out->resource);
    struct slice name = out->resource.name;
    out->resource.name.p = *spare;
    struct ip_network *networks = (struct ip_network *)slice_move(*spare, name);
    for (size_t i = 0; i < info->source_ips.count; i++)
        ip_network_parse(info->source_ips.items[i], IP_LENIENT, &networks[i]);
    *spare = (uint8_t *)(networks + info->source_ips.count);
    out->networks = networks;
    out->network_count = (uint32_t)info->source_ips.count;
    for (size_t i = 0; i < info->actions.count; i++)
        out->actions |= action_parse(info->actions.items[i]);
    out->match = (struct acl_match){.entry = info,
                                    .allows = same_word(info->decision, "Allow"),
                                    .is_default = is_default,
                                    .is_literal = out->resource.pattern == PATTERN_LITERAL};
}

struct acl_index *acl_index_new(const struct acl_info *acl)
{
    _Static_assert(_Alignof(struct ip_network) == 1, "networks follow names without padding");
    size_t count = 0, spare_bytes = 0, slots = 8;
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++, count++)
            spare_bytes += policy->entries.items[i].resource.n +
                           policy->entries.items[i].source_ips.count * sizeof(struct ip_network);
    }
    while (slots < count * SLOTS_PER_ENTRY)
        slots *= 2;
    size_t filter_words = slots * FILTER_BITS_PER_SLOT / 32;
    struct acl_index *index =
        must_zero(sizeof *index + count * sizeof *index->entries + slots * sizeof *index->slots +
                  filter_words * sizeof *index->filter + spare_bytes);
    index->slots = (struct slot *)(index->filter + filter_words);
    index->slot_mask = (uint32_t)slots - 1;
    index->entries = (struct compiled_entry *)(index->slots + slots);
    index->filter_mask = (uint32_t)filter_words * 32 - 1;
    uint8_t *spare = (uint8_t *)(index->entries + count);
    struct compiled_entry *entry = index->entries;
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        bool is_default = same_word(policy->policy_type, "Default");
        for (size_t i = 0; i < policy->entries.count; i++)
            compile_entry(&policy->entries.items[i], is_default, &spare, entry++);
    }
    while (entry > index->entries)
        link_entry(index, --entry);
    return index;
}

struct search {
    uint32_t actions;
    const struct addr *source;
    const struct compiled_entry *custom, *fallback; /* The best of Custom and of Default so far. */
    const struct mqtt_need *mqtt;                   /* Set if the entries are MQTT topic filters. */
    struct slice user;
};

static bool applies(const struct compiled_entry *entry, const struct search *search)
{
    if (!(search->actions & ACTION_ANY) && !(entry->actions & (search->actions | ACTION_ALL)))
        return false;
    if (rarely(search->mqtt) &&
        !acl_filter_covers(entry->resource.name, !entry->match.allows, search->user, search->mqtt))
        return false;
    for (uint32_t i = 0; search->source && i < entry->network_count; i++)
        if (ip_network_contains(&entry->networks[i], search->source)) return true;
    return !entry->network_count;
}

/* Looks at the entries of one resource, which is less exact than all before. Among them the first
 * Deny wins, and else the first Allow. */
static void consider(struct search *search, const struct compiled_entry *entry)
{
    const struct compiled_entry *best[2] = {NULL, NULL};
    for (; entry; entry = entry->next) {
        const struct compiled_entry **of_policy = &best[entry->match.is_default];
        bool is_better = !*of_policy || ((*of_policy)->match.allows && !entry->match.allows);
        if (is_better && applies(entry, search)) *of_policy = entry;
    }
    search->custom = best[0];
    if (!search->fallback) search->fallback = best[1];
}

static void search_names(const struct acl_index *index, const struct need *need,
                         struct search *search)
{
    uint32_t hashes[RESOURCE_TEXT_MAX];
    assert(index->longest_name <= RESOURCE_TEXT_MAX);
    size_t length = need->name.n < index->longest_name ? need->name.n : index->longest_name;
    uint64_t state = hash_begin(need->type);
    for (size_t i = 0; i < length; i++) {
        state = hash_step(state, need->name.p[i]);
        hashes[i] = prefix_hash(state);
    }
    struct resource resource = {need->type, PATTERN_LITERAL, need->name};
    if (length == need->name.n)
        consider(search, slot_entries(index, find_slot(index, literal_hash(state), &resource)));
    resource.pattern = PATTERN_PREFIXED;
    for (; length && !search->custom; length--) {
        uint32_t hash = hashes[length - 1];
        if (!(index->filter[(hash & index->filter_mask) / 32] >> hash % 32 & 1)) continue;
        resource.name.n = length;
        consider(search, slot_entries(index, find_slot(index, hash, &resource)));
    }
}

static struct acl_match best_match(const struct search *search)
{
    const struct compiled_entry *found = search->custom ? search->custom : search->fallback;
    return found ? found->match : (struct acl_match){.entry = NULL};
}

HOT_PATH struct acl_match acl_index_find(const struct acl_index *index, const struct need *need,
                                         const struct addr *source)
{
    struct search search = {.actions = need->actions, .source = source};
    if (!index) return (struct acl_match){.entry = NULL};
    /* Among many users the index is not in the cache; its lines then load at the same time. */
    for (size_t at = 0; at < PREFETCHED_BYTES; at += CACHE_LINE_BYTES)
        __builtin_prefetch((const char *)index + at);
    if (need->type > RESOURCE_ANY) {
        search_names(index, need, &search);
        if (!search.custom) consider(&search, index->any_name[need->type]);
    }
    if (!search.custom) consider(&search, index->any_resource);
    return best_match(&search);
}

struct acl_match acl_index_find_filter(const struct acl_index *index, const struct need *need,
                                       struct slice user, const struct addr *source)
{
    struct search search = {need->actions, source, .mqtt = need->mqtt, .user = user};
    if (index) consider(&search, index->mqtt_filters);
    return best_match(&search);
}
