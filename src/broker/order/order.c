#include "broker/order/order_file.h"

#include "base/memory_budget.h"
#include "broker/breaks/breaks.h"
#include "broker/order/group_starts.h"
#include "broker/order/order_changes.h"
#include "broker/storage_names.h"
#include "broker/stats/group_outcomes.h"
#include "codec/handle/pop_info.h"
#include "codec/lite_topic.h"
#include "os/server_clock.h"
#include "store/hold.h"

#include <stdio.h>
#include <stdlib.h>

enum { NAME_MAX_BYTES = 256, UNUSED_MS = 24 * 3600 * 1000 };

/* --- the table --- */

static bool queue_key(struct slice topic, struct slice group, int32_t queue_id, char key[static 2 * NAME_MAX_BYTES + 2 + sizeof(int32_t)],
                      struct slice *out)
{
    size_t n = 0;
    if (topic.n > NAME_MAX_BYTES || group.n > NAME_MAX_BYTES) return false;
    memcpy(key, topic.p, topic.n);
    n += topic.n;
    key[n++] = '@';
    memcpy(key + n, group.p, group.n);
    n += group.n;
    key[n++] = '@';
    memcpy(key + n, &queue_id, sizeof queue_id);
    *out = slice_of(key, n + sizeof queue_id);
    return true;
}

struct order_queue *order_find(const struct order *o, struct slice topic, struct slice group, int32_t queue_id)
{
    char key[2 * NAME_MAX_BYTES + 2 + sizeof queue_id];
    struct slice k;
    return o->queues.count && queue_key(topic, group, queue_id, key, &k) ? map_get(&o->queues, k) : NULL;
}

struct order_queue *order_make_queue(struct order *o, struct slice topic, struct slice group, int32_t queue_id)
{
    char key[2 * NAME_MAX_BYTES + 2 + sizeof queue_id];
    struct slice k;
    if (!queue_key(topic, group, queue_id, key, &k)) return NULL;
    struct order_queue *q = map_get(&o->queues, k);
    if (q) return q;
    q = must_zero(sizeof *q + topic.n + group.n);
    uint8_t *texts = (uint8_t *)(q + 1);
    memcpy(texts, topic.p, topic.n);
    memcpy(texts + topic.n, group.p, group.n);
    q->topic = slice_of(texts, topic.n);
    q->group = slice_of(texts + topic.n, group.n);
    q->queue_id = queue_id;
    q->unlock_ms = -1;
    list_node_init(&q->in_changed);
    map_put(&o->queues, k, q);
    return q;
}

static void queue_free(void *queue)
{
    struct order_queue *q = queue;
    list_remove(&q->in_changed);
    group_starts_drop(q);
    memory_table_free(q->attempt_id);
    free(q->messages);
    free(q);
}

static void remove_queue(struct order *o, struct order_queue *q)
{
    char key[2 * NAME_MAX_BYTES + 2 + sizeof q->queue_id];
    struct slice k;
    if (queue_key(q->topic, q->group, q->queue_id, key, &k)) map_remove(&o->queues, k);
    queue_free(q);
}

/* --- what changes is written --- */

static void on_flush(void *ctx)
{
    struct order *o = ctx;
    order_tidy(o);
    table_journal_save(&o->journal);
}

/* q is NULL after a removal, which only the file records. */
static void changed(struct order *o, struct order_queue *q)
{
    if (q) order_changes_note(o, q);
    else if (table_journal_is_on(o->broker)) o->saver.dirty = true;
    if (!o->flush.armed) timer_start(o->broker->tasks, &o->flush, o->broker->cfg->broker.flush_offsets_ms);
}

/* A start must not take what is gone for something newer than the group's offset. */
static void write_soon(struct order *o)
{
    saver_mark(&o->saver);
}

void order_when_saved(struct order *o, struct saver_waiter *w)
{
    table_journal_wait(&o->journal, w);
}

/* --- finished queues leave the file (invariant O14) --- */

static bool is_lite(const struct order_queue *q)
{
    struct slice parent, name;
    return lite_queue_parse(q->topic, &parent, &name);
}

