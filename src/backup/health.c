/* Schedules the audits, repairs the newest point, and limits what the status promises (BK10). */
#include "backup/writer_state.h"

#include "base/log.h"

#include <inttypes.h>

/* A bucket that keeps losing objects gets further uploads only at the pace of the audits. */
enum { PROMPT_REPAIRS_MAX = 3 };

/* Each run uploads the state and a point, and a renewal also the rest. */
static void repair_newest(struct backup_writer *w, const struct backup_point *newest)
{
    struct health *h = &w->health;
    bool renews = audit_affects(&h->found, newest, BACKUP_LOG) ||
                  audit_affects(&h->found, newest, BACKUP_COMPACTED);
    if (!renews && !audit_affects(&h->found, newest, BACKUP_STATE) &&
        !audit_affects(&h->found, newest, BACKUP_POINTS)) {
        if (!h->repair_attempts) return;
        log_info("backup.repaired point=%" PRId64, newest->number);
        h->repair_attempts = 0;
        h->repairs++;
    } else if (h->repair_attempts < PROMPT_REPAIRS_MAX || w->session.audits > 1) {
        h->repair_attempts++;
        w->must_renew |= renews;
        writer_restart(w);
    }
}

static void on_audited(struct audit *a)
{
    struct backup_writer *w = LIST_OWNER(a, struct backup_writer, session.audit);
    struct health *h = &w->health;
    const struct audit_result *result = &a->result;
    if (result->damaged_objects > h->found.damaged_objects ||
        (!result->first_intact && h->found.first_intact))
        log_error("backup.damaged objects=%" PRId64 " first_intact_point=%" PRId64 " error=\"%s\"",
                  result->damaged_objects, result->first_intact, err_text(result->damage));
    err_free(h->found.damage);
    h->found = *result;
    a->result.damage = NULL;
    h->checked_ms = h->started_ms;
    int64_t pause_ms = result->requests * BACKUP_AUDIT_MS_PER_REQUEST;
    if (pause_ms < BACKUP_AUDIT_MIN_MS) pause_ms = BACKUP_AUDIT_MIN_MS;
    w->session.audit_due_ms = tasks_mono_ms(w->tasks) + pause_ms;
    w->session.audits++;
    if (h->wants_audit) w->session.check_due_ms = 0;
    repair_newest(w, &a->newest);
    audit_done(a);
}

static void add_corruption(const struct backup_writer *w, struct audit_result *result)
{
    if (w->health.verified_lineage != w->options.identity->lineage) return;
    for (enum backup_stream s = 0; s <= BACKUP_POINTS; s++) {
        char key[OBJECT_KEY_BYTES];
        struct backup_range range = backup_point_range(&w->session.newest, s);
        int64_t end = w->health.corrupt_end[s];
        if (end <= range.kept || end > range.end) continue;
        backup_object_key(w->session.prefix, &w->session.newest, s, end - 1, key);
        result->damage_end[s] = end;
        result->damaged_objects++;
        if (!result->damage) result->damage = err_new(ERR_CORRUPT, "the object %s is corrupt", key);
    }
}

bool health_is_auditing(const struct backup_writer *w)
{
    return w->session.audit.done;
}

void health_start(struct backup_writer *w)
{
    struct session *s = &w->session;
    struct health *h = &w->health;
    const struct backup_source *source = &w->options.source;
    if (health_is_auditing(w)) return;
    if (!h->wants_audit && tasks_mono_ms(w->tasks) < s->audit_due_ms) return;
    h->wants_audit = false;
    h->started_ms = tasks_wall_ms(w->tasks);
    object_group_prefix(source->cluster, source->broker_name, h->tier.group);
    s->audit = (struct audit){on_audited, w->bucket, source->keys, s->prefix, &h->tier};
    add_corruption(w, &s->audit.result);
    audit_start(&s->audit, &s->newest);
}

void health_describe(const struct backup_writer *w, struct backup_status *status)
{
    const struct health *h = &w->health;
    status->checked_ms = h->checked_ms;
    status->keys = h->found.keys;
    status->repairs = h->repairs;
    status->damaged_objects = h->found.damaged_objects;
    status->damage = h->found.damage ? err_text(h->found.damage) : NULL;
    if (!h->found.first_intact && !status->problem) status->problem = status->damage;
    if (!h->found.first_intact || !w->session.audits) {
        status->restorable_ms = status->oldest_ms = 0;
    } else if (status->oldest_ms < h->found.first_intact_ms) {
        status->oldest_ms = h->found.first_intact_ms;
    }
    if (status->damage && status->restorable_ms < status->oldest_ms) status->restorable_ms = 0;
}

void health_done(struct health *health)
{
    err_free(health->found.damage);
    tier_inventory_done(&health->tier);
}

void backup_writer_audit_soon(struct backup_writer *w)
{
    w->health.wants_audit = true;
    if (w->session.has_committed && !health_is_auditing(w)) w->session.check_due_ms = 0;
}

void backup_writer_note_verified(struct backup_writer *w, const struct verify_report *report)
{
    struct health *h = &w->health;
    /* A verification with problems may have stopped early. */
    bool adds = report->problem_count && h->verified_lineage == report->lineage;
    for (enum backup_stream s = 0; s <= BACKUP_POINTS; s++) {
        if (!adds || report->corrupt_end[s]) h->corrupt_end[s] = report->corrupt_end[s];
    }
    h->verified_lineage = report->lineage;
    backup_writer_audit_soon(w);
    if (!report->is_newest_damaged) return;
    h->repair_attempts++;
    backup_writer_renew(w);
}
