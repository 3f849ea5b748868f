/* hooks.c: what the linker puts between the product's files (--wrap), with the planted bugs. */
#include "backup/writer.h"
#include "sim/storage/model.h"
#include "store/tier/core.h"

static struct model *model;
static enum bug planted;

__typeof__(store_tier_position) __real_store_tier_position, __wrap_store_tier_position;
__typeof__(tier_is_blind) __real_tier_is_blind, __wrap_tier_is_blind;
__typeof__(backup_writer_status) __real_backup_writer_status, __wrap_backup_writer_status;
__typeof__(backup_is_garbage) __real_backup_is_garbage, __wrap_backup_is_garbage;

void hooks_attach(struct model *m, enum bug bug)
{
    model = m;
    planted = bug;
}

/* No reply names the lineage. */
bool __wrap_store_tier_position(const struct store *s, struct tier_position *out)
{
    bool is_known = __real_store_tier_position(s, out);
    struct host *h = host_running();
    if (is_known && h) model->positions[h->index] = *out;
    return is_known;
}

/* --- planted bugs --- */

bool __wrap_tier_is_blind(const struct store *s)
{
    return planted != BUG_IGNORES_UNSEEN_TIER && __real_tier_is_blind(s);
}

struct backup_status __wrap_backup_writer_status(const struct backup_writer *w)
{
    struct backup_status status = __real_backup_writer_status(w);
    if (planted == BUG_PROMISES_EARLY && status.restorable_ms)
        status.restorable_ms += status.lag_ms;
    return status;
}

bool __wrap_backup_is_garbage(const char *prefix, const struct backup_point *point,
                              enum backup_stream stream, const char *key)
{
    if (planted == BUG_KEEPS_LOG_OBJECTS && stream == BACKUP_LOG) return false;
    return __real_backup_is_garbage(prefix, point, stream, key);
}
