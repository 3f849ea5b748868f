#include "replication/epoch_frame.h"

#include "codec/bytes/crc.h"
#include "replication/classic_frame.h"

#include <assert.h>
#include <inttypes.h>

enum { FIELDS_MAX = 5, MARKER_BYTES = 4, SIZE_BYTES = 4, CHECKSUM_BYTES = 4, ENTRY_BYTES = 12 };
enum { AUTO_SWITCH_HANDSHAKE = 1, AUTO_SWITCH_TRANSFER = 2 };

/* A member of struct epoch_frame. Fields of 4 and 8 bytes are big-endian numbers. */
struct field {
    size_t at, bytes;
};

/* A header holds the marker, the body's size, the fields, the body's checksum, and its own
 * checksum. A kind without a body has neither the size nor the checksum of one. */
struct layout {
    enum frame_source source;
    uint32_t marker;
    size_t body_max_bytes;
    struct field fields[FIELDS_MAX + 1]; /* Ends with a field of 0 bytes. */
};

#define MEMBER_BYTES(name) sizeof(((struct epoch_frame *)0)->name)
// clang-format off
#define FIELD(name) {offsetof(struct epoch_frame, name), MEMBER_BYTES(name)}
#define OWN_MARKER(letter) ((uint32_t)'S' << 24 | 'K' << 16 | (letter) << 8 | '1')

static const struct layout layouts[FRAME_KINDS] = {
    [FRAME_HELLO] = {FROM_FOLLOWER, OWN_MARKER('H'), 0, {FIELD(epoch), FIELD(id), FIELD(nonce)}},
    [FRAME_CHALLENGE] = {FROM_LEADER, OWN_MARKER('C'), 0,
        {FIELD(epoch), FIELD(nonce), FIELD(proof)}},
    [FRAME_PROOF] = {FROM_FOLLOWER, OWN_MARKER('P'), 0, {FIELD(proof)}},
    [FRAME_REFUSAL] = {FROM_LEADER, OWN_MARKER('R'), 0, {{0, 0}}},
    [FRAME_HANDSHAKE] = {FROM_LEADER, AUTO_SWITCH_HANDSHAKE, EPOCH_LIST_MAX_BYTES,
        {FIELD(log_end), FIELD(epoch), /* extension: */ FIELD(log_first), FIELD(file_bytes)}},
    [FRAME_REPORT] = {FROM_FOLLOWER, AUTO_SWITCH_TRANSFER, 0,
        {FIELD(offset), /* extension: */ FIELD(start)}},
    [FRAME_TRANSFER] = {FROM_LEADER, AUTO_SWITCH_TRANSFER, FRAME_BODY_MAX_BYTES,
        {FIELD(offset), FIELD(epoch), FIELD(epoch_start), FIELD(confirmed),
         /* extension: */ FIELD(log_end)}},
    [FRAME_FETCH] = {FROM_EITHER, OWN_MARKER('F'), 0, {FIELD(offset), FIELD(start)}},
    [FRAME_COPY] = {FROM_EITHER, OWN_MARKER('Y'), COPY_BYTES_MAX, {FIELD(offset), FIELD(is_busy)}},
    [FRAME_GAP] = {FROM_FOLLOWER, OWN_MARKER('M'), GAP_TOPIC_BYTES_MAX,
        {FIELD(queue_id), FIELD(start)}},
    [FRAME_BACKFILL] = {FROM_LEADER, OWN_MARKER('O'), BACKFILL_BYTES_MAX,
        {FIELD(queue_id), FIELD(start), FIELD(offset)}},
};
// clang-format on

static const struct layout *find_layout(enum frame_source source, uint32_t marker)
{
    for (size_t i = FRAME_KINDS; i-- > 0;) {
        bool may_send = layouts[i].source == source || layouts[i].source == FROM_EITHER;
        if (may_send && layouts[i].marker == marker) return &layouts[i];
    }
    return NULL;
}

static size_t header_bytes(const struct layout *layout)
{
    size_t bytes = MARKER_BYTES + CHECKSUM_BYTES;
    if (layout->body_max_bytes) bytes += SIZE_BYTES + CHECKSUM_BYTES;
    for (const struct field *field = layout->fields; field->bytes; field++)
        bytes += field->bytes;
    return bytes;
}

/* Copies a field between the struct and the wire, in either direction. */
static void copy_field(const struct field *field, const uint8_t *from, uint8_t *to)
{
    if (field->bytes == sizeof(uint32_t)) {
        uint32_t number = get_be32(from);
        memcpy(to, &number, sizeof number);
    } else if (field->bytes == sizeof(uint64_t)) {
        uint64_t number = get_be64(from);
        memcpy(to, &number, sizeof number);
    } else {
        memcpy(to, from, field->bytes);
    }
}

