/* restore.c: what a start after a crash does with the queue journal.
 *
 * Usually the queues take their ends and tails from it, and no queue file is opened. If anything is
 * in doubt, its entries go to the files first, and recovery then judges them like any others.
 *
 * A segment of the journal is valid only while the checkpoint file is the one that this segment or
 * a predecessor names. A mark is a newer checkpoint, which is valid once the journal up to that
 * mark has been applied (S29).
 */
#include "store/state.h"

#include "base/log.h"
#include "store/queue/queue_tail.h"

#include <assert.h>

#define EACH_QUEUE(table, entry)                                                                   \
    for (size_t entry##_at = 0; ((entry) = map_next(&(table)->by_key, &entry##_at));)

/* Returns the queue of this table with the same name and kind, or NULL. */
static struct consume_queue *find_same(struct queues *queues, const struct consume_queue *q)
{
    struct consume_queue *same = queues_find(queues, q->topic->name, q->queue_id);
    return same && same->kind == q->kind ? same : NULL;
}

static bool has_stored_entries(const struct consume_queue *q)
{
    return q->first >= 0 && queue_stored_end(q) > q->first;
}

/* An operator may have deleted queues to have them rebuilt. Their tails alone would hinder that. */
static bool lacks_folders(struct store *s, struct journal_content *content)
{
    const struct map_entry *entry;
    EACH_QUEUE(&content->queues, entry)
    {
        const struct consume_queue *q = entry->value;
        if (has_stored_entries(q) && !find_same(&s->queues, q)) return true;
    }
    return false;
}

err_t journal_discard(struct store *s)
{
    struct queue_journal *j = &s->journal;
    bool exists;
    journal_content_free(j->content);
    j->content = NULL;
    err_t e = store_file_exists(s->fs, j->folder, &exists);
    if (e || !exists) return e;
    e = fs_remove_tree(s->fs, j->folder);
    return e ? e : fs_sync_folder(s->fs, s->options.root);
}

err_t journal_load(struct store *s, bool abnormal)
{
    struct queue_journal *j = &s->journal;
    j->on_disk = s->checkpoint;
    if (abnormal)
        j->content =
            journal_content_read(&s->queues.files, s->options.root, &j->on_disk, &j->number);
    if (j->content) j->log_synced = j->content->log_synced;
    if (!j->content || lacks_folders(s, j->content)) return journal_discard(s);
    s->checkpoint = j->content->mark;
    return NULL;
}

static bool knows_all_folders(struct store *s, struct journal_content *content)
{
    const struct map_entry *entry;
    EACH_QUEUE(&s->queues, entry)
    {
        if (!find_same(&content->queues, entry->value)) return false;
    }
    EACH_QUEUE(&content->queues, entry)
    {
        const struct consume_queue *q = entry->value;
        const struct queue_topic *topic = map_get(&s->queues.topics, q->topic->name);
        if (topic && topic->kind != q->kind) return false;
    }
    return true;
}

/* Returns why the queue files must be read, or NULL. */
static const char *find_doubt(struct store *s, struct journal_log_facts log)
{
    struct journal_content *content = s->journal.content;
    const struct replication *r = &s->replication;
    if (!s->options.journal_queues) return "queueJournalThreshold is 0";
    if (r->truncated || r->gated != r->was_gated) return "the log or its replication has changed";
    if (!content->is_complete || content->is_voided ||
        deleted_topics_since(&s->deleted_topics, content->position))
        return "queues were changed or deleted just before the crash";
    if (damage_count(&s->log.damage) || content->position > log.end ||
        content->position < log.scanned_from || log.visible < content->mark.resume_offset)
        return "the commit log has lost records";
    return knows_all_folders(s, content) ? NULL : "it does not have every queue";
}

static err_t restore_queue(struct store *s, struct consume_queue *from)
{
    if (!from->end && !queues_find(&s->queues, from->topic->name, from->queue_id)) return NULL;
    struct consume_queue *q = queues_get(&s->queues, from->topic->name, from->queue_id, from->kind);
    q->first = from->end ? from->first : -1;
    q->end = from->end;
    q->max = from->max;
    q->next = consume_queue_max(q);
    q->half_made = true; /* The crash may have interrupted the creation of its next file. */
    queue_tail_move(from, q);
    consume_queue_count(q);
    return consume_queue_skip_deleted_files(q);
}

static err_t restore_queues(struct store *s, int64_t position)
{
    struct queue_journal *j = &s->journal;
    const struct map_entry *entry;
    assert(j->content->is_complete && !j->content->is_voided); /* S29 */
    journal_content_cut(j->content, position);
    EACH_QUEUE(&j->content->queues, entry)
    {
        err_t e = restore_queue(s, entry->value);
        if (e) return e;
    }
    j->previous = j->content->last_number;
    j->bytes = j->content->last_bytes;
    journal_content_free(j->content);
    j->content = NULL;
    journal_continue(s, position);
    return NULL;
}

/* The journal may have lost the record of a deletion. */
static void drop_deleted_tails(struct store *s, struct journal_content *content)
{
    const struct map_entry *entry;
    EACH_QUEUE(&content->queues, entry)
    {
        struct consume_queue *q = entry->value;
        int64_t deleted = deleted_topics_end(&s->deleted_topics, q->topic->name);
        if (q->tail.n && queue_tail_get(q, q->end - 1).log_offset < deleted) queue_tail_cut(q, 0);
    }
}

static err_t write_to_files(struct store *s)
{
    struct queue_journal *j = &s->journal;
    drop_deleted_tails(s, j->content);
    err_t e = write_back_all(&j->content->queues, s->tasks);
    if (!e) e = fs_sync_all(s->fs, s->queues.files.folder[QUEUE_OF_SINGLES]);
    if (!e) e = flush_checkpoint(s->fs, s->checkpoint_path, &j->content->mark);
    if (e) return e;
    j->on_disk = j->content->mark;
    queues_done(&s->queues);
    store_init_queues(s);
    s->queues.files.mend = true;
    e = journal_discard(s);
    return e ? e : queues_discover(&s->queues);
}

err_t journal_restore(struct store *s, struct journal_log_facts log, int64_t *out_position)
{
    const struct journal_content *content = s->journal.content;
    *out_position = -1;
    if (!content) return NULL;
    err_t e = deleted_topics_merge(&s->deleted_topics, &content->deleted);
    if (e) return e;
    const char *doubt = find_doubt(s, log);
    if (doubt) {
        log_info("store.queue_journal_replayed why=\"%s\" text=\"writing the queue journal to the "
                 "consume queues, and checking each of them\"",
                 doubt);
        return write_to_files(s);
    }
    *out_position = content->position < log.visible ? content->position : log.visible;
    return restore_queues(s, *out_position);
}
