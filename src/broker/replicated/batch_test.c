#include "broker/replicated/batch.h"

#include "codec/bytes/delta.h"
#include "broker/replicated/draft.h"
#include "broker/replicated/timer_progress.h"
#include "broker/replicated/topic_policies.h"
#include "codec/dedup.h"
#include "kit/test.h"
#include "os/random.h"

#include <stdlib.h>

/* --- deltas --- */

/* Returns the size of the delta. */
static size_t round_trip(struct slice before, struct slice after)
{
    struct buf delta = BUF_EMPTY;
    struct buf text = BUF_EMPTY;
    delta_encode(before, after, &delta);
    EXPECT(delta_apply(before, buf_slice(&delta), after.n, &text));
    EXPECT(slice_eq(buf_slice(&text), after));
    size_t bytes = delta.n;
    buf_done(&delta);
    buf_done(&text);
    return bytes;
}

static struct buf topic_table(int version, int count, int left_out)
{
    struct buf text = BUF_EMPTY;
    buf_printf(&text, "{\"counter\":%d,", version);
    for (int i = 0; i < count; i++) {
        if (i == left_out) continue;
        buf_printf(
            &text,
            "\"orders-%d\":{\"attributes\":{},\"order\":false,\"perm\":6,\"readQueueNums\":8,"
            "\"topicName\":\"orders-%d\",\"topicSysFlag\":0,\"writeQueueNums\":8},\n",
            i, i);
    }
    return text;
}

TEST(delta, scattered_edits_of_a_large_repetitive_file_stay_small)
{
    struct buf before = topic_table(9, 10000, -1);
    struct buf after = topic_table(10, 10001, 4000);
    EXPECT(round_trip(buf_slice(&before), buf_slice(&after)) < 2000);
    buf_done(&before);
    buf_done(&after);
}

TEST(delta, random_edits_round_trip)
{
    struct random random;
    struct buf before = BUF_EMPTY;
    random_init(&random, 1);
    for (int round = 0; round < 500; round++) {
        struct buf after = BUF_EMPTY;
        for (uint32_t pieces = random_below(&random, 8); pieces; pieces--) {
            size_t from = random_below(&random, (uint32_t)before.n + 1);
            size_t n = random_below(&random, (uint32_t)(before.n - from) + 1);
            if (before.p && after.n < 8000) buf_put(&after, before.p + from, n);
            for (n = random_below(&random, 80); n; n--) {
                buf_put_u8(&after, (uint8_t)random_below(&random, 3));
            }
        }
        round_trip(buf_slice(&before), buf_slice(&after));
        buf_done(&before);
        before = after;
    }
    buf_done(&before);
}

TEST(delta, a_copy_outside_the_old_text_or_past_the_limit_is_refused)
{
    struct buf text = BUF_EMPTY;
    EXPECT(!delta_apply(SLICE("abc"), SLICE("\1\0\0\0\2\0\0\0\2"), 100, &text));
    EXPECT(!delta_apply(SLICE("abc"), SLICE("\1\0\0\0\0\0\0\0\3"), 2, &text));
    EXPECT(!delta_apply(SLICE("abc"), SLICE("\2\0\0\0\2x"), 100, &text));
    EXPECT(!delta_apply(SLICE("abc"), SLICE("\3\0\0\0\0\0\0\0\1"), 100, &text));
    buf_done(&text);
}

/* --- batches --- */

static void note_deletion(void *names, struct slice topic, int64_t log_offset)
{
    (void)log_offset;
    buf_put_slice(names, topic);
}

static err_t feed(struct batch_reader *r, int64_t queue_offset, struct state_header header,
                  struct slice payload)
{
    struct buf body = BUF_EMPTY;
    state_header_encode(&header, &body);
    buf_put_slice(&body, payload);
    err_t e = batch_reader_feed(r, buf_slice(&body), queue_offset, 100 * queue_offset);
    buf_done(&body);
    return e;
}

static err_t feed_topics(struct batch_reader *r, int64_t queue_offset, bool full,
                         const char *before, const char *after)
{
    struct buf batch = BUF_EMPTY;
    batch_put_item(&batch, TABLE_TOPICS, slice_text(before), slice_text(after));
    err_t e = feed(r, queue_offset, (struct state_header){full, true}, buf_slice(&batch));
    buf_done(&batch);
    return e;
}