void epoch_frame_encode_header(const struct epoch_frame *frame, struct buf *out)
{
    const struct layout *layout = &layouts[frame->kind];
    assert(frame->body.n <= layout->body_max_bytes);
    size_t start = out->n;
    buf_put_be32(out, layout->marker);
    if (layout->body_max_bytes) buf_put_be32(out, (uint32_t)frame->body.n);
    for (const struct field *field = layout->fields; field->bytes; field++)
        copy_field(field, (const uint8_t *)frame + field->at, buf_take(out, field->bytes));
    if (layout->body_max_bytes) buf_put_be32(out, crc_of(frame->body));
    buf_put_be32(out, crc_of(slice_of(out->p + start, out->n - start)));
}

err_t epoch_frame_size(enum frame_source source, const uint8_t *p, size_t n, size_t *out)
{
    const struct layout *layout = n >= MARKER_BYTES ? find_layout(source, get_be32(p)) : NULL;
    if (!layout && n >= MARKER_BYTES)
        return err_new(ERR_FRAME, "no frame of Skylark's failover stream begins with 0x%08" PRIx32,
                       get_be32(p));
    size_t header = layout ? header_bytes(layout) : SIZE_MAX;
    if (n < header) {
        *out = 0;
        return NULL;
    }
    if (crc_of(slice_of(p, header - CHECKSUM_BYTES)) != get_be32(p + header - CHECKSUM_BYTES))
        return err_new(ERR_CORRUPT, "a frame header fails its checksum");
    size_t body_bytes = layout->body_max_bytes ? get_be32(p + MARKER_BYTES) : 0;
    if (body_bytes > layout->body_max_bytes)
        return err_new(ERR_FRAME, "a frame of %zu bytes exceeds the limit of %zu", body_bytes,
                       layout->body_max_bytes);
    *out = header + body_bytes;
    return NULL;
}

static bool has_valid_numbers(const struct epoch_frame *f)
{
    int64_t offset = f->kind == FRAME_REPORT && f->offset == -1 ? 0 : f->offset;
    const int64_t numbers[] = {f->epoch, f->id,    f->log_first,   f->log_end,   f->file_bytes,
                               offset,   f->start, f->epoch_start, f->confirmed, f->queue_id};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (numbers[i] < 0 || numbers[i] > LOG_OFFSET_MAX) return false;
    return f->kind != FRAME_HELLO || f->id > 0;
}

err_t epoch_frame_decode(enum frame_source source, const uint8_t *p, struct epoch_frame *out)
{
    const struct layout *layout = find_layout(source, get_be32(p));
    assert(layout);
    struct epoch_frame frame = {.kind = (enum epoch_frame_kind)(layout - layouts)};
    const uint8_t *at = p + MARKER_BYTES + (layout->body_max_bytes ? SIZE_BYTES : 0);
    for (const struct field *field = layout->fields; field->bytes; field++) {
        copy_field(field, at, (uint8_t *)&frame + field->at);
        at += field->bytes;
    }
    if (!has_valid_numbers(&frame)) return err_new(ERR_FRAME, "a frame has a number out of range");
    if (layout->body_max_bytes) {
        frame.body = slice_of(at + 2 * CHECKSUM_BYTES, get_be32(p + MARKER_BYTES));
        if (crc_of(frame.body) != get_be32(at))
            return err_new(ERR_CORRUPT, "the body of a frame fails its checksum");
    }
    *out = frame;
    return NULL;
}

void epoch_frame_encode_epochs(const struct epoch_list *list, struct buf *out)
{
    for (size_t i = 0; i < list->count; i++) {
        buf_put_be32(out, (uint32_t)list->items[i].epoch);
        buf_put_be64(out, (uint64_t)list->items[i].start);
    }
}

static bool fits_handshake(const struct epoch_list *list, const struct epoch_frame *handshake)
{
    return list->count && list->count * ENTRY_BYTES == handshake->body.n &&
           epochs_last(list) == handshake->epoch && handshake->log_first <= handshake->log_end &&
           epochs_count_upto(list, handshake->log_end) == list->count;
}

err_t epoch_frame_decode_epochs(const struct epoch_frame *handshake, struct epoch_list *out)
{
    struct epoch_list list = {NULL, 0};
    err_t e = NULL;
    for (size_t at = 0; !e && at + ENTRY_BYTES <= handshake->body.n; at += ENTRY_BYTES) {
        const uint8_t *p = handshake->body.p + at;
        struct epoch_entry entry = {(int32_t)get_be32(p), (int64_t)get_be64(p + 4)};
        e = epochs_append(&list, entry);
    }
    if (!e && !fits_handshake(&list, handshake))
        e = err_new(ERR_CORRUPT, "the leader's epochs contradict its handshake");
    if (e)
        epochs_done(&list);
    else
        *out = list;
    return e;
}
