#include "proxy/consume/subscription.h"

#include "base/client_share.h"
#include "base/log.h"
#include "base/memory_budget.h"
#include "proxy/access/client_key.h"
#include "proxy/checks.h"

#include <stdlib.h>

/* The filters may borrow from the client's present subscription. */
static void replace(struct client *client, const struct class_filter *filters, size_t count)
{
    struct subscription_set *set = NULL;
    err_t e = subscription_set_new(filters, count, &set);
    if (e) {
        log_warn("client.subscription_too_large id=\"%s\" text=\"%s; brokers know this client only "
                 "by the filter of each receive\"",
                 client->id, err_text(e));
        err_free(e);
    }
    memory_table_free(client->subscription);
    client->subscription = memory_table_add(set);
    if (set) subscription_id_format(set->id, client->subscription_id);
}

void subscription_from_settings(struct client *client, const struct v2_subscription *settings)
{
    size_t count = settings->subscriptions.count;
    struct class_filter *filters = must_alloc((count + 1) * sizeof *filters);
    for (size_t i = 0; i < count; i++) {
        const struct v2_subscription_entry *entry = &settings->subscriptions.items[i];
        const struct v2_filter_expression *filter = entry->expression;
        bool is_sql = filter && filter->type == V2_FILTER_TYPE_SQL;
        filters[i] = (struct class_filter){
            .topic = resource_name(entry->topic),
            .type = is_sql ? SLICE("SQL92") : SLICE("TAG"),
            .expression = filter ? filter->expression : SLICE("*"),
        };
    }
    replace(client, filters, count);
    free(filters);
}

static bool is_known(const struct client *client, struct slice group)
{
    return client && client->subscription && slice_eq(slice_text(client->group), group);
}

static int64_t estimate_set(const struct subscription_set *set)
{
    size_t bytes = 0;
    for (size_t i = 0; set && i < set->count; i++) {
        bytes += client_topic_bytes(set->filters[i].topic, set->filters[i].expression);
    }
    return (int64_t)bytes;
}

bool subscription_note_receive(struct client *client, struct slice group,
                               const struct class_filter *filter)
{
    if (!is_known(client, group) || subscription_set_has(client->subscription, filter)) return true;
    const struct pool_share *share = client->memory.share;
    size_t bytes = client_topic_bytes(filter->topic, filter->expression);
    if (share && !client_share_admits(share->pool, share->user, bytes)) return false;
    int64_t before = estimate_set(client->subscription);
    size_t count = client->subscription->count;
    struct class_filter *filters = must_alloc((count + 1) * sizeof *filters);
    memcpy(filters, client->subscription->filters, count * sizeof *filters);
    filters[count] = *filter;
    replace(client, filters, count + 1);
    free(filters);
    pool_claim_add(&client->memory, estimate_set(client->subscription) - before);
    return true;
}

struct subscriber_fields subscription_fields(const struct proxy *proxy, struct slice client_id,
                                             struct slice group)
{
    const struct client *client = clients_find(&proxy->clients, client_id);
    struct subscriber_fields fields = {.client_id = {NULL, 0}};
    if (!is_known(client, group) || !client->subscription->count) return fields;
    fields.client_id = client_key_id(proxy, client_id);
    fields.subscription_id = slice_of(client->subscription_id, SUBSCRIPTION_ID_TEXT - 1);
    fields.subscription = client->subscription->text;
    return fields;
}
