#include "broker/mirrors/replies.h"

#include "broker/mirrors/mark.h"
#include "codec/stored/record.h"
#include "meta/topics.h"
#include "rpc/reply_parts.h"

int64_t source_number(int64_t number)
{
    const int64_t most = INT64_C(1) << 44;
    return number < 0 ? 0 : number > most ? most : number;
}

/* Moves to the next member with this name; false at the end of the object. */
static bool find_member(struct json *j, struct slice name)
{
    while (json_next(j)) {
        if (slice_eq(json_key(j), name)) return true;
        json_skip(j);
    }
    return false;
}

static void read_offsets(struct json *j, struct consumed_topic *row)
{
    if (!json_object(j)) return;
    while (json_next(j)) {
        int32_t id = -1;
        if (!slice_to_i32(json_key(j), &id)) json_fail(j, "a queue id was expected");
        int64_t offset = json_i64(j);
        if (id < 0 || id >= TOPIC_QUEUES_MAX) continue;
        while (json_ok(j) && row->count <= (size_t)id) {
            int64_t *slot =
                arena_list_add(j->arena, (void **)&row->offsets, &row->count, sizeof *slot);
            if (slot) {
                *slot = -1;
            } else {
                json_fail(j, "the table is too large");
            }
        }
        if (json_ok(j) && offset >= 0) row->offsets[id] = source_number(offset);
    }
}

static void read_row(struct json *j, struct consumed_table *table)
{
    struct slice key = arena_copy(j->arena, json_key(j));
    struct consumed_topic *row = arena_take(j->arena, sizeof *row);
    if (!row || !key.p) {
        json_fail(j, "the table is too large");
        return;
    }
    row->group = key;
    slice_split(&row->group, '@', &row->topic);
    read_offsets(j, row);
    if (row->topic.n && row->group.n) map_put(&table->rows, key, row);
}

err_t consumed_table_decode(struct slice body, struct consumed_table *out)
{
    struct consumed_table table = {.memory = ARENA_EMPTY};
    table.memory.limit += body.n * REPLY_DECODED_FACTOR;
    struct json j;
    json_begin(&j, body, &table.memory);
    bool is_object = json_object(&j);
    while (is_object && find_member(&j, SLICE("offsetTable"))) {
        if (!json_object(&j)) continue;
        while (json_next(&j))
            read_row(&j, &table);
    }
    err_t e = json_end(&j, "the consumer offsets");
    if (e) {
        consumed_table_done(&table);
        return e;
    }
    *out = table;
    return NULL;
}

void consumed_table_done(struct consumed_table *table)
{
    map_done(&table->rows);
    arena_done(&table->memory);
    *table = (struct consumed_table){.memory = ARENA_EMPTY};
}

const struct consumed_topic *consumed_table_find(const struct consumed_table *table,
                                                 struct slice topic, struct slice group)
{
    uint8_t key[512];
    if (topic.n + 1 + group.n > sizeof key) return NULL;
    *slice_move(key, topic) = '@';
    slice_move(key + topic.n + 1, group);
    return map_get(&table->rows, slice_of(key, topic.n + 1 + group.n));
}

int64_t consumed_offset(const struct consumed_topic *row, int32_t queue_id)
{
    if (!row || queue_id < 0 || (size_t)queue_id >= row->count) return 0;
    return source_number(row->offsets[queue_id]);
}

size_t delay_level_count_decode(struct slice body)
{
    struct slice key = SLICE("messageDelayLevel="), line, word;
    size_t count = 0;
    while (!count && slice_split(&body, '\n', &line)) {
        if (!slice_starts(line, key)) continue;
        for (line = slice_skip(line, key.n); slice_split(&line, ' ', &word);)
            count += word.n > 0;
    }
    return count;
}

err_t delivered_delays_decode(struct slice body, struct delivered_delays *out)
{
    struct arena arena = ARENA_EMPTY;
    struct json j;
    struct delivered_delays delivered = {{0}};
    json_begin(&j, body, &arena);
    bool is_object = json_object(&j);
    while (is_object && find_member(&j, SLICE("offsetTable"))) {
        if (!json_object(&j)) continue;
        while (json_next(&j)) {
            int32_t level = 0;
            if (!slice_to_i32(json_key(&j), &level)) json_fail(&j, "a delay level was expected");
            int64_t offset = source_number(json_i64(&j));
            if (level >= 1 && level <= DELAY_LEVELS_MAX) delivered.offsets[level - 1] = offset;
        }
    }
    err_t e = json_end(&j, "the delay offsets");
    arena_done(&arena);
    if (!e) *out = delivered;
    return e;
}

err_t timer_counts_decode(struct slice body,
                          void (*each)(void *ctx, struct slice topic, int64_t count), void *ctx)
{
    struct arena arena = ARENA_EMPTY;
    struct json j;
    json_begin(&j, body, &arena);
    bool is_object = json_object(&j);
    bool has_counts = false;
    while (is_object && find_member(&j, SLICE("timingCount"))) {
        if (!json_object(&j)) continue;
        has_counts = true;
        while (json_next(&j)) {
            struct slice topic = json_key(&j);
            if (!json_object(&j)) continue;
            while (find_member(&j, SLICE("count"))) {
                int64_t count = source_number(json_i64(&j));
                if (count && topic.n) each(ctx, topic, count);
            }
        }
    }
    err_t e = json_end(&j, "the timer metrics");
    if (!e && !has_counts) e = err_new(ERR_BODY, "the timer metrics have no timingCount");
    arena_done(&arena);
    return e;
}

err_t pulled_record_next(struct slice *rest, struct message *out)
{
    if (!rest->n || record_read(*rest, out) != RECORD_WHOLE || !record_offset_count(out) ||
        out->queue_offset != source_number(out->queue_offset) ||
        out->store_ms != source_number(out->store_ms)) {
        return err_new(ERR_BODY, "the source sent a malformed record");
    }
    *rest = slice_skip(*rest, record_read_size(out));
    return NULL;
}
