/* The checks of `doctor` that concern sends. A broker probes its own admission, and reports the
 * result in its runtime information (docs/internals/protocol/why.md). */
#include "admin/broker/broker.h"
#include "admin/cluster/doctor.h"

/* Apache RocketMQ's defaults, for a broker that does not report its limits. */
enum { DEFAULT_CLEANING_PERCENT = 75, DEFAULT_REFUSAL_PERCENT = 90 };

static int64_t read_limit(const struct kv_table *runtime, const char *key, int64_t otherwise)
{
    return kv_value(runtime, key).n ? kv_number(runtime, key) : otherwise;
}

static void check_disk(struct job *job, struct slice broker, const struct kv_table *runtime)
{
    if (!kv_value(runtime, "commitLogDiskRatio").n) return;
    double ratio = kv_rate(runtime, "commitLogDiskRatio");
    if (!(ratio >= 0 && ratio <= 1)) {
        doctor_put(job, VERDICT_LOOK, "disk", broker, SLICE("not checked: its usage is not known"),
                   "run doctor again; if this lasts, read the broker's log");
        return;
    }
    int percent = (int)(ratio * 100 + 0.5);
    enum verdict verdict = VERDICT_FINE;
    if (percent >= read_limit(runtime, "diskMaxUsedSpaceRatio", DEFAULT_CLEANING_PERCENT))
        verdict = VERDICT_LOOK;
    if (percent >= read_limit(runtime, "diskSpaceWarningLevelRatio", DEFAULT_REFUSAL_PERCENT))
        verdict = VERDICT_WRONG;
    struct slice holder = kv_value(runtime, "commitLogHeldBy");
    if (holder.n && verdict != VERDICT_FINE) {
        doctor_put(job, verdict, "disk", broker,
                   job_text(job, "%d %% full; its oldest file is kept for %.*s", percent,
                            SLICE_ARG(holder)),
                   "add disk space, or end that wait; a lower fileReservedTime frees nothing. For "
                   "uploads, see 'skylark admin replica status'");
        return;
    }
    doctor_put(job, verdict, "disk", broker, job_text(job, "%d %% full", percent),
               "free disk space: lower the retention with 'skylark admin broker config set "
               "fileReservedTime HOURS', then skylark admin deleteExpiredCommitLog");
}

static void put_obstacles(struct job *job, struct slice broker, const struct kv_table *runtime,
                          enum verdict verdict)
{
    const struct slice prefix = SLICE("sendObstacle_");
    for (size_t i = 0; i < runtime->pairs.count; i++) {
        const struct pair *pair = &runtime->pairs.items[i];
        if (!slice_starts(pair->key, prefix)) continue;
        struct slice check = slice_skip(pair->key, prefix.n);
        struct slice key = job_text(job, "sendRemedy_%.*s", SLICE_ARG(check));
        struct slice remedy = kv_value(runtime, (const char *)key.p);
        doctor_put(job, verdict, "sends", broker, pair->value,
                   (const char *)job_text(job, "%.*s", SLICE_ARG(remedy)).p);
    }
}

void doctor_sends(struct job *job, struct slice broker, const struct kv_table *runtime)
{
    struct slice state = kv_value(runtime, "sendAdmission");
    if (slice_eq(state, SLICE("refusing"))) doctor_note_closed(job, broker);
    if (slice_eq(state, SLICE("open"))) {
        doctor_put(job, VERDICT_FINE, "sends", broker, SLICE("a valid message would be accepted"),
                   NULL);
    } else if (slice_eq(state, SLICE("closed"))) {
        put_obstacles(job, broker, runtime, VERDICT_FINE);
    } else if (slice_eq(state, SLICE("refusing"))) {
        put_obstacles(job, broker, runtime, VERDICT_WRONG);
    } else {
        doctor_put(job, VERDICT_LOOK, "sends", broker, SLICE("not checked: a Java or older broker"),
                   "send a message to try it");
    }
    check_disk(job, broker, runtime);
}

bool doctor_note_closed(struct job *job, struct slice broker)
{
    struct examination *x = job->state;
    for (size_t i = 0; i < x->closed_brokers.count; i++) {
        if (slice_eq(x->closed_brokers.items[i], broker)) return false;
    }
    struct slice *slot = arena_list_add(job_arena(job), (void **)&x->closed_brokers.items,
                                        &x->closed_brokers.count, sizeof *slot);
    if (slot) *slot = broker;
    return true;
}

static void put_reply_rows(struct job *job, const struct kv_table *runtime, struct slice prefix)
{
    for (size_t i = 0; i < runtime->pairs.count; i++) {
        const struct pair *pair = &runtime->pairs.items[i];
        if (slice_starts(pair->key, prefix))
            doctor_put(job, VERDICT_LOOK, "replies", slice_skip(pair->key, prefix.n), pair->value,
                       "make a consumer send a reply (MessageUtil.createReplyMessage) within the "
                       "request's timeout, and check that the reply's own send succeeds");
    }
}

/* A reply may pass through any broker, so it is missing only if none has seen another's. */
void doctor_replies(struct job *job)
{
    size_t count = job->replies.list.count;
    struct kv_table *runtimes = job_take(job, (count + 1) * sizeof *runtimes);
    bool may_pass_elsewhere = false;
    for (size_t i = 0; i < count; i++) {
        const struct reply *reply = job->replies.list.items[i];
        if (reply->code || !reply_peek(job, reply, &kv_table_bean, &runtimes[i]))
            runtimes[i] = (struct kv_table){0};
        may_pass_elsewhere |= !slice_eq(kv_value(&runtimes[i], "foreignReplies"), SLICE("false"));
    }
    for (size_t i = 0; i < count; i++) {
        put_reply_rows(job, &runtimes[i], SLICE("repliesLate_"));
        if (count == 1 || !may_pass_elsewhere)
            put_reply_rows(job, &runtimes[i], SLICE("repliesMissing_"));
    }
}
