#include "store/keep.h"

#include "store/state.h"

#include <assert.h>

static const struct {
    const char *name, *reason;
} keepers[KEEPERS] = {
    [KEEPER_REPLICATED_STATE] = {"replicated-state", "the newest full copy of the group's state"},
    [KEEPER_BACKUP] = {"backup", "the backup, which has not uploaded it yet"},
    [KEEPER_ANCHOR] = {"mqtt", "the newest checkpoint of the MQTT sessions"},
    [KEEPER_COMPACTION] = {"compaction", "a compacted topic, which has not copied it yet"},
    [KEEPER_WAITING_MESSAGES] = {"waiting-messages", "a message that waits"},
    [KEEPER_TIER] = {"tier", "tiered storage, which has not committed its upload yet"},
};

static bool is_blocking(const struct store *s, int64_t log_offset)
{
    int64_t first_end = commit_log_first(&s->log) + s->options.log_file_bytes;
    return log_offset < first_end && first_end <= s->cleaning.due_end;
}

void store_keep_log(struct store *s, enum log_keeper keeper, int64_t log_offset)
{
    assert(keeper <= KEEPER_BACKUP);
    int64_t *kept_from = &s->cleaning.kept_from[keeper];
    if (is_blocking(s, *kept_from) && !is_blocking(s, log_offset)) clean_wake(s);
    *kept_from = log_offset;
}

size_t store_list_holds(const struct store *s, struct log_hold out[static KEEPERS])
{
    const struct cleaning *c = &s->cleaning;
    int64_t first = commit_log_first(&s->log), file_bytes = s->options.log_file_bytes;
    size_t count = 0;
    for (int i = 0; i < KEEPERS; i++) {
        int64_t from = c->kept_from[i] > first ? c->kept_from[i] : first;
        int64_t files = s->log.written / file_bytes - from / file_bytes;
        if (files <= 0) continue;
        bool has_holder = i == KEEPER_WAITING_MESSAGES && c->holds.holder[0];
        out[count++] = (struct log_hold){
            .name = keepers[i].name,
            .reason = has_holder ? c->holds.holder : keepers[i].reason,
            .log_offset = from,
            .bytes = files * file_bytes,
            .is_blocking = is_blocking(s, from),
        };
    }
    return count;
}
