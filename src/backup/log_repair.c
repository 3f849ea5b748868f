/* The backup as a source for the store's repair of corrupt records (invariant BK12).
 *
 * A point names the first object of each log file, but not the offsets of the others. Records
 * state their own offsets, so a binary search finds the object that has one. */
#include "backup/writer_state.h"

#include "base/log.h"
#include "codec/stored/record.h"

#include <inttypes.h>

enum {
    ATTEMPTS = 2,
    FAILURE_PAUSE_MS = 1000,
    ABSENT_WAIT_MS = 600000, /* As for a replica outside the in-sync set. */
    REMINDER_MS = 60000,     /* Between log lines, and between retries of what was given up. */
    COPY_BYTES = 256 << 10,  /* A repair compares so many bytes, or one larger record. */
    RECORDS_PER_STEP = 16,
};

/* --- finding a record --- */

static bool is_record_at(struct slice bytes, int64_t log_offset)
{
    if (bytes.n < RECORD_SMALLEST) return false;
    uint32_t magic = record_magic(bytes.p);
    return (magic == RECORD_MAGIC_V1 || magic == RECORD_MAGIC_V2) &&
           record_total_size(bytes.p) >= RECORD_SMALLEST &&
           record_log_offset(bytes.p) == log_offset;
}

/* Returns the log offset of the object's first byte, or -1 if no record begins in it. A body can
 * hold a record too, but the next record of the log does not follow that one. */
static int64_t locate_object(struct slice object)
{
    for (struct slice rest = object; rest.n >= RECORD_SMALLEST; rest = slice_skip(rest, 1)) {
        int64_t at = record_log_offset(rest.p);
        if (at < 0 || at > INT64_MAX / 2 || !is_record_at(rest, at)) continue;
        size_t size = record_total_size(rest.p);
        if (size + RECORD_SMALLEST > rest.n || record_magic(rest.p + size) == RECORD_MAGIC_BLANK ||
            is_record_at(slice_skip(rest, size), at + (int64_t)size))
            return at - (rest.p - object.p);
    }
    return -1;
}

static void on_object(void *ctx, struct bucket_reply *reply);

static void request_object(struct backup_writer *w, int64_t number)
{
    struct log_repair *r = &w->repair;
    char key[OBJECT_KEY_BYTES];
    backup_object_key(r->prefix, &r->point, BACKUP_LOG, number, key);
    bucket_start(r->bucket, &(struct bucket_request){OBJECT_GET, key, .tag = number, on_object, w});
}

static void collect_bytes(struct backup_writer *w, int64_t number, struct slice bytes)
{
    struct log_repair *r = &w->repair;
    buf_put_slice(&r->bytes, bytes);
    size_t size = store_check_copy(w->store, r->wanted, buf_slice(&r->bytes));
    bool is_short = size ? size > r->bytes.n : r->bytes.n < RECORD_SMALLEST;
    if (is_short && bytes.n && number + 1 < r->file_end) {
        request_object(w, number + 1);
        return;
    }
    r->result = size && !is_short ? STORE_COPY_FOUND : STORE_COPY_NONE;
    if (r->bytes.n > size + COPY_BYTES) r->bytes.n = size + COPY_BYTES;
}

/* `object` is empty if it is missing or corrupt. */
static void narrow_search(struct backup_writer *w, int64_t number, struct slice object)
{
    struct log_repair *r = &w->repair;
    bool is_known = number == r->low && r->low_offset >= 0 && object.n;
    int64_t start = is_known ? r->low_offset : locate_object(object);
    if (start < 0 && number > r->low) {
        request_object(w, number - 1);
        return;
    }
    if (start > r->wanted) {
        r->high = number;
    } else if (start < 0 || start + (int64_t)object.n <= r->wanted) {
        r->low = number + 1;
        r->low_offset = start < 0 ? -1 : start + (int64_t)object.n;
    } else {
        collect_bytes(w, number, slice_skip(object, (size_t)(r->wanted - start)));
        return;
    }
    if (r->low < r->high) {
        request_object(w, r->low + (r->high - r->low) / 2);
    } else {
        r->result = STORE_COPY_NONE;
    }
}

static void note_absence(struct backup_writer *w)
{
    struct log_repair *r = &w->repair;
    int64_t now_ms = tasks_mono_ms(w->tasks);
    if (!r->is_absent || now_ms - r->failed_ms > 2 * REMINDER_MS) r->absent_ms = now_ms;
    r->is_absent = true;
    r->failed_ms = now_ms;
    r->result = STORE_COPY_ABSENT;
}

static void on_object(void *ctx, struct bucket_reply *reply)
{
    struct backup_writer *w = ctx;
    struct slice object = reply->error ? SLICE("") : reply->bytes;
    if (err_code(reply->error) == ERR_NOT_AVAILABLE) {
        note_absence(w);
        return;
    }
    w->repair.is_absent = false;
    if (w->repair.bytes.n) {
        collect_bytes(w, reply->tag, object);
    } else {
        narrow_search(w, reply->tag, object);
    }
}

