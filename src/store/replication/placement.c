/* placement.c: keeps a replica's queues at the offsets that the leader's records state (S27).
 *
 * Almost every record continues its queue. Otherwise the queue begins in the middle (a new
 * replica), restarts at 0 (the topic was created again), or skips records that were lost. No
 * checksum covers a queue offset, so any other jump is followed only when the queue's next record
 * agrees with it.
 */
#include "store/state.h"

#include "base/log.h"
#include "codec/stored/record.h"
#include "store/compaction/compaction.h"
#include "store/recovery/claims.h"
#include "store/recovery/redispatch.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    HOLE_ENTRIES_MAX = 1 << 20, /* After a longer jump the queue restarts at the new offset. */
    FILLERS_PER_BUDGET_UNIT = 16,
    NEW_QUEUE_BUDGET_UNITS = 64, /* A new queue costs a directory and a file. */
};

/* Entry numbers are turned into byte offsets, which must not overflow. */
static bool is_possible_offset(int64_t queue_offset)
{
    return queue_offset >= 0 && queue_offset < INT64_C(1) << 56;
}

static bool is_unused(const struct consume_queue *q)
{
    return q->first < 0 && q->end == 0 && !q->pending.n;
}

/* Lets an unused queue begin at an offset. The fillers before it are pending. */
static void begin_queue(struct store *s, struct consume_queue *q, int64_t queue_offset,
                        struct queue_entry last_filler)
{
    assert(is_unused(q));
    q->next = queue_offset;
    if (q->kind == QUEUE_OF_BATCHES || queue_offset == 0) return;
    int64_t file_entries = consume_queue_file_entries(q);
    q->end = (queue_offset - 1) / file_entries * file_entries;
    consume_queue_put_fillers(q, queue_offset, last_filler);
    s->replication.budget -= (queue_offset - q->end) / FILLERS_PER_BUDGET_UNIT;
}

static struct consume_queue *discard_queue(struct store *s, struct consume_queue *q)
{
    char folder[PATH_BYTES];
    consume_queue_folder(q, folder);
    q = queues_replace(&s->queues, q);
    mend_forget_deleted(&s->mend);
    store_discard_folder(s, folder);
    return q;
}

/* Returns the queue that replaces q, and begins at that offset. */
static struct consume_queue *restart_queue(struct store *s, struct consume_queue *q,
                                           int64_t queue_offset, struct queue_entry last_filler)
{
    if (queue_offset < q->next) {
        log_info("store.queue_restarted topic=\"%.*s\" queue=%d from=%" PRId64 " to=%" PRId64
                 " text=\"the leader has restarted the queue; its earlier messages are dropped\"",
                 SLICE_ARG(q->topic->name), q->queue_id, q->next, queue_offset);
        if (s->compaction) compaction_restart(s->compaction, q->topic->name);
    }
    if (!is_unused(q)) q = discard_queue(s, q);
    begin_queue(s, q, queue_offset, last_filler);
    return q;
}

static void skip_to(struct store *s, struct consume_queue *q, const struct queue_entry *next)
{
    q->next = next->queue_offset;
    if (q->kind == QUEUE_OF_BATCHES) return;
    claims_fill_hole(q, next);
    s->log.checked_below = s->log.written; /* Readers look for holes only below this offset. */
}

/* Returns the queue that continues at the entry's offset. */
static struct consume_queue *jump_to(struct store *s, struct consume_queue *q,
                                     const struct queue_entry *entry)
{
    int64_t distance = entry->queue_offset - q->next;
    if (distance > 0 && distance <= HOLE_ENTRIES_MAX) {
        skip_to(s, q, entry);
        return q;
    }
    int64_t kept = consume_queue_seek(q, entry->queue_offset);
    if (distance > 0 || q->pending.n || kept <= q->first)
        return restart_queue(s, q, entry->queue_offset, queue_entry_filler());
    consume_queue_cut(q, kept);
    if (q->inherited > kept) q->inherited = kept;
    err_drop(consume_queue_trim(q), "later entries overwrite the stale ones");
    return q;
}

static void hold_as_suspect(struct store *s, const struct consume_queue *q,
                            const struct queue_entry *entry)
{
    uint8_t key[QUEUE_KEY_BYTES];
    struct queue_entry *suspect = must_alloc(sizeof *suspect);
    *suspect = *entry;
    map_put(&s->replication.replay.suspects, queue_key(q->topic->name, q->queue_id, key), suspect);
    log_error("store.damaged_offset topic=\"%.*s\" queue=%d log_offset=%" PRId64 " states=%" PRId64
              " expected=%" PRId64 " text=\"the record has an unexpected queue offset and waits "
              "for the queue's next record; check the leader's disk\"",
              SLICE_ARG(q->topic->name), q->queue_id, entry->log_offset, entry->queue_offset,
              q->next);
}

