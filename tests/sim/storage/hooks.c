/* hooks.c: the planted bugs, which the linker puts between the product's files (--wrap). */
#include "backup/writer.h"
#include "sim/storage/archive.h"
#include "store/tier/core.h"

__typeof__(tier_is_blind) __real_tier_is_blind, __wrap_tier_is_blind;
__typeof__(backup_writer_status) __real_backup_writer_status, __wrap_backup_writer_status;
__typeof__(backup_is_garbage) __real_backup_is_garbage, __wrap_backup_is_garbage;

bool __wrap_tier_is_blind(const struct store *s)
{
    return !bug_is_planted("ignores-unseen-tier") && __real_tier_is_blind(s);
}

struct backup_status __wrap_backup_writer_status(const struct backup_writer *w)
{
    struct backup_status status = __real_backup_writer_status(w);
    if (bug_is_planted("promises-early") && status.restorable_ms)
        status.restorable_ms += status.lag_ms;
    return status;
}

bool __wrap_backup_is_garbage(const char *prefix, const struct backup_point *point,
                              enum backup_stream stream, const char *key)
{
    if (bug_is_planted("keeps-log-objects") && stream == BACKUP_LOG) return false;
    return __real_backup_is_garbage(prefix, point, stream, key);
}
