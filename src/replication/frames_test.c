/* frames_test.c: the bytes of both streams. */
#include "kit/test.h"
#include "replication/classic_frame.h"
#include "replication/epoch_frame.h"

static void expect_prefix(const struct buf *bytes, const char *hex)
{
    struct buf expected = BUF_EMPTY;
    test_unhex(slice_text(hex), &expected);
    EXPECT(slice_starts(buf_slice(bytes), buf_slice(&expected)));
    buf_done(&expected);
}

static struct buf encode(const struct epoch_frame *frame)
{
    struct buf bytes = BUF_EMPTY;
    epoch_frame_encode_header(frame, &bytes);
    buf_put_slice(&bytes, frame->body);
    return bytes;
}

/* An incomplete frame counts as an error, because its receiver would wait for more. */
static err_t decode(enum frame_source source, struct slice bytes, struct epoch_frame *out)
{
    size_t size;
    err_t e = epoch_frame_size(source, bytes.p, bytes.n, &size);
    if (!e && size != bytes.n) e = err_new(ERR_TIMEOUT, NULL);
    return e ? e : epoch_frame_decode(source, bytes.p, out);
}

TEST(classic_frame, h10_reports_and_frames_carry_64_bit_offsets)
{
    struct buf bytes = BUF_EMPTY;
    size_t size;
    classic_report_encode(INT64_C(0x123456789a), &bytes);
    expect_prefix(&bytes, "000000123456789a");
    EXPECT_EQ(classic_report_decode(bytes.p), INT64_C(0x123456789a));

    buf_clear(&bytes);
    classic_frame_encode_header(&(struct classic_frame){INT64_C(0x123456789a), SLICE("abc")},
                                &bytes);
    buf_put_text(&bytes, "abc");
    expect_prefix(&bytes, "000000123456789a00000003616263");
    EXPECT_OK(classic_frame_size(bytes.p, CLASSIC_HEADER_BYTES - 1, &size));
    EXPECT_EQ(size, 0);
    EXPECT_OK(classic_frame_size(bytes.p, CLASSIC_HEADER_BYTES, &size));
    EXPECT_EQ(size, bytes.n);
    EXPECT_EQ(classic_frame_decode(bytes.p).offset, INT64_C(0x123456789a));
    EXPECT_TEXT(classic_frame_decode(bytes.p).body, "abc");
    buf_done(&bytes);
}

TEST(classic_frame, negative_offsets_and_oversized_bodies_are_refused)
{
    static const uint8_t negative[12] = {0x80}, oversized[12] = {[9] = 0x40, [11] = 1};
    size_t size;
    EXPECT_ERR(classic_report_size(negative, 8, &size), ERR_FRAME);
    EXPECT_ERR(classic_frame_size(negative, 12, &size), ERR_FRAME);
    EXPECT_ERR(classic_frame_size(oversized, 12, &size), ERR_FRAME);
}

// clang-format off
static const struct sample {
    enum frame_source source;
    struct epoch_frame frame;
    size_t bytes;
    const char *prefix; /* For the kinds that Apache RocketMQ has, this is its whole header. */
} samples[] = {
    {FROM_FOLLOWER, {FRAME_HELLO, .epoch = 7, .id = 3, .nonce = {9}}, 36,
     "534b4831" "00000007" "0000000000000003" "09"},
    {FROM_LEADER, {FRAME_CHALLENGE, .epoch = 7, .nonce = {9}, .proof = {8}}, 60,
     "534b4331" "00000007" "09"},
    {FROM_FOLLOWER, {FRAME_PROOF, .proof = {8}}, 40, "534b5031" "08"},
    {FROM_LEADER, {FRAME_REFUSAL}, 8, "534b5231"},
    {FROM_LEADER, {FRAME_HANDSHAKE, .epoch = 7, .log_first = 16, .log_end = 0x500000001,
                   .file_bytes = 16, .body = {(const uint8_t *)"twelve bytes", 12}}, 56,
     "00000001" "0000000c" "0000000500000001" "00000007"},
    {FROM_FOLLOWER, {FRAME_REPORT, .offset = 0x500000001, .start = 4}, 24,
     "00000002" "0000000500000001"},
    {FROM_LEADER, {FRAME_TRANSFER, .offset = 0x500000001, .epoch = 7, .epoch_start = 5,
                   .confirmed = 6, .log_end = 0x500000004, .body = {(const uint8_t *)"abc", 3}}, 55,
     "00000002" "00000003" "0000000500000001" "00000007" "0000000000000005" "0000000000000006"},
    {FROM_LEADER, {FRAME_FETCH, .offset = 0x500000001, .start = 4}, 24,
     "534b4631" "0000000500000001" "0000000000000004"},
    {FROM_FOLLOWER, {FRAME_GAP, .queue_id = 2, .start = 4, .body = {(const uint8_t *)"T", 1}}, 29,
     "534b4d31" "00000001" "00000002" "0000000000000004"},
    {FROM_LEADER, {FRAME_BACKFILL, .queue_id = 2, .start = 4, .offset = 5,
                   .body = {(const uint8_t *)"\1T", 2}}, 38,
     "534b4f31" "00000002" "00000002" "0000000000000004" "0000000000000005"},
    {FROM_FOLLOWER, {FRAME_COPY, .offset = 5, .is_busy = 1, .body = {(const uint8_t *)"abc", 3}}, 31,
     "534b5931" "00000003" "0000000000000005" "00000001"},
};
// clang-format on