static void start_search(struct backup_writer *w, int64_t log_offset)
{
    struct log_repair *r = &w->repair;
    const struct backup_point *point = &r->point;
    bucket_cancel(r->bucket);
    buf_done(&r->bytes);
    r->wanted = log_offset;
    r->result = STORE_COPY_NONE;
    if (!point->number && w->session.phase < PHASE_IDLE) note_absence(w);
    if (log_offset < point->log_start || log_offset >= point->log_end) return;
    const int64_t *firsts = (const void *)point->log_files.p;
    size_t count = point->log_files.n / sizeof *firsts;
    size_t file = (size_t)((log_offset - point->log_start) / point->log_file_bytes);
    if (file >= count) return;
    r->low = firsts[file];
    r->low_offset = point->log_start + (int64_t)file * point->log_file_bytes;
    r->high = r->file_end = file + 1 < count ? firsts[file + 1] : point->streams[BACKUP_LOG].end;
    r->result = STORE_COPY_LATER;
    request_object(w, r->low + (r->high - r->low) / 2);
}

/* --- an unreachable backup --- */

static enum store_copy wait_or_give_up(struct backup_writer *w, const struct store_damage *damage)
{
    struct log_repair *r = &w->repair;
    int64_t now_ms = tasks_mono_ms(w->tasks);
    /* Perhaps no record ever began there, so consumers do not wait for it. */
    if (!damage->is_certain) return STORE_COPY_NONE;
    /* Consumers go on after a long outage, but the record is still repaired when it ends. */
    if (now_ms - r->absent_ms >= ABSENT_WAIT_MS) {
        if (!r->retry_ms) r->retry_ms = now_ms + REMINDER_MS;
        return STORE_COPY_NONE;
    }
    if (now_ms >= r->warn_ms && now_ms - r->absent_ms > 3 * FAILURE_PAUSE_MS) {
        r->warn_ms = now_ms + REMINDER_MS;
        log_error("backup.repair_waiting log_offset=%" PRId64 " text=\"consumers wait for up to 10 "
                  "minutes at a corrupt record, because the backup cannot be read; check the "
                  "object store\"",
                  damage->log_offset);
    }
    return STORE_COPY_ABSENT;
}

enum store_copy backup_writer_read_copy(struct backup_writer *w, const struct store_damage *damage,
                                        struct buf *out)
{
    struct log_repair *r = &w->repair;
    if (r->wanted != damage->log_offset) {
        if (r->is_absent && tasks_mono_ms(w->tasks) - r->failed_ms < FAILURE_PAUSE_MS)
            return wait_or_give_up(w, damage);
        start_search(w, damage->log_offset);
    }
    if (r->result == STORE_COPY_LATER) return STORE_COPY_LATER;
    /* The log file may have expired meanwhile. */
    if (r->result == STORE_COPY_FOUND &&
        !store_check_copy(w->store, r->wanted, buf_slice(&r->bytes)))
        r->result = STORE_COPY_NONE;
    if (r->result == STORE_COPY_FOUND) buf_put_slice(out, buf_slice(&r->bytes));
    buf_done(&r->bytes);
    r->wanted = -1;
    return r->result == STORE_COPY_ABSENT ? wait_or_give_up(w, damage) : r->result;
}

/* --- for the writer --- */

/* Without a failover group the backup is the only source. Returns whether to take another record.
 */
static bool repair_next_record(struct backup_writer *w)
{
    struct log_repair *r = &w->repair;
    struct buf bytes = BUF_EMPTY;
    if (store_is_repairing(w->store)) return false;
    if (r->wanted < 0 && !store_next_damage(w->store, &r->damage)) return false;
    enum store_copy result = backup_writer_read_copy(w, &r->damage, &bytes);
    if (result == STORE_COPY_FOUND)
        store_repair(w->store, r->damage.log_offset, buf_slice(&bytes), NULL, NULL);
    buf_done(&bytes);
    if (result == STORE_COPY_NONE && store_give_up_repair(w->store, &r->damage))
        log_error("backup.no_intact_copy log_offset=%" PRId64 " text=\"the backup has not supplied "
                  "the corrupt record, so consumers skip it; check the disk\"",
                  r->damage.log_offset);
    return result != STORE_COPY_LATER;
}

void log_repair_step(struct backup_writer *w)
{
    struct log_repair *r = &w->repair;
    if (r->retry_ms && tasks_mono_ms(w->tasks) >= r->retry_ms) {
        r->retry_ms = 0;
        store_retry_repairs(w->store);
    }
    for (int i = 0; r->is_only_source && i < RECORDS_PER_STEP; i++) {
        if (!repair_next_record(w)) break;
    }
}

void log_repair_use_point(struct backup_writer *w, const struct backup_point *point)
{
    struct log_repair *r = &w->repair;
    bool is_same_log = !strcmp(r->prefix, w->session.prefix) &&
                       r->point.streams[BACKUP_LOG].first == point->streams[BACKUP_LOG].first;
    backup_point_copy(&r->point, point);
    memcpy(r->prefix, w->session.prefix, sizeof r->prefix);
    if (!is_same_log && r->wanted >= 0 && r->result == STORE_COPY_LATER) start_search(w, r->wanted);
}

err_t log_repair_init(struct backup_writer *w)
{
    w->repair.wanted = -1;
    err_t e = bucket_open(&w->options.source, ATTEMPTS, &w->repair.bucket);
    if (!e) w->repair.is_only_source = store_enable_backup_repair(w->store);
    return e;
}

void log_repair_done(struct log_repair *repair)
{
    bucket_close(repair->bucket);
    backup_point_done(&repair->point);
    buf_done(&repair->bytes);
}
