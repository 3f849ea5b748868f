#include "admin/backup/survey.h"

#include <inttypes.h>

/* A request that is being repeated counts only when the backup is later than it should be. */
enum { LATE_MS = 10000, FAR_BEHIND_MS = 60000 };

const char *const backup_state_names[] = {"ok", "starting", "failing", "off", "down", "unchecked"};

void backup_survey_ask(struct job *job, int32_t code, job_phase *next)
{
    struct request request = {.code = code, .timeout_ms = job_probe_timeout_ms(job)};
    for (size_t i = 0; i < job->brokers.list.count; i++) {
        const struct member *member = &job->brokers.list.items[i];
        if (!member->id) job_ask(job, &member->broker, &request, NULL);
    }
    job_wait(job, next);
}

static void judge_report(struct job *job, struct group_backup *group)
{
    const struct backup_report *report = &group->report;
    group->state = BACKUP_FAILING;
    if (!report->is_on && report->is_copy) {
        group->state = BACKUP_OFF;
        group->problem = SLICE("this store is a copy, and writes nothing to the object store; "
                               "'skylark store take-over' makes it the owner");
    } else if (report->is_stopped) {
        group->problem = SLICE("the backup has stopped, because the broker that leads lacks "
                               "backupKeyFile or the object store's settings");
    } else if (!report->is_on) {
        group->state = BACKUP_OFF;
        group->problem =
            SLICE("it has no backup; it needs backupKeyFile, backupEnable and an object store");
    } else if (report->problem.n && (report->lag_ms > LATE_MS || !report->restorable_ms)) {
        group->problem = report->problem;
    } else if (!report->restorable_ms) {
        group->state = BACKUP_STARTING;
        group->problem = SLICE("this leader has not completed and checked a point yet");
    } else if (report->lag_ms > FAR_BEHIND_MS) {
        group->problem = job_text(job, "the upload is %" PRId64 " s behind", report->lag_ms / 1000);
    } else if (!report->checked_ms) {
        group->state = BACKUP_UNCHECKED;
        group->problem = SLICE("objects and keys are not checked, because the broker is too old");
    } else {
        group->state = BACKUP_OK;
    }
}

static struct slice describe_conflict(struct job *job, const struct backup_report *report)
{
    if (report->is_copy)
        return job_text(job,
                        "another store has taken over the backup %.*s; this one now writes "
                        "its own, which a restore takes only with --lineage",
                        SLICE_ARG(report->other_lineage));
    return job_text(job,
                    "the bucket has another backup of this broker, %.*s, whose messages this "
                    "store may lack",
                    SLICE_ARG(report->other_lineage));
}

static struct group_backup group_down(const struct admin_broker *broker, struct slice why)
{
    return (struct group_backup){broker->name.n ? broker->name : broker->address, BACKUP_DOWN, why};
}

static struct group_backup read_reply(struct job *job, const struct reply *reply)
{
    struct group_backup group = group_down(&reply->broker, (struct slice){0});
    if (reply->code && reply->code != ERR_NOT_SUPPORTED)
        return group_down(&reply->broker, reply->text);
    if (!reply->code && !job_read(job, reply, &backup_report_bean, &group.report))
        return group_down(&reply->broker, SLICE("its reply is malformed"));
    judge_report(job, &group);
    if (group.report.other_lineage.n) group.conflict = describe_conflict(job, &group.report);
    return group;
}

static void add_down(struct backup_survey *survey, const struct admin_failures *down)
{
    for (size_t i = 0; i < down->list.count; i++) {
        const struct admin_failure *failure = &down->list.items[i];
        survey->groups.items[survey->groups.count++] = group_down(&failure->broker, failure->text);
    }
}

struct backup_survey backup_survey_read(struct job *job)
{
    size_t count = job->replies.list.count + job->masterless.list.count + job->absent.list.count;
    struct backup_survey survey = {{job_take(job, (count + 1) * sizeof(struct group_backup))}};
    for (size_t i = 0; i < job->replies.list.count; i++)
        survey.groups.items[survey.groups.count++] = read_reply(job, job->replies.list.items[i]);
    add_down(&survey, &job->masterless);
    add_down(&survey, &job->absent);
    return survey;
}
