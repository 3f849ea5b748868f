#include "store_tools/convert/formats.h"

#include "base/cursor.h"
#include "store/queue/queues.h"

enum {
    SEPARATOR = 1,
    V2_PREFIX = 1,
    V2_VERSION = 1,
    V2_DATA = 2,
    V2_JSON = 1,
    GROUP_BYTES_MAX = 255
};

static void expect_byte(struct cursor *c, uint8_t byte)
{
    if (cursor_u8(c) != byte) c->failed = true;
}

static bool is_used_up(const struct cursor *c)
{
    return !c->failed && !c->rest.n;
}

static bool is_in_range(int64_t number)
{
    return number >= 0 && number < JAVA_NUMBER_LIMIT;
}

bool java_queue_bound_decode(struct slice key, struct slice value, struct java_queue_bound *out)
{
    struct cursor k = {.rest = key}, v = {.rest = value};
    struct java_queue_bound bound = {.log_offset = cursor_i64(&v)};
    size_t topic_bytes = cursor_u32(&k);
    expect_byte(&k, SEPARATOR);
    bound.topic = cursor_bytes(&k, topic_bytes);
    expect_byte(&k, SEPARATOR);
    struct slice which = cursor_bytes(&k, 3);
    expect_byte(&k, SEPARATOR);
    bound.queue_id = (int32_t)cursor_u32(&k);
    bound.kind = slice_eq(which, SLICE("max")) ? BOUND_LAST : BOUND_FIRST;
    if (bound.kind == BOUND_FIRST && !slice_eq(which, SLICE("min"))) return false;
    if (slice_eq(bound.topic, SLICE("CHECKPOINT_TOPIC")) && !v.rest.n)
        bound.kind = BOUND_DISPATCHED;
    else
        bound.queue_offset = cursor_i64(&v);
    if (!is_used_up(&k) || !is_used_up(&v)) return false;
    /* Java writes a first offset for any name and queue id that a client asks about. */
    bool is_queue = queue_topic_is_legal(bound.topic) && bound.queue_id >= 0;
    bool has_offset = bound.queue_offset == -1 || is_in_range(bound.queue_offset);
    if (bound.kind == BOUND_LAST && !(is_queue && has_offset)) return false;
    *out = bound;
    return true;
}

static struct slice read_name(struct cursor *c)
{
    size_t n = cursor_number(c, 2);
    return cursor_bytes(c, n);
}

static void read_v2_data(struct cursor *key, struct cursor *value, struct java_v2_entry *entry)
{
    entry->name = read_name(key);
    if (entry->table == V2_TOPICS || entry->table == V2_GROUPS) {
        expect_byte(value, V2_JSON);
        entry->json = cursor_bytes(value, value->rest.n);
        return;
    }
    expect_byte(key, SEPARATOR);
    entry->topic = read_name(key);
    expect_byte(key, SEPARATOR);
    entry->queue_id = (int32_t)cursor_u32(key);
    entry->queue_offset = cursor_i64(value);
}

bool java_v2_decode(struct slice key, struct slice value, struct java_v2_entry *out)
{
    struct cursor k = {.rest = key}, v = {.rest = value};
    expect_byte(&k, V2_PREFIX);
    uint64_t table = cursor_number(&k, 2);
    uint8_t kind = cursor_u8(&k);
    if (table < V2_COMMITTED || table > V2_GROUPS) return false;
    struct java_v2_entry entry = {.table = (enum java_v2_table)table,
                                  .is_version = kind == V2_VERSION};
    if (kind == V2_DATA) {
        read_v2_data(&k, &v, &entry);
    } else if (entry.is_version && slice_eq(cursor_bytes(&k, k.rest.n), SLICE("data_version"))) {
        entry.version.state_version = cursor_i64(&v);
        entry.version.timestamp = cursor_i64(&v);
        entry.version.counter = cursor_i64(&v);
    } else {
        return false;
    }
    if (!is_used_up(&k) || !is_used_up(&v)) return false;
    *out = entry;
    return true;
}

static void read_pop_member(struct json *j, struct pop_record *pop)
{
    struct slice name = json_key(j);
    if (slice_eq(name, SLICE("groupId")))
        pop->group = json_text(j);
    else if (slice_eq(name, SLICE("topicId")))
        pop->topic = json_text(j);
    else if (slice_eq(name, SLICE("queueId")))
        pop->queue_id = json_i32(j);
    else if (slice_eq(name, SLICE("offset")))
        pop->start_offset = json_i64(j);
    else if (slice_eq(name, SLICE("popTime")))
        pop->pop_ms = json_i64(j);
    else if (slice_eq(name, SLICE("invisibleTime")))
        pop->invisible_ms = json_i64(j);
    else if (slice_eq(name, SLICE("suspend")))
        pop->suspend = json_bool(j);
    else
        json_skip(j);
}

bool java_pop_decode(struct slice value, struct arena *arena, struct pop_record *out)
{
    struct pop_record pop = {.kind = POP_POINT, .count = 1, .queue_id = -1, .start_offset = -1};
    struct json j;
    json_begin(&j, value, arena);
    for (bool is_open = json_object(&j); is_open && json_next(&j);) {
        read_pop_member(&j, &pop);
    }
    err_t e = json_end(&j, "pop state");
    bool is_valid = !e && queue_topic_is_legal(pop.topic) && pop.group.n &&
                    pop.group.n <= GROUP_BYTES_MAX && pop.queue_id >= 0 &&
                    is_in_range(pop.start_offset) && is_in_range(pop.pop_ms);
    err_free(e);
    /* Java stores whatever time a client asks for. */
    if (!is_in_range(pop.invisible_ms)) pop.invisible_ms = 0;
    if (is_valid) *out = pop;
    return is_valid;
}

bool java_timer_decode(struct slice key, struct slice value, struct java_timer *out)
{
    struct cursor k = {.rest = key}, v = {.rest = value};
    struct java_timer timer = {.kind = JAVA_TIMER_MESSAGE};
    if (slice_eq(key, SLICE("timeline_checkpoint"))) timer.kind = JAVA_TIMER_DELIVERED_MS;
    if (slice_eq(key, SLICE("sys_topic_scan_offset_checkpoint")))
        timer.kind = JAVA_TIMER_SCANNED_OFFSET;
    timer.number = cursor_i64(timer.kind == JAVA_TIMER_MESSAGE ? &k : &v);
    /* A message's value is the size and log offset of its record. */
    if (timer.kind == JAVA_TIMER_MESSAGE) cursor_bytes(&v, sizeof(int32_t) + sizeof(int64_t));
    if (k.failed || !is_used_up(&v) || !is_in_range(timer.number)) return false;
    *out = timer;
    return true;
}

bool java_half_decode(struct slice key, struct slice value, struct java_half *out)
{
    bool is_checkpoint = slice_eq(key, SLICE("lastOffsetPy"));
    struct cursor c = {.rest = is_checkpoint ? value : key};
    int64_t log_offset = cursor_i64(&c);
    if (!is_checkpoint) expect_byte(&c, '@');
    if (c.failed || value.n != sizeof(int64_t) || !is_in_range(log_offset)) return false;
    *out = (struct java_half){is_checkpoint, log_offset};
    return true;
}
