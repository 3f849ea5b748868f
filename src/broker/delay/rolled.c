#include "broker/delay/rolled.h"

#include "base/buf.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/stored/timer_order.h"

#include <stdlib.h>

struct roll_digest {
    uint64_t properties, body;
    int64_t born_ms, rolls, order;
};

/* A Java broker reorders the properties of a copy, so only those that identify it are used. */
static bool read_digest(struct slice record, struct message *out_message, struct roll_digest *out)
{
    static const char *const names[] = {"REAL_TOPIC", "REAL_QID", "TIMER_OUT_MS",     "UNIQ_KEY",
                                        "TAGS",       "KEYS",     "TIMER_DEL_UNIQKEY"};
    struct message m;
    struct buf values = BUF_EMPTY;
    int32_t rolls = 0;
    if (record_read(record, &m) != RECORD_WHOLE) return false;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        buf_put_counted(&values, properties_get(m.properties, slice_text(names[i])));
    }
    slice_to_i32(properties_get(m.properties, SLICE("TIMER_ROLL_TIMES")), &rolls);
    *out = (struct roll_digest){map_hash(buf_slice(&values)), map_hash(m.body), m.born_ms, rolls,
                                timer_order(&m)};
    if (copy_is_recall(&m)) out->order = TIMER_ORDER_UNKNOWN; /* A Java roll changes it. */
    buf_done(&values);
    *out_message = m;
    return true;
}

static void note_hourly(struct rolled *rolled, struct roll_digest digest, int64_t log_offset)
{
    int64_t *newest = must_alloc(sizeof *newest);
    *newest = log_offset;
    digest.order = TIMER_ORDER_UNKNOWN;
    free(map_put(&rolled->newest, slice_of(&digest, sizeof digest), newest));
}

bool rolled_has_hourly_copy(const struct rolled *rolled, struct slice record)
{
    struct message m;
    struct roll_digest digest;
    if (!rolled->newest.count || !read_digest(record, &m, &digest)) return false;
    digest.order = TIMER_ORDER_UNKNOWN;
    const int64_t *newest = map_get(&rolled->newest, slice_of(&digest, sizeof digest));
    return newest && *newest > m.log_offset;
}

void rolled_note(struct rolled *rolled, struct slice record)
{
    struct message m;
    struct roll_digest digest;
    if (!read_digest(record, &m, &digest)) return;
    if (properties_get(m.properties, SLICE("TIMER_ROLL_LABEL")).n)
        note_hourly(rolled, digest, m.log_offset);
    if (digest.rolls <= 0) return;
    digest.rolls--;
    size_t *count = map_get(&rolled->copies, slice_of(&digest, sizeof digest));
    if (!count) {
        count = must_zero(sizeof *count);
        map_put(&rolled->copies, slice_of(&digest, sizeof digest), count);
    }
    ++*count;
}

bool rolled_take(struct rolled *rolled, struct slice record)
{
    struct roll_digest digest;
    struct message m;
    if (!rolled->copies.count || !read_digest(record, &m, &digest)) return false;
    size_t *count = map_get(&rolled->copies, slice_of(&digest, sizeof digest));
    if (!count) {
        digest.order = TIMER_ORDER_UNKNOWN;
        count = map_get(&rolled->copies, slice_of(&digest, sizeof digest));
    }
    if (!count) return false;
    if (!--*count) free(map_remove(&rolled->copies, slice_of(&digest, sizeof digest)));
    return true;
}

void rolled_done(struct rolled *rolled)
{
    map_done_with(&rolled->copies, free);
    map_done_with(&rolled->newest, free);
    *rolled = (struct rolled){0};
}
