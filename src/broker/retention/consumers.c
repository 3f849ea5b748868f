#include "broker/retention/consumers.h"

#include "broker/classes/classes.h"
#include "broker/progress/progress.h"
#include "broker/progress/readers.h"
#include "meta/names.h"
#include "store/topic_retention.h"

static void keep_for(struct broker *b, struct slice topic, struct slice stored_as)
{
    const struct group_offsets *offsets = offsets_find(b->offsets, topic, stored_as);
    struct group_queue queue = {stored_as, topic, -1};
    while ((queue.queue_id = progress_next_queue(b, topic, offsets, queue.queue_id)) >= 0) {
        int64_t next = progress_first_unfinished(b, &queue, PROGRESS_DEFAULT);
        store_keep_unconsumed(b->store, topic, queue.queue_id, next > 0 ? next : 0);
    }
}

static void keep_for_group(void *ctx, const struct group_offsets *offsets)
{
    struct broker *b = ctx;
    /* An heir's cursor in a static topic stays behind for good once its class has returned. */
    bool copies_retries =
        classes_is_handover(offsets->group) && topic_name_is_retry(offsets->topic);
    if (!progress_is_reader(b, offsets, READERS_COMMITTING) && !copies_retries) return;
    keep_for(b, offsets->topic, offsets->group);
    struct buf name = BUF_EMPTY;
    /* A message that waits for its retry is not consumed. */
    for (enum retry_place place = RETRIES_POP_V1; place < RETRY_PLACES; place++) {
        struct slice retries =
            progress_retry_topic(b, offsets->group, offsets->topic, place, &name);
        const struct topic *topic = topics_find(b->topics, retries);
        if (topic && topic->retention.reserved_ms < 0) keep_for(b, retries, offsets->group);
    }
    buf_done(&name);
}

static void keep_topic(void *ctx, struct slice topic)
{
    struct broker *b = ctx;
    offsets_each_of_topic(b->offsets, topic, keep_for_group, b);
}

void retention_keep_unconsumed(struct broker *b)
{
    store_each_kept_until_consumed(b->store, keep_topic, b);
}
