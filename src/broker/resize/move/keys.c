/* keys.c: copies the newest value of each key of the compacted topics.
 *
 * A batch has two steps. All groups of the topic say of which keys they have a newer value. The
 * other values then go to the queues that their keys hash to. A repeat stores nothing, so the
 * progress is not saved.
 *
 * The target checks again as it appends (MV6). Store times decide which value is newer. If they are
 * less than 5 s apart (60 s for two plain sends from one machine), born times decide. Both requests
 * carry the source's `timestamp`, and born times also decide where the present difference of the
 * clocks could change the result.
 */
#include "broker/resize/move/key_index.h"
#include "broker/resize/move/mover.h"
#include "broker/resize/move/read.h"
#include "broker/resize/move/targets.h"
#include "codec/bytes/java_hash.h"
#include "codec/bytes/jump_hash.h"
#include "codec/remoting/requests.h"
#include "codec/stored/properties.h"
#include "meta/spec.h"

#include <stdlib.h>

struct key_move {
    struct move_batch *batch;
    struct map copied;  /* topic -> struct buf: an int64_t offset for each of its first queues */
    size_t at;          /* in the walk over the topics */
    bool has_caught_up; /* A count has found nothing left to copy. */

    struct buf topic; /* of the batch; empty if there is none, or it was given up */
    int32_t queue_id;
    int64_t end;
    struct buf values, question; /* items, with and without their bodies */
    struct buf is_outdated;      /* a byte for each */
};

static int64_t *find_copied(struct key_move *move, struct slice topic, int32_t queue_id)
{
    struct buf *offsets = map_get(&move->copied, topic);
    if (!offsets) {
        offsets = must_zero(sizeof *offsets);
        map_put(&move->copied, topic, offsets);
    }
    while (offsets->n / sizeof(int64_t) <= (size_t)queue_id)
        buf_put_be64(offsets, 0);
    return (int64_t *)(void *)offsets->p + queue_id;
}

/* The other topics get their turn before this one is tried again. */
static void give_up_batch(struct key_move *move)
{
    if (move->topic.n) topics_next(move->batch->broker->topics, &move->at);
    buf_clear(&move->topic);
}

/* --- the first step --- */

static bool add_value(void *ctx, struct slice record, const struct message *m)
{
    struct key_move *move = ctx;
    struct move_item item = {.message = *m};
    bool is_newest = false;
    (void)record;
    if (move->is_outdated.n == MOVE_ITEMS_MAX || move->values.n >= MOVE_BATCH_BYTES) return false;
    if (!properties_get(m->properties, SLICE("KEYS")).n) return true;
    err_t e = key_index_is_newest(move->batch->broker, m, &is_newest);
    bool is_known = !e;
    if (move->values.n) {
        err_drop(e, "the next batch begins with this value");
    } else {
        move_batch_note_problem(move->batch, e);
    }
    if (!is_newest) return is_known;
    move_item_put(&item, &move->values);
    item.message.body = SLICE("");
    move_item_put(&item, &move->question);
    buf_put_u8(&move->is_outdated, 0);
    return true;
}

static void on_answer(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct key_move *move = ctx;
    e = move_reply_error(e, reply);
    if (!e && reply->frame->body.n != move->is_outdated.n)
        e = err_new(ERR_BODY, "the reply has the wrong length");
    for (size_t i = 0; !e && i < move->is_outdated.n; i++)
        move->is_outdated.p[i] |= reply->frame->body.p[i];
    if (e) give_up_batch(move);
    mover_resume(move->batch, err_in(e, "ask the topic's other broker groups for newer values"));
}

static void ask_groups(struct key_move *move, struct slice topic)
{
    struct arena arena = SPEC_ARENA;
    struct move_targets targets = move_targets_find(move->batch->broker, topic, &arena);
    struct rpc_request request = {.code = REQUEST_FIND_NEWER_VALUES,
                                  .body = buf_slice(&move->question),
                                  .done = on_answer,
                                  .ctx = move};
    for (size_t i = 0; move->question.n && i < targets.count; i++) {
        mover_suspend(move->batch);
        move_batch_ask(move->batch, targets.items[i].name, request);
    }
    arena_done(&arena);
}

static enum collected collect_queue(struct key_move *move, struct slice topic, int32_t queue_id)
{
    int64_t first = *find_copied(move, topic, queue_id);
    buf_clear(&move->values);
    buf_clear(&move->question);
    buf_clear(&move->is_outdated);
    move->end = first;
    bool is_read = move_read(move->batch->broker, topic, queue_id, &move->end, add_value, move);
    if (move->end <= first) return is_read ? COLLECTED_NOTHING : COLLECTED_COLD;
    buf_put_slice(&move->topic, topic);
    move->queue_id = queue_id;
    ask_groups(move, topic);
    return COLLECTED_LATER;
}

/* --- the second step --- */

/* The proxy, HTTP, rules and the tool place a message group by the jump hash. libskylark over
 * remoting, and SelectMessageQueueByHash, take the remainder. Only the proxy leaves a mark. */