/* With a backlog, a start needs the entry to refuse an old handle of the next message. */
static bool is_finished(const struct order *o, const struct order_queue *q)
{
    if (order_in_flight(o, q->topic, q->group, q->queue_id)) return false;
    if (is_lite(q)) return true;
    if (!table_journal_is_on(o->broker)) return false;
    int64_t end = store_max_offset(o->broker->store, q->topic, q->queue_id);
    return offsets_query(o->broker->offsets, q->topic, q->group, q->queue_id) >= end;
}

static void retire_later(struct order *o)
{
    if (o->retire.armed) return;
    timer_start(o->broker->tasks, &o->retire, o->broker->cfg->broker.flush_offsets_ms);
}

static void finish_retiring(struct saver_waiter *w, err_t failed)
{
    struct order *o = LIST_OWNER(w, struct order, offsets_saved);
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&o->queues, &at));) {
        struct order_queue *q = e->value;
        if (q->stage != ORDER_RETIRING) continue;
        q->stage = failed ? ORDER_ACTIVE : ORDER_RETIRED;
        if (failed || !is_lite(q)) continue;
        remove_queue(o, q);
        changed(o, NULL);
    }
    if (failed) retire_later(o);
    err_drop(failed, "the entries stay until the next attempt");
}

static void begin_retiring(void *ctx)
{
    struct order *o = ctx;
    struct map_entry *e;
    bool any = false;
    if (list_linked(&o->offsets_saved.node) || !o->may_retire(o)) {
        retire_later(o);
        return;
    }
    for (size_t at = 0; (e = map_next(&o->queues, &at));) {
        struct order_queue *q = e->value;
        if (q->stage != ORDER_ACTIVE || !is_finished(o, q)) continue;
        q->stage = ORDER_RETIRING;
        any = true;
    }
    if (any) offsets_when_saved(o->broker->offsets, &o->offsets_saved);
}

/* --- messages --- */

static size_t find_place(const struct order_queue *q, int64_t offset)
{
    size_t low = 0, high = q->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (q->messages[middle].offset < offset) low = middle + 1;
        else high = middle;
    }
    return low;
}

struct order_message *order_find_message(const struct order_queue *q, int64_t offset)
{
    size_t at = find_place(q, offset);
    return at < q->count && q->messages[at].offset == offset ? &q->messages[at] : NULL;
}

struct order_message *order_add_message(struct order_queue *q, int64_t offset)
{
    size_t at = find_place(q, offset);
    if (q->count == q->cap) {
        q->cap = q->cap ? 2 * q->cap : 4;
        struct order_message *grown = must_alloc(q->cap * sizeof *grown);
        if (q->count) memcpy(grown, q->messages, q->count * sizeof *grown);
        free(q->messages);
        q->messages = grown;
    }
    memmove(q->messages + at + 1, q->messages + at, (q->count - at) * sizeof *q->messages);
    q->count++;
    q->messages[at] = (struct order_message){.offset = offset, .from = offset};
    return &q->messages[at];
}

static bool is_out(const struct order_message *m, int64_t now_ms) { return !m->acked && m->visible_ms > now_ms; }

static bool is_same_attempt(const struct order_queue *q, struct slice attempt_id)
{
    return q->attempt_id && attempt_id.p && slice_eq(attempt_id, slice_text(q->attempt_id));
}

bool order_is_blocked(const struct order_queue *q, struct slice attempt_id, int64_t invisible_ms, int64_t now_ms)
{
    (void)invisible_ms;
    if (is_same_attempt(q, attempt_id)) return false;
    for (size_t i = 0; i < q->count; i++)
        if (is_out(&q->messages[i], now_ms)) return true;
    return false;
}

bool order_is_done(const struct order_queue *q, int64_t offset)
{
    const struct order_message *m = q && q->by_groups ? order_find_message(q, offset) : NULL;
    return m && m->acked;
}

bool order_has_passed(const struct order_queue *q, int64_t offset, uint64_t group)
{
    if (!q || !q->by_groups || order_find_message(q, offset)) return false;
    for (size_t at = find_place(q, offset); at < q->count; at++)
        if (q->messages[at].group == group) return true;
    return false;
}

int64_t order_find_leftovers(const struct order_queue *q, int64_t first_wanted, bool has_passed, int64_t now_ms)
{
    if (!q || !q->by_groups) return -1;
    size_t count = 0;
    while (count < q->count && q->messages[count].offset < first_wanted && !is_out(&q->messages[count], now_ms)) count++;
    if (!count && !has_passed) return -1;
    return count < q->count && q->messages[count].offset < first_wanted ? q->messages[count].offset : first_wanted;
}

