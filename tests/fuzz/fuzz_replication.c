/* fuzz_replication.c: the decoders of both replication streams, and of the epoch file.
 *
 * The first byte selects a decoder for the rest. Whatever is accepted must encode to the same
 * bytes. Frames with epochs are tried again with their checksums corrected, because the fuzzer
 * would hardly get past those.
 */
#include "fuzz/fuzz.h"

#include "codec/bytes/crc.h"
#include "replication/classic_frame.h"
#include "replication/epoch_frame.h"
#include "replication/reconcile.h"

static bool succeeds(err_t e)
{
    err_free(e);
    return !e;
}

static void expect_bytes(struct buf *encoded, struct slice original)
{
    FUZZ_EXPECT(slice_eq(buf_slice(encoded), original));
    buf_done(encoded);
}

static void fuzz_classic(struct slice rest)
{
    size_t size;
    struct buf again = BUF_EMPTY;
    if (succeeds(classic_report_size(rest.p, rest.n, &size)) && size) {
        classic_report_encode(classic_report_decode(rest.p), &again);
        expect_bytes(&again, slice_of(rest.p, size));
    }
    while (succeeds(classic_frame_size(rest.p, rest.n, &size)) && size && size <= rest.n) {
        struct classic_frame frame = classic_frame_decode(rest.p);
        classic_frame_encode_header(&frame, &again);
        buf_put_slice(&again, frame.body);
        expect_bytes(&again, slice_of(rest.p, size));
        rest = slice_skip(rest, size);
    }
}

/* Whatever a leader claims, a follower is never told to take back confirmed history. */
static void fuzz_handshake(const struct epoch_frame *handshake)
{
    struct epoch_list own = {(struct epoch_entry[]){{1, 0}, {3, 100}, {4, 900}}, 3}, epochs;
    if (!succeeds(epoch_frame_decode_epochs(handshake, &epochs))) return;
    struct log_summary follower = {&own, 0, 200, handshake->file_bytes, 150, .keep_until = 50};
    struct log_summary leader = {&epochs, handshake->log_first, handshake->log_end,
                                 handshake->file_bytes};
    int64_t at;
    if (succeeds(reconcile_logs(&follower, &leader, &at)))
        FUZZ_EXPECT(at == NO_TRUNCATION || (at >= 50 && at < 200) || (!at && leader.first > 50));
    epochs_done(&epochs);
}

static void fuzz_epoch_frames(enum frame_source source, struct slice rest)
{
    size_t size;
    struct epoch_frame frame;
    while (succeeds(epoch_frame_size(source, rest.p, rest.n, &size)) && size && size <= rest.n &&
           succeeds(epoch_frame_decode(source, rest.p, &frame))) {
        struct buf again = BUF_EMPTY;
        epoch_frame_encode_header(&frame, &again);
        buf_put_slice(&again, frame.body);
        expect_bytes(&again, slice_of(rest.p, size));
        if (frame.kind == FRAME_HANDSHAKE) fuzz_handshake(&frame);
        rest = slice_skip(rest, size);
    }
}

/* Takes the bytes for one frame with a header of that size. */
static void fuzz_with_checksums(enum frame_source source, struct slice bytes, size_t header)
{
    if (header < 8 || header > bytes.n) return;
    uint8_t *p = fuzz_copy(bytes.p, bytes.n);
    if (header < bytes.n && header >= 16) {
        put_be32(p + 4, (uint32_t)(bytes.n - header));
        put_be32(p + header - 8, crc_of(slice_skip(bytes, header)));
    }
    put_be32(p + header - 4, crc_of(slice_of(p, header - 4)));
    fuzz_epoch_frames(source, slice_of(p, bytes.n));
    free(p);
}

static void fuzz_epoch_file(struct slice text)
{
    struct epoch_list list, again;
    if (!succeeds(epochs_decode(text, &list))) return;
    struct buf saved = BUF_EMPTY;
    epochs_encode(&list, &saved);
    FUZZ_EXPECT(succeeds(epochs_decode(buf_slice(&saved), &again)) && epochs_equal(&list, &again));
    buf_done(&saved);
    epochs_done(&again);
    epochs_done(&list);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (!n) return 0;
    struct slice rest = slice_of(p + 1, n - 1);
    enum frame_source source = p[0] & 1 ? FROM_LEADER : FROM_FOLLOWER;
    if (p[0] % 4 == 0) {
        fuzz_classic(rest);
    } else if (p[0] % 4 == 1) {
        fuzz_epoch_file(rest);
    } else {
        fuzz_epoch_frames(source, rest);
        fuzz_with_checksums(source, rest, p[0] & ~3u);
    }
    return 0;
}
