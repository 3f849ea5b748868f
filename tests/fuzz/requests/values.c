#include "fuzz/requests/values.h"

#include "codec/stored/record.h"

#include <ctype.h>
#include <stdlib.h>

enum { DEPTH_MAX = 8, OFFSET_ID_BYTES = 32, OFFSET_DIGITS = 16 };

int64_t value_number(struct slice text)
{
    int64_t number;
    return slice_to_i64(text, &number) ? number : 0;
}

struct slice value_take(struct slice *rest, char separator)
{
    struct slice part;
    return slice_split(rest, separator, &part) ? part : SLICE("");
}

/* --- variables --- */

static void free_variable(void *variable)
{
    buf_done(variable);
    free(variable);
}

void values_done(struct values *values)
{
    map_done_with(&values->variables, free_variable);
}

static struct buf *clear_variable(struct values *values, struct slice name)
{
    struct buf *variable = map_get(&values->variables, name);
    if (!variable) {
        variable = must_zero(sizeof *variable);
        map_put(&values->variables, name, variable);
    }
    buf_clear(variable);
    return variable;
}

static struct slice get_variable(const struct values *values, struct slice name)
{
    const struct buf *variable = map_get(&values->variables, name);
    return variable && variable->n ? buf_slice(variable) : SLICE("0");
}

void values_set_number(struct values *values, const char *name, int64_t number)
{
    buf_put_i64_text(clear_variable(values, slice_text(name)), number);
}

static void learn_receipt(struct values *values, struct slice start_offsets)
{
    struct slice first = value_take(&start_offsets, ';');
    values_set_number(values, "retry", value_number(value_take(&first, ' ')));
    values_set_number(values, "queueId", value_number(value_take(&first, ' ')));
    values_set_number(values, "popped", value_number(first));
}

void values_learn(struct values *values, const struct frame *frame)
{
    struct slice id = frame_get(frame, SLICE("msgId"));
    struct slice start_offsets = frame_get(frame, SLICE("startOffsetInfo"));
    struct message first;
    for (size_t i = 0; i < frame->count; i++)
        buf_put_slice(clear_variable(values, frame->fields[i].name), frame->fields[i].value);
    if (frame->body.n) buf_put_slice(clear_variable(values, SLICE("body")), frame->body);
    if (id.n >= OFFSET_ID_BYTES) {
        char digits[OFFSET_DIGITS + 1] = "";
        memcpy(digits, id.p + OFFSET_ID_BYTES - OFFSET_DIGITS, OFFSET_DIGITS);
        values_set_number(values, "logOffset", strtoll(digits, NULL, 16));
    }
    if (frame->body.n && record_read(frame->body, &first) == RECORD_WHOLE)
        values_set_number(values, "logOffset", first.log_offset);
    if (start_offsets.n) learn_receipt(values, start_offsets);
    if (frame_get(frame, SLICE("popTime")).n)
        values_expand(
            values,
            SLICE("$popped $popTime $invisibleTime $reviveQid $retry broker-a $queueId $popped"),
            clear_variable(values, SLICE("handle")));
}

/* --- functions --- */

static void put_big_endian(uint64_t number, int64_t bytes, struct buf *out)
{
    for (int64_t i = bytes; i > 0 && i <= 8; i--)
        buf_put_u8(out, (uint8_t)(number >> 8 * (i - 1)));
}

static void put_record(struct slice topic, struct slice rest, int64_t now_ms, struct buf *out)
{
    struct message message = {.topic = topic, .born_ms = now_ms};
    message.queue_id = (int32_t)value_number(value_take(&rest, ','));
    message.sys_flag = (int32_t)value_number(value_take(&rest, ','));
    message.reconsume_times = (int32_t)value_number(value_take(&rest, ','));
    message.properties = value_take(&rest, ',');
    message.body = rest;
    if (!topic.n || topic.n > UINT8_MAX || message.properties.n > RECORD_PROPERTIES_MAX) return;
    struct record_place place = {0, 0, now_ms, &message.born_host};
    size_t size = record_size(&message, &message.born_host);
    record_encode(&message, &place, size, buf_take(out, size));
}

