/* Answers GET_TOPIC_SUMMARIES. */
#include "auth/guard.h"
#include "broker/accounts/access.h"
#include "broker/dedup/drops.h"
#include "broker/handlers.h"
#include "broker/intake/dead_letter_marks.h"
#include "broker/retention/dead_letters.h"
#include "broker/summary/summaries.h"
#include "meta/names.h"
#include "store/topic_retention.h"

#include <stdlib.h>

struct topic_walk {
    struct walk walk;
    bool dead_letters; /* only those topics, with the time of their last message */
    bool with_messages;
    bool with_out_tps;
};

/* Returns false if the store is cold. */
static bool count_messages(struct topic_walk *topics, struct topic_summary *row)
{
    struct walk *walk = &topics->walk;
    struct store *store = walk->broker->store;
    int32_t queues = row->read_queues > row->write_queues ? row->read_queues : row->write_queues;
    struct group_queue queue = {.topic = row->name};
    bool missed = false;
    row->messages = 0;
    if (topics->dead_letters) row->settled = 0;
    walk->budget -= queues * COST_OF_QUEUE;
    for (; queue.queue_id < queues && !missed; queue.queue_id++) {
        int64_t end = store_max_offset(store, row->name, queue.queue_id);
        int64_t count = end ? end - store_min_offset(store, row->name, queue.queue_id) : 0;
        if (walk_must_wait(walk, &missed)) return false;
        row->messages += count;
        if (!topics->dead_letters || !count) continue;
        row->settled += count - dead_letter_count_pending(walk->broker, row->name, queue.queue_id);
        if (walk_must_wait(walk, &missed)) return false;
        int64_t store_ms;
        if (!ages_find(walk, &queue, queues, end - 1, &store_ms)) return false;
        if (store_ms > row->last_store_ms) row->last_store_ms = store_ms;
    }
    if (missed) row->messages = SUMMARY_UNKNOWN;
    struct topic_size size = store_topic_size(store, row->name);
    row->local_bytes = size.local_bytes;
    row->tier_bytes = size.tier_bytes;
    return true;
}

/* Returns false if the store is cold. */
static bool write_topic(struct topic_walk *topics, const struct topic *topic)
{
    struct walk *walk = &topics->walk;
    struct topic_summary row = topic_summary_of(&topic->config);
    struct need need = {
        .type = RESOURCE_TOPIC, .name = row.name, .actions = ACTION_SUB | ACTION_GET};
    row.hidden = !access_allows(walk->broker, walk->call, &need);
    if (!row.hidden) {
        if (topics->with_messages && !count_messages(topics, &row)) return false;
        row.in_tps = history_live_rate(walk->broker, TOPIC_PUT_NUMS, row.name);
        if (topics->with_out_tps) {
            row.out_tps = history_live_rate(walk->broker, STATS_TOPIC_OUT, row.name);
        }
    }
    if (topic->dedup_window_s) row.dedup_window_s = topic->dedup_window_s;
    char stored[ADDR_TEXT_MAX], dropped[ADDR_TEXT_MAX];
    const struct dedup_topic *dedup = row.hidden ? NULL : dedup_find_topic(walk->broker, row.name);
    if (dedup) {
        row.repeats_stored_from =
            slice_text(dedup_repeater_format(walk->broker, &dedup->stored_repeats, stored));
        row.repeats_dropped_from =
            slice_text(dedup_repeater_format(walk->broker, &dedup->dropped_repeats, dropped));
    }
    struct buf remedy = BUF_EMPTY;
    if (!row.hidden && dead_letters_have_local_rule(walk->broker, topic)) {
        dead_letters_put_remedy(topic, &remedy);
        row.rule_remedy = buf_slice(&remedy);
    }
    bean_write(&walk->json, &topic_summary_bean, &row);
    buf_done(&remedy);
    walk->budget -= COST_OF_ROW;
    return true;
}

static enum walk_result write_topics(struct walk *walk)
{
    struct topic_walk *topics = LIST_OWNER(walk, struct topic_walk, walk);
    const struct topics *table = walk->broker->topics;
    walk_restarts(walk, topics_moves(table));
    if (!walk->at) walk_open_rows(walk);
    for (; walk->budget > 0; walk->budget -= COST_OF_QUEUE) {
        size_t next = walk->at;
        const struct topic *topic = topics_next(table, &next);
        if (!topic) return WALK_DONE;
        bool is_wanted = !topics->dead_letters || topic_name_is_dead_letter(topic->config.name);
        is_wanted = is_wanted && guard_shows_name(walk->broker->guard, &walk->call->principal,
                                                  RESOURCE_TOPIC, topic->config.name);
        if (is_wanted && !write_topic(topics, topic)) return WALK_COLD;
        walk->at = next;
    }
    walk_reserve_rows(walk, topics_count(table));
    return WALK_MORE;
}

static void release_topics(struct walk *walk)
{
    free(LIST_OWNER(walk, struct topic_walk, walk));
}

void handle_topic_summaries(struct broker *broker, struct call *call)
{
    static walk_step *const steps[] = {write_topics, walk_reply_rows, NULL};
    struct topic_summaries_header header;
    err_t error = header_decode(&topic_summaries_kind, call->frame, &header);
    if (error) {
        call_fail(call, error);
        return;
    }
    /* The other source of delivery rates, VIEW_BROKER_STATS_DATA, needs this right too. */
    struct need cluster = {.type = RESOURCE_CLUSTER, .actions = ACTION_GET};
    struct topic_walk *topics = must_zero(sizeof *topics);
    topics->dead_letters = header.dead_letters;
    topics->with_messages = header.messages || header.dead_letters;
    topics->with_out_tps = access_allows(broker, call, &cluster);
    topics->walk = (struct walk){
        .broker = broker,
        .call = call,
        .steps = steps,
        .reads_for_ms = header.dead_letters ? DETAIL_READS_FOR_MS : LIST_READS_FOR_MS,
        .release = release_topics,
    };
    walk_start(&topics->walk);
}