/* Whatever is out of the group is out in order: the others of it wait. */
enum order_turn order_turn_of(const struct order_queue *q, int64_t offset, uint64_t group, struct slice attempt_id, int64_t now_ms)
{
    if (!q) return ORDER_TAKE;
    bool same = is_same_attempt(q, attempt_id);
    size_t first = find_place(q, offset);
    for (size_t i = first; i < first + q->count; i++) {
        const struct order_message *m = &q->messages[i < q->count ? i : i - q->count];
        if (!is_out(m, now_ms) || (q->by_groups && m->group != group)) continue;
        if (!same || m->pop_ms != q->pop_ms) return ORDER_SKIP;
    }
    return ORDER_TAKE;
}

/* --- when somebody has to be told --- */

int64_t order_unlock_ms(const struct order_queue *q, int64_t now_ms)
{
    int64_t ms = -1;
    for (size_t i = 0; q && i < q->count; i++) {
        const struct order_message *m = &q->messages[i];
        if (!is_out(m, now_ms)) continue;
        if (ms < 0 || (q->by_groups ? m->visible_ms < ms : m->visible_ms > ms)) ms = m->visible_ms;
    }
    return ms;
}

int64_t order_unlocked(struct order *o, int64_t now_ms, void (*each)(void *ctx, struct slice topic, struct slice group, int32_t queue_id), void *ctx)
{
    struct map_entry *e;
    int64_t next = -1;
    for (size_t at = 0; (e = map_next(&o->queues, &at));) {
        struct order_queue *q = e->value;
        bool due = q->unlock_ms >= 0 && q->unlock_ms <= now_ms;
        if (due) q->unlock_ms = order_unlock_ms(q, now_ms);
        if (due && (q->by_groups || q->unlock_ms < 0)) each(ctx, q->topic, q->group, q->queue_id);
        if (q->unlock_ms >= 0 && (next < 0 || q->unlock_ms < next)) next = q->unlock_ms;
    }
    return next;
}

/* --- pops --- */

void order_set_attempt(struct order_queue *q, struct slice attempt_id)
{
    memory_table_free(q->attempt_id);
    q->attempt_id = attempt_id.p ? memory_table_add(must_dup(attempt_id)) : NULL;
}

static void put_counts(const struct order_queue *q, const struct order_pop *pop, struct buf *out)
{
    int32_t least = INT32_MAX;
    enum pop_kind kind = pop_kind_of(q->topic);
    for (size_t i = 0; i < pop->count; i++) {
        const struct order_message *m = order_find_message(q, pop->offsets[i]);
        if (m->count) pop_info_put_count(out, kind, q->queue_id, m->offset, m->count);
        if (m->count < least) least = m->count;
    }
    pop_info_put_least(out, kind, q->queue_id, least == INT32_MAX ? 0 : least);
}

static void hand_out(struct order_message *m, const struct order_pop *pop, bool before, bool same)
{
    if (before && !same) m->count++;
    m->change = INVISIBLE_UNCHANGED;
    m->pop_ms = pop->pop_ms;
    m->visible_ms = pop->pop_ms + pop->invisible_ms;
    m->acked = false;
    m->has_changed = true;
}

/* All that is out of the queue is what this pop took. */
static void pop_queue_whole(struct order_queue *q, const struct order_pop *pop, bool same)
{
    struct order_queue old = *q;
    q->messages = NULL;
    q->count = q->cap = 0;
    for (size_t i = 0; i < pop->count; i++) {
        const struct order_message *before = order_find_message(&old, pop->offsets[i]);
        struct order_message *m = order_add_message(q, pop->offsets[i]);
        if (before) m->count = before->count;
        hand_out(m, pop, before, same);
    }
    q->by_groups = q->is_recorded = false;
    group_starts_drop(q);
    free(old.messages);
}

/* Whether the pop hands out an older message of m's message group, but not m itself. After a pop in
 * queue order the groups are unknown, so all messages of the queue count as one group. */
static bool is_left_behind(const struct order_queue *q, const struct order_message *m,
                           const struct order_pop *pop)
{
    bool restarts = false;
    for (size_t i = 0; i < pop->count && pop->offsets[i] <= m->offset; i++) {
        if (pop->offsets[i] == m->offset) return false;
        restarts |= !q->by_groups || pop->groups[i] == m->group;
    }
    return restarts;
}

