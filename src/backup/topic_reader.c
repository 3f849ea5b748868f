#include "backup/topic_reader.h"

#include "backup/catalog.h"
#include "backup/download.h"
#include "base/cursor.h"
#include "codec/stored/record.h"
#include "store/topic_extract.h"

#include <stdlib.h>

enum { PORTION_OBJECTS = 4 };

struct topic_reader {
    const struct topic_reader_host *host;
    void *ctx;
    struct tasks *tasks;
    char group[OBJECT_PREFIX_BYTES];
    int64_t lineage, wanted_number, wanted_ms;
    struct catalog catalog;
    struct point_search search;
    struct backup_point kept; /* The found point, while `search` has a later one. */
    struct download download; /* Its bucket is NULL once the reader is freed. */
    int64_t next[BACKUP_STREAMS];
    struct topic_reader_status status;

    struct work work;
    err_t (*decode)(struct topic_reader *r); /* While it is set, a worker owns all below. */
    err_t error;
    struct tier_extract tier;
    int64_t tier_bytes;
    struct buf input, records;
    int64_t input_offset, record_offset; /* The log offsets of `input` and of the next record. */
};

/* --- Thread: worker --- */

static err_t decode_state(struct topic_reader *r)
{
    struct backup_files files = {0};
    err_t e = backup_files_apply(&files, buf_slice(&r->input), BACKUP_FILE_MAX_BYTES);
    buf_wipe(&r->input);
    if (!e) e = r->host->read_state(r->ctx, &files);
    backup_files_done(&files);
    return e;
}

static err_t select_records(struct topic_reader *r, struct slice records)
{
    for (struct message m; records.n; records = slice_skip(records, m.record_bytes)) {
        if (record_read(records, &m) != RECORD_WHOLE)
            return err_new(ERR_CORRUPT, "a tiered or compacted message is malformed");
        if (r->host->selects(r->ctx, &m)) buf_put(&r->records, records.p, m.record_bytes);
    }
    return NULL;
}

static err_t decode_tier(struct topic_reader *r)
{
    struct buf records = BUF_EMPTY;
    err_t e = tier_extract_read(&r->tier, &r->input, &records);
    buf_done(&r->input);
    if (!e) e = select_records(r, buf_slice(&records));
    r->tier_bytes += (int64_t)records.n;
    buf_done(&records);
    return e;
}

static err_t decode_compacted(struct topic_reader *r)
{
    err_t e = NULL;
    for (struct cursor c = {buf_slice(&r->input)}; !e && c.rest.n;) {
        cursor_i64(&c);
        struct slice records = cursor_counted(&c);
        e = c.failed ? err_new(ERR_CORRUPT, "the compacted messages are malformed")
                     : select_records(r, records);
    }
    buf_clear(&r->input);
    return e;
}

/* Returns the distance to the next record, or 0 if this one continues in the next portion. Corrupt
 * bytes are skipped, and show as a gap in their queue. */
static int64_t scan_record(struct topic_reader *r, struct slice rest)
{
    const struct backup_point *point = &r->search.found;
    int64_t at = r->record_offset, in_file = point->log_file_bytes - at % point->log_file_bytes;
    struct message m;
    if (rest.n < RECORD_SMALLEST) return 0;
    int64_t size = record_total_size(rest.p);
    if (record_magic(rest.p) == RECORD_MAGIC_BLANK && size == in_file) return size;
    if (record_log_offset(rest.p) != at || size > in_file || size > point->log_end - at) return 1;
    if (size > (int64_t)rest.n) return 0;
    if (record_read(rest, &m) != RECORD_WHOLE) return 1;
    if (r->host->selects(r->ctx, &m)) buf_put(&r->records, rest.p, (size_t)size);
    return size;
}

static err_t decode_log(struct topic_reader *r)
{
    int64_t end = r->input_offset + (int64_t)r->input.n;
    for (int64_t size = 1; size && r->record_offset < end; r->record_offset += size) {
        size_t at = (size_t)(r->record_offset - r->input_offset);
        size = scan_record(r, slice_skip(buf_slice(&r->input), at));
    }
    size_t left = r->record_offset < end ? (size_t)(end - r->record_offset) : 0;
    if (left) memmove(r->input.p, r->input.p + r->input.n - left, left);
    r->input.n = left;
    r->input_offset = end - (int64_t)left;
    return NULL;
}

static void run_decoder(struct work *work)
{
    struct topic_reader *r = LIST_OWNER(work, struct topic_reader, work);
    buf_clear(&r->records);
    r->error = r->decode(r);
}

