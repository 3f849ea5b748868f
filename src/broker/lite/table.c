/* Rows stay encoded, so a change costs the loop one page of them, however many there are. */
#include "broker/lite/table.h"

#include "base/cursor.h"
#include "base/log.h"
#include "base/map.h"
#include "base/memory_budget.h"
#include "codec/bytes/crc.h"
#include "os/saved_table.h"

enum { FIXED_RECORD_BYTES = 1 + 8 + 3 * 4 };
enum change_kind { ROW_REMOVED, ROW_ADDED };

struct lite_row {
    struct flat_row flat;
    size_t size_bytes; /* 0 if it is not saved */
    uint8_t bytes[];
};

static void write_record(const struct lite_record *record, struct buf *out)
{
    buf_put_u8(out, (uint8_t)record->kind);
    buf_put_be64(out, (uint64_t)record->client_number);
    buf_put_counted(out, record->client_id);
    buf_put_counted(out, record->topic);
    buf_put_counted(out, record->owner);
}

static struct lite_record read_record(struct cursor *c)
{
    struct lite_record record = {.kind = cursor_u8(c)};
    record.client_number = cursor_i64(c);
    record.client_id = cursor_counted(c);
    record.topic = cursor_counted(c);
    record.owner = cursor_counted(c);
    return record;
}

/* Returns the bytes of the next record. */
static struct slice next_row(struct cursor *c)
{
    struct slice rest = c->rest;
    read_record(c);
    return slice_of(rest.p, rest.n - c->rest.n);
}

/* --- the file --- */

static void encode_row(const struct flat_row *flat, struct buf *out)
{
    const struct lite_row *row = LIST_OWNER(flat, struct lite_row, flat);
    buf_put(out, row->bytes, row->size_bytes);
}

static void take_snapshot(void *ctx, struct snapshot *out)
{
    struct lite_table *table = ctx;
    uint8_t offset[8];
    put_be64(offset, (uint64_t)table->journal.position.queue_offset);
    struct lite_record position = {LITE_RECORD_POSITION, table->journal.position.sequence,
                                   .topic = slice_of(offset, sizeof offset)};
    if (position.client_number) write_record(&position, &out->head);
    flat_rows_share(&table->rows, 0, SIZE_MAX, out);
}

/* The text is never empty, because a start would then read the backup of the file. */
static void render_file(struct slice records, struct buf *out)
{
    buf_put_be32(out, crc_of(records));
    buf_put_slice(out, records);
}

static err_t decode_file(void *ctx, struct slice text)
{
    struct lite_table *table = ctx;
    struct cursor c = {text};
    uint32_t checksum = cursor_u32(&c);
    struct slice records = c.rest;
    while (c.rest.n)
        read_record(&c);
    if (c.failed || checksum != crc_of(records))
        return err_new(ERR_CORRUPT, "the lite subscriptions are truncated or damaged");
    c.rest = records;
    struct lite_record first = read_record(&c);
    if (first.kind == LITE_RECORD_POSITION) {
        records = c.rest;
        table->journal.position = (struct journal_position){
            first.client_number, cursor_i64(&(struct cursor){first.topic})};
    }
    buf_put_slice(&table->loaded, records);
    return NULL;
}

/* --- the journal --- */

static void take_changes(void *ctx, struct buf *out)
{
    struct lite_table *table = ctx;
    timer_stop(table->saver.tasks, &table->save);
    buf_put_slice(out, buf_slice(&table->changes));
    buf_done(&table->changes);
}

static bool keep_changes(void *ctx, struct slice changes)
{
    struct lite_table *table = ctx;
    struct cursor c = {changes};
    while (c.rest.n) {
        cursor_u8(&c);
        read_record(&c);
    }
    if (!c.failed) buf_put_slice(&table->replayed, changes);
    return !c.failed;
}

const struct journal_format lite_changes_format = {take_changes, keep_changes};

static void commit_changes(void *ctx)
{
    struct lite_table *table = ctx;
    table_journal_commit(&table->journal);
}

/* A write that began at once would hold only the first part of a request's changes. */
static void note_change(struct lite_table *table, enum change_kind kind, const struct lite_row *row)
{
    if (!table->is_open) return;
    buf_put_u8(&table->changes, (uint8_t)kind);
    buf_put(&table->changes, row->bytes, row->size_bytes);
    if (!table->save.armed) timer_start(table->saver.tasks, &table->save, 0);
}

void lite_table_commit(struct lite_table *table)
{
    if (table->save.armed) commit_changes(table);
}

/* --- life --- */

void lite_table_load(struct lite_table *table, const char *directory, struct fs *fs,
                     struct tasks *tasks)
{
    static const struct table_format format = {TABLE_LITE, .decode = decode_file,
                                               .snapshot = take_snapshot, .render = render_file};
    timer_init(&table->save, commit_changes, table);
    flat_rows_init(&table->rows, encode_row);
    saved_table_init(&table->saver, &format, table, directory, fs, tasks);
    err_t e = saved_table_load(&table->saver);
    if (e) log_warn("lite.unreadable error=\"%s\"", err_text(e));
    err_drop(e, "clients repeat their subscriptions periodically");
}

static void restore_row(struct slice row, lite_restore_fn *restore, void *ctx)
{
    struct lite_record record = read_record(&(struct cursor){row});
    restore(ctx, &record);
}

/* The last change of a row decides whether it exists, and its place in the order. */
void lite_table_restore(struct lite_table *table, lite_restore_fn *restore, void *ctx)
{
    struct map last_changes = MAP_EMPTY;
    for (struct cursor c = {buf_slice(&table->replayed)}; c.rest.n;) {
        uint8_t *change = table->replayed.p + (table->replayed.n - c.rest.n);
        cursor_u8(&c);
        map_put(&last_changes, next_row(&c), change);
    }
    for (struct cursor c = {buf_slice(&table->loaded)}; c.rest.n;) {
        struct slice row = next_row(&c);
        if (!map_get(&last_changes, row)) restore_row(row, restore, ctx);
    }
    for (struct cursor c = {buf_slice(&table->replayed)}; c.rest.n;) {
        const uint8_t *change = cursor_bytes(&c, 1).p;
        struct slice row = next_row(&c);
        if (*change == ROW_ADDED && map_get(&last_changes, row) == change)
            restore_row(row, restore, ctx);
    }
    map_done(&last_changes);
    buf_done(&table->loaded);
    buf_done(&table->replayed);
    table->is_open = true;
}

err_t lite_table_close(struct lite_table *table)
{
    lite_table_commit(table);
    table->is_open = false;
    return table_journal_close(&table->journal);
}

/* --- rows --- */

struct lite_row *lite_table_add(struct lite_table *table, const struct lite_record *record)
{
    size_t bytes = FIXED_RECORD_BYTES + record->client_id.n + record->topic.n + record->owner.n;
    if (table->size_bytes + bytes > LITE_TABLE_BYTES_MAX) bytes = 0;
    struct lite_row *row = memory_table_add(must_zero(sizeof *row + bytes));
    if (!bytes) return row;
    write_record(record, &(struct buf){row->bytes, .cap = bytes});
    row->size_bytes = bytes;
    table->size_bytes += bytes;
    flat_rows_add(&table->rows, &row->flat);
    note_change(table, ROW_ADDED, row);
    return row;
}

void lite_table_remove(struct lite_table *table, struct lite_row *row)
{
    if (row->size_bytes) {
        table->size_bytes -= row->size_bytes;
        flat_row_remove(&row->flat);
        note_change(table, ROW_REMOVED, row);
    }
    memory_table_free(row);
}