/* A message group that restarts is delivered again from there on (invariant O11). Its later
 * messages lose their acknowledgements, and their old handles have no effect any more. */
static void reopen_later_messages(struct order_queue *q, const struct order_pop *pop)
{
    for (size_t at = find_place(q, pop->offsets[0]); at < q->count; at++) {
        struct order_message *m = &q->messages[at];
        if (!is_left_behind(q, m, pop)) continue;
        if (m->acked) group_starts_drop(q);
        m->acked = false;
        m->pop_ms = m->visible_ms = 0;
        m->has_changed = true;
    }
}

static void pop_by_groups(struct order_queue *q, const struct order_pop *pop, bool same)
{
    reopen_later_messages(q, pop);
    if (!q->by_groups) q->base = pop->froms[0];
    q->by_groups = true;
    for (size_t i = 0; i < pop->count; i++) {
        struct order_message *m = order_find_message(q, pop->offsets[i]);
        bool before = m;
        if (!m) m = order_add_message(q, pop->offsets[i]);
        if (!before) m->from = pop->froms[i];
        if (m->acked) group_starts_drop(q);
        m->group = pop->groups[i];
        hand_out(m, pop, before, same && m->pop_ms == q->pop_ms);
    }
}

/* A redelivery ends the delivery before it. Only the first message is to blame: the others waited for it. */
static void count_redelivery(struct order *o, const struct order_queue *q, const struct order_pop *pop)
{
    const struct order_message *m = pop->count ? order_find_message(q, pop->offsets[0]) : NULL;
    if (!m || m->acked || !m->pop_ms || q->suspended) return;
    struct failed_delivery failure = {
        m->change == INVISIBLE_UNCHANGED ? DELIVERY_TIMED_OUT : DELIVERY_FAILED,
        {classes_group_name(o->broker, q->group), q->topic, q->queue_id}, m->offset,
    };
    group_outcomes_fail(o->broker, &failure);
}

void order_popped(struct order *o, const struct order_pop *pop, struct buf *count_info)
{
    struct order_queue *q = order_make_queue(o, pop->topic, pop->group, pop->queue_id);
    if (!q) return;
    bool same = is_same_attempt(q, pop->attempt_id);
    if (!same) count_redelivery(o, q, pop);
    if (pop->groups) pop_by_groups(q, pop, same);
    else pop_queue_whole(q, pop, same);
    order_set_attempt(q, pop->attempt_id);
    q->suspended = false;
    changed(o, q);
    q->stage = ORDER_ACTIVE;
    q->pop_ms = pop->pop_ms;
    q->invisible_ms = pop->invisible_ms;
    q->used_ms = pop->pop_ms;
    q->unlock_ms = order_unlock_ms(q, pop->pop_ms);
    put_counts(q, pop, count_info);
}

/* --- acknowledgements --- */

static int64_t next_of_whole(const struct order_queue *q)
{
    for (size_t i = 0; i < q->count; i++)
        if (!q->messages[i].acked) return q->messages[i].offset;
    return q->messages[q->count - 1].offset + 1;
}

int64_t order_next(const struct order_queue *q)
{
    if (!q) return -1;
    return q->by_groups ? q->base : q->count ? next_of_whole(q) : -1;
}

static void drop_first(struct order_queue *q, size_t n)
{
    if (n) memmove(q->messages, q->messages + n, (q->count - n) * sizeof *q->messages);
    q->count -= n;
    if (!q->count) group_starts_drop(q);
}

void order_drop_before(struct order_queue *q, int64_t offset) { drop_first(q, find_place(q, offset)); }

/* Over all that is acknowledged, without a gap. */
static int64_t advance(struct order_queue *q)
{
    size_t n = 0;
    while (n < q->count && q->messages[n].acked && q->messages[n].from <= q->base) q->base = q->messages[n++].offset + 1;
    drop_first(q, n);
    return q->base;
}

void order_skip(struct order *o, struct slice topic, struct slice group, int32_t queue_id, int64_t offset)
{
    struct order_queue *q = order_find(o, topic, group, queue_id);
    if (!q || !q->by_groups || q->base >= offset) return;
    order_drop_before(q, offset);
    q->base = offset;
    advance(q);
    changed(o, q);
}

