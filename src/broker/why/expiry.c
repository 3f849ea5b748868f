/* Finds the messages of a topic that expired before the scope got them, and names the limit. */
#include "broker/why/diagnosis.h"

#include "broker/retention/retention.h"
#include "store/topic_retention.h"

static const char *name_limit(struct diagnosis *diagnosis, const struct topic *topic)
{
    struct buf text = BUF_EMPTY;
    retention_put_limit(diagnosis->broker, topic, &text);
    const char *limit = answer_format(diagnosis->answer, "%.*s", SLICE_ARG(buf_slice(&text)));
    buf_done(&text);
    return limit;
}

/* The scope's offsets are still before these messages. */
static void check_ahead(struct diagnosis *diagnosis, const struct topic *topic)
{
    struct broker *broker = diagnosis->broker;
    struct group_queue queue = {diagnosis->scope.stored_as, diagnosis->topic};
    int64_t expired = 0, hidden = 0;
    for (; queue.queue_id < topic->config.read_queues; queue.queue_id++) {
        if (diagnosis->only && diagnosis->only->queue_id != queue.queue_id) continue;
        struct queue_progress at = progress_of_queue(broker, &queue, PROGRESS_DEFAULT);
        if (at.committed < 0 || at.committed >= at.min_offset) continue;
        int64_t first = store_hidden_from(broker->store, queue.topic, queue.queue_id);
        expired += at.min_offset - at.committed;
        hidden += at.min_offset - (first > at.committed ? first : at.committed);
    }
    if (!expired || !findings_add(diagnosis, CAUSE_MESSAGES_EXPIRED, expired)) return;
    const char *outlook =
        hidden > 0 ? answer_format(diagnosis->answer, "; lifting it now brings back %lld of them",
                                   (long long)hidden)
                   : ", or a full disk; they cannot be brought back";
    findings_describe(diagnosis,
                      "%lld messages of %.*s expired before the group consumed them. The limit is "
                      "%s%s",
                      (long long)expired, SLICE_ARG(queue.topic), name_limit(diagnosis, topic),
                      outlook);
}

static void check_passed(struct diagnosis *diagnosis, const struct topic *topic)
{
    struct buf commands = BUF_EMPTY;
    int64_t skipped;
    if (!retention_count_skipped(diagnosis->broker, diagnosis->scope.stored_as, topic, &skipped,
                                 &commands))
        skipped = 0;
    bool is_restored =
        skipped && retention_shows_skipped(diagnosis->broker, diagnosis->scope.stored_as, topic);
    enum cause cause = is_restored ? CAUSE_MESSAGES_RESTORED : CAUSE_MESSAGES_SKIPPED;
    if (skipped && findings_add(diagnosis, cause, skipped)) {
        findings_describe(diagnosis,
                          "the group has passed %lld messages of %.*s that had expired, but are "
                          "still stored. Once the limit, now %s, keeps them, it gets them with "
                          "'%.*s'",
                          (long long)skipped, SLICE_ARG(diagnosis->topic),
                          name_limit(diagnosis, topic), SLICE_ARG(buf_slice(&commands)));
    }
    buf_done(&commands);
}

void expiry_check_topic(struct diagnosis *diagnosis, const struct examined_topic *topic)
{
    check_ahead(diagnosis, topic->topic);
    if (!diagnosis->only) check_passed(diagnosis, topic->topic);
}
