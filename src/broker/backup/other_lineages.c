/* Reports a second backup of this broker's name, such as one that the start could not see. */
#include "broker/backup/backup.h"

#include "backup/lookup.h"
#include "base/log.h"

enum { FIRST_LOOKUP_MS = 20000, REFRESH_MS = 60000, LOOKUP_INTERVAL_MS = 3600000 };

void other_lineages_stop(struct broker_backup *backup)
{
    backup_lookup_free(backup->lookup);
    backup->lookup = NULL;
}

static void on_looked_up(void *ctx, err_t e, const struct backup_summary *other)
{
    struct broker_backup *backup = ctx;
    char id[BACKUP_ID_BYTES];
    int64_t now_ms = tasks_mono_ms(backup->source.tasks);
    if (!e) backup->other_lineage = other->lineage == backup->identity.lineage ? 0 : other->lineage;
    if (!e && backup->other_lineage && now_ms >= backup->lookup_log_due_ms) {
        backup->lookup_log_due_ms = backup->looked_up_ms + LOOKUP_INTERVAL_MS;
        log_error("backup.other_lineage lineage=%s text=\"the bucket has another backup of this "
                  "broker, whose messages this store may lack; see 'skylark store restore --list', "
                  "and restore or delete it\"",
                  backup_id_text(other->lineage, id));
    }
    if (e) backup->lookup_due_ms = 0;
    err_drop(e, "the writer reports a failing bucket");
    other_lineages_stop(backup);
}

/* An original whose backup was taken over also writes as a copy, but names no earlier owner. */
static bool was_made_as_copy(const struct backup_identity *own)
{
    return own->is_copy && (own->replaces || own->restored);
}

static bool may_look_up(const struct broker_backup *backup)
{
    const struct backup_identity *own = &backup->identity;
    return backup->writer && !backup->lookup && own->lineage && !was_made_as_copy(own);
}

static void start_lookup(struct broker_backup *backup, int64_t now_ms)
{
    int64_t lineage = backup->looked_up_for = backup->identity.lineage;
    backup->looked_up_ms = now_ms;
    backup->lookup_due_ms = now_ms + LOOKUP_INTERVAL_MS;
    err_t e = backup_lookup_start(&backup->source, lineage, on_looked_up, backup, &backup->lookup);
    err_drop(e, "the writer has opened the same object store");
}

int64_t other_lineages_poll(struct broker_backup *backup)
{
    int64_t now_ms = tasks_mono_ms(backup->source.tasks);
    bool is_outdated = !backup->looked_up_for || now_ms - backup->looked_up_ms >= REFRESH_MS;
    if (is_outdated && may_look_up(backup)) start_lookup(backup, now_ms);
    return backup->other_lineage;
}

void other_lineages_step(struct broker_backup *backup)
{
    if (!may_look_up(backup)) return;
    int64_t now_ms = tasks_mono_ms(backup->source.tasks);
    if (!backup->lookup_due_ms) backup->lookup_due_ms = now_ms + FIRST_LOOKUP_MS;
    bool has_changed = backup->looked_up_for && backup->looked_up_for != backup->identity.lineage;
    if (now_ms >= backup->lookup_due_ms || has_changed) start_lookup(backup, now_ms);
}
