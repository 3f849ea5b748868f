/* cursor.h: the text with which `message browse` continues: an offset in each queue of a topic.
 *
 * The text is base64url without padding of: a version byte, a direction byte, the topic's hash
 * (i32), a time (varint), and then for each position a varint. 0 starts a run of consecutive queues
 * and is followed by the broker's name, with its length, and the first queue id. Any other value is
 * 1 plus the zigzag-coded difference from the previous offset. Thread: any.
 */
#ifndef SKYLARK_ADMIN_MESSAGE_BROWSE_CURSOR_H
#define SKYLARK_ADMIN_MESSAGE_BROWSE_CURSOR_H

#include "base/arena.h"
#include "base/buf.h"

enum { CURSOR_QUEUES_MAX = 4096, CURSOR_TEXT_MAX = 128 << 10 };

#define CURSOR_OFFSET_MAX ((int64_t)1 << 61)

struct cursor_position {
    struct slice broker_name;
    int32_t queue_id;
    int64_t offset; /* From 0 to CURSOR_OFFSET_MAX. */
};

struct cursor {
    bool is_backward;
    int64_t time_ms;                   /* Where a queue without a position starts; not negative. */
    struct cursor_position *positions; /* Sorted by broker name and queue id. */
    size_t count;
};

/* Sorts the positions, and appends the text. */
void cursor_encode(struct cursor *cursor, struct slice topic, struct buf *out);

/* Reads a text; the positions lie in the arena. Errors: USAGE. */
err_t cursor_decode(struct slice text, struct slice topic, struct arena *arena,
                    struct cursor *out) MUST_CHECK;

/* Returns the position of a queue, or NULL. */
struct cursor_position *cursor_find(const struct cursor *cursor, struct slice broker_name,
                                    int32_t queue_id);

#endif
