/* Writes the messages and offsets of a point into the target topic. */
#include "broker/topic_restore/restore.h"

#include "base/clamped.h"
#include "broker/admission/admission.h"
#include "broker/intake/delay.h"
#include "broker/intake/intake.h"
#include "broker/mirrors/mark.h"
#include "broker/write_gate.h"
#include "codec/handle/pop_info.h"
#include "codec/lmq.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"

enum { RUNS_MAX = 500000 };

/* Messages that have consecutive offsets in both topics. */
struct offset_run {
    int64_t source, target, count;
};

/* These describe the record in its former store, or name light queues that may be in use. */
static bool is_dropped(struct slice name)
{
    return slice_eq(name, SLICE("__CRC32#")) || slice_eq(name, SLICE("INNER_BASE")) ||
           slice_eq(name, LMQ_OFFSETS) || slice_eq(name, LMQ_NAMES) ||
           slice_eq(name, SLICE(RESTORED_PROPERTY));
}

static void make_copy(struct topic_restore *r, const struct topic *topic, struct message *m)
{
    buf_clear(&r->properties);
    properties_put_except(&r->properties, m->properties, is_dropped);
    if (r->is_scanned)
        properties_put_number(&r->properties, SLICE(RESTORED_PROPERTY), r->report.waiting);
    *m = (struct message){
        .topic = topic->config.name,
        .queue_id = m->queue_id,
        .flag = m->flag,
        .sys_flag = m->sys_flag & ~(SYS_FLAG_BORN_HOST_V6 | SYS_FLAG_STORE_HOST_V6),
        .born_ms = m->born_ms,
        .born_host = m->born_host,
        .reconsume_times = m->reconsume_times,
        .body = m->body,
        .properties = buf_slice(&r->properties),
        .batch_topic = topic->batches,
        .inner_count = m->sys_flag & SYS_FLAG_INNER_BATCH ? record_offset_count(m) : 0,
    };
}

static err_t append(struct topic_restore *r, const struct topic *target, struct message *m)
{
    struct known_properties known;
    struct admission a = {r->broker, FROM_MIRROR, .topic = target, .record = m,
                          .body_bytes = m->body.n};
    known_properties_read(m->properties, &known);
    intake_keys(&known, m);
    err_t e = admission_check(&a);
    if (!e)
        e = write_gate_append(r->broker, m, 1, STORE_WAIT_DISK, topic_restore_resume, r,
                              &(struct appended){0});
    if (!e) r->pending++;
    return e;
}

/* --- the queues --- */

static err_t check_queue_end(const struct topic_restore *r, int32_t queue_id, int64_t expected)
{
    if (store_next_offset(r->broker->store, r->request.target, queue_id) == expected) return NULL;
    return err_new(
        ERR_EXISTS,
        "queue %d has other messages than the backup; restore under another name with --as",
        queue_id);
}

/* At the limit a new run replaces the last, so that offsets in between move back. */
static void extend_runs(struct topic_restore *r, struct restored_queue *q, struct offset_run run)
{
    struct offset_run *last = q->runs.n ? (void *)(q->runs.p + q->runs.n - sizeof run) : NULL;
    if (last && run.source == q->source_next) {
        last->count += run.count;
    } else if (last && r->run_count >= RUNS_MAX) {
        *last = run;
    } else {
        buf_put(&q->runs, &run, sizeof run);
        r->run_count++;
    }
    q->source_next = run.source + run.count;
    q->target_next += run.count;
}

err_t restore_copy_message(struct topic_restore *r, const struct topic *target, struct message *m)
{
    struct restored_queue *q = &r->source.queues[m->queue_id];
    struct offset_run run = {m->queue_offset, q->target_next, record_offset_count(m)};
    if (run.source < q->source_next) return NULL;
    if (q->target_next && !target->compacted) r->report.missing += run.source - q->source_next;
    extend_runs(r, q, run);
    r->report.messages += run.count;
    if (run.target < q->found_end || r->request.step != RESTORE_MESSAGES) return NULL;
    make_copy(r, target, m);
    err_t e = check_queue_end(r, m->queue_id, run.target);
    return e ? e : append(r, target, m);
}

