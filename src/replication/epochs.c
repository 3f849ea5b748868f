#include "replication/epochs.h"

#include "codec/stored/record.h"

#include <assert.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

enum { FILE_LIMIT_BYTES = 256 << 20 };

/* --- the list --- */

int32_t epochs_last(const struct epoch_list *list)
{
    return list->count ? list->items[list->count - 1].epoch : 0;
}

static bool may_follow(const struct epoch_list *list, struct epoch_entry entry)
{
    int64_t last_start = list->count ? list->items[list->count - 1].start : 0;
    return entry.epoch > epochs_last(list) && entry.start >= last_start;
}

static void push_entry(struct epoch_list *list, struct epoch_entry entry)
{
    /* The size is rounded up to a power of two, so most calls leave the allocation as it is. */
    size_t capacity = 4;
    while (capacity <= list->count)
        capacity *= 2;
    list->items = must_realloc(list->items, capacity * sizeof *list->items);
    list->items[list->count++] = entry;
}

err_t epochs_append(struct epoch_list *list, struct epoch_entry entry)
{
    if (!may_follow(list, entry))
        return err_new(ERR_CORRUPT, "epoch %" PRId32 " at offset %" PRId64 " is out of order",
                       entry.epoch, entry.start);
    push_entry(list, entry);
    return NULL;
}

void epochs_begin(struct epoch_list *list, int32_t epoch, int64_t start)
{
    struct epoch_entry entry = {epoch, start}, last = epochs_at(list, start);
    list->count = epochs_count_upto(list, start);
    if (last.epoch == epoch && last.start == start) return;
    assert(may_follow(list, entry));
    push_entry(list, entry);
}

size_t epochs_count_upto(const struct epoch_list *list, int64_t offset)
{
    size_t low = 0, high = list->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (list->items[middle].start <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct epoch_entry epochs_at(const struct epoch_list *list, int64_t offset)
{
    size_t count = epochs_count_upto(list, offset);
    return count ? list->items[count - 1] : (struct epoch_entry){0, 0};
}

static bool is_same_entry(struct epoch_entry a, struct epoch_entry b)
{
    return a.epoch == b.epoch && a.start == b.start;
}

bool epochs_equal(const struct epoch_list *a, const struct epoch_list *b)
{
    if (a->count != b->count) return false;
    for (size_t i = 0; i < a->count; i++)
        if (!is_same_entry(a->items[i], b->items[i])) return false;
    return true;
}

/* Returns where the first `count` epochs of a log end. */
static int64_t end_of_epochs(const struct epoch_list *list, size_t count, int64_t log_end)
{
    bool has_next = count < list->count && list->items[count].start < log_end;
    return has_next ? list->items[count].start : log_end;
}

int64_t epochs_common_end(const struct epoch_list *a, int64_t a_end, const struct epoch_list *b,
                          int64_t b_end)
{
    size_t i = epochs_count_upto(a, a_end), j = epochs_count_upto(b, b_end);
    while (i && j && !is_same_entry(a->items[i - 1], b->items[j - 1])) {
        if (a->items[i - 1].epoch >= b->items[j - 1].epoch)
            i--;
        else
            j--;
    }
    if (!i || !j) i = j = 0;
    int64_t in_a = end_of_epochs(a, i, a_end), in_b = end_of_epochs(b, j, b_end);
    return in_a < in_b ? in_a : in_b;
}

void epochs_done(struct epoch_list *list)
{
    free(list->items);
    *list = (struct epoch_list){NULL, 0};
}

/* --- the file --- */

void epochs_encode(const struct epoch_list *list, struct buf *out)
{
    struct buf lines = BUF_EMPTY;
    for (size_t i = 0; i < list->count; i++)
        buf_printf(&lines, "%" PRId32 "-%" PRId64 "\n", list->items[i].epoch, list->items[i].start);
    buf_printf(out, "%zu\n%" PRIu32 "\n", list->count, record_crc(buf_slice(&lines)));
    buf_put_slice(out, buf_slice(&lines));
    buf_done(&lines);
}

static bool take_number(struct slice *rest, char separator, int64_t *out)
{
    struct slice text;
    return slice_split(rest, separator, &text) && slice_to_i64(text, out);
}

static err_t decode_entries(struct slice rest, struct epoch_list *list)
{
    while (rest.n) {
        int64_t epoch, start;
        bool parsed = take_number(&rest, '-', &epoch) && take_number(&rest, '\n', &start);
        if (!parsed || epoch < 0 || epoch > INT32_MAX)
            return err_new(ERR_CORRUPT, "line %zu is not EPOCH-OFFSET", list->count + 3);
        err_t e = epochs_append(list, (struct epoch_entry){(int32_t)epoch, start});
        if (e) return e;
    }
    return NULL;
}

err_t epochs_decode(struct slice text, struct epoch_list *out)
{
    int64_t count, checksum;
    if (!take_number(&text, '\n', &count) || !take_number(&text, '\n', &checksum))
        return err_new(ERR_CORRUPT, "the count or the checksum is missing");
    /* Apache RocketMQ does not verify a checksum of 0, which lets an operator edit the file. */
    if (checksum != 0 && checksum != record_crc(text))
        return err_new(ERR_CORRUPT, "the entries fail their checksum");
    struct epoch_list list = {NULL, 0};
    err_t e = decode_entries(text, &list);
    if (!e && (int64_t)list.count != count)
        e = err_new(ERR_CORRUPT, "%zu entries instead of %" PRId64, list.count, count);
    if (e) {
        epochs_done(&list);
        return e;
    }
    *out = list;
    return NULL;
}

/* A missing file reads as empty. */
static err_t read_if_present(struct fs *fs, const char *path, struct buf *out)
{
    err_t e = fs_read_file(fs, path, FILE_LIMIT_BYTES, out);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}

/* A Java broker that crashes while it saves can leave only the backup. The backup never stands in
 * for a corrupt file: it lacks the newest epoch, whose bytes would then be truncated. */
err_t epochs_load(struct fs *fs, const char *path, struct epoch_list *out)
{
    char backup[PATH_MAX];
    snprintf(backup, sizeof backup, "%s.bak", path);
    struct buf text = BUF_EMPTY;
    err_t e = read_if_present(fs, path, &text);
    if (!e && !text.n) e = read_if_present(fs, backup, &text);
    if (!e && !text.n) *out = (struct epoch_list){NULL, 0};
    if (!e && text.n) e = epochs_decode(buf_slice(&text), out);
    buf_done(&text);
    return err_in(e, "read the epoch file %s", path);
}

err_t epochs_save(struct fs *fs, const char *path, const struct epoch_list *list)
{
    struct buf text = BUF_EMPTY;
    epochs_encode(list, &text);
    err_t e = fs_put_file(fs, path, buf_slice(&text));
    buf_done(&text);
    return err_in(e, "write the epoch file %s", path);
}
