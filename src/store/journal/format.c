#include "store/journal/format.h"

#include "codec/bytes/crc.h"

#define MAGIC UINT64_C(0x536B794A726E6C31) /* "SkyJrnl1" */

enum { CRC_BYTES = 4, HEADER_CHECKPOINT_AT = 5 * 8 };

void journal_seal_block(struct buf *block, int64_t position)
{
    put_be32(block->p + 4, (uint32_t)(block->n - JOURNAL_BLOCK_HEAD_BYTES));
    put_be64(block->p + 8, (uint64_t)position);
    put_be32(block->p, crc_of(slice_skip(buf_slice(block), CRC_BYTES)));
}

size_t journal_block_bytes(const uint8_t head[static JOURNAL_BLOCK_HEAD_BYTES])
{
    return JOURNAL_BLOCK_HEAD_BYTES + (size_t)get_be32(head + 4);
}

bool journal_open_block(struct slice block, int64_t *out_position, struct slice *out_payload)
{
    *out_position = (int64_t)get_be64(block.p + 8);
    *out_payload = slice_skip(block, JOURNAL_BLOCK_HEAD_BYTES);
    return *out_position >= 0 && get_be32(block.p) == crc_of(slice_skip(block, CRC_BYTES));
}

static int64_t number_at(const uint8_t *bytes, size_t i)
{
    return (int64_t)get_be64(bytes + 8 * i);
}

void journal_put_checkpoint(struct buf *out, const struct checkpoint *c)
{
    const int64_t fields[] = {c->log_ms,         c->queues_ms, c->index_ms,
                              c->master_flushed, c->confirmed, c->queues_offset,
                              c->resume_offset,  c->messages,  c->counted_at};
    _Static_assert(sizeof fields == sizeof *c, "a field is missing");
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        buf_put_be64(out, (uint64_t)fields[i]);
}

struct checkpoint journal_get_checkpoint(const uint8_t b[static JOURNAL_CHECKPOINT_BYTES])
{
    return (struct checkpoint){number_at(b, 0), number_at(b, 1), number_at(b, 2),
                               number_at(b, 3), number_at(b, 4), number_at(b, 5),
                               number_at(b, 6), number_at(b, 7), number_at(b, 8)};
}

bool journal_same_checkpoint(const struct checkpoint *a, const struct checkpoint *b)
{
    uint8_t pages[2][CHECKPOINT_BYTES];
    checkpoint_encode(a, pages[0]);
    checkpoint_encode(b, pages[1]);
    return memcmp(pages[0], pages[1], CHECKPOINT_OURS_END) == 0;
}

void journal_put_header(struct buf *out, const struct journal_header *header)
{
    buf_put_be64(out, MAGIC);
    buf_put_be64(out, (uint64_t)header->previous);
    buf_put_be64(out, (uint64_t)header->previous_bytes);
    buf_put_be64(out, (uint64_t)header->file_entries[QUEUE_OF_SINGLES]);
    buf_put_be64(out, (uint64_t)header->file_entries[QUEUE_OF_BATCHES]);
    journal_put_checkpoint(out, &header->checkpoint);
}

bool journal_get_header(struct slice payload, struct journal_header *out)
{
    if (payload.n != HEADER_CHECKPOINT_AT + JOURNAL_CHECKPOINT_BYTES) return false;
    *out = (struct journal_header){
        .previous = number_at(payload.p, 1),
        .previous_bytes = number_at(payload.p, 2),
        .file_entries = {number_at(payload.p, 3), number_at(payload.p, 4)},
        .checkpoint = journal_get_checkpoint(payload.p + HEADER_CHECKPOINT_AT)};
    return get_be64(payload.p) == MAGIC;
}
