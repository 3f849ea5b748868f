/* Writes the messages and offsets of a point into the target topic. */
#include "broker/topic_restore/restore.h"

#include "base/clamped.h"
#include "broker/admission/admission.h"
#include "broker/breaks/breaks.h"
#include "broker/delay/wheel.h"
#include "broker/intake/delay.h"
#include "broker/intake/half.h"
#include "broker/intake/intake.h"
#include "broker/mirrors/mark.h"
#include "broker/topic_restore/lite_offsets.h"
#include "broker/write_gate.h"
#include "codec/handle/pop_info.h"
#include "codec/lite_topic.h"
#include "codec/lmq.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"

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

static bool is_dropped_from_retry(struct slice name)
{
    return is_dropped(name) || slice_eq(name, SLICE("RETRY_TOPIC"));
}

bool restore_source_is_live(const struct topic_restore *r)
{
    return !r->request.from_broker.n && topics_find(r->broker->topics, r->request.topic) &&
           breaks_deleted_ms(r->broker, r->request.topic) == r->source.deleted_ms;
}

/* Sets `lite_queue` to the copy's light queue, if it gets one. */
static void place_in_lite_topic(struct topic_restore *r, const struct message *m)
{
    const struct config *cfg = r->broker->cfg;
    struct slice queues = properties_get(m->properties, LMQ_NAMES);
    buf_clear(&r->lite_queue);
    if (!queues.n || !slice_eq(copy_destination(m), r->request.topic)) return;
    struct slice name = restored_lite_name(queues, r->request.topic);
    bool is_placed = name.n && cfg->store.lmq && cfg->store.multi_dispatch;
    r->report.light_entries += !is_placed || memchr(queues.p, ',', queues.n);
    if (!is_placed) return;
    struct restored_lite *lite = r->is_scanned ? NULL : map_get(&r->source.lite_topics, name);
    if (lite && m->log_offset < lite->expired_offset) return;
    int64_t offset;
    if (!slice_to_i64(properties_get(m->properties, LMQ_OFFSETS), &offset)) offset = INT64_MAX;
    if (lite) restored_lite_advance(lite, offset);
    lite_queue_name(r->request.target, name, &r->lite_queue);
}

static void make_copy(struct topic_restore *r, const struct topic *topic, struct message *m)
{
    bool names_topic = restore_failed_group(m, r->request.topic).n;
    buf_clear(&r->properties);
    properties_put_except(&r->properties, m->properties,
                          names_topic ? is_dropped_from_retry : is_dropped);
    if (names_topic) properties_put(&r->properties, SLICE("RETRY_TOPIC"), r->request.target);
    if (r->lite_queue.n) properties_put(&r->properties, LMQ_NAMES, buf_slice(&r->lite_queue));
    if (r->is_scanned)
        properties_put_number(&r->properties, SLICE(RESTORED_PROPERTY), r->waiting_number);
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

uint64_t restore_digest(const struct message *m)
{
    int64_t parts[] = {m->born_ms, m->body_crc};
    return map_hash(slice_of(parts, sizeof parts)) | 1;
}

static err_t refuse_mixed_queue(int32_t queue_id)
{
    return err_new(
        ERR_EXISTS,
        "queue %d has other messages than the backup; restore under another name with --as",
        queue_id);
}

static err_t check_queue_end(const struct topic_restore *r, int32_t queue_id, int64_t expected)
{
    bool fits = store_next_offset(r->broker->store, r->request.target, queue_id) == expected;
    return fits ? NULL : refuse_mixed_queue(queue_id);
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
    place_in_lite_topic(r, m);
    if (q->target_next == q->found_end && q->found_digest && q->found_digest != restore_digest(m))
        return refuse_mixed_queue(m->queue_id);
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

static void copy_lite_offsets(struct topic_restore *r)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&r->source.lite_topics, &at));) {
        const struct restored_lite *lite = entry->value;
        if (!lite->count) continue;
        buf_clear(&r->lite_queue);
        lite_queue_name(r->request.target, lite->name, &r->lite_queue);
        for (const struct lite_reader *reader = lite->readers; reader; reader = reader->next) {
            r->report.offsets++;
            if (r->request.step != RESTORE_MESSAGES) continue;
            offsets_commit(r->broker->offsets, SLICE("broker"), buf_slice(&r->lite_queue),
                           reader->group, 0, reader->target_offset);
        }
    }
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
        /* The run that filled the queues may not have read up to the deletion (TR4). */
        r->report.lacks_end |= !writes && q->found_end < q->target_next;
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
    copy_lite_offsets(r);
    return NULL;
}