/* The caller frees the result, which may be NULL. */
static struct queue_entry *take_suspect(struct store *s, const struct consume_queue *q)
{
    uint8_t key[QUEUE_KEY_BYTES];
    struct map *suspects = &s->replication.replay.suspects;
    if (!suspects->count) return NULL;
    return map_remove(suspects, queue_key(q->topic->name, q->queue_id, key));
}

/* Returns the queue with the suspect's entry added if `entry` explains the suspect, or NULL. */
static struct consume_queue *resolve_suspect(struct store *s, struct consume_queue *q,
                                             struct queue_entry suspect,
                                             const struct queue_entry *entry)
{
    int64_t suspect_offset = entry->queue_offset - suspect.count;
    if (suspect_offset == q->next) {
        suspect.queue_offset = q->next;
    } else if (suspect_offset >= 0 && suspect_offset == suspect.queue_offset) {
        q = jump_to(s, q, &suspect);
    } else {
        return NULL;
    }
    consume_queue_put(q, &suspect);
    return q;
}

/* Returns the queue that continues at the entry's offset, or NULL if the offset is not believed. */
static struct consume_queue *follow_offset(struct store *s, struct consume_queue *q,
                                           const struct queue_entry *entry,
                                           const struct queue_entry *suspect)
{
    if (!is_possible_offset(entry->queue_offset)) return NULL;
    if (entry->queue_offset == 0 || claims_queue_is_empty(q))
        return restart_queue(s, q, entry->queue_offset, queue_entry_filler());
    struct consume_queue *resolved = suspect ? resolve_suspect(s, q, *suspect, entry) : NULL;
    if (resolved) return resolved;
    int64_t missing = entry->queue_offset - q->next;
    bool were_lost = missing > 0 && missing <= s->replication.replay.gap_bytes / RECORD_SMALLEST;
    return were_lost ? jump_to(s, q, entry) : NULL;
}

/* A message may name a light queue twice. Only the entries of this record are still waiting. */
static bool has_waiting_entry(const struct store *s, const struct consume_queue *q)
{
    for (size_t at = s->records.head; at < s->records.items.n;) {
        struct waiting_record record;
        memcpy(&record, s->records.items.p + at, sizeof record);
        if (record.queue == q) return true;
        at += sizeof record;
    }
    return false;
}

/* Returns the queue that gets the entry now, or NULL. May wait for one read of a queue file. */
RARE_PATH static struct consume_queue *reconcile(struct store *s, struct consume_queue *q,
                                                 const struct queue_entry *entry,
                                                 const struct queue_entry *suspect)
{
    dispatch_publish(s, entry->log_offset, s->replication.replay.last_ms);
    if (has_waiting_entry(s, q)) return NULL;
    bool waited = s->cold.waits;
    s->cold.waits = true;
    struct consume_queue *followed = follow_offset(s, q, entry, suspect);
    s->cold.waits = waited;
    if (!followed) hold_as_suspect(s, q, entry);
    return followed;
}

void placement_add(struct store *s, const struct message *m, struct slice topic, int32_t queue_id,
                   int64_t queue_offset)
{
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    if (!q) {
        if (queue_id < 0 || !queue_topic_is_legal(topic)) return;
        q = queues_get(&s->queues, topic, queue_id, redispatch_kind(m));
        s->replication.budget -= NEW_QUEUE_BUDGET_UNITS;
    }
    struct queue_entry entry = redispatch_entry(m, queue_offset, &s->options.delay_levels);
    struct queue_entry *suspect = take_suspect(s, q);
    if (queue_offset != q->next) q = reconcile(s, q, &entry, suspect);
    free(suspect);
    if (!q) return;
    q->next = queue_entry_end(entry);
    struct waiting_record *record = fifo_push(&s->records, sizeof *record);
    *record = (struct waiting_record){
        .queue = q,
        .log_offset = entry.log_offset,
        .tag_hash = entry.tag_hash,
        .queue_offset = queue_offset,
        .store_ms = entry.store_ms,
        .size = entry.size,
        .count = entry.count,
    };
}

static bool ends_before(struct store *s, struct consume_queue *q, int64_t log_offset)
{
    struct queue_entry last;
    return !has_waiting_entry(s, q) && consume_queue_last(q, &last) &&
           queue_entry_is_written(last) && !queue_entry_is_filler(last) &&
           last.log_offset < log_offset;
}

