#include "auth/precheck.h"

#include "auth/internal.h"
#include "os/threads.h"

#include <openssl/crypto.h>
#include <stdlib.h>

enum {
    PREFIX_BYTES = 8,          /* The frame's length, and the header's form and length. */
    HEAD_BYTES_MAX = 8 << 10,  /* A frame with a longer header is left to the guard. */
    VERIFIED_FRAMES_MAX = 8192 /* More than a stream's window holds. */
};

struct verified_frame {
    uint64_t offset, key_id;
};

/* The producing thread's place in the stream. */
struct reader {
    uint64_t frame_offset;
    struct buf head; /* The prefix and header so far. It is empty during a body. */
    size_t body_left;
    bool is_hashing;
    struct mac_key key;
    SHA_CTX state;
    uint8_t signature[SIGNATURE_TEXT - 1];
    struct buf found; /* struct verified_frame */
};

struct precheck {
    struct stream_tap tap;
    struct reader reader;

    struct lock lock; /* A leaf. It guards the next two, but the owner may read its `key`. */
    struct mac_key key;
    struct buf published; /* struct verified_frame */

    /* The owner's loop. */
    struct buf taken; /* struct verified_frame */
    size_t next;
};

static struct precheck *precheck_of(struct stream_tap *tap)
{
    return LIST_OWNER(tap, struct precheck, tap);
}

/* --- the producing thread --- */

/* Returns whether the head has `size` bytes now. */
static bool fill_head(struct reader *reader, struct slice *bytes, size_t size)
{
    if (reader->head.n >= size) return true;
    size_t missing = size - reader->head.n, n = missing < bytes->n ? missing : bytes->n;
    if (n) buf_put(&reader->head, bytes->p, n);
    *bytes = slice_skip(*bytes, n);
    return n == missing;
}

/* Returns false if the head is no frame's. Decoding changes it, which is why it is a copy. */
static bool begin_hash(struct reader *reader)
{
    struct frame frame;
    err_t e = frame_decode(reader->head.p, reader->head.n, &frame);
    if (e) {
        err_drop(e, "the owner reports a bad frame");
        return false;
    }
    struct slice signature = frame_get(&frame, SLICE("Signature"));
    reader->is_hashing = signature.n == sizeof reader->signature;
    if (reader->is_hashing) {
        slice_move(reader->signature, signature);
        mac_begin_frame(&reader->key, &frame, &reader->state);
    }
    return true;
}

/* The tap starts in the middle of a stream, so its first bytes may be no start of a frame. It then
 * drops them, and tries the next ones: clients write whole frames. A wrong start lists nothing that
 * is used, because the owner asks only for the offsets of its own frames. */
static void read_head(struct reader *reader, struct slice *bytes)
{
    if (!fill_head(reader, bytes, PREFIX_BYTES)) return;
    size_t frame_bytes = (size_t)get_be32(reader->head.p) + FRAME_LENGTH_BYTES;
    size_t head_bytes = PREFIX_BYTES + (get_be32(reader->head.p + 4) & 0xFFFFFF);
    bool is_frame =
        head_bytes <= frame_bytes && frame_bytes <= FRAME_MAX_BYTES + FRAME_LENGTH_BYTES;
    if (is_frame && head_bytes <= HEAD_BYTES_MAX) {
        if (!fill_head(reader, bytes, head_bytes)) return;
        is_frame = begin_hash(reader);
    }
    if (is_frame)
        reader->body_left = frame_bytes - reader->head.n;
    else
        *bytes = slice_skip(*bytes, bytes->n);
    buf_clear(&reader->head);
}

static void read_body(struct reader *reader, struct slice *bytes)
{
    size_t n = reader->body_left < bytes->n ? reader->body_left : bytes->n;
    if (reader->is_hashing) mac_add(&reader->state, slice_of(bytes->p, n));
    *bytes = slice_skip(*bytes, n);
    reader->body_left -= n;
    if (reader->body_left || !reader->is_hashing) return;
    char right[SIGNATURE_TEXT];
    mac_end_frame(&reader->key, &reader->state, right);
    reader->is_hashing = false;
    if (!signature_is_same(reader->signature, right)) return;
    struct verified_frame verified = {reader->frame_offset, reader->key.id};
    buf_put(&reader->found, &verified, sizeof verified);
}

static void publish(struct precheck *precheck)
{
    struct buf *found = &precheck->reader.found;
    if (!found->n) return;
    lock_take(&precheck->lock);
    if (precheck->published.n + found->n <= VERIFIED_FRAMES_MAX * sizeof(struct verified_frame))
        buf_put_slice(&precheck->published, buf_slice(found));
    lock_give(&precheck->lock);
    buf_done(found);
}

static void see(struct stream_tap *tap, uint64_t offset, struct slice bytes)
{
    struct precheck *precheck = precheck_of(tap);
    struct reader *reader = &precheck->reader;
    uint64_t end = offset + bytes.n;
    lock_take(&precheck->lock);
    if (reader->key.id != precheck->key.id) {
        reader->key = precheck->key;
        reader->is_hashing = false;
    }
    lock_give(&precheck->lock);
    while (bytes.n) {
        if (!reader->body_left && !reader->head.n) reader->frame_offset = end - bytes.n;
        if (!reader->body_left) read_head(reader, &bytes);
        read_body(reader, &bytes);
    }
    if (!reader->head.n) buf_done(&reader->head);
    publish(precheck);
}

/* --- the owner's loop --- */

static void free_precheck(struct stream_tap *tap)
{
    struct precheck *precheck = precheck_of(tap);
    buf_done(&precheck->reader.head);
    buf_done(&precheck->published);
    buf_done(&precheck->taken);
    lock_done(&precheck->lock);
    OPENSSL_cleanse(precheck, sizeof *precheck);
    free(precheck);
}

struct stream_tap *precheck_new(void)
{
    struct precheck *precheck = must_zero(sizeof *precheck);
    precheck->tap = (struct stream_tap){see, free_precheck};
    lock_init(&precheck->lock);
    return &precheck->tap;
}

void precheck_set_key(struct stream_tap *tap, const struct mac_key *key)
{
    struct precheck *precheck = precheck_of(tap);
    if (precheck->key.id == key->id) return;
    lock_take(&precheck->lock);
    precheck->key = *key;
    lock_give(&precheck->lock);
}

static bool take_published(struct precheck *precheck)
{
    buf_done(&precheck->taken);
    precheck->next = 0;
    lock_take(&precheck->lock);
    precheck->taken = precheck->published;
    precheck->published = BUF_EMPTY;
    lock_give(&precheck->lock);
    return precheck->taken.n;
}

uint64_t precheck_take(struct stream_tap *tap, uint64_t frame_offset)
{
    struct precheck *precheck = precheck_of(tap);
    while (precheck->next < precheck->taken.n / sizeof(struct verified_frame) ||
           take_published(precheck)) {
        const struct verified_frame *verified =
            (const struct verified_frame *)(void *)precheck->taken.p + precheck->next;
        if (verified->offset > frame_offset) break;
        precheck->next++;
        if (verified->offset == frame_offset) return verified->key_id;
    }
    return 0;
}
