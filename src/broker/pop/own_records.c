/* Stores the pop records that no client waits for. In a failover group, those of a topic that is
 * being deleted are held until the deletion is confirmed. Ahead of it in the log, they could
 * acknowledge messages of a topic that survives the leader. */
#include "broker/pop/pop_state.h"

#include "broker/replicated/deletions.h"

#include <stdlib.h>

struct held_record {
    struct list_node node;
    struct pop_record record;
    int32_t revive_queue;
    int64_t deliver_ms;
    int64_t offsets[POINT_MESSAGES_MAX];
    struct buf names;
};

static void on_stored(void *appended, err_t e)
{
    err_drop(e, "the pop snapshot also records that the message is no longer in flight");
    free(appended);
}

static void hold_record(struct pop *p, const struct pop_record *record, int32_t revive_queue,
                        int64_t deliver_ms)
{
    struct held_record *held = must_alloc(sizeof *held);
    *held = (struct held_record){.record = *record, revive_queue, deliver_ms};
    for (size_t i = 0; i < record->offset_count; i++)
        held->offsets[i] = record->offsets[i];
    held->record.offsets = held->offsets;
    buf_put_slice(&held->names, record->topic);
    buf_put_slice(&held->names, record->group);
    buf_put_slice(&held->names, record->broker);
    held->record.topic.p = held->names.p;
    held->record.group.p = held->record.topic.p + record->topic.n;
    held->record.broker.p = held->record.group.p + record->group.n;
    list_add(&p->held_records, &held->node);
}

void own_records_store(struct pop *p, const struct pop_record *record, int32_t revive_queue,
                       int64_t deliver_ms)
{
    if (replicated_is_deleting_topic(p->broker, record->topic)) {
        hold_record(p, record, revive_queue, deliver_ms);
        return;
    }
    struct appended *appended = must_zero(sizeof *appended);
    err_t e = pop_store(p, record, revive_queue, deliver_ms, on_stored, appended, appended);
    if (e) on_stored(appended, e);
}

void own_records_release(struct pop *p)
{
    struct list due;
    list_init(&due);
    LIST_EACH(&p->held_records, node) {
        const struct held_record *held = LIST_OWNER(node, struct held_record, node);
        if (!p->stopped && replicated_is_deleting_topic(p->broker, held->record.topic)) continue;
        list_remove(node);
        list_add(&due, node);
    }
    LIST_EACH(&due, node) {
        struct held_record *held = LIST_OWNER(node, struct held_record, node);
        if (!p->stopped) own_records_store(p, &held->record, held->revive_queue, held->deliver_ms);
        buf_done(&held->names);
        free(held);
    }
}
