/* format.h: the files of the queue journal, root/queue-journal/NUMBER. All numbers are big-endian.
 *
 * A segment is a sequence of blocks, and ends before the first one that is incomplete or corrupt.
 *
 *   block     crc u32 of the rest | payload bytes u32 | position i64 | payload
 *
 * With a block, the journal has the entries of all records before the commit log offset
 * `position`. The first payload is the header:
 *
 *   header    magic u64 | previous segment i64 | its length i64 | entries in a queue file i64 x 2 |
 *             checkpoint
 *   checkpoint  the nine i64 of struct checkpoint
 *
 * Every other payload is a sequence of records, each of which begins with a tag u32:
 *
 *   QUEUE     name | kind u8 | first i64 | stored i64 | max i64
 *             The files have the queue's entries before `stored`. The queue gets the next id, from
 *             0 in each segment.
 *   an id     the next entry of that queue, as in its files
 *   FORGET    name: the queue was deleted or changed in its files. Also a VOID.
 *   DELETED   offset i64 | topic bytes u8 | topic: a line that `topics-deleted` may not have yet
 *   VOID      Queue files have changes that are not synced, so no earlier MARK counts.
 *   MARK      checkpoint: it holds for the queue files together with the journal up to here.
 *   COMPLETE  The segment has named every queue.
 *
 *   name      queue id i32 | topic bytes u8 | topic
 */
#ifndef SKYLARK_STORE_JOURNAL_FORMAT_H
#define SKYLARK_STORE_JOURNAL_FORMAT_H

#include "base/buf.h"
#include "codec/stored/checkpoint.h"
#include "codec/stored/queue_entry.h"

#define QUEUE_JOURNAL "queue-journal"

enum { JOURNAL_BLOCK_HEAD_BYTES = 16, JOURNAL_CHECKPOINT_BYTES = 9 * 8 };

enum journal_tag {
    JOURNAL_QUEUE = 0x7fffff00,
    JOURNAL_FORGET,
    JOURNAL_VOID,
    JOURNAL_MARK,
    JOURNAL_COMPLETE,
    JOURNAL_DELETED,
};

struct journal_header {
    /* The segment that this one continues, and its length; -1 if there is none. */
    int64_t previous, previous_bytes;
    int64_t file_entries[QUEUE_KINDS];
    /* While the file `checkpoint` has this content, no earlier segment is needed. */
    struct checkpoint checkpoint;
};

/* Fills in the head of a block, for which the buffer has room at its start. */
void journal_seal_block(struct buf *block, int64_t position);
/* Returns the length of the block with this head. */
size_t journal_block_bytes(const uint8_t head[static JOURNAL_BLOCK_HEAD_BYTES]);
/* Returns false if the block is corrupt. */
bool journal_open_block(struct slice block, int64_t *out_position, struct slice *out_payload);

void journal_put_header(struct buf *out, const struct journal_header *header);
bool journal_get_header(struct slice payload, struct journal_header *out);
void journal_put_checkpoint(struct buf *out, const struct checkpoint *checkpoint);
struct checkpoint journal_get_checkpoint(const uint8_t bytes[static JOURNAL_CHECKPOINT_BYTES]);
/* Returns whether both are read back the same from the file `checkpoint`. */
bool journal_same_checkpoint(const struct checkpoint *a, const struct checkpoint *b);

#endif
