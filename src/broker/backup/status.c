/* The backup's requests and metrics. */
#include "broker/backup/backup.h"

#include "base/hex.h"
#include "base/log.h"
#include "broker/handlers.h"
#include "broker/resize/drain_state/receivers.h"
#include "codec/body/body_backup.h"
#include "object_store/metrics.h"
#include "rpc/reply.h"
#include "store/copies.h"

#include <inttypes.h>

static struct broker_backup *running_backup(const struct broker *b)
{
    struct broker_backup *backup = feature_backup(b);
    return backup && backup->writer ? backup : NULL;
}

/* The identity is replicated, so it also reaches a leader that has never had the settings. */
static bool has_had_backup(const struct broker *b)
{
    return feature_backup(b) && feature_backup(b)->identity.lineage;
}

static bool has_stopped(const struct broker *b)
{
    bool is_wanted = b->cfg->store.backup_enable && !store_is_copy(b->store);
    return is_wanted && has_had_backup(b) && !running_backup(b);
}

void backup_put_metrics(struct broker *b, struct metric_page *page)
{
    const struct metrics *m = &b->metrics;
    if (has_had_backup(b))
        metric_page_put_for(page, m, METRIC_BACKUP_STOPPED, NULL, has_stopped(b));
    if (!running_backup(b)) return;
    struct backup_status status = backup_writer_status(feature_backup(b)->writer);
    metric_page_put_for(page, m, METRIC_BACKUP_LAG, NULL, status.lag_ms / 1000);
    metric_page_put_for(page, m, METRIC_BACKUP_PENDING, NULL, status.pending_bytes);
    metric_page_put_for(page, m, METRIC_BACKUP_DAMAGED, NULL, status.damaged_objects);
    metric_page_put_for(page, m, METRIC_BACKUP_REPAIRS, NULL, status.repairs);
    object_store_put_metrics(status.objects->counts, "backup", m, page);
}

static struct backup_verification
describe_verification(const struct broker_backup *backup,
                      struct slice problems[static VERIFY_PROBLEMS_MAX])
{
    const struct verify_report *report = backup_verifier_report(backup->verifier);
    size_t count = 0;
    for (; count < VERIFY_PROBLEMS_MAX && report->problems[count]; count++)
        problems[count] = slice_text(report->problems[count]);
    return (struct backup_verification){
        .start_ms = backup->verify_start_ms,
        .is_finished = report->is_finished,
        .objects = report->objects,
        .total_objects = report->total_objects,
        .bytes = report->bytes,
        .problem_count = report->problem_count,
        .problems = {problems, count},
    };
}

static void describe_keys(const struct seal_keys *keys, uint32_t needed, struct buf *out)
{
    for (size_t i = 0; i < keys->count; i++) {
        char id[2 * SEAL_ID_BYTES + 1] = "";
        hex_encode(slice_of(keys->keys[i].id, SEAL_ID_BYTES), HEX_LOWER, id);
        if (needed >> i & 1) buf_printf(out, "%s%zu:%s", out->n ? "," : "", i + 1, id);
    }
}

void handle_backup_status(struct broker *b, struct call *call)
{
    char lineage[BACKUP_ID_BYTES], other_lineage[BACKUP_ID_BYTES];
    struct slice problems[VERIFY_PROBLEMS_MAX];
    struct broker_backup *backup = running_backup(b);
    struct buf keys = BUF_EMPTY;
    struct backup_report report = {.is_on = backup, .is_copy = store_is_copy(b->store)};
    if (backup) {
        struct backup_status status = backup_writer_status(backup->writer);
        if (backup->identity.lineage)
            report.lineage = slice_text(backup_id_text(backup->identity.lineage, lineage));
        report.is_copy = backup->identity.is_copy;
        int64_t other = other_lineages_poll(backup);
        if (other) report.other_lineage = slice_text(backup_id_text(other, other_lineage));
        report.is_looking_up = backup->lookup;
        report.restorable_ms = status.restorable_ms;
        report.oldest_ms = status.oldest_ms;
        report.lag_ms = status.lag_ms;
        report.pending_bytes = status.pending_bytes;
        report.problem = slice_text(status.problem ? status.problem : receivers_problem(b));
        report.checked_ms = status.checked_ms;
        report.damaged_objects = status.damaged_objects;
        report.damage = slice_text(status.damage);
        describe_keys(&backup->keys, status.keys, &keys);
        report.keys = buf_slice(&keys);
        if (backup->verifier) report.verification = describe_verification(backup, problems);
    }
    report.is_stopped = has_stopped(b);
    report.is_replaying = feature_backup(b) && feature_backup(b)->replay;
    if (report.is_replaying)
        report.replay_problem = slice_text(moved_problem(feature_backup(b)->replay));
    reply_bean(call, NULL, NULL, &backup_report_bean, &report);
    buf_done(&keys);
}

static void update_expiry(struct broker_backup *backup)
{
    if (!backup->writer) return;
    bool is_verifying = backup->verifier && !backup_verifier_report(backup->verifier)->is_finished;
    backup_writer_pause_expiry(backup->writer, is_verifying || backup->is_restoring_topic);
}

void backup_set_restoring_topic(struct broker_backup *backup, bool is_restoring)
{
    backup->is_restoring_topic = is_restoring;
    update_expiry(backup);
}

static void on_verified(void *ctx)
{
    struct broker_backup *backup = ctx;
    const struct verify_report *report = backup_verifier_report(backup->verifier);
    update_expiry(backup);
    backup_writer_note_verified(backup->writer, report);
    if (!report->problem_count) {
        log_info("backup.verified objects=%" PRId64 " bytes=%" PRId64, report->objects,
                 report->bytes);
        return;
    }
    log_error("backup.verify_failed problems=%" PRId64 " first=\"%s\" uploads_again=%s",
              report->problem_count, report->problems[0],
              report->is_newest_damaged ? "true" : "false");
}

/* A verification that is running serves later requests too. */
static err_t start_verification(struct broker_backup *backup)
{
    if (backup->verifier && !backup_verifier_report(backup->verifier)->is_finished) return NULL;
    backup_verifier_free(backup->verifier);
    backup->verifier = NULL;
    backup->verify_start_ms = tasks_wall_ms(backup->source.tasks);
    err_t e = backup_verifier_start(&backup->source, backup->identity.lineage, on_verified, backup,
                                    &backup->verifier);
    update_expiry(backup);
    return e;
}

/* An audit only lists the objects, so it would not notice a corrupt one. */
void backup_note_failed_read(struct broker_backup *backup, err_t e)
{
    if (!backup->writer || !backup->identity.lineage) return;
    if (err_code(e) == ERR_CORRUPT)
        err_drop(start_verification(backup), "the reader reports its own error");
    else
        backup_writer_audit_soon(backup->writer);
}

void handle_verify_backup(struct broker *b, struct call *call)
{
    struct broker_backup *backup = running_backup(b);
    err_t e = backup && backup->identity.lineage ? start_verification(backup) : NULL;
    if (e) {
        call_fail(call, e);
    } else {
        handle_backup_status(b, call);
    }
}