/* --- downloads --- */

static void on_decoded(struct work *work)
{
    struct topic_reader *r = LIST_OWNER(work, struct topic_reader, work);
    const struct backup_point *point = &r->search.found;
    r->decode = NULL;
    if (!r->download.bucket) {
        err_drop(r->error, "the reader was freed");
        topic_reader_free(r);
        return;
    }
    r->status.bytes = r->tier_bytes + r->input_offset - point->log_start;
    r->status.total_bytes = r->tier.total_bytes + point->log_end - point->log_start;
    r->host->done(r->ctx, r->error, buf_slice(&r->records));
}

static void start_decoder(struct topic_reader *r, err_t e, err_t (*decode)(struct topic_reader *r))
{
    if (e) {
        r->host->done(r->ctx, e, SLICE(""));
        return;
    }
    r->decode = decode;
    r->work = (struct work){.run = run_decoder, .done = on_decoded};
    tasks_work(r->tasks, &r->work);
}

static err_t take_object(struct download *d, struct bucket_reply *reply)
{
    if (!reply->error)
        buf_put_slice(&LIST_OWNER(d, struct topic_reader, download)->input, reply->bytes);
    return bucket_take_error(reply);
}

static void on_downloaded(struct download *d, err_t e)
{
    static err_t (*const decoders[])(struct topic_reader * r) = {
        [BACKUP_LOG] = decode_log,
        [BACKUP_STATE] = decode_state,
        [BACKUP_COMPACTED] = decode_compacted,
    };
    start_decoder(LIST_OWNER(d, struct topic_reader, download), e, decoders[d->stream]);
}

static void on_tier_object(void *ctx, struct bucket_reply *reply)
{
    struct topic_reader *r = ctx;
    buf_done(&r->input);
    r->input = reply->memory;
    reply->memory = BUF_EMPTY;
    start_decoder(r, bucket_take_error(reply), decode_tier);
}

static bool read_stream(struct topic_reader *r, enum backup_stream stream, int64_t max_objects)
{
    int64_t first = r->next[stream], left = r->search.found.streams[stream].end - first;
    if (left <= 0) return false;
    r->next[stream] += left < max_objects ? left : max_objects;
    download_start(&r->download, stream, first, r->next[stream]);
    return true;
}

void topic_reader_set_tiered(struct topic_reader *r, const struct slice *topics, size_t count)
{
    r->tier.topics = topics;
    r->tier.topic_count = count;
}

bool topic_reader_next(struct topic_reader *r)
{
    char key[OBJECT_KEY_BYTES];
    if (!tier_extract_next(&r->tier, key))
        return read_stream(r, BACKUP_COMPACTED, PORTION_OBJECTS) ||
               read_stream(r, BACKUP_LOG, PORTION_OBJECTS);
    struct bucket_request get = {OBJECT_GET, key, .done = on_tier_object, .ctx = r,
                                 .open = tier_extract_unseal};
    bucket_start(r->download.bucket, &get);
    return true;
}

void topic_reader_seek_log(struct topic_reader *r, int64_t log_offset)
{
    const struct backup_point *point = &r->search.found;
    const int64_t *firsts = (const void *)point->log_files.p;
    int64_t file = (log_offset - point->log_start) / point->log_file_bytes;
    if (file < 0 || (size_t)file >= point->log_files.n / sizeof *firsts) file = 0;
    tier_extract_done(&r->tier);
    if (log_offset >= point->log_start) r->tier.topic_count = 0;
    r->next[BACKUP_COMPACTED] = point->streams[BACKUP_COMPACTED].end;
    r->next[BACKUP_LOG] = file ? firsts[file] : point->streams[BACKUP_LOG].first;
    r->input_offset = r->record_offset = point->log_start + file * point->log_file_bytes;
    buf_clear(&r->input);
}

/* --- the point --- */

static void rewind_point(struct topic_reader *r)
{
    const struct backup_point *point = &r->search.found;
    r->status = (struct topic_reader_status){point->number, point->time_ms};
    r->tier.position = point->tier;
    r->tier.log_end = r->input_offset = r->record_offset = point->log_start;
    for (enum backup_stream i = 0; i < BACKUP_STREAMS; i++)
        r->next[i] = point->streams[i].first;
}

static void on_point_found(struct point_search *search, err_t e)
{
    struct topic_reader *r = LIST_OWNER(search, struct topic_reader, search);
    rewind_point(r);
    if (e || !read_stream(r, BACKUP_STATE, INT64_MAX)) r->host->done(r->ctx, e, SLICE(""));
}