static int64_t hash_to_queue(const struct message *m, bool jumps, int64_t queues)
{
    struct slice group = properties_get(m->properties, SLICE("__SHARDINGKEY"));
    if (group.n && (jumps || properties_get(m->properties, SLICE("__BORNHOST")).n))
        return (int64_t)jump_hash(java_hash(group), (size_t)queues);
    return llabs(java_hash(group.n ? group : properties_get(m->properties, SLICE("KEYS"))) %
                 queues);
}

/* Counts the values whose present queue the hash explains, if this group has shared the topic with
 * the targets, or else if it has had the topic alone. */
static size_t count_explained(const struct key_move *move, const struct move_targets *targets,
                              bool jumps)
{
    const struct broker *b = move->batch->broker;
    const struct topic *topic = topics_find(b->topics, buf_slice(&move->topic));
    int64_t own = topic ? move_count_queues(topic) : 0, index = move->queue_id;
    size_t shared = 0, alone = 0;
    struct move_item item;
    for (size_t i = 0; i < targets->count; i++) {
        if (slice_compare(targets->items[i].name, slice_text(b->cfg->broker.name)) < 0)
            index += targets->items[i].write_queues;
    }
    for (struct slice rest = buf_slice(&move->question); own && move_item_next(&rest, &item);) {
        shared += hash_to_queue(&item.message, jumps, targets->write_queues + own) == index;
        alone += hash_to_queue(&item.message, jumps, own) == move->queue_id;
    }
    /* One queue alone explains every hash. */
    return shared > alone || own == 1 ? shared : alone;
}

static enum collected fill_batch(struct key_move *move)
{
    struct arena arena = SPEC_ARENA;
    struct slice topic = buf_slice(&move->topic), rest = buf_slice(&move->values);
    struct move_targets targets = move_targets_find(move->batch->broker, topic, &arena);
    struct move_item item;
    bool jumps = count_explained(move, &targets, true) > count_explained(move, &targets, false);
    for (size_t i = 0; targets.write_queues && move_item_next(&rest, &item); i++) {
        if (move->is_outdated.p[i]) continue;
        int64_t index = hash_to_queue(&item.message, jumps, targets.write_queues);
        struct slice target = move_targets_locate(&targets, index, &item.message.queue_id);
        move_batch_add_value(move->batch, target, &item);
    }
    arena_done(&arena);
    if (targets.write_queues) return COLLECTED_BATCH;
    move_batch_note_problem(move->batch, move_targets_missing(topic));
    give_up_batch(move);
    return COLLECTED_NOTHING;
}

/* --- the source --- */

static enum collected collect(struct move_batch *batch, void *state)
{
    struct key_move *move = state;
    struct broker *b = batch->broker;
    const struct topic *topic;
    move->batch = batch;
    if (move->topic.n) return fill_batch(move);
    for (size_t next = move->at; (topic = topics_next(b->topics, &next)); move->at = next) {
        for (int32_t id = 0; topic->compacted && id < move_count_queues(topic); id++) {
            enum collected collected = collect_queue(move, topic->config.name, id);
            if (collected != COLLECTED_NOTHING) return collected;
            if (err_code(batch->problem) == ERR_BUSY) return COLLECTED_NOTHING;
        }
    }
    move->at = 0;
    return COLLECTED_NOTHING;
}

static void finish(struct move_batch *batch, void *state, bool is_stored)
{
    struct key_move *move = state;
    (void)batch;
    if (!is_stored) give_up_batch(move);
    if (move->topic.n) *find_copied(move, buf_slice(&move->topic), move->queue_id) = move->end;
    buf_clear(&move->topic);
}

/* The count includes the values that newer ones have replaced. A drained group has copied them
 * all, so a new leader's check of them is no blocker: the operator may be switching it off. */
static void count(struct broker *b, void *state, struct drain_blockers *tally, const char *remedy)
{
    struct key_move *move = state;
    bool is_repeat = drain_state(b) == DRAIN_DRAINED && !move->has_caught_up, has_values = false;
    const struct topic *topic;
    for (size_t at = 0; (topic = topics_next(b->topics, &at));) {
        if (!topic->compacted) continue;
        struct slice name = topic->config.name;
        int64_t values = 0;
        for (int32_t id = 0; id < move_count_queues(topic); id++)
            values += store_max_offset(b->store, name, id) - *find_copied(state, name, id);
        has_values |= values > 0;
        if (!is_repeat)
            drain_tally_add(tally, move_blocker(&key_source, name, values), "%s", remedy);
    }
    move->has_caught_up |= !has_values;
}

static void free_offsets(void *offsets)
{
    if (offsets) buf_done(offsets);
    free(offsets);
}

static void forget_topic(void *state, struct slice topic)
{
    struct key_move *move = state;
    free_offsets(map_remove(&move->copied, topic));
    if (slice_eq(topic, buf_slice(&move->topic))) buf_clear(&move->topic);
}

static void release(void *state)
{
    struct key_move *move = state;
    map_done_with(&move->copied, free_offsets);
    buf_done(&move->topic);
    buf_done(&move->values);
    buf_done(&move->question);
    buf_done(&move->is_outdated);
}

const struct move_source key_source = {
    .kind = "compacted_values",
    .remedy = "send the newest value of each key to another broker, and delete the topic here",
    .state_bytes = sizeof(struct key_move),
    .collect = collect,
    .finish = finish,
    .count = count,
    .topic_deleted = forget_topic,
    .release = release,
};
