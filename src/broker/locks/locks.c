#include "broker/locks/locks_state.h"

#include "base/log.h"
#include "base/memory_budget.h"

#include <stdlib.h>

void locks_init(struct locks *l, struct tasks *tasks) { *l = (struct locks){.tasks = tasks, .queues = MAP_EMPTY}; }

static void free_lock(void *lock)
{
    free(((struct queue_lock *)lock)->client_id);
    pool_claim_release(&((struct queue_lock *)lock)->claim);
    free(lock);
}

void locks_done(struct locks *l)
{
    map_done_with(&l->queues, free_lock);
    l->bytes = 0;
}

static void remove_lock(struct locks *l, struct slice key)
{
    struct queue_lock *lock = map_remove(&l->queues, key);
    l->bytes -= LOCK_ENTRY_BYTES + key.n + strlen(lock->client_id);
    l->changes++;
    free_lock(lock);
}

static bool has_space(const struct locks *l, size_t bytes, struct slice group, const struct lock_holder *holder)
{
    size_t limit_bytes = memory_budget_cap(LOCKS_MAX_BYTES, 16);
    if (pool_admits(holder->pool, holder->user, (int64_t)bytes, (int64_t)limit_bytes - (int64_t)l->bytes)) return true;
    if (limit_bytes < LOCKS_MAX_BYTES) memory_note_refusal(MEMORY_TABLES, "a new queue lock is refused");
    log_warn("lock.table_full group=\"%.*s\" limit_bytes=%zu text=\"queue lock refused: the lock "
             "table, or the user's share of it, is at its memory limit; reduce the number of orderly consumer groups or "
             "queues\"", SLICE_ARG(group), limit_bytes);
    return false;
}

static struct buf make_key(struct slice group, const struct message_queue *q)
{
    struct buf key = BUF_EMPTY;
    buf_put_counted(&key, group);
    buf_put_counted(&key, q->topic);
    buf_put_counted(&key, q->broker);
    buf_put_be32(&key, (uint32_t)q->queue_id);
    return key;
}

static bool is_expired(const struct locks *l, const struct queue_lock *lock)
{
    return tasks_mono_ms(l->tasks) - lock->taken_ms > LOCK_LIVES_MS;
}

static void give_to(struct queue_lock *lock, struct slice group, const struct message_queue *q, struct slice client_id)
{
    if (lock->client_id)
        log_warn("lock.taken_over group=\"%.*s\" topic=\"%.*s\" queue=%d from=\"%s\" to=\"%.*s\" "
                 "why=\"the previous owner did not renew the queue lock for %d s; check whether "
                 "that consumer has stalled\"", SLICE_ARG(group), SLICE_ARG(q->topic), q->queue_id,
                 lock->client_id, SLICE_ARG(client_id), LOCK_LIVES_MS / 1000);
    free(lock->client_id);
    lock->client_id = must_dup(client_id);
}

bool locks_take(struct locks *l, struct slice group, const struct message_queue *q, struct slice client_id)
{
    return locks_take_as(l, group, q, &(struct lock_holder){client_id});
}

bool locks_take_as(struct locks *l, struct slice group, const struct message_queue *q, const struct lock_holder *holder)
{
    struct slice client_id = holder->client_id;
    struct buf key = make_key(group, q);
    struct queue_lock *lock = map_get(&l->queues, buf_slice(&key));
    size_t bytes = LOCK_ENTRY_BYTES + key.n + client_id.n;
    if (!lock && has_space(l, bytes, group, holder)) {
        lock = must_zero(sizeof *lock);
        map_put(&l->queues, buf_slice(&key), lock);
        l->bytes += LOCK_ENTRY_BYTES + key.n;
    }
    buf_done(&key);
    if (!lock) return false;
    bool mine = lock->client_id && slice_eq(slice_text(lock->client_id), client_id);
    if (!mine && lock->client_id && !is_expired(l, lock)) return false;
    if (!mine) {
        l->bytes -= slice_text(lock->client_id).n;
        give_to(lock, group, q, client_id);
        l->bytes += strlen(lock->client_id);
        l->changes++;
    }
    pool_claim_set(&lock->claim, holder->pool, holder->user, (int64_t)bytes);
    lock->taken_ms = tasks_mono_ms(l->tasks);
    return true;
}

const char *locks_holder(const struct locks *l, struct slice group, const struct message_queue *q, int64_t *silent_ms)
{
    struct buf key = make_key(group, q);
    const struct queue_lock *lock = map_get(&l->queues, buf_slice(&key));
    buf_done(&key);
    if (!lock || is_expired(l, lock)) return NULL;
    *silent_ms = tasks_mono_ms(l->tasks) - lock->taken_ms;
    return lock->client_id;
}

void locks_age(struct locks *l, struct slice group, const struct message_queue *q, int64_t silent_ms)
{
    struct buf key = make_key(group, q);
    struct queue_lock *lock = map_get(&l->queues, buf_slice(&key));
    buf_done(&key);
    if (lock) lock->taken_ms = tasks_mono_ms(l->tasks) - silent_ms;
}

bool locks_any(const struct locks *l, struct slice group)
{
    struct buf start = BUF_EMPTY;
    buf_put_counted(&start, group);
    const struct map_entry *e;
    bool found = false;
    for (size_t at = 0; !found && (e = map_next(&l->queues, &at));) found = slice_starts(e->key, buf_slice(&start)) && !is_expired(l, e->value);
    buf_done(&start);
    return found;
}

void locks_release(struct locks *l, struct slice group, const struct message_queue *q, struct slice client_id)
{
    struct buf key = make_key(group, q);
    struct queue_lock *lock = map_get(&l->queues, buf_slice(&key));
    if (lock && slice_eq(slice_text(lock->client_id), client_id)) remove_lock(l, buf_slice(&key));
    buf_done(&key);
}

static void take_moved(struct locks *l, struct slice group, struct slice queue_key,
                       const struct queue_lock *moved)
{
    struct buf key = BUF_EMPTY;
    buf_put_counted(&key, group);
    buf_put_slice(&key, queue_key);
    const struct queue_lock *held = map_get(&l->queues, buf_slice(&key));
    if (!held || is_expired(l, held)) {
        if (held) remove_lock(l, buf_slice(&key));
        struct queue_lock *lock = must_alloc(sizeof *lock);
        *lock = (struct queue_lock){must_strdup(moved->client_id), moved->taken_ms};
        map_put(&l->queues, buf_slice(&key), lock);
        l->bytes += LOCK_ENTRY_BYTES + key.n + strlen(lock->client_id);
    }
    buf_done(&key);
}

void locks_move(struct locks *l, struct slice from, struct slice to, struct slice client_id)
{
    struct buf start = BUF_EMPTY;
    struct map found = MAP_EMPTY;
    const struct map_entry *e;
    buf_put_counted(&start, from);
    for (size_t at = 0; (e = map_next(&l->queues, &at));) {
        const struct queue_lock *lock = e->value;
        bool is_its = !client_id.p || slice_eq(slice_text(lock->client_id), client_id);
        if (is_its && slice_starts(e->key, buf_slice(&start))) map_put(&found, e->key, e->value);
    }
    for (size_t at = 0; (e = map_next(&found, &at));) {
        if (to.p) take_moved(l, to, slice_skip(e->key, start.n), e->value);
        remove_lock(l, e->key);
    }
    map_done(&found);
    buf_done(&start);
}

void locks_expire(struct locks *l)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&l->queues, &at));) {
        if (!is_expired(l, e->value)) continue;
        remove_lock(l, e->key);
    }
}