static void on_catalog(struct catalog *catalog, err_t e)
{
    struct topic_reader *r = LIST_OWNER(catalog, struct topic_reader, catalog);
    const struct backup_lineage *chosen = NULL;
    for (size_t i = 0; !e && i < catalog->count; i++) {
        const struct backup_lineage *l = &catalog->lineages[i];
        if (catalog_has_successor(catalog, l)) continue;
        if (l->error) e = err_new(err_code(l->error), "%s", err_text(l->error));
        if (e || !l->newest.number || (l->newest.is_copy && !r->lineage)) continue;
        if (chosen)
            e = err_new(ERR_USAGE, "%s has several backups; choose one with --lineage", r->group);
        chosen = l;
    }
    if (!e && !chosen)
        e = err_new(ERR_NOT_FOUND, "%s has no such backup; see 'skylark store restore --list'",
                    r->group);
    if (e || !chosen) {
        r->host->done(r->ctx, e, SLICE(""));
        return;
    }
    r->download.prefix = chosen->prefix;
    r->search = (struct point_search){
        .done = on_point_found,
        .bucket = r->download.bucket,
        .prefix = chosen->prefix,
        .low = r->wanted_number ? r->wanted_number : chosen->newest.oldest,
        .high = r->wanted_number ? r->wanted_number : chosen->newest.number,
        .time_ms = r->wanted_number ? INT64_MAX : r->wanted_ms,
    };
    if (r->wanted_number > chosen->newest.number) {
        on_point_found(&r->search, NULL);
    } else {
        point_search_start(&r->search);
    }
}

void topic_reader_find(struct topic_reader *r, int64_t number, int64_t time_ms)
{
    char prefix[BACKUP_PREFIX_BYTES];
    r->wanted_number = number;
    r->wanted_ms = time_ms;
    backup_point_done(&r->search.found);
    catalog_done(&r->catalog);
    backup_lineage_prefix(r->group, r->lineage, prefix);
    catalog_load(&r->catalog, r->download.bucket, r->lineage ? prefix : r->group);
}

void topic_reader_peek(struct topic_reader *r, int64_t number)
{
    if (!r->kept.number) backup_point_copy(&r->kept, &r->search.found);
    topic_reader_find(r, number, 0);
}

/* A writer that does not continue the log uploads all of it again, as new objects. */
int64_t topic_reader_extend(struct topic_reader *r)
{
    const struct backup_point *later = &r->search.found;
    struct backup_range *log = &r->kept.streams[BACKUP_LOG];
    int64_t first = later->streams[BACKUP_LOG].first, end = r->kept.log_end;
    bool is_continued = first < log->end || (first == log->end && later->log_start == end);
    if (!is_continued || later->log_end < end) return -1;
    log->end = later->streams[BACKUP_LOG].end;
    r->kept.log_end = later->log_end;
    buf_clear(&r->kept.runs);
    buf_put_slice(&r->kept.runs, buf_slice(&later->runs));
    return end;
}

void topic_reader_end_peek(struct topic_reader *r)
{
    backup_point_copy(&r->search.found, &r->kept);
    backup_point_done(&r->kept);
    rewind_point(r);
}

struct topic_reader_status topic_reader_status(const struct topic_reader *r)
{
    return r->status;
}

err_t topic_reader_new(const struct backup_source *source, int64_t lineage,
                       const struct topic_reader_host *host, void *ctx, struct topic_reader **out)
{
    struct bucket *bucket;
    err_t e = bucket_open(source, READER_ATTEMPTS, &bucket);
    if (e) return e;
    struct topic_reader *r = must_alloc(sizeof *r);
    *r = (struct topic_reader){host, ctx, source->tasks, .lineage = lineage};
    object_group_prefix(source->cluster, source->broker_name, r->group);
    r->catalog.done = on_catalog;
    r->download = (struct download){bucket, .point = &r->search.found, .take = take_object,
                                    .done = on_downloaded};
    r->tier.group = r->group;
    *out = r;
    return NULL;
}

void topic_reader_free(struct topic_reader *r)
{
    bucket_close(r->download.bucket);
    r->download.bucket = NULL;
    if (r->decode) return;
    download_done(&r->download);
    backup_point_done(&r->kept);
    backup_point_done(&r->search.found);
    catalog_done(&r->catalog);
    tier_extract_done(&r->tier);
    buf_wipe(&r->input);
    buf_done(&r->records);
    r->host->released(r->ctx);
    free(r);
}
