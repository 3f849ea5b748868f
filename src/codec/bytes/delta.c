/* The common prefix and suffix are copied. For the rest, the old text is indexed in blocks, and a
 * block that is found in the new text is extended in both directions. */
#include "codec/bytes/delta.h"

#include "base/cursor.h"

#include <stdlib.h>

enum { OP_COPY = 1, OP_INSERT = 2 };
enum {
    BLOCK_BYTES = 32,
    COMPARE_BYTES = 256,
    /* After this many misses in a row the search takes longer steps, so new text costs little. */
    MISSES_PER_STEP = 256,
};

/* Marks a block that the old text has several times. Matching it would mostly copy a few bytes from
 * the wrong place, and then miss the block that finds the right one. */
#define REPEATED (UINT32_C(1) << 31)

struct block_index {
    uint32_t *slots; /* the position of a block in the old text, plus one; 0: empty */
    unsigned bits;
};

static size_t common_prefix(struct slice a, struct slice b)
{
    size_t most = a.n < b.n ? a.n : b.n;
    size_t n = a.p == b.p ? most : 0;
    while (most - n >= COMPARE_BYTES && !memcmp(a.p + n, b.p + n, COMPARE_BYTES)) {
        n += COMPARE_BYTES;
    }
    while (n < most && a.p[n] == b.p[n])
        n++;
    return n;
}

static size_t common_suffix(struct slice a, struct slice b)
{
    size_t most = a.n < b.n ? a.n : b.n;
    size_t n = 0;
    while (most - n >= COMPARE_BYTES) {
        size_t back = n + COMPARE_BYTES;
        if (memcmp(a.p + a.n - back, b.p + b.n - back, COMPARE_BYTES) != 0) break;
        n = back;
    }
    while (n < most && a.p[a.n - n - 1] == b.p[b.n - n - 1])
        n++;
    return n;
}

static uint32_t *slot_of(const struct block_index *index, const uint8_t *block)
{
    uint64_t hash = 0;
    for (size_t at = 0; at < BLOCK_BYTES; at += sizeof hash) {
        hash = (hash ^ hash >> 29 ^ get_be64(block + at)) * UINT64_C(0x9E3779B97F4A7C15);
    }
    return &index->slots[hash >> (64 - index->bits)];
}

static struct block_index index_blocks(struct slice text, size_t from, size_t to)
{
    struct block_index index = {.bits = 4};
    while ((size_t)BLOCK_BYTES << index.bits < 2 * (to - from))
        index.bits++;
    index.slots = must_zero(sizeof *index.slots << index.bits);
    for (size_t at = from; at + BLOCK_BYTES <= to; at += BLOCK_BYTES) {
        uint32_t *slot = slot_of(&index, text.p + at);
        if (*slot & REPEATED) continue;
        bool is_repeated = *slot && !memcmp(text.p + *slot - 1, text.p + at, BLOCK_BYTES);
        *slot = is_repeated ? REPEATED : (uint32_t)at + 1;
    }
    return index;
}

static void put_copy(size_t from, size_t n, struct buf *out)
{
    if (!n) return;
    buf_put_u8(out, OP_COPY);
    buf_put_be32(out, (uint32_t)from);
    buf_put_be32(out, (uint32_t)n);
}

static void put_insert(struct slice bytes, struct buf *out)
{
    if (!bytes.n) return;
    buf_put_u8(out, OP_INSERT);
    buf_put_counted(out, bytes);
}

static void encode_middle(struct slice before, const struct block_index *index, struct slice rest,
                          struct buf *out)
{
    size_t at = 0;
    for (size_t misses = 0; at + BLOCK_BYTES <= rest.n;) {
        size_t from = *slot_of(index, rest.p + at) & ~REPEATED;
        size_t n = from ? common_prefix(slice_skip(before, from - 1), slice_skip(rest, at)) : 0;
        if (n < BLOCK_BYTES) {
            at += 1 + 2 * (misses++ / MISSES_PER_STEP); /* an odd step meets every alignment */
            continue;
        }
        from--;
        size_t back = common_suffix(slice_of(before.p, from), slice_of(rest.p, at));
        put_insert(slice_of(rest.p, at - back), out);
        put_copy(from - back, back + n, out);
        rest = slice_skip(rest, at + n);
        at = 0;
        misses = 0;
    }
    put_insert(rest, out);
}

void delta_encode(struct slice before, struct slice after, struct buf *out)
{
    size_t prefix = common_prefix(before, after);
    struct slice middle = slice_skip(after, prefix);
    size_t suffix = common_suffix(slice_skip(before, prefix), middle);
    size_t end = before.n - suffix;
    middle.n -= suffix;
    put_copy(0, prefix, out);
    if (end - prefix < BLOCK_BYTES || middle.n < BLOCK_BYTES) {
        put_insert(middle, out);
    } else {
        struct block_index index = index_blocks(before, prefix, end);
        encode_middle(before, &index, middle, out);
        free(index.slots);
    }
    put_copy(end, suffix, out);
}

static bool read_operation(struct cursor *c, struct slice before, struct slice *out)
{
    uint8_t op = cursor_u8(c);
    if (op == OP_INSERT) {
        *out = cursor_counted(c);
        return !c->failed;
    }
    struct cursor source = {before};
    cursor_bytes(&source, cursor_u32(c));
    *out = cursor_bytes(&source, cursor_u32(c));
    return op == OP_COPY && !c->failed && !source.failed;
}

bool delta_apply(struct slice before, struct slice delta, size_t limit_bytes, struct buf *out)
{
    struct slice bytes;
    size_t total = out->n;
    for (struct cursor c = {delta}; c.rest.n; total += bytes.n) {
        if (!read_operation(&c, before, &bytes) || total + bytes.n > limit_bytes) return false;
    }
    buf_reserve(out, total - out->n); /* Growing would copy a large text once more. */
    for (struct cursor c = {delta}; c.rest.n && read_operation(&c, before, &bytes);)
        buf_put_slice(out, bytes);
    return true;
}

struct slice delta_whole_text(struct slice delta)
{
    struct cursor c = {delta};
    struct slice text;
    return read_operation(&c, SLICE(""), &text) && !c.rest.n ? text : SLICE("");
}

struct slice delta_appended_text(struct slice before, struct slice delta)
{
    struct cursor c = {delta};
    struct slice kept;
    bool keeps_all = read_operation(&c, before, &kept) && kept.p == before.p && kept.n == before.n;
    return keeps_all ? delta_whole_text(c.rest) : SLICE("");
}