/* After a restore, the offset of an old pop can name a newer message, or none. One that is not in memory is old. */
static bool was_stored_by(struct store *store, struct slice topic, int32_t queue_id, int64_t offset, int64_t pop_ms)
{
    if (offset >= store_max_offset(store, topic, queue_id)) return false;
    int64_t stored_ms = store_time_of(store, topic, queue_id, offset);
    if (!store_is_cold(store)) return stored_ms <= pop_ms;
    store_forget_cold(store);
    return true;
}

enum order_result order_ack(struct order *o, struct slice topic, struct slice group, int32_t queue_id, int64_t offset, int64_t pop_ms,
                            int64_t *out_next)
{
    struct order_queue *q = order_find(o, topic, group, queue_id);
    if (!q) {
        if (pop_ms <= breaks_deleted_ms(o->broker, topic)) return ORDER_IGNORED;
        if (!was_stored_by(o->broker->store, topic, queue_id, offset, pop_ms)) return ORDER_IGNORED;
        /* It was forgotten, or never known. The original goes on behind it, also over what is not acknowledged. */
        *out_next = offset + 1;
        return offset == offsets_query(o->broker->offsets, topic, group, queue_id) ? ORDER_OK : ORDER_IGNORED;
    }
    struct order_message *m = order_find_message(q, offset);
    if (!q->count) return q->by_groups ? ORDER_IGNORED : ORDER_ILLEGAL;
    if (!q->by_groups && pop_ms != q->pop_ms) return ORDER_IGNORED;
    if (!m) return ORDER_ILLEGAL;
    if (q->by_groups && (m->pop_ms != pop_ms || m->acked)) return ORDER_IGNORED;
    m->acked = m->has_changed = true;
    *out_next = q->by_groups ? advance(q) : next_of_whole(q);
    /* Each unlock time that passes costs a walk over all queues in order_unlocked(). */
    if (!q->count || *out_next > q->messages[q->count - 1].offset) q->unlock_ms = -1;
    else if (!q->by_groups) q->unlock_ms = order_unlock_ms(q, tasks_wall_ms(o->broker->tasks));
    changed(o, q);
    retire_later(o);
    return ORDER_OK;
}

bool order_change(struct order *o, struct slice topic, struct slice group, int32_t queue_id, int64_t offset, int64_t pop_ms, int64_t visible_ms,
                  bool is_by_consumer)
{
    struct order_queue *q = order_find(o, topic, group, queue_id);
    struct order_message *m = q ? order_find_message(q, offset) : NULL;
    if (!m || m->pop_ms != pop_ms) return false;
    m->change = (uint8_t)invisible_change_after(m->change, is_by_consumer);
    m->visible_ms = visible_ms;
    m->has_changed = true;
    q->unlock_ms = order_unlock_ms(q, tasks_wall_ms(o->broker->tasks));
    changed(o, q);
    return true;
}

bool order_suspend(struct order *o, struct slice topic, struct slice group, int32_t queue_id, int64_t pop_ms, int64_t visible_ms)
{
    struct order_queue *q = order_find(o, topic, group, queue_id);
    if (!q || q->pop_ms != pop_ms) return false;
    for (size_t i = 0; i < q->count; i++) {
        struct order_message *m = &q->messages[i];
        if (!q->suspended) m->count--;   /* the next pop adds one */
        m->visible_ms = visible_ms;
    }
    q->suspended = true;
    q->is_recorded = false;
    q->invisible_ms = visible_ms - pop_ms;
    q->unlock_ms = order_unlock_ms(q, tasks_wall_ms(o->broker->tasks));
    changed(o, q);
    return true;
}

void order_clear(struct order *o, struct slice topic, struct slice group, int32_t queue_id)
{
    struct order_queue *q = order_find(o, topic, group, queue_id);
    if (!q) return;
    remove_queue(o, q);
    changed(o, NULL);
    write_soon(o);
}

void order_forget(struct order *o, struct slice topic, struct slice group)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&o->queues, &at));) {
        struct order_queue *q = e->value;
        if (!(topic.p ? slice_eq(q->topic, topic) : slice_eq(q->group, group))) continue;
        remove_queue(o, q);
        changed(o, NULL);
        write_soon(o);
    }
}

