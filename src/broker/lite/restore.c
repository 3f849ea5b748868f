/* Rebuilds the subscriptions from their table, at a start or a promotion. */
#include "broker/lite/lite_state.h"
#include "broker/replicated/replicated.h"

struct restoring {
    struct lite *lite;
    struct map clients; /* saved number -> struct lite_client */
};

static void restore_record(void *ctx, const struct lite_record *record)
{
    struct restoring *restoring = ctx;
    struct lite *l = restoring->lite;
    struct slice number = slice_of(&record->client_number, sizeof record->client_number);
    struct lite_client *client = map_get(&restoring->clients, number);
    if (!l->broker->cfg->store.lmq) return;
    if (record->kind == LITE_RECORD_CLIENT) {
        client = lite_client_get(l, record->client_id);
        client->told_ms = l->started_ms;
        lite_client_join(l, client, record->owner, record->topic);
        map_put(&restoring->clients, number, client);
    } else if (record->kind == LITE_RECORD_SUBSCRIPTION && client) {
        lite_subscribe(l, client, record->topic, record->owner);
    } else if (record->kind == LITE_RECORD_EVICTION) {
        lite_evictions_add(l, record->client_id, record->topic);
    }
}

/* The reply to a pop may have been lost with the previous leader. */
static void note_attempts(struct lite *l, const struct lite_topic *topic)
{
    LIST_EACH(&topic->shares, node) {
        const struct lite_share *share = LIST_OWNER(node, struct lite_share, in_topic);
        const struct order_queue *q = order_find(l->order, topic->queue, share->group->name, 0);
        if (q && q->attempt_id) map_put(&l->restored_attempts, slice_text(q->attempt_id), l);
    }
}

void lite_restore(struct lite *l)
{
    struct broker *b = l->broker;
    struct restoring restoring = {l};
    const struct map_entry *entry;
    lite_table_load(&l->table, b->config_directory, b->options.fs, b->tasks);
    table_journal_open(&l->table.journal, b, &l->table.saver, &lite_changes_format);
    lite_table_restore(&l->table, restore_record, &restoring);
    map_done(&restoring.clients);
    replicated_attach(b, &l->table.saver);
    for (size_t at = 0; (entry = map_next(&l->groups, &at));)
        lite_dispatch_group(l, entry->value);
    for (size_t at = 0; (entry = map_next(&l->topics, &at));)
        note_attempts(l, entry->value);
}
