/* The decoders of the commands that show messages: cursors and excerpts. What decodes must come
 * out the same after it was encoded again. */
#include "fuzz/fuzz.h"

#include "admin/message/browse/cursor.h"
#include "codec/bytes/base64.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/excerpt.h"
#include "codec/stored/record.h"

static void expect_same(const struct cursor *a, const struct cursor *b)
{
    FUZZ_EXPECT(a->is_backward == b->is_backward && a->time_ms == b->time_ms);
    FUZZ_EXPECT(a->count == b->count && a->count <= CURSOR_QUEUES_MAX);
    for (size_t i = 0; i < a->count; i++) {
        const struct cursor_position *p = &a->positions[i];
        const struct cursor_position *q = cursor_find(b, p->broker_name, p->queue_id);
        FUZZ_EXPECT(q && q->offset == p->offset && p->offset >= 0);
    }
}

static void try_cursor(struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct buf encoded = BUF_EMPTY;
    struct cursor first, second;
    err_t e = cursor_decode(text, SLICE("T"), &arena, &first);
    if (!e) {
        cursor_encode(&first, SLICE("T"), &encoded);
        FUZZ_EXPECT(!cursor_decode(buf_slice(&encoded), SLICE("T"), &arena, &second));
        expect_same(&first, &second);
    }
    err_free(e);
    buf_done(&encoded);
    arena_done(&arena);
}

/* Puts a valid head before the bytes, which chance would hardly find. */
static void try_positions(struct slice positions)
{
    struct buf bytes = BUF_EMPTY, text = BUF_EMPTY;
    buf_put(&bytes, "\1\0\0\0\0T", 6);
    buf_put_slice(&bytes, positions);
    base64_encode(BASE64_URL, buf_slice(&bytes), &text);
    try_cursor(buf_slice(&text));
    buf_done(&bytes);
    buf_done(&text);
}

static void try_record(struct slice record)
{
    struct message whole, cut;
    struct buf excerpt = BUF_EMPTY;
    int64_t body_bytes;
    if (record_read(record, &whole) != RECORD_WHOLE) return;
    excerpt_put(&excerpt, record, &whole, whole.body.n / 2);
    struct slice rest = buf_slice(&excerpt);
    FUZZ_EXPECT(excerpt_next(&rest, &cut, &body_bytes) && !rest.n);
    FUZZ_EXPECT((size_t)body_bytes == whole.body.n && cut.body.n == whole.body.n / 2);
    FUZZ_EXPECT(slice_eq(cut.topic, whole.topic) && slice_eq(cut.properties, whole.properties));
    FUZZ_EXPECT(copy_is_of_topic(&cut, copy_destination(&cut)) &&
                copy_timer_due_ms(&cut, 1000) >= 0);
    buf_done(&excerpt);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice input = slice_of(p, n);
    struct message m;
    int64_t body_bytes;
    try_cursor(input);
    try_positions(input);
    try_record(input);
    while (excerpt_next(&input, &m, &body_bytes))
        FUZZ_EXPECT((size_t)body_bytes >= m.body.n);
    return 0;
}