void order_tidy(struct order *o)
{
    struct map_entry *e;
    int64_t now_ms = tasks_wall_ms(o->broker->tasks);
    for (size_t at = 0; (e = map_next(&o->queues, &at));) {
        struct order_queue *q = e->value;
        const struct topic *topic = topics_find(o->broker->topics, q->topic);
        bool known = topic && q->queue_id < topic->config.read_queues &&
                     groups_find(o->broker->groups, classes_group_name(o->broker, q->group));
        if (!known || now_ms - q->used_ms > UNUSED_MS) remove_queue(o, q);
    }
}

size_t order_in_flight(const struct order *o, struct slice topic, struct slice group, int32_t queue_id)
{
    const struct order_queue *q = order_find(o, topic, group, queue_id);
    size_t n = 0;
    for (size_t i = 0; q && i < q->count; i++) n += !q->messages[i].acked;
    return n;
}

/* --- life --- */

void order_init(struct order *o, struct broker *b)
{
    *o = (struct order){.broker = b, .queues = MAP_EMPTY, .offsets_saved.done = finish_retiring};
    list_init(&o->changed_queues);
    list_node_init(&o->offsets_saved.node);
    timer_init(&o->retire, begin_retiring, o);
    timer_init(&o->flush, on_flush, o);
}

/* Offsets are written now and then, the order of what is out before anybody is told: after a bad end it knows better where the group is. */
static void catch_up(struct order *o, const struct order_queue *q)
{
    struct offsets *offsets = o->broker->offsets;
    int64_t next = order_next(q);
    if (next > offsets_query(offsets, q->topic, q->group, q->queue_id))
        offsets_commit(offsets, SLICE("broker"), q->topic, q->group, q->queue_id, next);
}

/* A lite topic has no lease that would bring its offset back into a queue that has lost its end. */
static void drop_lost_messages(struct order *o, struct order_queue *q)
{
    if (!is_lite(q)) return;
    size_t kept = find_place(q, store_max_offset(o->broker->store, q->topic, q->queue_id));
    if (kept == q->count) return;
    q->count = kept;
    o->saver.dirty = true;
}

/* If an earlier run's clock was ahead, the invisible times count as if its last pop had happened now. */
static void rebase_future_pops(struct order_queue *q, int64_t now_ms)
{
    int64_t ahead_ms = server_clock_gap_ms(q->pop_ms, now_ms);
    for (size_t i = 0; ahead_ms > 0 && i < q->count; i++) {
        struct order_message *m = &q->messages[i];
        bool is_rebased = m->visible_ms < m->pop_ms;
        if (m->visible_ms > now_ms && !is_rebased) m->visible_ms -= ahead_ms;
    }
}

void order_begin(struct order *o, bool has_replayed)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&o->queues, &at));) {
        struct order_queue *q = e->value;
        drop_lost_messages(o, q);
        rebase_future_pops(q, tasks_wall_ms(o->broker->tasks));
        q->unlock_ms = order_unlock_ms(q, tasks_wall_ms(o->broker->tasks));
        if (has_replayed || store_ended_badly(o->broker->store)) catch_up(o, q);
    }
    if (o->queues.count) retire_later(o);
    if (o->saver.dirty) err_drop(saver_write_now(&o->saver), "the next change writes the file");
}

err_t order_end(struct order *o)
{
    if (o->flush.armed || o->queues.count) o->saver.dirty = true;
    timer_stop(o->broker->tasks, &o->flush);
    timer_stop(o->broker->tasks, &o->retire);
    list_remove(&o->offsets_saved.node);
    return table_journal_close(&o->journal);
}

void order_empty(struct order *o) { map_done_with(&o->queues, queue_free); }

void order_hold_waiting(const struct order *o)
{
    enum { REDELIVERY_MS = 60000 };   /* A message that is not popped again by then is ordinary backlog. */
    int64_t since_ms = tasks_wall_ms(o->broker->tasks) - REDELIVERY_MS;
    const struct map_entry *e;
    table_journal_hold(&o->journal);
    for (size_t at = 0; (e = map_next(&o->queues, &at));) {
        const struct order_queue *q = e->value;
        size_t i = 0;
        while (i < q->count && (q->messages[i].acked || q->messages[i].visible_ms < since_ms)) i++;
        if (i == q->count) continue;
        struct in_flight messages = {q->group, q->topic, q->queue_id, q->messages[i].offset, q->messages[q->count - 1].offset + 1};
        store_hold_in_flight(o->broker->store, &messages);
    }
}
