/* Remembers where a gone class stood before it began to follow its successors.
 *
 * The broker cannot tell a replaced class from an application that restarts beside another one. So
 * a class that returns continues where it stopped, and may repeat messages (invariant SC15). The
 * position is a cursor in the offset table. */
#include "broker/classes/classes_state.h"

#include "broker/feature.h"
#include "broker/pop/progress.h"

#define COMMITTER SLICE("classes")

void resume_put_cursor_name(const struct subscription_class *class, struct buf *out)
{
    handover_put_cursor_name(class, class->token, out);
}

void resume_note(const struct subscription_class *class, struct slice topic, int32_t queue_id)
{
    struct offsets *offsets = class_broker(class)->offsets;
    struct buf cursor = BUF_EMPTY;
    resume_put_cursor_name(class, &cursor);
    if (offsets_query(offsets, topic, buf_slice(&cursor), queue_id) < 0) {
        int64_t offset = offsets_query(offsets, topic, class_stored_as(class), queue_id);
        offsets_commit(offsets, COMMITTER, topic, buf_slice(&cursor), queue_id, offset);
    }
    buf_done(&cursor);
}

void resume_forget_queue(const struct subscription_class *class, struct slice topic,
                         int32_t queue_id)
{
    struct offsets *offsets = class_broker(class)->offsets;
    struct buf cursor = BUF_EMPTY;
    resume_put_cursor_name(class, &cursor);
    if (offsets_query(offsets, topic, buf_slice(&cursor), queue_id) >= 0)
        offsets_commit(offsets, COMMITTER, topic, buf_slice(&cursor), queue_id, -1);
    buf_done(&cursor);
}

void resume_forget(const struct subscription_class *class)
{
    struct buf cursor = BUF_EMPTY;
    resume_put_cursor_name(class, &cursor);
    offsets_remove_group(class_broker(class)->offsets, buf_slice(&cursor));
    buf_done(&cursor);
}

static void rewind_queue(struct broker *b, const struct group_queue *queue, int64_t offset)
{
    if (offset < 0 ||
        offset >= offsets_query(b->offsets, queue->topic, queue->group, queue->queue_id))
        return;
    /* Moving a pop queue forgets its unacknowledged messages, so they are delivered again. */
    struct popped_state first;
    if (pop_progress_first(b, queue, &first) && first.queue_offset < offset)
        offset = first.queue_offset;
    offsets_commit(b->offsets, COMMITTER, queue->topic, queue->group, queue->queue_id, offset);
    broker_offset_reset(b, queue->topic, queue->group, queue->queue_id, offset);
}

void resume_class(const struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct buf cursor = BUF_EMPTY;
    resume_put_cursor_name(class, &cursor);
    for (size_t i = 0; i < class->set->count; i++) {
        struct group_queue queue = {class_stored_as(class), class->set->filters[i].topic, 0};
        for (; queue.queue_id < class_queue_count(b, queue.topic); queue.queue_id++) {
            rewind_queue(
                b, &queue,
                offsets_query(b->offsets, queue.topic, buf_slice(&cursor), queue.queue_id));
        }
    }
    buf_done(&cursor);
    resume_forget(class);
}
