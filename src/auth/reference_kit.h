/* reference_kit.h: the deciding entry, found the slow and obvious way from the entries' texts. */
#ifndef SKYLARK_AUTH_REFERENCE_KIT_H
#define SKYLARK_AUTH_REFERENCE_KIT_H

#include "auth/mqtt_filter.h"

/* Returns how exact the entry is, from 1 up, or 0 if it does not cover the resource. */
static inline size_t reference_exactness(const struct acl_entry_info *entry,
                                         const struct need *need)
{
    struct resource resource;
    if (!resource_parse(entry->resource, &resource) || acl_filter_is_meant(&resource)) return 0;
    if (resource.type == RESOURCE_ANY) return 1;
    if (resource.type != need->type) return 0;
    if (resource.pattern == PATTERN_LITERAL)
        return slice_eq(resource.name, need->name) ? SIZE_MAX : 0;
    return slice_starts(need->name, resource.name) ? 2 + resource.name.n : 0;
}

static inline bool reference_applies(const struct acl_entry_info *entry, const struct need *need,
                                     struct slice ip)
{
    bool has_action = false, has_source = !entry->source_ips.count;
    for (size_t i = 0; i < entry->actions.count; i++)
        if (action_parse(entry->actions.items[i]) & (need->actions | ACTION_ALL)) has_action = true;
    for (size_t i = 0; i < entry->source_ips.count; i++)
        if (source_matches(entry->source_ips.items[i], ip)) has_source = true;
    return has_action && has_source;
}

static inline const struct acl_entry_info *reference_best(const struct acl_policy_info *policy,
                                                          const struct need *need, struct slice ip)
{
    const struct acl_entry_info *best = NULL;
    size_t best_exactness = 0;
    for (size_t i = 0; i < policy->entries.count; i++) {
        const struct acl_entry_info *entry = &policy->entries.items[i];
        size_t exactness = reference_exactness(entry, need);
        if (!exactness || exactness < best_exactness || !reference_applies(entry, need, ip))
            continue;
        if (!best || exactness > best_exactness ||
            (same_word(best->decision, "Allow") && same_word(entry->decision, "Deny")))
            best = entry;
        best_exactness = exactness;
    }
    return best;
}

/* Returns NULL if no entry matches. It knows nothing of retry topics and other special names. */
static inline const struct acl_entry_info *
reference_decide(const struct acl_info *acl, const struct need *need, struct slice ip)
{
    const struct acl_entry_info *found[2] = {NULL, NULL};
    for (size_t i = 0; acl && i < acl->policies.count; i++) {
        const struct acl_policy_info *policy = &acl->policies.items[i];
        found[same_word(policy->policy_type, "Default")] = reference_best(policy, need, ip);
    }
    return found[0] ? found[0] : found[1];
}

#endif
