/* letters_export.c: `dlq export` writes whole dead letters as JSON Lines or CSV. An export that
 * would lack a letter fails instead. */
#include "admin/message/letters.h"

#include "admin/csv.h"
#include "base/utf8.h"
#include "codec/bytes/base64.h"
#include "codec/bytes/compress.h"
#include "codec/stored/properties.h"
#include "rpc/rpc.h"

#include <errno.h>

enum { BODY_BYTES_MAX = 32 << 20, TEXT_BYTES_MAX = 64 << 20 };

static const struct column columns[] = {
    {"msgId", CELL_TEXT},
    {"offsetId", CELL_TEXT},
    {"brokerName", CELL_TEXT},
    {"queueOffset", CELL_NUMBER},
    {"state", CELL_TEXT},
    {"originTopic", CELL_TEXT},
    {"reason", CELL_TEXT},
    {"tags", CELL_TEXT},
    {"keys", CELL_TEXT},
    {"messageGroup", CELL_TEXT},
    {"reconsumeTimes", CELL_NUMBER},
    {"bornTimestamp", CELL_TIME},
    {"storeTimestamp", CELL_TIME},
    {"body", CELL_TEXT},
    {"bodyBase64", CELL_TEXT},
    {"bodyError", CELL_TEXT},
    {"properties", CELL_TEXT},
};
enum { COLUMNS = sizeof columns / sizeof *columns };

static void take_text(struct table *row, struct buf *text)
{
    row_text(row, text->n ? arena_copy(row->arena, buf_slice(text)) : SLICE(""));
    buf_done(text);
}

/* A body that cannot be decompressed is exported as it is stored. */
static void put_body(struct table *row, const struct message *m)
{
    struct buf body = BUF_EMPTY, base64 = BUF_EMPTY;
    bool is_compressed = m->sys_flag & SYS_FLAG_COMPRESSED;
    err_t e = is_compressed ? decompress_body(m->sys_flag, m->body, BODY_BYTES_MAX, &body) : NULL;
    if (e || !is_compressed) {
        buf_clear(&body);
        buf_put_slice(&body, m->body);
    }
    if (!body.n || (utf8_is_valid(buf_slice(&body)) && !memchr(body.p, 0, body.n))) {
        take_text(row, &body);
        row_none(row);
    } else {
        base64_encode(BASE64_STANDARD, buf_slice(&body), &base64);
        buf_done(&body);
        row_none(row);
        take_text(row, &base64);
    }
    row_text(row, e ? arena_copy(row->arena, slice_text(err_text(e))) : (struct slice){0});
    err_free(e);
}

static void put_properties(struct table *row, struct slice properties)
{
    struct buf text = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &text, JSON_STRICT);
    json_put_object(&w);
    for (struct slice name, value; properties_next(&properties, &name, &value);) {
        json_put_key(&w, name);
        json_put_text(&w, value);
    }
    json_put_object_end(&w);
    take_text(row, &text);
}

static void fill_row(struct job *j, const struct found *f, struct table *row)
{
    const struct message *m = &f->message;
    row_text(row, message_key_of(j, m));
    row_text(row, found_offset_id(j, f));
    row_text(row, f->broker.name);
    row_number(row, m->queue_offset);
    row_text(row, letters_state_name(j->state, f));
    row_text(row, message_origin_topic(m));
    row_text(row, message_property(m, "DLQ_REASON"));
    row_text(row, message_property(m, "TAGS"));
    row_text(row, message_property(m, "KEYS"));
    row_text(row, message_property(m, "__SHARDINGKEY"));
    row_number(row, m->reconsume_times);
    row_time(row, m->born_ms);
    row_time(row, m->store_ms);
    put_body(row, m);
    put_properties(row, m->properties);
}

/* The last cell is JSON already. */
static void write_json_line(const struct cell *cells, struct buf *out)
{
    struct json_out w;
    json_out_init(&w, out, JSON_STRICT);
    json_put_object(&w);
    for (size_t i = 0; i < COLUMNS; i++) {
        json_put_key(&w, slice_text(columns[i].name));
        if (i == COLUMNS - 1) {
            json_put_source(&w, cells[i].text);
        } else if (columns[i].type == CELL_TEXT) {
            json_put_text(&w, cells[i].text);
        } else {
            json_put_i64(&w, cells[i].number);
        }
    }
    json_put_object_end(&w);
    buf_put_u8(out, '\n');
}

