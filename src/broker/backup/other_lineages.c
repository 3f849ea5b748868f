/* Reports a second backup of this broker's name, such as one that the start could not see. */
#include "broker/backup/backup.h"

#include "backup/lookup.h"
#include "base/log.h"

enum { FIRST_LOOKUP_MS = 20000, LOOKUP_INTERVAL_MS = 3600000 };

void other_lineages_stop(struct broker_backup *backup)
{
    backup_lookup_free(backup->lookup);
    backup->lookup = NULL;
}

static void on_looked_up(void *ctx, err_t e, const struct backup_summary *other)
{
    struct broker_backup *backup = ctx;
    char id[BACKUP_ID_BYTES];
    if (other->lineage && other->lineage != backup->identity.lineage)
        log_error("backup.other_lineage lineage=%s text=\"the bucket has another backup of this "
                  "broker, whose messages this store may lack; see 'skylark store restore --list', "
                  "and restore or delete it\"",
                  backup_id_text(other->lineage, id));
    if (e) backup->lookup_due_ms = 0;
    err_drop(e, "the writer reports a failing bucket");
    other_lineages_stop(backup);
}

void other_lineages_step(struct broker_backup *backup)
{
    const struct backup_identity *own = &backup->identity;
    if (!backup->writer || backup->lookup || !own->lineage || own->is_copy) return;
    int64_t now_ms = tasks_mono_ms(backup->source.tasks);
    if (!backup->lookup_due_ms) backup->lookup_due_ms = now_ms + FIRST_LOOKUP_MS;
    if (now_ms < backup->lookup_due_ms) return;
    backup->lookup_due_ms = now_ms + LOOKUP_INTERVAL_MS;
    err_t e =
        backup_lookup_start(&backup->source, own->lineage, on_looked_up, backup, &backup->lookup);
    err_drop(e, "the writer has opened the same object store");
}