TEST(epoch_frame, each_kind_has_its_documented_bytes_and_survives_a_round_trip)
{
    for (const struct sample *s = samples; s < samples + sizeof samples / sizeof *s; s++) {
        struct buf bytes = encode(&s->frame);
        struct epoch_frame decoded = {0};
        EXPECT_EQ(bytes.n, s->bytes);
        expect_prefix(&bytes, s->prefix);
        EXPECT_OK(decode(s->source, buf_slice(&bytes), &decoded));
        struct buf again = encode(&decoded);
        EXPECT(slice_eq(buf_slice(&again), buf_slice(&bytes)));
        buf_done(&again);
        buf_done(&bytes);
    }
}

TEST(epoch_frame, h7_any_flipped_bit_is_an_error_without_waiting_for_more_bytes)
{
    for (const struct sample *s = samples; s < samples + sizeof samples / sizeof *s; s++) {
        struct buf bytes = encode(&s->frame);
        for (size_t bit = 0; bit < 8 * bytes.n; bit++) {
            struct epoch_frame decoded;
            bytes.p[bit / 8] ^= 1 << bit % 8;
            err_t e = decode(s->source, buf_slice(&bytes), &decoded);
            bytes.p[bit / 8] ^= 1 << bit % 8;
            EXPECT(err_code(e) == ERR_CORRUPT || err_code(e) == ERR_FRAME);
            err_free(e);
        }
        buf_done(&bytes);
    }
}

TEST(epoch_frame, numbers_out_of_range_are_refused)
{
    static const struct epoch_frame frames[] = {{FRAME_HELLO, .epoch = 1, .id = 0},
                                                {FRAME_HELLO, .epoch = -1, .id = 1},
                                                {FRAME_REPORT, .offset = -2},
                                                {FRAME_REPORT, .start = INT64_MAX}};
    for (size_t i = 0; i < sizeof frames / sizeof *frames; i++) {
        struct buf bytes = encode(&frames[i]);
        struct epoch_frame decoded;
        EXPECT_ERR(decode(FROM_FOLLOWER, buf_slice(&bytes), &decoded), ERR_FRAME);
        buf_done(&bytes);
    }
}

TEST(epoch_frame, an_epoch_list_must_agree_with_its_handshake)
{
    struct epoch_list list = {(struct epoch_entry[]){{1, 0}, {4, 300}}, 2}, decoded;
    struct buf body = BUF_EMPTY;
    epoch_frame_encode_epochs(&list, &body);
    expect_prefix(&body, "00000001000000000000000000000004000000000000012c");
    struct epoch_frame good = {FRAME_HANDSHAKE, .epoch = 4, .log_end = 300,
                               .body = buf_slice(&body)};
    EXPECT_OK(epoch_frame_decode_epochs(&good, &decoded));
    EXPECT(epochs_equal(&decoded, &list));
    epochs_done(&decoded);

    struct epoch_frame bad[] = {good, good, good, good};
    bad[0].epoch = 5;
    bad[1].log_end = 299;
    bad[2].body.n--;
    bad[3].log_first = 301;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        EXPECT_ERR(epoch_frame_decode_epochs(&bad[i], &decoded), ERR_CORRUPT);
    buf_done(&body);
}
