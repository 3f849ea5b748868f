#include "os/snapshot.h"

#include <stdatomic.h>
#include <stdlib.h>

struct shared_block {
    atomic_size_t references;
    void *memory;
};

struct part {
    struct shared_block *block;
    struct slice bytes;
};

struct shared_block *shared_block_new(void *memory)
{
    struct shared_block *block = must_alloc(sizeof *block);
    atomic_init(&block->references, 1);
    block->memory = memory;
    return block;
}

struct shared_block *shared_block_ref(struct shared_block *block)
{
    block->references++;
    return block;
}

void shared_block_unref(struct shared_block *block)
{
    if (!block || --block->references) return;
    free(block->memory);
    free(block);
}

bool shared_block_is_shared(const struct shared_block *block)
{
    return block->references > 1;
}

void snapshot_share(struct snapshot *snapshot, struct shared_block *block, struct slice bytes)
{
    buf_put(&snapshot->parts, &(struct part){shared_block_ref(block), bytes}, sizeof(struct part));
    snapshot->shared_bytes += bytes.n;
}

size_t snapshot_bytes(const struct snapshot *snapshot)
{
    return snapshot->head.n + snapshot->shared_bytes;
}

static void release_parts(struct snapshot *snapshot, bool keeps_bytes)
{
    struct part part;
    for (size_t at = 0; at < snapshot->parts.n; at += sizeof part) {
        memcpy(&part, snapshot->parts.p + at, sizeof part);
        if (keeps_bytes) buf_put_slice(&snapshot->head, part.bytes);
        shared_block_unref(part.block);
    }
    buf_done(&snapshot->parts);
    snapshot->shared_bytes = 0;
}

struct slice snapshot_join(struct snapshot *snapshot)
{
    buf_reserve(&snapshot->head, snapshot->shared_bytes);
    release_parts(snapshot, true);
    return buf_slice(&snapshot->head);
}

struct buf snapshot_take_text(struct snapshot *snapshot, snapshot_render_fn *render)
{
    snapshot_join(snapshot);
    struct buf joined = snapshot->head, text = BUF_EMPTY;
    snapshot->head = BUF_EMPTY;
    if (!render) return joined;
    render(buf_slice(&joined), &text);
    buf_done(&joined);
    return text;
}

void snapshot_done(struct snapshot *snapshot)
{
    release_parts(snapshot, false);
    buf_done(&snapshot->head);
}