static int64_t translate(const struct restored_queue *q, int64_t offset)
{
    const struct offset_run *runs = (const void *)q->runs.p;
    size_t low = 0, high = q->runs.n / sizeof *runs;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (runs[middle].source <= offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (!low) return 0;
    const struct offset_run *run = &runs[low - 1];
    return run->target + (offset - run->source < run->count ? offset - run->source : run->count);
}

err_t restore_copy_offsets(struct topic_restore *r)
{
    const struct restore_source *s = &r->source;
    const struct map_entry *entry;
    bool writes = r->request.step == RESTORE_MESSAGES;
    bool is_compacted = topics_find(r->broker->topics, r->request.target)->compacted;
    for (int32_t i = 0; i < s->queue_count; i++) {
        const struct restored_queue *q = &s->queues[i];
        err_t e = writes ? check_queue_end(r, i, q->target_next) : NULL;
        if (e) return e;
        if (q->target_next && !is_compacted) r->report.missing += q->source_end - q->source_next;
    }
    /* Running consumers may have committed offsets of the deleted topic. */
    if (writes) offsets_remove_topic(r->broker->offsets, r->request.target);
    for (size_t at = 0; (entry = map_next(&s->leases.queues, &at));) {
        const struct lease_queue *q = entry->value;
        if (!slice_eq(q->topic, s->topic) || q->next < 0 || q->queue_id < 0) continue;
        int64_t offset =
            q->queue_id < s->queue_count ? translate(&s->queues[q->queue_id], q->next) : 0;
        r->report.offsets++;
        if (!writes) continue;
        offsets_commit(r->broker->offsets, SLICE("broker"), r->request.target, q->group,
                       q->queue_id, offset);
        offsets_note_since(r->broker->offsets, r->request.target, q->group, r->report.point_ms);
    }
    return NULL;
}

/* --- waiting messages --- */

static err_t make_retry(struct topic_restore *r, struct slice group, struct message *m)
{
    struct broker *b = r->broker;
    pop_topic_name(b->cfg->broker.pop_retry_v2 ? POP_RETRY_V2 : POP_RETRY_V1, group,
                   r->request.target, &r->scratch);
    struct slice name = buf_slice(&r->scratch);
    const struct topic *topic = topics_ensure(b->topics, name, 1, PERM_READ | PERM_WRITE, false, 0);
    if (!topic) return err_new(ERR_REFUSED, "topic %.*s cannot be created", SLICE_ARG(name));
    if (offsets_query(b->offsets, name, group, 0) < 0)
        offsets_commit(b->offsets, SLICE("broker"), name, group, 0, 0);
    m->queue_id = 0;
    make_copy(r, topic, m);
    return NULL;
}

static err_t make_timer(struct topic_restore *r, const struct topic *target, struct message *m)
{
    int64_t due_ms =
        slice_eq(m->topic, copy_place_topic(COPY_LEVEL))
            ? clamped_plus(m->store_ms, r->source.described.delay_levels.ms[m->queue_id])
            : clamped_plus(copy_number(m, "TIMER_OUT_MS"), r->broker->cfg->store.timer_tick_ms);
    m->queue_id = (int32_t)copy_number(m, "REAL_QID");
    make_copy(r, target, m);
    return intake_delay_until(r->broker, m, due_ms, &r->scratch);
}

err_t restore_copy_waiting(struct topic_restore *r, const struct topic *target, struct message *m)
{
    struct slice group = restore_retry_group(m, r->request.topic);
    if (!record_body_intact(m)) {
        r->report.missing++;
        return NULL;
    }
    bool is_new = ++r->report.waiting > r->waiting_restored;
    buf_clear(&r->scratch);
    err_t e = group.n ? make_retry(r, group, m) : make_timer(r, target, m);
    return e || !is_new ? e : append(r, target, m);
}
