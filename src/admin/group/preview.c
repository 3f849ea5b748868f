/* What a reset of offsets would do: group reset-offset --dry-run.
 * It only reads: a Java broker would carry out a request to reset, whatever else it says. */
#include "admin/group/detail.h"

#include "base/clamped.h"

struct preview {
    const struct reset_offset_header *reset;
    struct group_detail detail;
    struct table *table;
};

static const struct column columns[] = {
    {"brokerName", CELL_TEXT},      {"queueId", CELL_NUMBER},   {"offset", CELL_NUMBER},
    {"currentOffset", CELL_NUMBER}, {"minOffset", CELL_NUMBER}, {"maxOffset", CELL_NUMBER},
    {"change", CELL_NUMBER},
};

static int64_t clamp_to_queue(const struct topic_offsets *queue, int64_t offset)
{
    if (offset > queue->max_offset) return queue->max_offset;
    return offset < queue->min_offset ? queue->min_offset : offset;
}

static void put_row(const struct preview *preview, const struct topic_offsets *queue,
                    int64_t offset)
{
    struct table *table = preview->table;
    const struct queue_summary *known = group_detail_queue(&preview->detail, &queue->queue);
    int64_t current = known ? known->consumer_offset : SUMMARY_UNKNOWN;
    row_text(table, queue->queue.broker);
    row_number(table, queue->queue.queue_id);
    row_number(table, offset);
    row_known_number(table, current);
    row_number(table, queue->min_offset);
    row_number(table, queue->max_offset);
    if (current < 0) {
        row_none(table);
    } else {
        row_number(table,
                   clamped_minus(clamp_to_queue(queue, offset), clamp_to_queue(queue, current)));
    }
}

static void take_times(struct job *job)
{
    const struct preview *preview = job->state;
    for (size_t i = 0; i < job->replies.list.count; i++) {
        const struct reply *reply = job->replies.list.items[i];
        const struct offset_reply_header *header = reply->heard.header;
        if (job_good(job, reply) && header) put_row(preview, reply->tag, header->offset);
    }
    table_sort(preview->table, 2);
    job_end(job);
}

static err_t find_target(struct job *job, const struct admin_broker *broker,
                         const struct topic_offsets *queue)
{
    const struct preview *preview = job->state;
    const struct reset_offset_header *reset = preview->reset;
    bool by_offset = header_has(reset, reset_offset, offset) && reset->offset >= 0;
    if (header_has(reset, reset_offset, queue_id) && reset->queue_id >= 0 &&
        reset->queue_id != queue->queue.queue_id) {
        return NULL;
    }
    if (by_offset && (reset->offset < queue->min_offset || reset->offset > queue->max_offset)) {
        return err_new(ERR_REFUSED, "on broker %.*s that queue has offsets %lld to %lld",
                       SLICE_ARG(queue->queue.broker), (long long)queue->min_offset,
                       (long long)queue->max_offset);
    }
    if (by_offset || reset->timestamp < 0) {
        put_row(preview, queue, by_offset ? reset->offset : queue->max_offset);
    } else {
        job_ask_offset_of_time(job, broker, reset->topic, queue->queue.queue_id, reset->timestamp,
                               queue);
    }
    return NULL;
}

static void take_queues(struct job *job)
{
    struct preview *preview = job->state;
    struct replies all = job->replies;
    err_t error = NULL;
    outcome_line(&job->outcome, "dry run: these would be the new offsets; nothing was changed");
    preview->table = OUTCOME_TABLE(&job->outcome, "queues", columns);
    for (size_t i = 0; i < all.list.count; i++) {
        struct topic_stats stats;
        if (!job_read(job, all.list.items[i], &topic_stats_bean, &stats)) continue;
        for (size_t k = 0; !error && k < stats.queues.count; k++) {
            error = find_target(job, &all.list.items[i]->broker, &stats.queues.items[k]);
        }
    }
    if (error) {
        job_fail(job, error);
    } else if (job->failures.list.count == all.list.count) {
        job_end_with(job, &all);
    } else {
        job_wait(job, take_times);
    }
}

static void ask_queues(struct job *job)
{
    job_ask_all_offsets(job, ((const struct preview *)job->state)->reset->topic, take_queues);
}

static void take_progress(struct job *job)
{
    struct preview *preview = job->state;
    struct replies progress = job->replies;
    struct replies no_connections = {.list = {NULL, 0}};
    group_detail_complete(job, &preview->detail, &progress, &no_connections, ask_queues);
}

/* The current offsets are an addition: without them the preview still shows the new ones. */
static void take_detail(struct job *job)
{
    struct preview *preview = job->state;
    struct replies replies = job->replies;
    struct consume_stats_header *header = job_take(job, sizeof *header);
    header->consumer_group = preview->reset->group;
    struct request request = {.code = REQUEST_GET_CONSUME_STATS,
                              .kind = &consume_stats_kind,
                              .header = header,
                              .timeout_ms = job_probe_timeout_ms(job)};
    group_detail_read(job, &replies, &preview->detail);
    for (size_t i = 0; i < replies.list.count; i++) {
        const struct reply *reply = replies.list.items[i];
        if (reply_is_unsupported(reply)) job_ask(job, &reply->broker, &request, NULL);
    }
    job_wait(job, take_progress);
}

void group_preview_reset(struct job *job, const struct reset_offset_header *reset)
{
    struct preview *preview = job_take(job, sizeof *preview);
    preview->reset = reset;
    job->state = preview;
    group_detail_ask(job, take_detail);
}