/* Returns how many letters fit. */
static size_t write_letters(struct job *j, const struct letters *l, struct buf *out)
{
    size_t count = 0;
    if (l->is_csv && !l->exported)
        csv_write_head(&(struct table){.columns = columns, .width = COLUMNS}, out);
    for (; count < l->found.list.count && out->n < TEXT_BYTES_MAX; count++) {
        struct arena arena = {.limit = SIZE_MAX};
        struct table row = {.columns = columns, .width = COLUMNS, .arena = &arena};
        fill_row(j, &l->found.list.items[count], &row);
        if (l->is_csv) {
            csv_write_rows(&row, out);
        } else {
            write_json_line(row.cells.items, out);
        }
        arena_done(&arena);
    }
    return count;
}

static bool is_complete(const struct job *j, const struct letters *l, size_t count)
{
    if (param_has(j->params, "limit") && l->exported + (int64_t)count == l->limit) return true;
    for (size_t i = 0; i < l->scan.spans.count; i++) {
        if (l->scan.spans.items[i].begin < l->scan.spans.items[i].end) return false;
    }
    return count == l->found.list.count;
}

bool letters_can_stream(const struct job *j)
{
    return j->emit && j->call->create_file;
}

static err_t write_error(void)
{
    return err_new(ERR_IO, "cannot write the output: %s", strerror(errno));
}

static err_t write_part(struct job *j, struct letters *l, struct slice text)
{
    if (param_has(j->params, "output") && !l->output) {
        err_t e =
            j->call->create_file((const char *)job_copy(j, job_param(j, "output")).p, &l->output);
        if (e) return e;
    }
    /* With --json, only the count is printed. */
    if (!l->output && ((const struct invocation *)j->progress_ctx)->json) return NULL;
    FILE *to = l->output ? l->output : j->call->out;
    return fwrite(text.p, 1, text.n, to) == text.n && !fflush(to) ? NULL : write_error();
}

bool letters_export_found(struct job *j, struct letters *l)
{
    err_t e = NULL;
    if (j->failures.list.count) {
        if (l->output) fclose(l->output);
        message_fail_as_first_failure(j);
        return false;
    }
    while (!e && l->found.list.count) {
        struct buf text = BUF_EMPTY;
        size_t count = write_letters(j, l, &text);
        e = write_part(j, l, buf_slice(&text));
        l->exported += (int64_t)count;
        l->exported_bytes += (int64_t)text.n;
        l->found.list.items += count;
        l->found.list.count -= count;
        buf_done(&text);
    }
    l->found = (struct founds){0};
    l->found_bytes = 0;
    if (e) {
        if (l->output) fclose(l->output);
        job_fail(j, err_in(e, "the export is incomplete"));
        return false;
    }
    tasks_refresh(rpc_tasks(j->call->loop));
    admin_renew_deadline(j->admin); /* The reader of a pipe may be slow. */
    return true;
}

static void end_stream(struct job *j, struct letters *l)
{
    if (!letters_export_found(j, l)) return;
    if (l->output && fclose(l->output)) {
        job_fail(j, write_error());
        return;
    }
    outcome_number(&j->outcome, "letters", l->exported);
    if (param_has(j->params, "output")) {
        outcome_line(&j->outcome, "written");
        outcome_text(&j->outcome, SLICE("file"), job_param(j, "output"));
        outcome_number(&j->outcome, "bytes", l->exported_bytes);
    } else {
        j->outcome.bytes = SLICE("");
    }
    job_end(j);
}

void letters_report_export(struct job *j, struct letters *l)
{
    if (letters_can_stream(j) && (l->exported || l->found.list.count)) {
        end_stream(j, l);
        return;
    }
    struct buf text = BUF_EMPTY;
    size_t count = write_letters(j, l, &text);
    struct slice bytes = text.n ? job_copy(j, buf_slice(&text)) : SLICE("");
    buf_done(&text);
    outcome_number(&j->outcome, "letters", (int64_t)count);
    if (j->failures.list.count) {
        message_fail_as_first_failure(j);
    } else if (!is_complete(j, l, count)) {
        job_fail(j, err_new(ERR_REFUSED,
                            "only %zu of these dead letters fit into one export; use 'skylark "
                            "admin dlq export', "
                            "or export parts with -b ADDR --offset N --limit N",
                            count));
    } else if (param_has(j->params, "output")) {
        job_write_and_end(j, job_param(j, "output"), bytes);
    } else {
        j->outcome.bytes = bytes;
        job_end(j);
    }
}
