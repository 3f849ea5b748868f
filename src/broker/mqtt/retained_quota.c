#include "broker/mqtt/retained_quota.h"

#include "auth/guard.h"
#include "broker/quota/limits.h"
#include "broker/quota/usage.h"

#include <stdio.h>

#define TOPIC_OWNER_PREFIX "Topic:"

bool retained_quota_admit(void *ctx, struct slice user, int64_t bytes)
{
    struct broker *b = ((struct mqtt_state *)ctx)->broker;
    if (!quota_is_used(b, QUOTA_RETAINED_BYTES)) return true;
    struct tenant tenant = tenant_of_names(b, user, SLICE(""));
    if (tenant.kind != TENANT_USER) return true;
    int64_t most = quota_limits_of(b, QUOTA_USER, user, !tenant.is_super).of[QUOTA_RETAINED_BYTES];
    if (!most || bytes <= most) return true;
    usage_note_refusal(b, usage_of_tenant(b, &tenant),
                       quota_limit_names[QUOTA_RETAINED_BYTES].option);
    return false;
}

void retained_quota_count(void *ctx, struct slice user, int64_t bytes)
{
    struct broker *b = ((struct mqtt_state *)ctx)->broker;
    if (slice_starts(user, SLICE(TOPIC_OWNER_PREFIX))) return;
    usage_of(b, USAGE_USER, user)->held[HELD_RETAINED_BYTES] = bytes;
}

void retained_quota_clear(struct broker *b)
{
    const struct quota_usages *all = feature_quota_usage(b);
    struct map_entry *entry;
    for (size_t at = 0; all && (entry = map_next(&all->records[USAGE_USER], &at));) {
        ((struct quota_usage *)entry->value)->held[HELD_RETAINED_BYTES] = 0;
    }
}

struct slice retained_quota_owner(const struct mqtt_state *host, struct slice body,
                                  struct slice store_topic, char text[static RETAINED_OWNER_BYTES])
{
    const struct broker *b = host->broker;
    if (!b->cfg->security.authentication) return SLICE("");
    bool is_sent = (uintptr_t)body.p - (uintptr_t)host->sender_body.p < host->sender_body.n;
    if (is_sent && host->sender.user_id) return guard_user_name(b->guard, &host->sender);
    snprintf(text, RETAINED_OWNER_BYTES, TOPIC_OWNER_PREFIX "%.*s", SLICE_ARG(store_topic));
    return slice_text(text);
}
