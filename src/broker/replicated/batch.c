#include "broker/replicated/batch.h"

#include "base/cursor.h"
#include "codec/bytes/delta.h"
#include "codec/bytes/crc.h"
#include "meta/names.h"

#include <inttypes.h>

enum { VERSION = 1, FLAG_FULL = 1, FLAG_LAST = 2 };
enum { ENTRY_ITEM = 1, ENTRY_DELETION = 2 };
enum { BORROWED_MIN_BYTES = 256 << 10 };

static void release_item(struct state_image *image, enum table_id item)
{
    if (!image->blocks[item]) buf_done(&image->items[item]);
    shared_block_unref(image->blocks[item]);
    image->items[item] = BUF_EMPTY;
    image->blocks[item] = NULL;
}

void state_image_done(struct state_image *image)
{
    for (enum table_id i = 0; i < TABLE_COUNT; i++)
        release_item(image, i);
}

size_t state_image_bytes(const struct state_image *image)
{
    size_t bytes = 0;
    for (enum table_id i = 0; i < TABLE_COUNT; i++)
        bytes += image->items[i].n;
    return bytes;
}

void state_image_take(struct state_image *to, struct state_image *from, uint64_t items)
{
    for (enum table_id i = 0; i < TABLE_COUNT; i++) {
        if (!(items & state_item_bit(i))) continue;
        release_item(to, i);
        to->items[i] = from->items[i];
        to->blocks[i] = from->blocks[i];
        from->items[i] = BUF_EMPTY;
        from->blocks[i] = NULL;
    }
}

static struct shared_block *block_of(struct state_image *image, enum table_id item)
{
    if (!image->blocks[item]) image->blocks[item] = shared_block_new(image->items[item].p);
    return image->blocks[item];
}

void state_image_share(struct state_image *image, enum table_id item, struct snapshot *out)
{
    if (!image->items[item].n) return;
    snapshot_share(out, block_of(image, item), buf_slice(&image->items[item]));
}

void state_image_extend(struct state_image *from, enum table_id item, struct slice more,
                        struct state_image *out)
{
    const struct buf *old = &from->items[item];
    if (old->n && old->cap - old->n >= more.n) {
        out->blocks[item] = shared_block_ref(block_of(from, item));
        out->items[item] = *old;
    } else {
        buf_reserve(&out->items[item], 2 * old->n + more.n);
        buf_put_slice(&out->items[item], buf_slice(old));
    }
    buf_put_slice(&out->items[item], more);
}

/* --- writing --- */

void state_header_encode(const struct state_header *header, struct buf *out)
{
    buf_put_u8(out, VERSION);
    buf_put_u8(out, (header->full ? FLAG_FULL : 0) | (header->last ? FLAG_LAST : 0));
    buf_put_be32(out, header->part);
    buf_put_be64(out, header->full ? 0 : (uint64_t)header->base);
}

static uint32_t checksum(struct slice text)
{
    return text.n ? crc_of(text) : 0;
}

void batch_put_item(struct buf *batch, enum table_id item, struct slice before, struct slice after)
{
    buf_put_u8(batch, ENTRY_ITEM);
    buf_put_be32(batch, 0);
    size_t start = batch->n;
    buf_put_u8(batch, (uint8_t)item);
    buf_put_be32(batch, checksum(after));
    delta_encode(before, after, batch);
    put_be32(batch->p + start - 4, (uint32_t)(batch->n - start));
}

void batch_put_deletion(struct buf *batch, struct slice topic)
{
    buf_put_u8(batch, ENTRY_DELETION);
    buf_put_counted(batch, topic);
}

/* --- reading --- */

bool state_header_decode(struct slice body, struct state_header *out)
{
    struct cursor c = {body};
    uint8_t version = cursor_u8(&c);
    uint8_t flags = cursor_u8(&c);
    uint32_t part = cursor_u32(&c);
    int64_t base = cursor_i64(&c);
    if (c.failed || version != VERSION || flags > (FLAG_FULL | FLAG_LAST) || base < 0) return false;
    *out = (struct state_header){flags & FLAG_FULL, flags & FLAG_LAST, part, base};
    return true;
}

void batch_reader_done(struct batch_reader *r)
{
    state_image_done(&r->image);
    buf_done(&r->batch);
}

static void report_deletions(const struct batch_reader *r)
{
    for (struct cursor c = {buf_slice(&r->batch)}; c.rest.n;) {
        uint8_t kind = cursor_u8(&c);
        struct slice topic = cursor_counted(&c);
        bool is_valid = topic.n && topic.n <= RETRY_TOPIC_NAME_MAX && !topic_name_is_private(topic);
        if (kind == ENTRY_DELETION && is_valid) r->deleted(r->ctx, topic, r->batch_log_offset);
    }
}