/* --- waiting messages --- */

/* Finds or creates the retry topic for a copy of the record. */
static err_t ensure_retry_topic(struct topic_restore *r, const struct message *m,
                                const struct topic **out)
{
    struct broker *b = r->broker;
    struct slice name = copy_destination(m), group = restore_pop_group(m, r->request.topic);
    if (group.n) {
        buf_clear(&r->scratch);
        pop_topic_name(b->cfg->broker.pop_retry_v2 ? POP_RETRY_V2 : POP_RETRY_V1, group,
                       r->request.target, &r->scratch);
        name = buf_slice(&r->scratch);
    } else {
        group = topic_name_group(name);
    }
    *out = topics_find(b->topics, name);
    if (!*out) *out = topics_ensure(b->topics, name, 1, PERM_READ | PERM_WRITE, false, 0);
    if (!*out) return err_new(ERR_REFUSED, "topic %.*s cannot be created", SLICE_ARG(name));
    if (offsets_query(b->offsets, name, group, 0) < 0)
        offsets_commit(b->offsets, SLICE("broker"), name, group, 0, 0);
    return NULL;
}

static bool is_of_earlier_half(struct slice name)
{
    return slice_eq(name, HALF_REAL_TOPIC) || slice_eq(name, HALF_CHECKS) ||
           slice_eq(name, HALF_FIRST_OFFSET) || slice_eq(name, HALF_FIRST_STORE_MS);
}

/* The transaction begins anew, so the broker asks its producer group for the outcome. */
static void make_half(struct message *m, struct buf *text)
{
    properties_put_except(text, m->properties, is_of_earlier_half);
    properties_put(text, HALF_REAL_TOPIC, m->topic);
    m->properties = buf_slice(text);
    m->topic = HALF_TOPIC;
    m->queue_id = 0;
    m->batch_topic = false;
}

static err_t make_waiting(struct topic_restore *r, const struct topic *topic, struct message *m)
{
    enum copy_place place = copy_place_of(m->topic, r->request.topic);
    bool is_retry = !slice_eq(copy_destination(m), r->request.topic);
    int64_t due_ms =
        place == COPY_LEVEL
            ? clamped_plus(m->store_ms, r->source.delay_levels.ms[m->queue_id])
            : clamped_plus(copy_number(m, "TIMER_OUT_MS"), r->broker->cfg->store.timer_tick_ms);
    err_t e = is_retry ? ensure_retry_topic(r, m, &topic) : NULL;
    if (e) return e;
    m->queue_id = is_retry ? 0 : (int32_t)copy_number(m, "REAL_QID");
    place_in_lite_topic(r, m);
    make_copy(r, topic, m);
    buf_clear(&r->scratch);
    if (place == COPY_HALF) make_half(m, &r->scratch);
    if (place == COPY_HALF || place == COPY_RETRY) return NULL;
    if (is_retry && !feature_wheel(r->broker)->timers) return NULL; /* It is due at once. */
    return intake_delay_until(r->broker, m, due_ms, &r->scratch);
}

/* A push consumer gets its group's retries whatever it subscribes to, and would get both. */
static bool is_live_retry(const struct topic_restore *r, const struct message *m)
{
    struct slice topic = r->request.topic;
    return !slice_eq(topic, r->request.target) && restore_source_is_live(r) &&
           restore_failed_group(m, topic).n && !restore_pop_group(m, topic).n;
}

err_t restore_copy_waiting(struct topic_restore *r, const struct topic *target, struct message *m)
{
    bool is_new = ++r->waiting_number > r->waiting_restored;
    if (is_live_retry(r, m)) {
        r->report.live_retries++;
        return NULL;
    }
    if (!record_body_intact(m)) {
        r->report.missing++;
        return NULL;
    }
    r->report.waiting++;
    err_t e = make_waiting(r, target, m);
    return e || !is_new ? e : append(r, target, m);
}
