#include "auth/mac.h"
#include "auth/precheck.h"
#include "kit/test.h"
#include "os/random.h"

enum { FRAMES = 60, START = 1000, SEEDS = 200 };

enum variant { SIGNED, OTHER_KEY, CHANGED_BODY, CHANGED_FIELD, UNSIGNED, LONG_HEADER, VARIANTS };

static uint8_t filler[20000];

static void put_frame(struct buf *out, enum variant variant, enum frame_form form, size_t bytes)
{
    struct slice body = slice_of(filler, bytes + (variant == CHANGED_BODY));
    struct slice text = variant == LONG_HEADER ? slice_of(filler, 9000) : SLICE("a\x01\"b\"");
    struct frame frame = {.count = 2, .fields = {{SLICE("i"), text}, {SLICE("b"), SLICE("T")}}};
    char signature[SIGNATURE_TEXT];
    auth_sign_frame(&frame, slice_of(filler, bytes),
                    variant == OTHER_KEY ? SLICE("other") : SLICE("secret"), signature);
    struct frame_writer writer;
    frame_begin(&writer, out, &(struct frame_head){.form = form, .code = 310});
    frame_put(&writer, SLICE("i"), text);
    frame_put(&writer, SLICE("b"), variant == CHANGED_FIELD ? SLICE("U") : SLICE("T"));
    if (variant != UNSIGNED) frame_put(&writer, SLICE("Signature"), slice_text(signature));
    frame_end(&writer, body.n);
    buf_put_slice(out, body);
}

static struct stream_tap *tap_with(struct mac_key *key, const char *secret)
{
    struct stream_tap *tap = precheck_new();
    memset(filler, 'x', sizeof filler);
    mac_key_init(key, slice_text(secret));
    precheck_set_key(tap, key);
    return tap;
}

TEST(precheck, lists_exactly_the_rightly_signed_frames_however_the_input_is_cut)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct random random;
        random_init(&random, seed);
        struct mac_key key;
        struct stream_tap *tap = tap_with(&key, "secret");
        struct buf stream = BUF_EMPTY;
        size_t offsets[FRAMES];
        enum variant variants[FRAMES];
        for (size_t i = 0; i < FRAMES; i++) {
            offsets[i] = START + stream.n;
            variants[i] = (enum variant)random_below(&random, VARIANTS);
            size_t bytes = random_below(&random, 3) ? random_below(&random, 3000) : 0;
            put_frame(&stream, variants[i], (enum frame_form)random_below(&random, 2), bytes);
        }
        for (size_t at = 0, n; at < stream.n; at += n) {
            n = 1 + random_below(&random, seed % 2 ? 12 : 20000);
            if (n > stream.n - at) n = stream.n - at;
            tap->see(tap, START + at, slice_of(stream.p + at, n));
        }
        for (size_t i = 0; i < FRAMES; i++) {
            if (!random_below(&random, 5)) continue; /* The guard does not see every frame. */
            EXPECT_EQ(precheck_take(tap, offsets[i]), variants[i] == SIGNED ? key.id : 0);
        }
        tap->free(tap);
        buf_done(&stream);
    }
}

TEST(precheck, finds_the_frames_after_a_start_inside_of_one)
{
    struct mac_key key;
    struct stream_tap *tap = tap_with(&key, "secret");
    struct buf frame = BUF_EMPTY;
    put_frame(&frame, SIGNED, FRAME_JSON, 100);
    tap->see(tap, 20, slice_skip(buf_slice(&frame), 20));
    tap->see(tap, frame.n, buf_slice(&frame));
    EXPECT_EQ(precheck_take(tap, 0), 0);
    EXPECT_EQ(precheck_take(tap, frame.n), key.id);
    EXPECT_EQ(precheck_take(tap, frame.n), 0);
    tap->free(tap);
    buf_done(&frame);
}

TEST(precheck, a_signed_frame_inside_a_body_proves_nothing_for_the_outer_one)
{
    struct mac_key key;
    struct stream_tap *tap = tap_with(&key, "secret");
    struct buf inner = BUF_EMPTY;
    put_frame(&inner, SIGNED, FRAME_JSON, 100);
    tap->see(tap, START + 200, buf_slice(&inner));
    EXPECT_EQ(precheck_take(tap, START), 0);
    EXPECT_EQ(precheck_take(tap, START + 200 + inner.n), 0);
    tap->free(tap);
    buf_done(&inner);
}

TEST(precheck, a_frame_counts_only_for_the_key_that_hashed_all_of_it)
{
    struct mac_key first, second;
    struct stream_tap *tap = tap_with(&first, "secret");
    struct buf stream = BUF_EMPTY;
    for (int i = 0; i < 3; i++)
        put_frame(&stream, SIGNED, FRAME_BINARY, 100);
    size_t size = stream.n / 3, cut = 2 * size - 10;
    tap->see(tap, START, slice_of(stream.p, cut));
    mac_key_init(&second, SLICE("secret"));
    EXPECT(second.id != first.id);
    precheck_set_key(tap, &second);
    tap->see(tap, START + cut, slice_skip(buf_slice(&stream), cut));
    EXPECT_EQ(precheck_take(tap, START), first.id);
    EXPECT_EQ(precheck_take(tap, START + size), 0);
    EXPECT_EQ(precheck_take(tap, START + 2 * size), second.id);
    tap->free(tap);
    buf_done(&stream);
}

TEST(precheck, its_list_is_bounded_if_nobody_takes_from_it)
{
    enum { LISTED = 8192 };
    struct mac_key key;
    struct stream_tap *tap = tap_with(&key, "secret");
    struct buf frame = BUF_EMPTY;
    put_frame(&frame, SIGNED, FRAME_BINARY, 0);
    for (size_t i = 1; i <= LISTED + 1; i++)
        tap->see(tap, i * frame.n, buf_slice(&frame));
    EXPECT_EQ(precheck_take(tap, LISTED * frame.n), key.id);
    EXPECT_EQ(precheck_take(tap, (LISTED + 1) * frame.n), 0);
    tap->free(tap);
    buf_done(&frame);
}