static void put_member(struct slice json, struct slice name, struct buf *out)
{
    for (struct slice text; slice_split(&json, '"', &text);) {
        if (!slice_eq(text, name) || json.n < 2 || json.p[0] != ':') continue;
        for (size_t i = 1 + (json.p[1] == '"'); i < json.n && !strchr("\",}", json.p[i]); i++)
            buf_put_u8(out, json.p[i]);
        return;
    }
}

static void call_function(const struct values *values, struct slice name, struct slice rest,
                          struct buf *out)
{
    struct slice first = value_take(&rest, ',');
    int64_t number = value_number(first);
    if (slice_eq(name, SLICE("sum"))) {
        buf_put_i64_text(out, (int64_t)((uint64_t)number + (uint64_t)value_number(rest)));
    } else if (slice_eq(name, SLICE("repeat"))) {
        for (int64_t i = 0; i < number && rest.n && out->n < VALUE_MAX_BYTES; i++)
            buf_put_slice(out, rest);
    } else if (slice_eq(name, SLICE("hex"))) {
        buf_printf(out, "%016llX", (unsigned long long)number);
    } else if (slice_eq(name, SLICE("int"))) {
        put_big_endian((uint64_t)value_number(rest), number, out);
    } else if (slice_eq(name, SLICE("sized"))) {
        put_big_endian(rest.n, number, out);
        buf_put_slice(out, rest);
    } else if (slice_eq(name, SLICE("entry")) && first.n <= RECORD_PROPERTIES_MAX) {
        batch_put(out, 0, rest, first);
    } else if (slice_eq(name, SLICE("record"))) {
        put_record(first, rest, value_number(get_variable(values, SLICE("now"))), out);
    } else if (slice_eq(name, SLICE("member"))) {
        put_member(get_variable(values, SLICE("body")), first, out);
    }
}

/* --- expansion --- */

static void expand(const struct values *values, struct slice *rest, int depth, struct buf *out);

static void expand_name(const struct values *values, struct slice *rest, int depth, struct buf *out)
{
    struct slice name = slice_of(rest->p, 0);
    while (name.n < rest->n && isalpha(rest->p[name.n]))
        name.n++;
    *rest = slice_skip(*rest, name.n);
    if (!slice_starts(*rest, SLICE("(")) || depth == DEPTH_MAX) {
        buf_put_slice(out, name.n ? get_variable(values, name) : SLICE("$"));
        return;
    }
    struct buf arguments = BUF_EMPTY;
    *rest = slice_skip(*rest, 1);
    expand(values, rest, depth + 1, &arguments);
    call_function(values, name, buf_slice(&arguments), out);
    buf_done(&arguments);
}

static void expand(const struct values *values, struct slice *rest, int depth, struct buf *out)
{
    while (rest->n && out->n < VALUE_MAX_BYTES) {
        uint8_t next = rest->p[0];
        *rest = slice_skip(*rest, 1);
        if (next == ')' && depth) return;
        if (next == '$') {
            expand_name(values, rest, depth, out);
        } else if (next == '\\' && rest->n >= 2 && isxdigit(rest->p[0]) && isxdigit(rest->p[1])) {
            char digits[] = {(char)rest->p[0], (char)rest->p[1], 0};
            buf_put_u8(out, (uint8_t)strtol(digits, NULL, 16));
            *rest = slice_skip(*rest, 2);
        } else {
            buf_put_u8(out, next == '^' ? 1 : next == '~' ? 2 : next);
        }
    }
}

void values_expand(const struct values *values, struct slice text, struct buf *out)
{
    expand(values, &text, 0, out);
    if (out->n > VALUE_MAX_BYTES) out->n = VALUE_MAX_BYTES;
}
