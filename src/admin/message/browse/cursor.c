#include "admin/message/browse/cursor.h"

#include "codec/bytes/base64.h"
#include "codec/bytes/java_hash.h"

#include <stdlib.h>

enum { VERSION = 1, HEAD_BYTES = 6, HASH_AT = 2, NEW_RUN = 0 };

static int by_queue(const void *a, const void *b)
{
    const struct cursor_position *x = a, *y = b;
    int order = slice_compare(x->broker_name, y->broker_name);
    return order ? order : (x->queue_id > y->queue_id) - (x->queue_id < y->queue_id);
}

struct cursor_position *cursor_find(const struct cursor *cursor, struct slice broker_name,
                                    int32_t queue_id)
{
    struct cursor_position key = {.broker_name = broker_name, .queue_id = queue_id};
    if (!cursor->count) return NULL;
    return bsearch(&key, cursor->positions, cursor->count, sizeof key, by_queue);
}

static void put_varint(struct buf *out, uint64_t n)
{
    for (; n >= 0x80; n >>= 7)
        buf_put_u8(out, (uint8_t)(n | 0x80));
    buf_put_u8(out, (uint8_t)n);
}

static void put_position(struct buf *out, const struct cursor_position *p,
                         const struct cursor_position *previous)
{
    if (!previous || p->queue_id - 1 != previous->queue_id ||
        !slice_eq(p->broker_name, previous->broker_name)) {
        put_varint(out, NEW_RUN);
        put_varint(out, p->broker_name.n);
        buf_put_slice(out, p->broker_name);
        put_varint(out, (uint64_t)p->queue_id);
    }
    int64_t change = p->offset - (previous ? previous->offset : 0);
    put_varint(out, 1 + (change < 0 ? (uint64_t)-change * 2 - 1 : (uint64_t)change * 2));
}

void cursor_encode(struct cursor *cursor, struct slice topic, struct buf *out)
{
    struct buf bytes = BUF_EMPTY;
    if (cursor->count) qsort(cursor->positions, cursor->count, sizeof *cursor->positions, by_queue);
    buf_put_u8(&bytes, VERSION);
    buf_put_u8(&bytes, cursor->is_backward);
    buf_put_be32(&bytes, (uint32_t)java_hash(topic));
    put_varint(&bytes, (uint64_t)cursor->time_ms);
    for (size_t i = 0; i < cursor->count; i++)
        put_position(&bytes, &cursor->positions[i], i ? &cursor->positions[i - 1] : NULL);
    base64_encode(BASE64_URL, buf_slice(&bytes), out);
    while (out->p[out->n - 1] == '=')
        out->n--;
    buf_done(&bytes);
}

/* Reads a number from 0 to `max`, which is below 2^63. */
static bool take_varint(struct slice *rest, uint64_t max, uint64_t *out)
{
    uint64_t n = 0;
    for (size_t i = 0; i < rest->n && i < 9; i++) {
        n |= (uint64_t)(rest->p[i] & 0x7F) << (7 * i);
        if (rest->p[i] & 0x80) continue;
        *rest = slice_skip(*rest, i + 1);
        *out = n;
        return n <= max;
    }
    return false;
}

static bool take_run(struct slice *rest, struct cursor_position *p)
{
    uint64_t length, queue_id;
    if (!take_varint(rest, INT32_MAX, &length) || length > rest->n) return false;
    p->broker_name = slice_of(rest->p, length);
    *rest = slice_skip(*rest, length);
    if (!take_varint(rest, INT32_MAX, &queue_id)) return false;
    p->queue_id = (int32_t)queue_id;
    return true;
}

/* Changes *p from the previous position into the next one. */
static bool take_position(struct slice *rest, bool is_first, struct cursor_position *p)
{
    const uint64_t code_max = (uint64_t)CURSOR_OFFSET_MAX * 2 + 1;
    uint64_t code;
    if (!take_varint(rest, code_max, &code)) return false;
    if (code == NEW_RUN) {
        if (!take_run(rest, p) || !take_varint(rest, code_max, &code) || code == NEW_RUN)
            return false;
    } else {
        if (is_first || p->queue_id == INT32_MAX) return false;
        p->queue_id++;
    }
    p->offset += code & 1 ? (int64_t)(code / 2) : -(int64_t)(code / 2);
    return p->offset >= 0 && p->offset <= CURSOR_OFFSET_MAX;
}

static bool read_cursor(struct slice rest, struct arena *arena, struct cursor *c)
{
    struct cursor_position p = {0};
    uint64_t time_ms;
    if (rest.n < HEAD_BYTES || rest.p[0] != VERSION || rest.p[1] > 1) return false;
    c->is_backward = rest.p[1];
    rest = slice_skip(rest, HEAD_BYTES);
    if (!take_varint(&rest, INT64_MAX, &time_ms)) return false;
    c->time_ms = (int64_t)time_ms;
    while (rest.n) {
        if (c->count == CURSOR_QUEUES_MAX || !take_position(&rest, !c->count, &p)) return false;
        if (c->count && by_queue(&c->positions[c->count - 1], &p) >= 0) return false;
        struct cursor_position *slot =
            arena_list_add(arena, (void **)&c->positions, &c->count, sizeof p);
        if (!slot) return false;
        *slot = p;
    }
    return true;
}

err_t cursor_decode(struct slice text, struct slice topic, struct arena *arena, struct cursor *out)
{
    struct buf decoded = BUF_EMPTY;
    struct cursor cursor = {0};
    bool is_base64 = text.n <= CURSOR_TEXT_MAX && base64_decode(BASE64_URL, text, &decoded);
    struct slice bytes = arena_copy(arena, buf_slice(&decoded));
    buf_done(&decoded);
    if (!is_base64 || !bytes.p || !read_cursor(bytes, arena, &cursor))
        return err_new(ERR_USAGE, "--cursor must be a cursor that 'message browse' has printed");
    if (get_be32(bytes.p + HASH_AT) != (uint32_t)java_hash(topic))
        return err_new(ERR_USAGE, "--cursor belongs to another topic");
    *out = cursor;
    return NULL;
}
