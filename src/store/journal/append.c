/* append.c: appends to the queue journal. An error ends the segment and loses nothing (S29). */
#include "store/state.h"

#include "base/log.h"
#include "store/queue/queue_tail.h"

#include <assert.h>

static struct buf *block_of(struct queue_journal *j)
{
    if (!j->block.n) buf_take(&j->block, JOURNAL_BLOCK_HEAD_BYTES);
    return &j->block;
}

void journal_add_tag(struct queue_journal *j, enum journal_tag tag)
{
    buf_put_be32(block_of(j), tag);
}

static void add_name(struct queue_journal *j, enum journal_tag tag, const struct consume_queue *q)
{
    journal_add_tag(j, tag);
    buf_put_be32(&j->block, (uint32_t)q->queue_id);
    buf_put_u8(&j->block, (uint8_t)q->topic->name.n);
    buf_put_slice(&j->block, q->topic->name);
}

static void add_entry_bytes(struct queue_journal *j, uint32_t id, struct slice entry)
{
    uint8_t *p = buf_take(block_of(j), sizeof id + entry.n);
    put_be32(p, id);
    memcpy(p + sizeof id, entry.p, entry.n);
}

/* The entries that a queue has when a cycle first meets it are older than the cycle. */
static void join_cycle(const struct queue_journal *j, struct consume_queue *q)
{
    if (q->journal.generation == j->generation) return;
    q->journal.generation = j->generation;
    q->journal.due_end = q->end;
}

/* After a FORGET the reader knows nothing of the queue, so its tail is repeated. */
RARE_PATH static void define_queue(struct queue_journal *j, struct consume_queue *q)
{
    size_t entry_bytes = (size_t)queue_kind_entry_bytes(q->kind);
    bool repeats_tail = list_linked(&q->journal.in_changed);
    join_cycle(j, q);
    list_remove(&q->journal.in_changed);
    q->journal.id = j->next_id++;
    add_name(j, JOURNAL_QUEUE, q);
    buf_put_u8(&j->block, (uint8_t)q->kind);
    buf_put_be64(&j->block, (uint64_t)q->first);
    buf_put_be64(&j->block, (uint64_t)(repeats_tail ? queue_stored_end(q) : q->end));
    buf_put_be64(&j->block, (uint64_t)q->max);
    for (size_t at = 0; repeats_tail && at < q->tail.n; at += entry_bytes)
        add_entry_bytes(j, q->journal.id, slice_of(q->tail.p + at, entry_bytes));
}

void journal_add_queue(struct queue_journal *j, struct consume_queue *q)
{
    if (q->journal.generation != j->generation || list_linked(&q->journal.in_changed))
        define_queue(j, q);
}

HOT_PATH void journal_add_entry(struct queue_journal *j, struct consume_queue *q,
                                const struct queue_entry *entry)
{
    journal_add_queue(j, q);
    add_entry_bytes(j, q->journal.id, queue_tail_add(q, entry));
}

void journal_add_mark(struct queue_journal *j, const struct checkpoint *mark)
{
    assert(mark->resume_offset >= j->voided_at); /* S29 */
    journal_add_tag(j, JOURNAL_MARK);
    journal_put_checkpoint(&j->block, mark);
    j->marked = mark->resume_offset;
}

void journal_add_deletion(struct queue_journal *j, struct slice topic, int64_t log_offset)
{
    journal_add_tag(j, JOURNAL_DELETED);
    buf_put_be64(&j->block, (uint64_t)log_offset);
    buf_put_u8(&j->block, (uint8_t)topic.n);
    buf_put_slice(&j->block, topic);
}

static void void_marks(struct queue_journal *j)
{
    j->marked = j->voided_at = -1; /* journal_write() knows the position. */
    j->may_mark = false;
}

void journal_add_void(struct store *s)
{
    journal_add_tag(&s->journal, JOURNAL_VOID);
    void_marks(&s->journal);
}

void journal_before_change(void *store, struct consume_queue *q)
{
    struct queue_journal *j = &((struct store *)store)->journal;
    if (write_back_cancel(&j->write_back, q) && j->phase == JOURNAL_WALKING) {
        list_remove(&q->journal.in_cycle);
        list_add(&j->unvisited, &q->journal.in_cycle);
    }
    if (list_linked(&q->journal.in_changed)) return;
    join_cycle(j, q);
    add_name(j, JOURNAL_FORGET, q);
    list_add(&j->changed, &q->journal.in_changed);
    void_marks(j);
}

/* Takes e. */
RARE_PATH static void give_up_segment(struct queue_journal *j, err_t e)
{
    if (!j->has_warned)
        log_warn("store.queue_journal_failed text=\"%s\" effect=\"no message is at risk; until it "
                 "works again, a start after a crash takes longer\"",
                 err_text(e));
    err_free(e);
    j->has_warned = true;
    file_close(j->file);
    j->file = NULL;
}

static void write_block(struct queue_journal *j)
{
    enum { KEPT_BYTES = 256 << 10 };
    if (j->file) {
        journal_seal_block(&j->block, j->position);
        err_t e = file_write_at(j->file, j->bytes, j->block.p, j->block.n);
        j->bytes += (int64_t)j->block.n;
        if (e) give_up_segment(j, e);
    }
    if (j->block.cap > KEPT_BYTES) buf_done(&j->block);
    buf_clear(&j->block);
}

void journal_write(struct store *s)
{
    struct queue_journal *j = &s->journal;
    if (!j->block.n) return;
    LIST_EACH(&j->changed, node)
        define_queue(j, LIST_OWNER(node, struct consume_queue, journal.in_changed));
    if (s->visible > j->position) j->position = s->visible;
    if (j->voided_at < 0) j->voided_at = j->position;
    write_block(j);
}

void journal_begin_segment(struct store *s, int64_t position, const struct checkpoint *checkpoint)
{
    struct queue_journal *j = &s->journal;
    char path[PATH_BYTES];
    journal_write(s);
    struct journal_header header = {
        .previous = j->previous, .previous_bytes = j->bytes, .checkpoint = *checkpoint};
    if (journal_is_on(j)) header.previous = j->previous = j->file ? j->number : -1;
    memcpy(header.file_entries, s->queues.files.file_entries, sizeof header.file_entries);
    file_close(j->file);
    j->file = NULL;
    j->generation++;
    j->next_id = 0;
    j->bytes = 0;
    j->position = position;
    j->is_new = true;
    segment_path(path, j->folder, ++j->number);
    err_t e = fs_make_folder(s->fs, j->folder);
    if (!e) e = fs_open(s->fs, path, FILE_CREATE, &j->file);
    if (e) give_up_segment(j, e);
    journal_put_header(block_of(j), &header);
    write_block(j);
    if (j->file) j->has_warned = false;
}

struct deletion {
    struct fs *fs;
    const char *folder;
    int64_t before;
};

static void delete_segment(void *ctx, const char *name)
{
    const struct deletion *deletion = ctx;
    char path[PATH_BYTES];
    int64_t number;
    if (!segment_start(name, &number) || number >= deletion->before) return;
    segment_path(path, deletion->folder, number);
    err_drop(fs_remove(deletion->fs, path), "the next cycle or start deletes it");
}

void journal_delete_segments(struct fs *fs, const char *folder, int64_t before)
{
    struct deletion deletion = {fs, folder, before};
    err_drop(fs_list(fs, folder, delete_segment, &deletion),
             "the next cycle or start deletes them");
}
