/* Pops read the pop retry topics, and push consumers read %RETRY%group. When a group or class has
 * changed from one kind of consumer to the other, this has handover.c move its retries to where
 * they are read now (invariant SC13). Requests decide that, because gRPC ignores a group's mode.
 *
 * The offset passes expired retries that could still come back only in order to reach a newer
 * retry, and ../retention then records them as it does for a pull.
 */
#include "broker/classes/classes_state.h"

#include "broker/breaks/breaks.h"
#include "broker/feature.h"
#include "broker/progress/progress.h"
#include "broker/walk.h"
#include "codec/handle/pop_info.h"
#include "codec/stored/properties.h"
#include "meta/names.h"
#include "store/try_read.h"

/* A running consumer repeats its long poll within QUIET_MS. */
enum { QUIET_MS = 60000, BATCH_PAUSE_MS = 10, ROWS_PER_TURN = WALK_BUDGET / COST_OF_READ };

/* --- how a reader consumes --- */

static bool is_recent(const struct broker *b, int64_t at_ms)
{
    return at_ms && tasks_mono_ms(b->tasks) - at_ms < QUIET_MS;
}

static bool is_pulled(const struct broker *b, struct slice reader, struct slice topic)
{
    const struct group_offsets *row = offsets_find(b->offsets, topic, reader);
    for (size_t i = 0; row && i < row->count; i++) {
        if (is_recent(b, row->queues[i].last.at_ms)) return true;
    }
    return false;
}

static bool is_popped(const struct broker *b, struct slice reader, struct slice topic)
{
    for (int32_t id = class_queue_count(b, topic) - 1; id >= 0; id--) {
        struct group_queue queue = {reader, topic, id};
        if (is_recent(b, pop_progress_of(b, &queue).popped_ms)) return true;
    }
    return false;
}

/* A push consumer with a full cache does not pull, so its subscription counts too. */
static bool has_consumer(const struct transfer *t)
{
    struct broker *b = t->table->broker;
    struct member_group *members = members_consumers(&b->members, t->group);
    if (is_pulled(b, t->cursor, t->topic) || is_popped(b, t->cursor, t->topic)) return true;
    if (!members || !members_interest(members, t->topic)) return false;
    if (!t->to) return true;
    LIST_EACH(&members->members, node) {
        const struct member *member = MEMBER_OF(node);
        if (member->class_id == t->to->set->id && members_own_interest(members, member, t->topic))
            return true;
    }
    return false;
}

/* --- which messages --- */

/* %RETRY%a_b_c belongs to group a_b_c, to a_b for topic c, and to a for topic b_c. */
static bool is_of_other_group(const struct transfer *t, const struct message *m)
{
    struct slice owner = properties_get(m->properties, SLICE("ORIGIN_GROUP"));
    if (slice_eq(owner, t->group)) return false;
    if (owner.n && pop_origin_topic(t->topic, owner).n) return true;
    return t->origin.n && groups_find(t->table->broker->groups, topic_name_group(t->topic)) &&
           properties_get(m->properties, SLICE("RETRY_TOPIC")).n;
}

bool stranded_is_owed(const struct transfer *t, const struct message *m)
{
    struct broker *b = t->table->broker;
    if (is_of_other_group(t, m)) return false;
    if (t->origin.n) return true;
    if (t->to && !classes_gets_retry(t->to, m->properties)) return false;
    return !breaks_drop_leftover(b, m, m->topic, "retry");
}

bool stranded_is_hidden(struct broker *b, struct slice topic, int32_t queue_id)
{
    int64_t end = store_max_offset(b->store, topic, queue_id);
    if (progress_stored_before(b, topic, queue_id, end)) return false;
    int64_t first;
    if (store_try_hidden_from(b->store, topic, queue_id, &first)) return first < end;
    progress_prefetch(b);
    return true;
}

/* --- rounds over the offsets --- */

/* Returns whether a batch has begun. */
static bool move_topic(const struct transfer *t)
{
    struct broker *b = t->table->broker;
    struct handover *batch = &t->table->handover;
    for (int32_t id = 0; id < class_queue_count(b, t->topic); id++) {
        int64_t offset = offsets_query(b->offsets, t->topic, t->cursor, id);
        if (offset < 0 && classes_pops_beside(b, t->cursor, t->topic)) continue;
        if (offset < 0) {
            offset = 0;
            offsets_commit(b->offsets, SLICE("classes"), t->topic, t->cursor, id, offset);
        }
        if (offset >= store_max_offset(b->store, t->topic, id)) continue;
        if (stranded_is_hidden(b, t->topic, id)) continue;
        batch->failed = false;
        if (handover_begin_batch(t, id, offset) != BATCH_STOPPED || batch->busy) return true;
    }
    return false;
}

/* The same for all retries of one reader of a topic. */
static bool move_retries(struct classes *table, struct slice reader, struct slice topic)
{
    struct broker *b = table->broker;
    struct buf name = BUF_EMPTY;
    struct transfer t = {.table = table, .group = classes_group_name(b, reader), .cursor = reader};
    t.topic = progress_retry_topic(b, reader, topic, RETRIES_SENT_BACK, &name);
    t.to = classes_retry_reader(b, reader, t.topic);
    bool has_begun = false;
    if (is_pulled(b, reader, t.topic) && is_pulled(b, reader, topic)) {
        t.origin = topic;
        for (enum retry_place at = RETRIES_POP_V1; !has_begun && at <= RETRIES_POP_V2; at++) {
            t.topic = progress_retry_topic(b, reader, topic, at, &name);
            has_begun = handover_has_unread(b, reader, t.topic) && !is_popped(b, reader, topic) &&
                        move_topic(&t);
        }
    } else if (handover_has_unread(b, reader, t.topic) && !has_consumer(&t)) {
        has_begun = is_popped(b, reader, topic) && move_topic(&t);
    }
    buf_done(&name);
    return has_begun;
}

/* A class without consumers keeps its retries for its successors and heirs. That begins before it
 * is gone, because the pops of a consumer that has left say nothing about the next one. */
static bool may_have_retries(const struct classes *table, const struct group_offsets *row)
{
    const struct subscription_class *class = class_by_storage_name(table, row->group);
    if (topic_name_is_retry(row->topic)) return false;
    if (!class) return true;
    bool is_empty = class->lost_member && !class->members;
    return !class->gone && !class->retired && !is_empty;
}

void stranded_continue(void *ctx)
{
    struct classes *table = ctx;
    struct broker *b = table->broker;
    struct stranded_round *round = &table->stranded;
    for (size_t i = 0; i < ROWS_PER_TURN && !table->handover.busy; i++) {
        size_t next = round->at;
        const struct group_offsets *row = offsets_next(b->offsets, &next);
        if (!row) return;
        /* A batch that has failed is repeated in the next round. */
        bool has_failed = round->has_batch && table->handover.failed;
        round->has_batch = !has_failed && may_have_retries(table, row) &&
                           move_retries(table, row->group, row->topic);
        if (round->has_batch) break;
        round->at = next;
    }
    timer_start(b->tasks, &round->timer, BATCH_PAUSE_MS);
}

void stranded_begin_round(struct broker *b)
{
    struct classes *table = feature_classes(b);
    struct stranded_round *round = &table->stranded;
    if (table->stopped || !progress_knows_pops(b) || round->timer.armed) return;
    /* After a start, consumers of both kinds get the time to return. */
    if (tasks_mono_ms(b->tasks) - round->opened_ms < QUIET_MS) return;
    round->at = 0;
    round->has_batch = false;
    stranded_continue(table);
}
