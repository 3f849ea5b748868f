#include "store/journal/content.h"

#include "store/queue/queue_tail.h"

#include <stdio.h>
#include <stdlib.h>

enum { READ_BYTES = 1 << 20, NAME_HEAD_BYTES = 5, QUEUE_FIELD_BYTES = 25 };

/* Entry numbers are turned into byte offsets, and segment numbers grow. */
#define NUMBER_MAX (INT64_C(1) << 56)

/* --- Blocks --- */

struct block_reader {
    struct file *file;
    int64_t size;
    int64_t at; /* The end of the valid blocks so far. */
    struct buf window;
    int64_t window_at;
};

/* Returns the next bytes of the file, or NULL if it does not have them. */
static const uint8_t *peek(struct block_reader *r, size_t bytes)
{
    if ((int64_t)bytes > r->size - r->at) return NULL;
    if (r->at + (int64_t)bytes > r->window_at + (int64_t)r->window.n) {
        size_t wanted = bytes > READ_BYTES ? bytes : READ_BYTES, got = 0;
        if ((int64_t)wanted > r->size - r->at) wanted = (size_t)(r->size - r->at);
        buf_clear(&r->window);
        err_t e = file_read_at(r->file, r->at, buf_take(&r->window, wanted), wanted, &got);
        r->window.n = e ? 0 : got;
        r->window_at = r->at;
        err_drop(e, "the segment ends here");
        if (r->window.n < bytes) return NULL;
    }
    return r->window.p + (r->at - r->window_at);
}

static bool next_block(struct block_reader *r, int64_t *out_position, struct slice *out_payload)
{
    const uint8_t *p = peek(r, JOURNAL_BLOCK_HEAD_BYTES);
    if (!p) return false;
    size_t bytes = journal_block_bytes(p);
    p = peek(r, bytes);
    if (!p || !journal_open_block(slice_of(p, bytes), out_position, out_payload)) return false;
    r->at += (int64_t)bytes;
    return true;
}

/* --- Records: each function returns false for an invalid one --- */

struct reading {
    const struct queue_files *files;
    const char *root, *folder;
    const struct checkpoint *checkpoint;
    struct journal_content *content;
    struct buf by_id; /* struct consume_queue * */
    struct slice rest;
    int64_t highest;
    bool is_invalid;
};

static const uint8_t *take(struct reading *r, size_t bytes)
{
    const uint8_t *p = r->rest.p;
    if (r->rest.n < bytes) return NULL;
    r->rest = slice_skip(r->rest, bytes);
    return p;
}

static bool take_name(struct reading *r, struct slice *out_topic, int32_t *out_queue_id)
{
    const uint8_t *head = take(r, NAME_HEAD_BYTES);
    const uint8_t *topic = head ? take(r, head[4]) : NULL;
    if (!topic) return false;
    *out_queue_id = (int32_t)get_be32(head);
    *out_topic = slice_of(topic, head[4]);
    return queue_topic_is_legal(*out_topic);
}

static bool are_possible_ends(int64_t first, int64_t end, int64_t max, int64_t file_entries)
{
    if (end < 0 || end >= NUMBER_MAX || max < 0 || max >= QUEUE_OFFSET_MAX) return false;
    return first == -1 || (first >= 0 && first <= end && first % file_entries == 0);
}

/* A queue that an earlier segment has named keeps its tail. */
static bool read_queue(struct reading *r)
{
    struct queues *queues = &r->content->queues;
    struct slice topic;
    int32_t queue_id;
    const uint8_t *p = take_name(r, &topic, &queue_id) ? take(r, QUEUE_FIELD_BYTES) : NULL;
    if (!p || p[0] >= QUEUE_KINDS) return false;
    enum queue_kind kind = p[0];
    int64_t first = (int64_t)get_be64(p + 1), end = (int64_t)get_be64(p + 9);
    int64_t max = (int64_t)get_be64(p + 17);
    if (!are_possible_ends(first, end, max, r->files->file_entries[kind])) return false;
    struct consume_queue *q = queues_get(queues, topic, queue_id, kind);
    if (q->kind != kind || (q->tail.n && q->end != end)) return false;
    if (!q->tail.n) q->first = first;
    q->end = end;
    q->max = max;
    buf_put(&r->by_id, &q, sizeof q);
    return true;
}

static bool read_entry(struct reading *r, uint32_t id, int64_t position)
{
    struct consume_queue *q;
    if (id >= r->by_id.n / sizeof q) return false;
    memcpy(&q, r->by_id.p + id * sizeof q, sizeof q);
    const uint8_t *p = take(r, (size_t)queue_kind_entry_bytes(q->kind));
    if (!p || q->deleted) return false;
    struct queue_entry entry =
        q->kind == QUEUE_OF_BATCHES ? batch_entry_get(p) : queue_entry_get(p, q->end);
    if (!queue_entry_is_written(entry) || entry.log_offset > position - entry.size) return false;
    queue_tail_add(q, &entry);
    return true;
}

static bool void_marks(struct reading *r)
{
    r->content->mark = *r->checkpoint;
    r->content->is_voided = true;
    return true;
}

