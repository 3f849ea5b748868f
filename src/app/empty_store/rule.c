/* Decides whether a store that no broker has used starts, waits or is restored (AP13).
 *
 * The problem: an empty store looks the same on a first start, after the loss of its disk, and on a
 * second machine with the same brokerName. Only in the first case may it begin a new history.
 *
 * An example: a pod gets a new, empty volume. If it starts, its consumers see an empty broker, and
 * its new backup hides the one that has the messages. If it restores that backup while the old pod
 * still runs behind a broken link, two brokers own the same messages.
 *
 * The rule: the store starts if there is no backup of its name, if its group can fill it, or if the
 * operator has said so. It is restored only with backupRestoreIfEmpty, and only if the backup's
 * writer neither listens nor writes. An unknown answer means waiting.
 *
 * The facts cost requests, so the function asks for each only when the earlier ones do not decide.
 */
#include "app/empty_store/rule.h"

/* A replica under a controller copies the log from its master, if there is one. */
static bool may_copy_master(const struct empty_store_facts *f)
{
    return f->has_controller && f->content == CONTENT_NONE;
}

static enum empty_store_finding decide_by_writer(const struct empty_store_facts *f)
{
    if (!may_copy_master(f) && !f->restores_if_empty) return EMPTY_BESIDE_BACKUP;
    if (!f->has_probed_writer) return EMPTY_PROBE_WRITER;
    if (may_copy_master(f) && (f->is_writer_listening || f->has_seen_write)) return EMPTY_MAY_START;
    if (!f->restores_if_empty) return EMPTY_BESIDE_BACKUP;
    /* A command that was interrupted between two shards has left no mark in the later one. */
    if (f->has_manual_shard) return EMPTY_RESTORE_UNFINISHED;
    if (f->is_writer_listening) return EMPTY_WRITER_LISTENS;
    /* Behind a broken link it may only have lost the bucket too, so its silence proves nothing. */
    if (f->has_hidden_writer) return EMPTY_WRITER_HIDDEN;
    return f->is_silent ? EMPTY_WRITER_GONE : EMPTY_WRITER_QUIET;
}

static enum empty_store_finding decide_by_bucket(const struct empty_store_facts *f)
{
    if (f->bucket == NOT_ASKED) return EMPTY_ASK_BUCKET;
    if (f->bucket == FAILED) return EMPTY_BUCKET_FAILED;
    /* This is a first start, which must not depend on etcd being up already. */
    if (f->content == CONTENT_NONE && !f->has_backup) return EMPTY_MAY_START;
    /* The group may be running. */
    if (f->etcd == FAILED) return EMPTY_ETCD_FAILED;
    if (f->content != CONTENT_RESTORED) return decide_by_writer(f);
    /* The original may have returned while the restore ran. */
    bool is_current = f->is_at_restored_point && !f->has_hidden_writer;
    return is_current ? EMPTY_MAY_START : EMPTY_RESTORE_OUTDATED;
}

static enum empty_store_finding decide_by_group(const struct empty_store_facts *f)
{
    if (f->etcd == NOT_ASKED) return EMPTY_ASK_ETCD;
    /* With a value in etcd, this store cannot take the place of a replica that has more (F3). */
    if (f->content == CONTENT_RESTORED && f->is_in_etcd) return EMPTY_MAY_START;
    /* A running group fills the store, and an empty store never founds a marked group (F15). But
     * half a store cannot be opened. */
    if (f->is_group_running || f->is_group_marked)
        return f->content == CONTENT_PARTIAL ? EMPTY_RESUME_RESTORE : EMPTY_MAY_START;
    return decide_by_bucket(f);
}

enum empty_store_finding empty_store_decide(const struct empty_store_facts *f)
{
    if (f->content == CONTENT_USED) return EMPTY_MAY_START;
    if (f->content == CONTENT_NONE && f->is_wanted_empty) return EMPTY_MAY_START;
    /* The operator's command may have chosen another point, or no take-over. */
    bool may_resume = f->restores_if_empty && !f->is_manual_restore;
    if (f->content == CONTENT_PARTIAL && !may_resume) return EMPTY_RESTORE_UNFINISHED;
    return decide_by_group(f);
}
