/* cursors.c: the engine's positions as cursors that are safe in URLs and command lines.
 *
 * A position among the retained messages is the name of a topic that the caller may not be allowed
 * to know. The broker then keeps the most recent positions, and hands out their numbers.
 */
#include "broker/mqtt/inspect/inspect.h"

#include "broker/feature.h"
#include "codec/bytes/base64.h"

#include <stdlib.h>

enum { KEPT_POSITIONS = 256, MARK_POSITION = 'p', MARK_NUMBER = 'n' };

struct mqtt_cursors {
    /* The numbers start at the time, so that a cursor from before a restart is not valid. */
    int64_t first_number, next_number;
    struct buf positions[KEPT_POSITIONS]; /* By number, in a ring. */
};

static struct buf *position_at(struct mqtt_cursors *cursors, int64_t number)
{
    return &cursors->positions[(uint64_t)number % KEPT_POSITIONS];
}

static int64_t keep_position(struct broker *b, struct slice position)
{
    struct mqtt_cursors *cursors = feature_mqtt_inspect(b);
    if (!cursors) {
        cursors = must_zero(sizeof *cursors);
        cursors->first_number = cursors->next_number = tasks_wall_ms(b->tasks) * 1000;
        feature_set_mqtt_inspect(b, cursors);
    }
    /* A page that polls asks for the same position again and again. */
    for (int64_t n = cursors->first_number; n < cursors->next_number; n++)
        if (slice_eq(buf_slice(position_at(cursors, n)), position)) return n;
    if (cursors->next_number - cursors->first_number == KEPT_POSITIONS) cursors->first_number++;
    struct buf *slot = position_at(cursors, cursors->next_number);
    buf_clear(slot);
    buf_put_slice(slot, position);
    return cursors->next_number++;
}

static bool find_position(const struct broker *b, struct slice digits, struct buf *out)
{
    struct mqtt_cursors *cursors = feature_mqtt_inspect(b);
    int64_t number;
    if (!cursors || !slice_to_i64(digits, &number)) return false;
    if (number < cursors->first_number || number >= cursors->next_number) return false;
    buf_put_slice(out, buf_slice(position_at(cursors, number)));
    return true;
}

struct slice inspect_cursor_of(struct inspection *in, struct slice position, bool is_secret)
{
    struct buf text = BUF_EMPTY;
    if (!position.n) return (struct slice){0};
    buf_put_u8(&text, is_secret ? MARK_NUMBER : MARK_POSITION);
    if (is_secret)
        buf_put_i64_text(&text, keep_position(in->broker, position));
    else
        base64_encode(BASE64_URL, position, &text);
    while (text.p[text.n - 1] == '=')
        text.n--;
    struct slice cursor = arena_copy(&in->arena, buf_slice(&text));
    buf_done(&text);
    return cursor;
}

err_t inspect_read_cursor(struct inspection *in, struct slice *out)
{
    struct slice cursor = in->header.cursor;
    struct buf position = BUF_EMPTY;
    bool is_valid = !cursor.n;
    if (cursor.n && cursor.p[0] == MARK_POSITION)
        is_valid = base64_decode(BASE64_URL, slice_skip(cursor, 1), &position);
    if (cursor.n && cursor.p[0] == MARK_NUMBER)
        is_valid = find_position(in->broker, slice_skip(cursor, 1), &position);
    if (is_valid) *out = arena_copy(&in->arena, buf_slice(&position));
    buf_done(&position);
    if (is_valid) return NULL;
    return err_new(ERR_INVALID, "the cursor is not valid, or no longer; start at the first page");
}

static err_t open_cursors(struct broker *b)
{
    feature_set_mqtt_inspect(b, NULL);
    return NULL;
}

static err_t close_cursors(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    struct mqtt_cursors *cursors = feature_mqtt_inspect(b);
    for (size_t i = 0; cursors && i < KEPT_POSITIONS; i++)
        buf_done(&cursors->positions[i]);
    free(cursors);
    feature_set_mqtt_inspect(b, NULL);
    return NULL;
}

const struct feature mqtt_inspect_feature = {.open = open_cursors, .close = close_cursors};
