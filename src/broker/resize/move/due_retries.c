/* due_retries.c: moves the backlog of retry topics whose consumers are away. A consumer that is
 * here could get a message while it moves, and so gets them all here. The drain counts them. */
#include "broker/breaks/breaks.h"
#include "broker/classes/classes.h"
#include "broker/resize/move/mover.h"
#include "broker/resize/move/read.h"
#include "broker/pop/progress.h"
#include "broker/replicated/replicated.h"
#include "codec/handle/pop_info.h"
#include "codec/stored/properties.h"
#include "meta/names.h"

enum { AWAY_MS = 30000, ROWS_PER_TURN = 1024 };

struct retry_move {
    struct move_batch *batch;
    int64_t begin_ms; /* monotonic; until then, consumers may be looking for a new leader */
    size_t at;        /* in the walk over the offsets */
    struct buf topic, stored_as;
    bool is_popped, was_deleted;
    int32_t queue_id;
    int64_t committed, end; /* the reader's offset before and after the batch */
};

static struct group_queue queue_of(const struct retry_move *move)
{
    return (struct group_queue){buf_slice(&move->stored_as), buf_slice(&move->topic),
                                move->queue_id};
}

/* A retry stays if the target could not tell from it who is owed it. */
static bool names_its_reader(const struct retry_move *move, struct slice properties)
{
    const struct broker *b = move->batch->broker;
    struct slice stored_as = buf_slice(&move->stored_as), group = classes_group_name(b, stored_as);
    struct slice topic = properties_get(properties, SLICE("RETRY_TOPIC"));
    struct retry_receiver receivers[RETRY_RECEIVERS_MAX];
    size_t count;
    if (move->is_popped) return slice_eq(properties_get(properties, SLICE("ORIGIN_GROUP")), group);
    return !classes_find_receivers(b, group, topic, properties, receivers, &count) ||
           (count == 1 && slice_eq(receivers[0].stored_as, stored_as));
}

static bool add_retry(void *ctx, struct slice record, const struct message *m)
{
    const struct retry_move *move = ctx;
    const struct broker *b = move->batch->broker;
    const struct subscription_class *class =
        classes_retry_reader(b, buf_slice(&move->stored_as), m->topic);
    (void)record;
    if (class && !classes_gets_retry(class, m->properties)) return true;
    /* The target would store it as a new record, and so deliver it. */
    if (!move->is_popped && breaks_drop_leftover(b, m, m->topic, "retry")) return true;
    return names_its_reader(move, m->properties) &&
           move_batch_add(move->batch, m, tasks_wall_ms(b->tasks));
}

static bool is_reader_away(struct broker *b, const struct group_queue *q)
{
    const struct queue_offsets *pulls =
        offsets_of_queue(b->offsets, q->topic, q->group, q->queue_id);
    struct pop_progress pops = pop_progress_of(b, q);
    int64_t since_ms = tasks_mono_ms(b->tasks) - AWAY_MS;
    if (pulls && (pulls->last.at_ms > since_ms || pulls->reset >= 0)) return false;
    return !pops.ordered && pops.popped_ms <= since_ms &&
           !members_consumers(&b->members, classes_group_name(b, q->group));
}

static bool is_reader(const struct broker *b, struct slice group, struct slice stored_as)
{
    struct slice name;
    if (!groups_find(b->groups, group) || group_name_is_local(group)) return false;
    for (size_t at = 0; classes_next_name(b, group, (struct slice){0}, &at, &name);) {
        if (slice_eq(name, stored_as)) return true;
    }
    return false;
}

/* A push consumer may have no offset in its retry topic yet, so its other rows stand for that. */
static const struct topic *choose_topic(struct retry_move *move, const struct group_offsets *row)
{
    const struct broker *b = move->batch->broker;
    struct slice group = classes_group_name(b, row->group);
    struct slice popped = pop_origin_topic(row->topic, row->group);
    if (!is_reader(b, group, row->group)) return NULL;
    if (popped.n && (topic_name_is_local(popped) || !topics_find(b->topics, popped))) return NULL;
    move->is_popped = popped.n;
    buf_clear(&move->stored_as);
    buf_put_slice(&move->stored_as, row->group);
    buf_clear(&move->topic);
    if (popped.n) {
        buf_put_slice(&move->topic, row->topic);
    } else {
        retry_topic_name(group, &move->topic);
    }
    return topics_find(b->topics, buf_slice(&move->topic));
}

static enum collected collect_queue(struct retry_move *move)
{
    struct broker *b = move->batch->broker;
    struct group_queue q = queue_of(move);
    if (!is_reader_away(b, &q)) return COLLECTED_NOTHING;
    move->committed = offsets_query(b->offsets, q.topic, q.group, q.queue_id);
    int64_t first = move->committed > 0 ? move->committed : 0;
    move->end = first;
    bool is_read = move_read(b, q.topic, q.queue_id, &move->end, add_retry, move);
    move->was_deleted = false;
    if (move->end > first) return COLLECTED_BATCH;
    return is_read ? COLLECTED_NOTHING : COLLECTED_COLD;
}

static enum collected collect(struct move_batch *batch, void *state)
{
    struct retry_move *move = state;
    struct broker *b = batch->broker;
    move->batch = batch;
    if (!move->begin_ms) move->begin_ms = tasks_mono_ms(b->tasks) + AWAY_MS;
    if (tasks_mono_ms(b->tasks) < move->begin_ms) return COLLECTED_NOTHING;
    for (size_t i = 0, next = move->at; i < ROWS_PER_TURN; i++, move->at = next) {
        const struct group_offsets *row = offsets_next(b->offsets, &next);
        if (!row) {
            move->at = 0;
            return COLLECTED_NOTHING;
        }
        const struct topic *topic = choose_topic(move, row);
        for (move->queue_id = 0; topic && move->queue_id < move_count_queues(topic);
             move->queue_id++) {
            enum collected collected = collect_queue(move);
            if (collected != COLLECTED_NOTHING) return collected;
        }
    }
    return COLLECTED_LATER;
}

/* If a consumer or an operator has moved the offset meanwhile, theirs holds. */
static void finish(struct move_batch *batch, void *state, bool is_stored)
{
    struct retry_move *move = state;
    struct broker *b = batch->broker;
    struct group_queue q = queue_of(move);
    if (!is_stored || move->was_deleted ||
        offsets_query(b->offsets, q.topic, q.group, q.queue_id) != move->committed) {
        offsets_next(b->offsets, &move->at);
        return;
    }
    offsets_commit(b->offsets, SLICE("broker"), q.topic, q.group, q.queue_id, move->end);
    if (!replicated_is_on(b)) offsets_flush(b->offsets);
}

static void forget_topic(void *state, struct slice topic)
{
    struct retry_move *move = state;
    move->was_deleted |= slice_eq(topic, buf_slice(&move->topic));
}

static void release(void *state)
{
    struct retry_move *move = state;
    buf_done(&move->topic);
    buf_done(&move->stored_as);
}

const struct move_source due_retry_source = {
    .kind = "retries",
    .remedy = "",
    .state_bytes = sizeof(struct retry_move),
    .collect = collect,
    .finish = finish,
    .topic_deleted = forget_topic,
    .release = release,
};
