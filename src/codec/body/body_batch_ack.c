#include "codec/body/body_batch_ack.h"

#include "codec/bytes/base64.h"

/* --- the long names: read, never written --- */

static bool never(const struct bean_field *f, const void *m)
{
    (void)f;
    (void)m;
    return true;
}

static void text_read(struct json *j, const struct bean_field *f, void *m) { bean_text.read(j, f, m); }
static void i32_read(struct json *j, const struct bean_field *f, void *m) { bean_i32.read(j, f, m); }
static void i64_read(struct json *j, const struct bean_field *f, void *m) { bean_i64.read(j, f, m); }
static const struct bean_type bean_old_text = {text_read, NULL, never};
static const struct bean_type bean_old_i32 = {i32_read, NULL, never};
static const struct bean_type bean_old_i64 = {i64_read, NULL, never};

#define ROW(kind, member, wire, type, more) {wire, offsetof(struct kind, member), &bean_##type, more, false}

static const struct bean_field ack_rows[] = {
    ROW(batch_ack, bits, "b", text, NULL),
    ROW(batch_ack, group, "c", text, NULL),
    ROW(batch_ack, invisible_ms, "it", i64, NULL),
    ROW(batch_ack, pop_ms, "pt", i64, NULL),
    ROW(batch_ack, queue_id, "q", i32, NULL),
    ROW(batch_ack, retry, "r", text, NULL),
    ROW(batch_ack, revive_queue, "rq", i32, NULL),
    ROW(batch_ack, start_offset, "so", i64, NULL),
    ROW(batch_ack, topic, "t", text, NULL),
    ROW(batch_ack, bits, "bitSet", old_text, NULL),
    ROW(batch_ack, group, "consumerGroup", old_text, NULL),
    ROW(batch_ack, invisible_ms, "invisibleTime", old_i64, NULL),
    ROW(batch_ack, pop_ms, "popTime", old_i64, NULL),
    ROW(batch_ack, queue_id, "queueId", old_i32, NULL),
    ROW(batch_ack, retry, "retry", old_text, NULL),
    ROW(batch_ack, revive_queue, "reviveQueueId", old_i32, NULL),
    ROW(batch_ack, start_offset, "startOffset", old_i64, NULL),
    ROW(batch_ack, topic, "topic", old_text, NULL),
};
static const struct bean ack_bean = BEAN(struct batch_ack, ack_rows, NULL);

static const struct bean_field body_rows[] = {
    ROW(batch_ack_body, acks, "acks", list, &ack_bean),
    ROW(batch_ack_body, broker, "brokerName", text, NULL),
};
const struct bean batch_ack_bean = BEAN(struct batch_ack_body, body_rows, NULL);

/* --- bits --- */

bool batch_ack_bits_read(struct slice text, struct ack_bits *out)
{
    struct buf bytes = BUF_EMPTY;
    bool valid = base64_decode(BASE64_STANDARD, text, &bytes);
    while (bytes.n && !bytes.p[bytes.n - 1]) bytes.n--;
    valid = valid && bytes.n <= sizeof out->bytes;
    if (valid) *out = (struct ack_bits){{0}};
    if (valid && bytes.n) memcpy(out->bytes, bytes.p, bytes.n);
    buf_done(&bytes);
    return valid;
}

void batch_ack_bits_write(const struct ack_bits *b, struct buf *out)
{
    size_t n = sizeof b->bytes;
    while (n && !b->bytes[n - 1]) n--;
    base64_encode(BASE64_STANDARD, slice_of(b->bytes, n), out);
}