TEST(batch, takes_effect_only_with_its_last_record)
{
    struct buf deleted = BUF_EMPTY;
    struct buf batch = BUF_EMPTY;
    struct batch_reader r = {.deleted = note_deletion, .ctx = &deleted};
    EXPECT_OK(feed_topics(&r, 0, true, "", "one"));
    batch_put_deletion(&batch, SLICE("T"));
    batch_put_item(&batch, TABLE_TOPICS, SLICE("one"), SLICE("one two"));
    struct slice head = slice_of(batch.p, 9);
    EXPECT_OK(feed(&r, 1, (struct state_header){0}, head)); /* abandoned */
    EXPECT_OK(feed(&r, 2, (struct state_header){0}, head));
    EXPECT_TEXT(buf_slice(&r.image.items[TABLE_TOPICS]), "one");
    EXPECT_EQ(deleted.n, 0);
    EXPECT_OK(feed(&r, 3, (struct state_header){.last = true, .part = 1},
                   slice_skip(buf_slice(&batch), head.n)));
    EXPECT_TEXT(buf_slice(&r.image.items[TABLE_TOPICS]), "one two");
    EXPECT_TEXT(buf_slice(&deleted), "T");
    batch_reader_done(&r);
    buf_done(&batch);
    buf_done(&deleted);
}

TEST(batch, after_a_gap_or_a_wrong_checksum_only_a_full_batch_helps)
{
    struct batch_reader r = {.deleted = note_deletion};
    EXPECT_OK(feed_topics(&r, 5, false, "before", "before the follower's log"));
    EXPECT(!r.has_image);
    EXPECT_OK(feed_topics(&r, 6, true, "", "one"));
    EXPECT_ERR(feed_topics(&r, 8, false, "one", "one two"), ERR_CORRUPT);
    EXPECT_OK(feed_topics(&r, 9, false, "one two", "one two three"));
    EXPECT(!r.has_image);
    EXPECT_OK(feed_topics(&r, 10, true, "", "one"));
    EXPECT(r.has_image);
    EXPECT_EQ(r.full_log_offset, 1000);
    EXPECT_ERR(feed_topics(&r, 11, false, "ONE", "ONE two"), ERR_CORRUPT);
    EXPECT(!r.has_image);
    EXPECT_TEXT(buf_slice(&r.image.items[TABLE_TOPICS]), "one");
    batch_reader_done(&r);
}

TEST(batch, a_large_file_is_not_copied_out_of_a_full_batch_and_outlasts_it_in_a_snapshot)
{
    static char text[1 << 20];
    struct batch_reader r = {.deleted = note_deletion};
    struct snapshot snapshot = {0};
    memset(text, 'x', sizeof text - 1);
    EXPECT_OK(feed_topics(&r, 0, true, "", text));
    EXPECT(r.image.blocks[TABLE_TOPICS]);
    state_image_share(&r.image, TABLE_TOPICS, &snapshot);
    EXPECT_OK(feed_topics(&r, 1, false, text, "xxxy"));
    EXPECT_TEXT(buf_slice(&r.image.items[TABLE_TOPICS]), "xxxy");
    batch_reader_done(&r);
    EXPECT(slice_eq(snapshot_join(&snapshot), slice_text(text)));
    snapshot_done(&snapshot);
}

/* --- timer progress --- */

TEST(timer_ranges, finished_messages_between_waiting_ones_are_skipped)
{
    struct timer_progress progress = {.read_ms = 2000, .checked = 100000, .tick_ms = 1000};
    struct timer_progress decoded;
    struct buf text = BUF_EMPTY;
    for (int64_t i = 0; i < progress.checked; i++) {
        timer_ranges_add(&progress.ranges, i, i + 1, i == 3 || i == 90000 ? 2000 : 1000);
    }
    timer_ranges_prune(&progress.ranges, progress.read_ms);
    timer_progress_encode(&progress, &text);
    EXPECT(timer_progress_decode(buf_slice(&text), &decoded));
    EXPECT_EQ(timer_ranges_next(&decoded.ranges, 3), 3);
    EXPECT_EQ(timer_ranges_next(&decoded.ranges, TIMER_RANGE_MESSAGES),
              90000 - 90000 % TIMER_RANGE_MESSAGES);
    EXPECT_EQ(timer_ranges_next(&decoded.ranges, 90000 + TIMER_RANGE_MESSAGES), INT64_MAX);
    timer_ranges_done(&decoded.ranges);
    timer_ranges_done(&progress.ranges);
    buf_done(&text);
}

TEST(timer_ranges, their_number_is_bounded_and_no_message_is_left_out)
{
    enum { COUNT = 3 * TIMER_RANGES_MAX, STEP = 1000 };
    struct timer_ranges ranges = {0};
    for (int64_t i = 0; i < COUNT; i++)
        timer_ranges_add(&ranges, i * STEP, i * STEP + 1, i);
    EXPECT(ranges.items.n <= TIMER_RANGES_MAX * sizeof(struct timer_range));
    timer_ranges_prune(&ranges, COUNT / 2);
    for (int64_t i = COUNT / 2; i < COUNT; i++) {
        EXPECT_EQ(timer_ranges_next(&ranges, i * STEP), i * STEP);
    }
    timer_ranges_done(&ranges);
}

static err_t feed_offset_changes(struct batch_reader *r, struct slice before, struct slice after)
{
    struct buf batch = BUF_EMPTY;
    struct state_header header = {.full = !before.n, .last = true};
    batch_put_item(&batch, TABLE_OFFSET_CHANGES, before, after);
    err_t e = feed(r, r->next_queue_offset, header, buf_slice(&batch));
    buf_done(&batch);
    return e;
}