static bool read_forget(struct reading *r)
{
    struct slice topic;
    int32_t queue_id;
    if (!take_name(r, &topic, &queue_id)) return false;
    struct consume_queue *q = queues_find(&r->content->queues, topic, queue_id);
    if (q) queues_remove(&r->content->queues, q);
    return void_marks(r);
}

static bool read_deletion(struct reading *r)
{
    const uint8_t *head = take(r, sizeof(int64_t) + 1);
    const uint8_t *name = head ? take(r, head[8]) : NULL;
    if (!name) return false;
    struct slice topic = slice_of(name, head[8]);
    if (!queue_topic_is_legal(topic) || (int64_t)get_be64(head) < 0) return false;
    int64_t *offset = must_alloc(sizeof *offset);
    *offset = (int64_t)get_be64(head);
    free(map_put(&r->content->deleted, topic, offset));
    return true;
}

/* A sync that began in the previous segment gives a mark that may be older than the checkpoint. */
static bool read_mark(struct reading *r, int64_t position)
{
    const uint8_t *p = take(r, JOURNAL_CHECKPOINT_BYTES);
    if (!p) return false;
    struct checkpoint mark = journal_get_checkpoint(p);
    if (mark.resume_offset < 0 || mark.resume_offset > position || mark.messages < 0) return false;
    if (mark.resume_offset < r->checkpoint->resume_offset) return true;
    r->content->mark = mark;
    r->content->log_synced = mark.resume_offset;
    r->content->is_voided = false;
    return true;
}

static bool read_record(struct reading *r, int64_t position)
{
    const uint8_t *p = take(r, sizeof(uint32_t));
    if (!p) return false;
    uint32_t tag = get_be32(p);
    switch (tag) {
    case JOURNAL_QUEUE: return read_queue(r);
    case JOURNAL_FORGET: return read_forget(r);
    case JOURNAL_DELETED: return read_deletion(r);
    case JOURNAL_VOID: return void_marks(r);
    case JOURNAL_MARK: return read_mark(r, position);
    case JOURNAL_COMPLETE: r->content->is_complete = true; return true;
    default: return read_entry(r, tag, position);
    }
}

/* --- Segments --- */

static bool is_next_segment(const struct reading *r, const struct journal_header *header)
{
    const struct journal_content *content = r->content;
    if (memcmp(header->file_entries, r->files->file_entries, sizeof header->file_entries) != 0)
        return false;
    if (!content) return journal_same_checkpoint(&header->checkpoint, r->checkpoint);
    return header->previous == content->last_number &&
           header->previous_bytes == content->last_bytes;
}

static void read_blocks(struct reading *r, struct block_reader *blocks, int64_t number)
{
    struct journal_header header;
    int64_t position;
    if (!next_block(blocks, &position, &r->rest) || !journal_get_header(r->rest, &header) ||
        !is_next_segment(r, &header))
        return;
    if (!r->content) {
        r->content = must_zero(sizeof *r->content);
        r->content->mark = *r->checkpoint;
        queues_init(&r->content->queues, r->files->fs, r->root, r->files->file_entries);
    }
    struct journal_content *content = r->content;
    journal_content_cut(content, position); /* As the start did that began this segment. */
    content->position = position;
    buf_clear(&r->by_id);
    while (!r->is_invalid && next_block(blocks, &position, &r->rest)) {
        r->is_invalid = position < content->position;
        content->position = position;
        while (!r->is_invalid && r->rest.n)
            r->is_invalid = !read_record(r, position);
    }
    content->last_number = number;
    content->last_bytes = blocks->at;
}

static void read_segment(void *ctx, const char *name)
{
    struct reading *r = ctx;
    struct block_reader blocks = {0};
    char path[PATH_BYTES];
    int64_t number;
    if (!segment_start(name, &number) || number >= NUMBER_MAX) return;
    r->highest = number;
    segment_path(path, r->folder, number);
    err_t e = fs_open(r->files->fs, path, FILE_READ, &blocks.file);
    if (!e) e = file_size(blocks.file, &blocks.size);
    if (!e && !r->is_invalid) read_blocks(r, &blocks, number);
    err_drop(e, "the journal ends before this segment");
    file_close(blocks.file);
    buf_done(&blocks.window);
}

struct journal_content *journal_content_read(const struct queue_files *files, const char *root,
                                             const struct checkpoint *checkpoint,
                                             int64_t *out_highest)
{
    char folder[PATH_BYTES];
    snprintf(folder, sizeof folder, "%s/" QUEUE_JOURNAL, root);
    struct reading r = {.files = files, .root = root, .folder = folder, .checkpoint = checkpoint};
    err_t e = fs_list(files->fs, folder, read_segment, &r);
    buf_done(&r.by_id);
    *out_highest = r.highest;
    if (!e && !r.is_invalid) return r.content;
    err_drop(e, "the commit log has everything that the journal has");
    journal_content_free(r.content);
    return NULL;
}

void journal_content_cut(struct journal_content *content, int64_t position)
{
    const struct map_entry *entry;
    if (position >= content->position) return;
    for (size_t at = 0; (entry = map_next(&content->queues.by_key, &at));)
        queue_tail_take_back(entry->value, position);
    content->position = position;
}

void journal_content_free(struct journal_content *content)
{
    if (!content) return;
    queues_done(&content->queues);
    map_done_with(&content->deleted, free);
    free(content);
}
