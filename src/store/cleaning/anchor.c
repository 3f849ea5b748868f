#include "store/cleaning/anchor.h"

#include "codec/stored/record.h"
#include "store/state.h"

enum { TRIES_MAX = 64 };

static bool read_anchor(struct store *s, const struct store_entry *entry, int64_t *out)
{
    struct slice bytes;
    struct message record;
    if (!commit_log_find(&s->log, entry->log_offset, entry->size, &bytes)) return false;
    if (record_read(bytes, &record) != RECORD_WHOLE || record.body.n < sizeof *out) return false;
    *out = (int64_t)get_be64(record.body.p);
    return true;
}

int64_t anchor_find(struct store *s)
{
    struct slice topic = slice_text(s->options.anchor_topic);
    int64_t end = topic.n ? store_max_offset(s, topic, STORE_ANCHOR_QUEUE) : 0;
    int64_t oldest = INT64_MAX;
    for (int64_t at = end - 1; at >= 0; at--) {
        struct store_entry entry;
        size_t count = store_entries(s, topic, STORE_ANCHOR_QUEUE, at, 1, &entry);
        if (store_is_cold(s) || end - at > TRIES_MAX) return 0;
        if (!count || entry.queue_offset != at || entry.log_offset < store_log_min(s)) break;
        if (!read_anchor(s, &entry, &oldest)) {
            if (store_is_cold(s)) return 0;
            continue;
        }
        if (entry.log_offset + entry.size <= store_log_final(s)) break;
    }
    return oldest;
}