TEST(batch, offset_changes_grow_in_place_and_outlast_an_unsound_batch)
{
    struct batch_reader r = {0};
    struct buf text = topic_table(1, 1000, -1);
    const struct buf *list = &r.image.items[TABLE_OFFSET_CHANGES];
    size_t moves = 0, n = 0;
    for (; n < 100000; n += 1000) {
        uintptr_t old = (uintptr_t)list->p;
        EXPECT_OK(feed_offset_changes(&r, slice_of(text.p, n), slice_of(text.p, n + 1000)));
        moves += (uintptr_t)list->p != old;
    }
    EXPECT(moves <= 8);
    text.p[0] ^= 1;
    EXPECT_ERR(feed_offset_changes(&r, slice_of(text.p, n), slice_of(text.p, n + 1)), ERR_CORRUPT);
    text.p[0] ^= 1;
    EXPECT(slice_eq(buf_slice(list), slice_of(text.p, n)));
    batch_reader_done(&r);
    buf_done(&text);
}

TEST(batch, a_full_batch_may_follow_a_missing_record)
{
    struct batch_reader r = {0};
    EXPECT_OK(feed_topics(&r, 0, true, "", "one"));
    EXPECT_OK(feed_topics(&r, 5, true, "", "three"));
    EXPECT(r.has_image);
    EXPECT_EQ(state_image_bytes(&r.image), 5);
    batch_reader_done(&r);
    EXPECT_EQ(state_image_bytes(&r.image), 0);
}

/* --- drafts --- */

TEST(state_draft, is_large_if_the_old_or_new_text_of_the_items_in_it_exceeds_1_mib)
{
    enum { MIB = 1 << 20 };
    static const struct {
        size_t before, after;
        bool is_collected, is_full, is_large;
    } rows[] = {
        {MIB, MIB, true, false, false},  {MIB + 1, 1, true, false, true},
        {1, MIB + 1, true, false, true}, {MIB + 1, 0, false, false, false},
        {MIB + 1, 0, false, true, true},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct state_draft draft = {.full = rows[i].is_full};
        draft.collected = rows[i].is_collected ? state_item_bit(TABLE_TOPICS) : 0;
        draft.before.items[TABLE_TOPICS].n = rows[i].before;
        draft.next.items[TABLE_TOPICS].n = rows[i].after;
        EXPECT_EQ(state_draft_is_large(&draft), rows[i].is_large);
    }
}

TEST(state_draft, has_only_the_items_whose_text_has_changed)
{
    struct state_draft draft = {.collected =
                                    state_item_bit(TABLE_TOPICS) | state_item_bit(TABLE_GROUPS)};
    buf_put_text(&draft.before.items[TABLE_TOPICS], "one");
    buf_put_text(&draft.next.items[TABLE_TOPICS], "two");
    buf_put_text(&draft.before.items[TABLE_GROUPS], "same");
    buf_put_text(&draft.next.items[TABLE_GROUPS], "same");
    state_draft_encode(&draft);
    EXPECT_EQ(draft.changed, state_item_bit(TABLE_TOPICS));
    EXPECT_EQ(draft.items_bytes, 3);
    state_draft_done(&draft);
    state_image_done(&draft.before);
}

TEST(state_draft, releases_snapshots_that_were_never_encoded)
{
    struct state_image image = {0};
    struct state_draft draft = {0};
    buf_put_text(&image.items[TABLE_TOPICS], "one");
    state_image_share(&image, TABLE_TOPICS, &draft.snapshots[TABLE_TOPICS]);
    state_draft_done(&draft);
    EXPECT_EQ(snapshot_bytes(&draft.snapshots[TABLE_TOPICS]), 0);
    state_image_done(&image);
}

/* --- topic policies --- */

TEST(topic_policies, dedup_windows_are_capped_and_end_at_an_invalid_one)
{
    static const char *const topics[] = {"Usual", "Long", "Invalid", "Later"};
    static const uint32_t seconds[] = {60, DEDUP_WINDOW_MAX_S + 1, 0, 60};
    struct buf text = BUF_EMPTY;
    struct map windows = MAP_EMPTY;
    buf_put_counted(&text, SLICE(""));
    buf_put_counted(&text, SLICE(""));
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) {
        buf_put_counted(&text, slice_text(topics[i]));
        buf_put_be32(&text, seconds[i]);
    }
    topic_policies_list_windows(buf_slice(&text), &windows);
    EXPECT_EQ(windows.count, 2);
    EXPECT_EQ(*(int32_t *)map_get(&windows, SLICE("Usual")), 60);
    EXPECT_EQ(*(int32_t *)map_get(&windows, SLICE("Long")), DEDUP_WINDOW_MAX_S);
    map_done_with(&windows, free);
    buf_done(&text);
}
