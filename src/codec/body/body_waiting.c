#include "codec/body/body_waiting.h"

#include <stdlib.h>

#define FIELD(member, wire, type)                                                                  \
    {                                                                                              \
        wire, offsetof(struct waiting_message, member), &bean_##type                               \
    }

static const struct bean_field message_fields[] = {
    FIELD(is_on_level, "delayLevel", bool),
    FIELD(due_ms, "dueTimestamp", i64),
    FIELD(keys, "keys", text),
    FIELD(offset_id, "offsetId", text),
    FIELD(store_ms, "storeTimestamp", i64),
    FIELD(tags, "tags", text),
    FIELD(topic, "topic", text),
    FIELD(unique_key, "uniqKey", text),
};
static const struct bean message_bean = BEAN(struct waiting_message, message_fields, NULL);

static const struct bean_field list_fields[] = {
    {"messages", offsetof(struct waiting_list, messages), &bean_list, &message_bean},
    {"more", offsetof(struct waiting_list, has_more), &bean_bool},
    {"recallEnabled", offsetof(struct waiting_list, allows_recall), &bean_bool},
};
const struct bean waiting_list_bean = BEAN(struct waiting_list, list_fields, NULL);

static int by_due_time(const void *a, const void *b)
{
    const struct waiting_message *x = a, *y = b;
    if (x->due_ms != y->due_ms) return x->due_ms < y->due_ms ? -1 : 1;
    if (x->store_ms != y->store_ms) return x->store_ms < y->store_ms ? -1 : 1;
    return slice_compare(x->offset_id, y->offset_id);
}

void waiting_list_sort(struct waiting_list *list)
{
    if (!list->messages.count) return;
    qsort(list->messages.items, list->messages.count, sizeof *list->messages.items, by_due_time);
}
