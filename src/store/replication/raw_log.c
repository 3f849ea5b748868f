/* raw_log.c: reads the commit log as plain bytes, for the replication stream. */
#include "store/state.h"

#include "codec/stored/record.h"

#include <assert.h>

enum {
    SEARCH_STEP_BYTES = 64 << 10,
    SEARCH_SLACK_BYTES = 32 << 20, /* The leader may allow larger messages than this broker. */
};

int64_t store_log_file_bytes(const struct store *s)
{
    return s->options.log_file_bytes;
}

bool store_read_log(struct store *s, int64_t log_offset, size_t max_bytes, struct pinned *out)
{
    assert_on_loop(s->tasks);
    assert(max_bytes > 0);
    struct mapped_file *f = mapped_files_at(&s->log.files, log_offset);
    if (!f || log_offset >= s->log.written) return false;
    struct slice bytes = mapped_file_from(f, log_offset);
    size_t written_bytes = (size_t)(s->log.written - log_offset);
    if (bytes.n > written_bytes) bytes.n = written_bytes;
    if (bytes.n > max_bytes) bytes.n = max_bytes;
    if (!cold_is_warm(&s->cold, f, log_offset, (int64_t)bytes.n, s->log.written,
                      &s->replication.unreadable))
        return false;
    commit_log_pin(&s->log, log_offset, bytes, out);
    return true;
}

bool store_log_read_is_failing(const struct store *s)
{
    return !list_empty(&s->cold.failed);
}

/* True if a record starts there, and nothing but a blank lies between it and the log's end. */
static bool is_last_record(const struct mapped_file *f, int64_t at, int64_t end)
{
    const uint8_t *p = mapped_file_from(f, at).p;
    if (record_log_offset(p) != at) return false;
    int64_t size = record_total_size(p);
    uint32_t magic = record_magic(p);
    if ((magic != RECORD_MAGIC_V1 && magic != RECORD_MAGIC_V2) || size < RECORD_SMALLEST)
        return false;
    if (end != mapped_file_end(f)) return at + size == end;
    return at + size + RECORD_BLANK_BYTES <= end && record_magic(p + size) == RECORD_MAGIC_BLANK;
}

/* Searches backwards: a record states its own offset. The range can hold a record and padding. */
static int64_t find_last_record(struct store *s)
{
    int64_t end = s->log.written;
    const struct mapped_file *f = mapped_files_at(&s->log.files, end - 1);
    if (!f) return -1;
    int64_t lowest = end - 2 * (int64_t)s->options.max_message_bytes - SEARCH_SLACK_BYTES;
    if (lowest < f->start) lowest = f->start;
    int64_t fetched = end;
    for (int64_t at = end - RECORD_SMALLEST; at >= lowest; at--) {
        if (at < fetched) {
            int64_t from = at - lowest > SEARCH_STEP_BYTES ? at - SEARCH_STEP_BYTES : lowest;
            err_t e = fs_fetch(s->fs, mapped_file_from(f, from).p, (size_t)(fetched - from), 0);
            if (e) {
                err_drop(e, "the last record counts as unknown");
                return -1;
            }
            fetched = from;
        }
        if (is_last_record(f, at, end)) return at;
    }
    return -1;
}

int64_t store_last_record(struct store *s)
{
    struct replication *r = &s->replication;
    if (r->last_record_end != s->log.written || r->last_record < 0) {
        r->last_record = find_last_record(s);
        r->last_record_end = s->log.written;
    }
    return r->last_record;
}