void store_drop_queues_before(struct store *s, struct slice topic, int64_t log_offset)
{
    struct queue_topic *found = map_get(&s->queues.topics, topic);
    bool waited = s->cold.waits, has_dropped = false, has_kept = false;
    if (s->tier && queue_topic_is_legal(topic) && !store_was_deleted(s, topic, log_offset - 1))
        deleted_topics_add(&s->deleted_topics, topic, commit_log_first(&s->log),
                           s->checkpoint.resume_offset, log_offset);
    if (!found) return;
    s->cold.waits = true;
    LIST_EACH(&found->queues, node) {
        struct consume_queue *q = LIST_OWNER(node, struct consume_queue, in_topic);
        if (ends_before(s, q, log_offset)) {
            discard_queue(s, q);
            has_dropped = true;
        } else {
            has_kept |= q->next > 0;
        }
    }
    s->cold.waits = waited;
    if (s->compaction && has_dropped && !has_kept) compaction_restart(s->compaction, topic);
}

/* --- Queues that have no record in this log --- */

void store_each_queue_end(struct store *s, void (*each)(void *ctx, const struct store_queue_end *),
                          void *ctx)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&s->queues.by_key, &at));) {
        const struct consume_queue *q = entry->value;
        struct store_queue_end end = {q->topic->name, q->queue_id, q->next,
                                      q->kind == QUEUE_OF_BATCHES};
        if (q->next > 0) each(ctx, &end);
    }
}

err_t store_continue_queue(struct store *s, const struct store_queue_end *end)
{
    assert_on_loop(s->tasks);
    if (end->queue_id < 0 || !queue_topic_is_legal(end->topic) ||
        !is_possible_offset(end->next_offset))
        return err_new(ERR_INVALID, "queue %d of topic \"%.*s\" cannot continue at offset %" PRId64,
                       end->queue_id, SLICE_ARG(end->topic), end->next_offset);
    struct consume_queue *q = queues_find(&s->queues, end->topic, end->queue_id);
    /* A queue that a crash took away has begun again at the end of its compaction log. */
    if (q && q->next > 0 && (q->next >= end->next_offset || !claims_queue_is_empty(q))) return NULL;
    enum queue_kind kind = end->batches ? QUEUE_OF_BATCHES : QUEUE_OF_SINGLES;
    err_t e = end->batches ? store_expect_kind(s, end->topic, end->queue_id, kind) : NULL;
    if (e) return e;
    q = queues_get(&s->queues, end->topic, end->queue_id, kind);
    struct queue_entry last_filler = queue_entry_last_filler(s->options.log_file_bytes);
    e = consume_queue_write(restart_queue(s, q, end->next_offset, last_filler));
    if (!e) return NULL;
    s->stuck = true;
    store_stop_writing(s, STORE_FULL, err_new(err_code(e), "%s", err_text(e)));
    return e;
}

/* S32. Returns false if the store has stopped writing. A disk without room for a second file goes
 * on in the first one, which `store check` reports. */
static bool leave_first_log_file(struct store *s)
{
    err_t e = commit_log_roll(&s->log);
    if (e && s->log.spoiled) {
        store_stop_writing(s, STORE_FULL, e);
        return false;
    }
    if (e)
        log_warn("store.first_file_kept error=\"%s\" text=\"run 'skylark store check' before a "
                 "Java broker takes over this store\"",
                 err_text(e));
    s->replication.keeps_first_file = e;
    err_free(e);
    return true;
}

bool store_begin_queue(struct store *s, const struct store_queue_end *end)
{
    const char *why;
    struct consume_queue *q = queues_find(&s->queues, end->topic, end->queue_id);
    bool moves = !q || q->next < end->next_offset;
    bool rolls = !end->batches && end->next_offset > 0 && !s->replication.keeps_first_file &&
                 s->log.written < s->options.log_file_bytes;
    if (s->closed || !store_is_writable(s, &why)) return false;
    if ((!moves && !rolls) || (q && has_waiting_entry(s, q))) return false;
    bool waited = s->cold.waits;
    s->cold.waits = true;
    bool may_begin = !q || claims_queue_is_empty(q);
    if (may_begin && rolls) may_begin = leave_first_log_file(s);
    err_t e = may_begin ? store_continue_queue(s, end) : NULL;
    s->cold.waits = waited;
    bool has_moved = moves && may_begin && !e;
    err_drop(e, "the store has stopped writing, and says why");
    return has_moved;
}
