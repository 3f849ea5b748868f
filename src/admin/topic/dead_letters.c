/* Which groups have dead letters: dlq list. */
#include "admin/summary/totals.h"
#include "admin/topic/topic.h"

static const struct column columns[] = {
    {"group", CELL_TEXT},     {"brokerName", CELL_TEXT},
    {"letters", CELL_NUMBER}, {"lastUpdateTimestamp", CELL_TIME},
    {"pending", CELL_NUMBER},
};

static void put_listing(struct job *job, struct table *table, const struct listing *listing)
{
    struct slice prefix = SLICE("%DLQ%");
    int64_t hidden = 0;
    for (size_t i = 0; i < listing->topics.rows.count; i++) {
        const struct topic_summary *topic = &listing->topics.rows.items[i];
        hidden += topic->hidden;
        if (topic->hidden || !topic->messages || !slice_starts(topic->name, prefix)) continue;
        row_text(table, slice_skip(topic->name, prefix.n));
        row_text(table, listing->reply->broker.name);
        row_known_number(table, topic->messages);
        if (topic->last_store_ms < 0) {
            row_none(table);
        } else {
            row_time(table, topic->last_store_ms);
        }
        row_known_number(table, topic_summary_pending(topic));
    }
    listing_note_hidden(job, listing, hidden, "dead-letter topics, which are left out");
}

static void put_listings(struct job *job)
{
    const struct listings *all = job->state;
    struct table *table = OUTCOME_TABLE(&job->outcome, "deadLetters", columns);
    listings_note_failures(job, all);
    for (size_t i = 0; i < all->list.count; i++) {
        put_listing(job, table, &all->list.items[i]);
    }
    table_sort(table, 2);
}

static void report(struct job *job)
{
    job_compute(job, put_listings, listings_end_with_state);
}

static void ask(struct job *job)
{
    struct topic_summaries_header wanted = {.dead_letters = true};
    job->state = job_take(job, sizeof(struct listings));
    listings_of_topics(job, wanted, SIZE_MAX, job->state, report);
}

void topic_list_dead_letters(struct job *job)
{
    job_brokers(job, ask);
}
