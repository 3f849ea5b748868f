/* Holds the consumer offsets during a conversion. */
#include "store_tools/convert/conversion.h"

#include "codec/lmq.h"
#include "os/saved_table.h"

#include <stdlib.h>

static struct consumer_offset *offset_in_row(struct conversion *c, struct slice key,
                                             int32_t queue_id)
{
    struct consumer_row *row = conversion_entry(c, &c->offsets.rows, key, sizeof *row);
    for (size_t i = 0; i < row->count; i++) {
        if (row->queues[i].queue_id == queue_id) return &row->queues[i];
    }
    row->queues = must_realloc(row->queues, (row->count + 1) * sizeof *row->queues);
    row->queues[row->count] = (struct consumer_offset){queue_id, -1, -1, -1, 0};
    c->memory_bytes += (int64_t)(2 * sizeof *row->queues); /* With its text in the file. */
    return &row->queues[row->count++];
}

struct consumer_offset *convert_offset_of(struct conversion *c, struct slice topic,
                                          struct slice group, int32_t queue_id)
{
    buf_clear(&c->key);
    buf_put_slice(&c->key, topic);
    buf_put_u8(&c->key, '@');
    buf_put_slice(&c->key, group);
    return offset_in_row(c, buf_slice(&c->key), queue_id);
}

static void free_row(void *row)
{
    free(((struct consumer_row *)row)->queues);
    free(row);
}

void convert_offsets_done(struct conversion *c)
{
    map_done_with(&c->offsets.rows, free_row);
}

static void read_row(struct conversion *c, struct json *j, struct slice key, bool is_pulled)
{
    if (json_peek(j) == JSON_NUMBER) { /* A light group has one offset for a topic. */
        offset_in_row(c, key, 0)->committed = json_i64(j);
        return;
    }
    for (bool is_open = json_object(j); is_open && json_next(j);) {
        int32_t queue_id = 0;
        if (!slice_to_i32(json_key(j), &queue_id)) json_fail(j, "a queue id was expected");
        struct consumer_offset *offset = offset_in_row(c, key, queue_id);
        *(is_pulled ? &offset->pulled : &offset->committed) = json_i64(j);
    }
}

err_t convert_offsets_take_entry(void *ctx, struct slice key, struct slice value)
{
    struct arena arena = ARENA_EMPTY;
    struct json j;
    json_begin(&j, value, &arena);
    for (bool is_open = json_object(&j); is_open && json_next(&j);) {
        if (slice_eq(json_key(&j), SLICE("offsetTable")))
            read_row(ctx, &j, key, false);
        else
            json_skip(&j);
    }
    err_t e = json_end(&j, "consumer offsets");
    arena_done(&arena);
    return e;
}

static void read_member(struct conversion *c, struct json *j)
{
    struct slice name = json_key(j);
    bool is_pulled = slice_eq(name, SLICE("pullOffsetTable"));
    if (slice_eq(name, SLICE("dataVersion"))) {
        bean_read(j, &data_version_bean, &c->offsets.version);
    } else if (is_pulled || slice_eq(name, SLICE("offsetTable")) ||
               slice_eq(name, SLICE("lmqOffsetTable"))) {
        for (bool is_open = json_object(j); is_open && json_next(j);) {
            read_row(c, j, json_key(j), is_pulled);
        }
    } else {
        json_skip(j);
    }
}

static err_t decode_file(void *ctx, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct json j;
    convert_offsets_done(ctx); /* The backup is read after a corrupt file. */
    json_begin(&j, text, &arena);
    for (bool is_open = json_object(&j); is_open && json_next(&j);) {
        read_member(ctx, &j);
    }
    err_t e = json_end(&j, "consumer offsets");
    arena_done(&arena);
    return e;
}

static const char *file_name(bool has_lmq)
{
    return saved_tables[has_lmq ? TABLE_LMQ_OFFSETS : TABLE_OFFSETS].file;
}

static err_t load_file(struct conversion *c, bool has_lmq, bool *out_found)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/config/%s", c->v.root, file_name(has_lmq));
    return saver_load(c->v.fs, path, decode_file, c, out_found);
}

err_t convert_offsets_read_file(struct conversion *c)
{
    bool has_lmq = c->options->config->store.lmq, found = false;
    err_t e = load_file(c, has_lmq, &found);
    return e || found ? e : load_file(c, !has_lmq, &found);
}

static void put_row(struct json_out *w, struct slice key, const struct consumer_row *row,
                    bool is_light)
{
    bool is_empty = true;
    for (const struct consumer_offset *q = row->queues; q < row->queues + row->count; q++) {
        if (q->committed < 0) continue;
        if (is_empty) json_put_key(w, key);
        if (is_light) {
            json_put_i64(w, q->committed);
            return;
        }
        if (is_empty) json_put_object(w);
        json_put_key_i64(w, q->queue_id);
        json_put_i64(w, q->committed);
        is_empty = false;
    }
    if (!is_empty) json_put_object_end(w);
}

static void put_table(const struct conversion *c, struct json_out *w, bool is_light)
{
    const struct map_entry *row;
    json_put_key(w, is_light ? SLICE("lmqOffsetTable") : SLICE("offsetTable"));
    json_put_object(w);
    for (size_t at = 0; (row = map_next(&c->offsets.rows, &at));) {
        struct slice group = row->key, topic;
        slice_split(&group, '@', &topic);
        if (is_light == (c->options->config->store.lmq && name_is_lmq(group)))
            put_row(w, row->key, row->value, is_light);
    }
    json_put_object_end(w);
}

err_t convert_offsets_write(const struct conversion *c)
{
    bool has_lmq = c->options->config->store.lmq;
    struct buf text = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &text, JSON_PRETTY);
    json_put_object(&w);
    json_put_key(&w, SLICE("dataVersion"));
    bean_write(&w, &data_version_bean, &c->offsets.version);
    if (has_lmq) put_table(c, &w, true);
    put_table(c, &w, false);
    json_put_object_end(&w);
    return conversion_write_config(c, file_name(has_lmq), &text);
}
