/* Records of the commit log, batch bodies, units of queue files, the checkpoint: bytes that a disk may have damaged. */
#include "fuzz/fuzz.h"

#include "codec/stored/letter_marks.h"
#include "codec/stored/checkpoint.h"
#include "codec/stored/message_edit.h"
#include "codec/stored/properties.h"
#include "codec/stored/queue_entry.h"
#include "codec/stored/record.h"

static void encode_again(const struct message *m, size_t size)
{
    struct record_place place = {m->log_offset, m->queue_offset, m->store_ms, &m->store_host};
    size_t again = record_size(m, &m->store_host);
    FUZZ_EXPECT(again <= size + record_property_bytes(m->properties) - m->properties.n);   /* a short topic in a long form shrinks */
    uint8_t *p = malloc(again);
    record_encode(m, &place, again, p);
    struct message second;
    FUZZ_EXPECT(record_read(slice_of(p, again), &second) == RECORD_WHOLE);
    FUZZ_EXPECT(record_body_intact(&second));
    bool storable = !memchr(m->topic.p, 0, m->topic.n) && m->properties.n <= RECORD_PROPERTIES_MAX - RECORD_SEAL_BYTES;
    FUZZ_EXPECT(!storable || record_looks_written(&second));
    FUZZ_EXPECT(slice_eq(second.body, m->body) && slice_eq(second.topic, m->topic) && second.queue_offset == m->queue_offset);
    free(p);
}

static void try_record(struct slice bytes)
{
    struct message m;
    if (record_read(bytes, &m) != RECORD_WHOLE) return;
    size_t size = record_read_size(&m);
    FUZZ_EXPECT(size <= bytes.n);
    record_body_intact(&m);
    record_looks_written(&m);
    record_check_crc_property(slice_of(bytes.p, size), &m);
    encode_again(&m, size);
}

static void try_letter_marks(struct slice bytes)
{
    struct buf marks = BUF_EMPTY;
    if (!bytes.n || !letter_marks_are_valid(bytes)) return;
    buf_put_slice(&marks, bytes);
    int64_t offset = bytes.p[bytes.n / 2];
    if (letter_marks_set(&marks, offset, LETTER_RESENT))
        FUZZ_EXPECT(letter_marks_get(buf_slice(&marks), offset) == LETTER_RESENT);
    FUZZ_EXPECT(letter_marks_are_valid(buf_slice(&marks)));
    buf_done(&marks);
}

static void try_edit(struct slice bytes)
{
    struct message_edit edit;
    struct message m = {.properties = SLICE("UNIQ_KEY\001id\002a\001b")};
    struct buf text = BUF_EMPTY;
    err_t e = message_edit_decode(bytes, &edit);
    if (!e) e = message_edit_apply(&edit, &m, &text);
    FUZZ_EXPECT(slice_eq(properties_get(m.properties, SLICE("UNIQ_KEY")), SLICE("id")));
    err_free(e);
    buf_done(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    uint8_t *copy = fuzz_copy(p, n);
    struct slice bytes = slice_of(copy, n), rest = bytes;
    try_record(bytes);
    try_letter_marks(bytes);
    try_edit(bytes);
    struct message m = {.flag = 0};
    bool broken = false;
    while (batch_next(&rest, &m, &broken)) FUZZ_EXPECT(rest.n < n && m.body.n <= n && m.properties.n <= n);
    struct queue_ext ext;
    if (queue_ext_read(bytes, &ext)) FUZZ_EXPECT(ext.size <= n && ext.bits.n <= n);
    struct checkpoint c;
    checkpoint_decode(bytes, &c);
    free(copy);
    return 0;
}
