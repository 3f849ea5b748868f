#include "store/cleaning/undo_times.h"

#include <inttypes.h>
#include <stdlib.h>

void undo_times_done(struct undo_times *u)
{
    map_done_with(&u->topics, free);
    *u = (struct undo_times){MAP_EMPTY};
}

struct undo_time undo_times_get(const struct undo_times *u, struct slice topic)
{
    const struct undo_time *found = map_get(&u->topics, topic);
    return found ? *found : (struct undo_time){RETENTION_DEFAULT};
}

void undo_times_set(struct undo_times *u, struct slice topic, struct undo_time value)
{
    struct undo_time old = undo_times_get(u, topic), *entry = map_get(&u->topics, topic);
    if (old.reduced_ms == value.reduced_ms && retention_rule_equals(old.rule, value.rule)) return;
    u->is_unsaved = true;
    if (old.reduced_ms) u->running--;
    if (value.reduced_ms) u->running++;
    if (!value.reduced_ms && retention_rule_equals(value.rule, RETENTION_DEFAULT)) {
        free(map_remove(&u->topics, topic));
        return;
    }
    if (!entry) map_put(&u->topics, topic, entry = must_alloc(sizeof *entry));
    *entry = value;
}

void undo_times_encode(const struct undo_times *u, struct buf *out)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&u->topics, &at));) {
        const struct undo_time *t = entry->value;
        buf_printf(out, "%" PRId64 " %" PRId64 " %" PRId64 " %d ", t->reduced_ms,
                   t->rule.reserved_ms, t->rule.max_bytes, t->rule.until_consumed);
        buf_put_slice(out, entry->key);
        buf_put_u8(out, '\n');
    }
    buf_put_text(out, "end\n");
}

static bool decode_line(struct undo_times *u, struct slice line)
{
    int64_t n[4];
    struct slice digits;
    for (size_t i = 0; i < sizeof n / sizeof *n; i++) {
        if (!slice_split(&line, ' ', &digits) || !slice_to_i64(digits, &n[i])) return false;
    }
    if (!line.n || n[0] < 0) return false;
    undo_times_set(u, line, (struct undo_time){{n[1], n[2], n[3] != 0}, n[0]});
    return true;
}

bool undo_times_decode(struct undo_times *u, struct slice text)
{
    struct slice line = {0};
    while (slice_split(&text, '\n', &line) && decode_line(u, line))
        continue;
    u->is_unsaved = false;
    if (slice_eq(line, SLICE("end"))) return true;
    undo_times_done(u);
    return false;
}
