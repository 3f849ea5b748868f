#include "codec/stored/letter_marks.h"

struct range {
    int64_t first, end;
    uint8_t state;
};

static size_t count_ranges(struct slice marks)
{
    return marks.n / LETTER_RANGE_BYTES;
}

static struct range range_at(struct slice marks, size_t index)
{
    const uint8_t *p = marks.p + index * LETTER_RANGE_BYTES;
    return (struct range){(int64_t)get_be64(p), (int64_t)get_be64(p + 8), p[16]};
}

/* Returns the index of the first range that ends after `offset`. */
static size_t find_range(struct slice marks, int64_t offset)
{
    size_t low = 0, high = count_ranges(marks);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (range_at(marks, middle).end > offset) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

bool letter_marks_are_valid(struct slice marks)
{
    int64_t end = 0;
    if (marks.n % LETTER_RANGE_BYTES || count_ranges(marks) > LETTER_RANGES_MAX) return false;
    for (size_t i = 0; i < count_ranges(marks); i++) {
        struct range range = range_at(marks, i);
        if (range.first < end || range.end <= range.first) return false;
        if (range.state != LETTER_RESENT && range.state != LETTER_DISMISSED) return false;
        end = range.end;
    }
    return true;
}

enum letter_state letter_marks_get(struct slice marks, int64_t offset)
{
    size_t i = find_range(marks, offset);
    if (i == count_ranges(marks) || range_at(marks, i).first > offset) return LETTER_PENDING;
    return (enum letter_state)range_at(marks, i).state;
}

int64_t letter_marks_next_pending(struct slice marks, int64_t offset)
{
    size_t i = find_range(marks, offset);
    for (; i < count_ranges(marks) && range_at(marks, i).first <= offset; i++)
        offset = range_at(marks, i).end;
    return offset;
}

static struct range clip(struct range range, int64_t first, int64_t end)
{
    if (range.first < first) range.first = first;
    if (range.end > end) range.end = end;
    return range;
}

int64_t letter_marks_count_pending(struct slice marks, int64_t first, int64_t end)
{
    int64_t count = end - first;
    for (size_t i = find_range(marks, first); i < count_ranges(marks); i++) {
        struct range range = clip(range_at(marks, i), first, end);
        if (range.first >= range.end) break;
        count -= range.end - range.first;
    }
    return count;
}

int64_t letter_marks_count_resent(struct slice marks, int64_t first, int64_t end)
{
    int64_t count = 0;
    for (size_t i = find_range(marks, first); i < count_ranges(marks); i++) {
        struct range range = clip(range_at(marks, i), first, end);
        if (range.first < range.end && range.state == LETTER_RESENT)
            count += range.end - range.first;
    }
    return count;
}

struct slice letter_marks_from(struct slice marks, int64_t first)
{
    return slice_skip(marks, find_range(marks, first) * LETTER_RANGE_BYTES);
}

/* Appends a range, or extends the last one with it. */
static void put_range(struct buf *out, struct range range)
{
    if (range.first >= range.end || range.state == LETTER_PENDING) return;
    size_t count = count_ranges(buf_slice(out));
    struct range last = count ? range_at(buf_slice(out), count - 1) : (struct range){0};
    if (last.end == range.first && last.state == range.state) {
        range.first = last.first;
        out->n -= LETTER_RANGE_BYTES;
    }
    buf_put_be64(out, (uint64_t)range.first);
    buf_put_be64(out, (uint64_t)range.end);
    buf_put_u8(out, range.state);
}

bool letter_marks_set(struct buf *marks, int64_t offset, enum letter_state state)
{
    struct slice old = buf_slice(marks);
    struct buf changed = BUF_EMPTY;
    size_t at = find_range(old, offset), count = count_ranges(old);
    buf_put(&changed, old.p, at * LETTER_RANGE_BYTES);
    if (at < count) put_range(&changed, clip(range_at(old, at), 0, offset));
    put_range(&changed, (struct range){offset, offset + 1, (uint8_t)state});
    /* Only the range around the offset and the one after it can touch the new one. */
    for (size_t end = at + 2; at < end && at < count; at++)
        put_range(&changed, clip(range_at(old, at), offset + 1, INT64_MAX));
    buf_put_slice(&changed, slice_skip(old, at * LETTER_RANGE_BYTES));
    bool fits = count_ranges(buf_slice(&changed)) <= LETTER_RANGES_MAX;
    buf_done(fits ? marks : &changed);
    if (fits) *marks = changed;
    return fits;
}