/* A large file of a full batch stays in the batch's memory, at most until the next full batch. */
static bool borrow_item(struct slice delta, struct shared_block *full_batch, enum table_id item,
                        struct state_image *after)
{
    if (!full_batch || saved_tables[item].failover != SAVED_FILE) return false;
    struct slice text = delta_whole_text(delta);
    if (text.n < BORROWED_MIN_BYTES || text.n > STATE_ITEM_MAX_BYTES) return false;
    after->items[item] = (struct buf){(uint8_t *)text.p, text.n, text.n};
    after->blocks[item] = shared_block_ref(full_batch);
    return true;
}

/* The list of offset changes grows with nearly every batch. */
static bool extend_item(struct slice delta, struct state_image *before, enum table_id item,
                        struct state_image *after)
{
    if (item != TABLE_OFFSET_CHANGES) return false;
    struct slice more = delta_appended_text(buf_slice(&before->items[item]), delta);
    if (!more.n || before->items[item].n + more.n > STATE_ITEM_MAX_BYTES) return false;
    state_image_extend(before, item, more, after);
    return true;
}

/* Items of a later release are skipped, so that a group can be upgraded one broker at a time. */
static bool decode_item(struct slice entry, struct state_image *before,
                        struct shared_block *full_batch, struct state_image *after, uint64_t *items)
{
    struct cursor c = {entry};
    enum table_id item = cursor_u8(&c);
    uint32_t crc = cursor_u32(&c);
    if (c.failed) return false;
    if (item >= TABLE_COUNT) return true;
    if (*items & state_item_bit(item)) return false;
    *items |= state_item_bit(item);
    struct buf *text = &after->items[item];
    bool has_text =
        borrow_item(c.rest, full_batch, item, after) || extend_item(c.rest, before, item, after) ||
        delta_apply(buf_slice(&before->items[item]), c.rest, STATE_ITEM_MAX_BYTES, text);
    return has_text && checksum(buf_slice(text)) == crc;
}

/* The image changes only if the whole batch is sound. A full batch is consumed. */
static bool apply_items(struct batch_reader *r, bool full)
{
    struct state_image empty = {0}, after = {0};
    struct shared_block *full_batch = full ? shared_block_new(r->batch.p) : NULL;
    uint64_t items = 0;
    bool is_sound = true;
    for (struct cursor c = {buf_slice(&r->batch)}; is_sound && c.rest.n;) {
        uint8_t kind = cursor_u8(&c);
        struct slice entry = cursor_counted(&c);
        is_sound = !c.failed;
        if (is_sound && kind == ENTRY_ITEM) {
            is_sound = decode_item(entry, full ? &empty : &r->image, full_batch, &after, &items);
        }
    }
    if (full) items = state_item_bit(TABLE_COUNT) - 1;
    if (is_sound) {
        state_image_take(&r->image, &after, items);
        r->changed |= items;
    }
    state_image_done(&after);
    if (full) r->batch = BUF_EMPTY;
    shared_block_unref(full_batch);
    return is_sound;
}

static void drop_batch(struct batch_reader *r)
{
    buf_done(&r->batch);
    r->parts = 0;
}

static err_t lose_image(struct batch_reader *r, int64_t log_offset, const char *why)
{
    drop_batch(r);
    r->has_image = false;
    return err_new(ERR_CORRUPT, "the state record at commit log offset %" PRId64 " %s", log_offset,
                   why);
}

static err_t complete_batch(struct batch_reader *r, bool full)
{
    report_deletions(r);
    if ((full || r->has_image) && !apply_items(r, full)) {
        return lose_image(r, r->batch_log_offset, "is malformed or has a wrong checksum");
    }
    if (full) {
        r->has_image = true;
        r->full_log_offset = r->batch_log_offset;
    }
    drop_batch(r);
    return NULL;
}

err_t batch_reader_feed(struct batch_reader *r, struct slice body, int64_t queue_offset,
                        int64_t log_offset)
{
    struct state_header header;
    if (!state_header_decode(body, &header)) {
        return lose_image(r, log_offset, "is malformed or comes from a later release");
    }
    bool follows = queue_offset == r->next_queue_offset;
    bool is_fresh_start = header.full && header.part == 0;
    r->next_queue_offset = queue_offset + 1;
    if (header.part == 0) {
        drop_batch(r); /* its leader stopped before the last record */
        r->batch_log_offset = log_offset;
    }
    if (!is_fresh_start && (!follows || header.part != r->parts)) {
        if (r->has_image) return lose_image(r, log_offset, "follows a missing record");
        if (header.part) {
            drop_batch(r); /* this replica's log starts inside a batch */
            return NULL;
        }
    }
    if (r->batch.n + body.n - STATE_HEADER_BYTES > STATE_BATCH_MAX_BYTES) {
        return lose_image(r, log_offset, "belongs to a batch that is too large");
    }
    /* Growing would copy the records so far. */
    if (is_fresh_start && !header.last)
        buf_reserve(&r->batch, state_image_bytes(&r->image) / 4 * 5);
    buf_put_slice(&r->batch, slice_skip(body, STATE_HEADER_BYTES));
    r->parts++;
    return header.last ? complete_batch(r, header.full) : NULL;
}
