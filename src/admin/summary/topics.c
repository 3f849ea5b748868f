/* The listing of topics. */
#include "admin/summary/listing.h"

#include "base/clamped.h"

static err_t read_summaries(struct job *job, struct listing *listing)
{
    return bean_decode(&topic_summaries_bean, listing->reply->body, job_arena(job), "answer",
                       &listing->topics);
}

static err_t read_names(struct job *job, const struct listings *all, struct listing *listing,
                        size_t *out_count)
{
    const struct topic_summaries_header *wanted = all->kind.summaries.header;
    struct topic_table table;
    err_t error =
        bean_decode(&topic_table_bean, listing->reply->body, job_arena(job), "answer", &table);
    if (error) return error;
    struct topic_summary *rows = job_take(job, (table.topics.count + 1) * sizeof *rows);
    size_t count = 0;
    for (size_t i = 0; i < table.topics.count; i++) {
        const struct topic_config *config = &table.topics.items[i];
        if (wanted->dead_letters && !slice_starts(config->name, SLICE("%DLQ%"))) continue;
        rows[count++] = topic_summary_of(config);
    }
    listing->topics.rows.items = rows;
    *out_count = listing->topics.rows.count = count;
    return NULL;
}

static void ask_row(struct job *job, struct listing *listing, size_t row, const void *tag)
{
    job_ask_offsets(job, &listing->reply->broker, listing->topics.rows.items[row].name, tag);
}

static bool take_row(struct job *job, struct listing *listing, size_t row, size_t nth,
                     const struct reply *reply)
{
    (void)nth;
    struct topic_summary *topic = &listing->topics.rows.items[row];
    struct topic_stats stats;
    topic->hidden = reply_is_refusal(reply);
    if (topic->hidden || reply->code == ERR_TOPIC_NOT_FOUND) return true;
    if (!reply_peek(job, reply, &topic_stats_bean, &stats)) return false;
    topic->messages = 0;
    for (size_t i = 0; i < stats.queues.count; i++) {
        const struct topic_offsets *queue = &stats.queues.items[i];
        int64_t count = clamped_minus(queue->max_offset, queue->min_offset);
        if (count > 0) topic->messages = clamped_plus(topic->messages, count);
        if (queue->last_update_ms > topic->last_store_ms) {
            topic->last_store_ms = queue->last_update_ms;
        }
    }
    /* Older Java brokers do not send the rate. */
    struct slice field = SLICE("\"topicPutTps\"");
    if (memmem(reply->body.p, reply->body.n, field.p, field.n)) topic->in_tps = stats.put_tps;
    return true;
}

void listings_of_topics(struct job *job, struct topic_summaries_header wanted, size_t by_name_max,
                        struct listings *out, job_phase *next)
{
    struct topic_summaries_header *header = job_take(job, sizeof *header);
    *header = wanted;
    header_set(header, topic_summaries, dead_letters);
    header_set(header, topic_summaries, messages);
    struct listing_kind kind = {
        .summaries = {.code = REQUEST_GET_TOPIC_SUMMARIES,
                      .kind = &topic_summaries_kind,
                      .header = header,
                      VISIBLE_ROWS_ONLY},
        .read_summaries = read_summaries,
        .names = {.code = REQUEST_GET_ALL_TOPIC_CONFIG},
        .read_names = read_names,
        .ask_row = ask_row,
        .take_row = take_row,
    };
    listings_ask(job, &kind, by_name_max, out, next);
}
