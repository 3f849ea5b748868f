/* edit.c: changes a manifest that is not shared yet. */
#include "store/tier/manifest/manifest.h"

#include "base/log.h"
#include "codec/lmq.h"

#include <inttypes.h>
#include <stdlib.h>

void manifest_add_ancestor(struct manifest *m, uint64_t lineage, int64_t owned_up_to)
{
    if (!lineage || manifest_find_ancestor(m, lineage)) return;
    if (m->ancestor_count == MANIFEST_ANCESTORS_MAX)
        memmove(m->ancestors, m->ancestors + 1, --m->ancestor_count * sizeof *m->ancestors);
    m->ancestors[m->ancestor_count++] = (struct ancestor){lineage, owned_up_to};
}

void manifest_disown(struct manifest *m)
{
    for (size_t i = 0; i < m->ancestor_count; i++)
        m->ancestors[i].owned_up_to = 0;
}

void manifest_fork(struct manifest *m, uint64_t lineage, int64_t owned_up_to)
{
    struct tier_position *position = &m->header.position;
    manifest_add_ancestor(m, position->lineage, owned_up_to);
    if (!owned_up_to) manifest_disown(m);
    m->header.token = position->lineage = lineage;
    m->header.open_number = position->number++;
}

static void mark_for_review(struct manifest *m, const struct manifest_topic *topic)
{
    size_t first, count = manifest_topic_range(m, topic, &first);
    bool is_light = name_is_lmq(manifest_topic_name(m, topic));
    for (size_t i = first; i < first + count; i++)
        if (!is_light || m->segments[i].has_light_keepers) m->segments[i].needs_review = 1;
}

void manifest_drop_topic(struct manifest *m, struct manifest_topic *topic)
{
    mark_for_review(m, topic);
    topic->kept_from = m->header.log_end;
}

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static void take_expiry(struct manifest *m, struct manifest_topic *topic,
                        const struct manifest *later)
{
    const struct manifest_topic *same = manifest_find_topic(later, manifest_topic_name(m, topic));
    topic->kept_from = same ? same->kept_from : m->header.log_end;
    topic->oldest_bytes = 0;
    for (int64_t i = 0; same && i < topic->queue_count; i++) {
        struct manifest_queue *q = &m->queues[topic->first_queue + i];
        const struct manifest_queue *now = manifest_find_queue(later, same, (int32_t)q->queue_id);
        if (!now || now->row.serial != q->row.serial) continue;
        q->min_offset = lower(now->min_offset, q->row.end_offset);
        q->expired_bytes = lower(now->expired_bytes, q->row.total_bytes);
        q->oldest_end = lower(now->oldest_end, q->row.end_offset);
    }
}

void manifest_catch_up(struct manifest *m, const struct manifest *later)
{
    for (size_t i = 0; i < m->segment_count; i++) {
        struct tier_segment *segment = &m->segments[i];
        size_t at = manifest_seek(later, segment->id.log_start);
        if (at == later->segment_count || later->segments[at].log_end != segment->log_end)
            segment->live_bytes = 0;
        else
            *segment = later->segments[at];
    }
    for (size_t i = 0; i < m->topic_count; i++)
        take_expiry(m, &m->topics[i], later);
}

/* Returns whether a manifest's segment stems from the same upload as `old`, and has replaced it. */
static bool replaces(const struct manifest *m, const struct tier_segment *segment,
                     const struct tier_segment *old)
{
    const struct segment_id *id = &segment->id;
    if (id->log_start != old->id.log_start || segment->log_end != old->log_end ||
        ((id->unique ^ old->id.unique) & SEGMENT_UPLOAD_BITS) || !memcmp(id, &old->id, sizeof *id))
        return false;
    if (old->id.lineage == m->header.position.lineage)
        return id->lineage == old->id.lineage && id->number > old->id.number;
    return manifest_find_ancestor(m, old->id.lineage) && manifest_owns(m, &old->id);
}

void manifest_take_rewrites(struct manifest *m, const struct manifest *other)
{
    for (size_t i = 0; i < m->segment_count; i++) {
        struct tier_segment *segment = &m->segments[i];
        size_t at = manifest_seek(other, segment->id.log_start);
        if (at == other->segment_count || !replaces(other, &other->segments[at], segment)) continue;
        *segment = other->segments[at];
        segment->needs_review = 1;
    }
}

static void truncate_topic(struct manifest *m, struct manifest_topic *topic, struct slice table)
{
    int64_t kept = 0, last_segment = -1;
    for (int64_t i = 0; table.n && i < topic->queue_count; i++) {
        struct manifest_queue q = m->queues[topic->first_queue + i];
        if (!queue_table_find(table, q.row.serial, &q.row)) continue;
        q.min_offset = lower(q.min_offset, q.row.end_offset);
        q.expired_bytes = lower(q.expired_bytes, q.row.total_bytes);
        q.oldest_end = lower(q.oldest_end, q.row.end_offset);
        if (q.row.segment > last_segment) last_segment = q.row.segment;
        m->queues[topic->first_queue + kept++] = q;
    }
    topic->queue_count = kept;
    /* Any deletion of the topic so far lies before its last record, and so before this offset. */
    if (last_segment < topic->kept_from)
        topic->last_record = -1;
    else
        topic->last_record = lower(topic->last_record, m->header.log_end - 1);
}

void manifest_truncate(struct manifest *m, int64_t log_end, struct slice table)
{
    m->header.log_end = log_end;
    m->segment_count = manifest_seek(m, log_end);
    for (size_t i = 0; i < m->topic_count; i++)
        truncate_topic(m, &m->topics[i], table);
    manifest_prune(m);
}

/* --- Merging the rows of topics and queues with the shares of a new segment --- */

struct merge {
    struct manifest *m;
    const struct tier_share *shares; /* Those that are left. */
    size_t share_count;
    int64_t log_start;
    struct buf topics, queues, names;
};

/* No checksum covers a record's store time. */
static int64_t clamp_time(int64_t ms)
{
    return ms < 0 ? 0 : ms > MANIFEST_NUMBER_MAX ? MANIFEST_NUMBER_MAX : ms;
}

static void add_share(struct merge *merge, struct manifest_queue *q, const struct tier_share *share)
{
    struct queue_row before = q->row;
    int64_t last_ms = clamp_time(share->last_ms);
    if (q->min_offset == before.end_offset) q->min_offset = share->first_offset;
    q->queue_id = share->queue_id;
    q->row = (struct queue_row){
        .serial = before.end_offset ? before.serial : merge->m->header.next_serial++,
        .end_offset = share->end_offset,
        .last_ms = last_ms > before.last_ms ? last_ms : before.last_ms,
        .total_bytes = before.total_bytes + share->bytes,
        .segment = merge->log_start,
        .before_end = before.end_offset,
        .before_ms = before.last_ms,
        .before_bytes = before.total_bytes,
        .objects = share->objects,
    };
}

/* The local queue has begun again (S27), so its older messages have lost their offsets. */
static void restart_queue(struct merge *merge, const struct manifest_topic *topic,
                          struct manifest_queue *q)
{
    log_warn("tier.queue_restarted topic=\"%.*s\" queue=%" PRId64 " from=%" PRId64 " to=%" PRId64
             " text=\"the queue reuses its offsets; its earlier messages leave the tier\"",
             SLICE_ARG(merge->shares->topic), q->queue_id, q->row.end_offset,
             merge->shares->first_offset);
    mark_for_review(merge->m, topic);
    *q = (struct manifest_queue){0};
}

static void merge_topic(struct merge *merge, struct slice name, struct manifest_topic topic)
{
    const struct manifest_queue *old = merge->m->queues;
    int64_t at = topic.first_queue, end = at + topic.queue_count;
    topic.first_queue = (int64_t)(merge->queues.n / sizeof *old);
    for (; merge->share_count && slice_eq(merge->shares->topic, name); merge->share_count--) {
        const struct tier_share *share = merge->shares;
        struct manifest_queue q = {0};
        while (at < end && old[at].queue_id < share->queue_id)
            buf_put(&merge->queues, &old[at++], sizeof *old);
        if (at < end && old[at].queue_id == share->queue_id) q = old[at++];
        if (share->first_offset < q.row.end_offset) restart_queue(merge, &topic, &q);
        add_share(merge, &q, share);
        buf_put(&merge->queues, &q, sizeof q);
        topic.kind = share->kind;
        topic.keeps_records |= share->keeps_records;
        if (share->last_log_offset > topic.last_record) topic.last_record = share->last_log_offset;
        merge->shares++;
    }
    if (at < end) buf_put(&merge->queues, &old[at], (size_t)(end - at) * sizeof *old);
    topic.queue_count = (int64_t)(merge->queues.n / sizeof *old) - topic.first_queue;
    topic.name_at = (int64_t)merge->names.n;
    topic.name_bytes = (int64_t)name.n;
    buf_put_slice(&merge->names, name);
    buf_put(&merge->topics, &topic, sizeof topic);
}

static void merge_rows(struct merge *merge)
{
    struct manifest *m = merge->m;
    struct manifest_topic added = {.kept_from = merge->log_start};
    for (size_t i = 0, first; i < m->topic_count; i++) {
        struct slice name = manifest_topic_name(m, &m->topics[i]);
        while (merge->share_count && slice_compare(merge->shares->topic, name) < 0)
            merge_topic(merge, merge->shares->topic, added);
        if (manifest_topic_range(m, &m->topics[i], &first)) merge_topic(merge, name, m->topics[i]);
    }
    while (merge->share_count)
        merge_topic(merge, merge->shares->topic, added);
    free(m->topics);
    free(m->queues);
    buf_done(&m->names);
    m->topics = (void *)merge->topics.p;
    m->topic_count = merge->topics.n / sizeof *m->topics;
    m->queues = (void *)merge->queues.p;
    m->queue_count = merge->queues.n / sizeof *m->queues;
    m->names = merge->names;
}

void manifest_prune(struct manifest *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->segment_count; i++)
        if (m->segments[i].live_bytes) m->segments[kept++] = m->segments[i];
    m->segment_count = kept;
    merge_rows(&(struct merge){.m = m});
}

/* --- A new segment --- */

static int compare_shares(const void *left, const void *right)
{
    const struct tier_share *a = left, *b = right;
    int order = slice_compare(a->topic, b->topic);
    return order ? order : (a->queue_id > b->queue_id) - (a->queue_id < b->queue_id);
}

static int compare_serials(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(int64_t));
}

static void sort_shares(const struct tier_commit *commit)
{
    if (commit->share_count)
        qsort(commit->shares, commit->share_count, sizeof *commit->shares, compare_shares);
}

static size_t count_rows(struct slice table)
{
    return (table.n - QUEUE_TABLE_HEADER_BYTES) / QUEUE_ROW_BYTES;
}

static void sort_table(struct buf *table)
{
    qsort(table->p + QUEUE_TABLE_HEADER_BYTES, count_rows(buf_slice(table)), QUEUE_ROW_BYTES,
          compare_serials);
}

static void put_table(const struct manifest *m, const struct tier_commit *commit, struct buf *out)
{
    queue_table_put_header(commit, out);
    uint8_t *rows = buf_take(out, m->queue_count * QUEUE_ROW_BYTES);
    for (size_t i = 0; i < m->queue_count; i++)
        queue_row_put(&m->queues[i].row, rows + i * QUEUE_ROW_BYTES);
    sort_table(out);
}

static struct tier_segment describe_segment(const struct segment_id *id,
                                            const struct tier_commit *commit, struct slice table)
{
    struct tier_segment segment = {
        .id = *id,
        .log_end = commit->log_end,
        .first_ms = MANIFEST_NUMBER_MAX,
        .data_objects = commit->data_objects,
        .index_objects = commit->index_objects,
        .table_rows = (int64_t)count_rows(table),
        .live = object_set_below(commit->data_objects),
    };
    segment.stored_bytes =
        commit->index_bytes + (int64_t)table.n + queue_table_object_bytes(table, &segment.live);
    for (size_t i = 0; i < commit->share_count; i++) {
        const struct tier_share *share = &commit->shares[i];
        if (share->first_ms < segment.first_ms) segment.first_ms = clamp_time(share->first_ms);
        if (share->last_ms > segment.last_ms) segment.last_ms = clamp_time(share->last_ms);
        if (!name_is_lmq(share->topic) || share->keeps_records) segment.live_bytes += share->bytes;
        if (name_is_lmq(share->topic) && share->keeps_records) segment.needs_review = 1;
    }
    if (segment.live_bytes > segment.stored_bytes) segment.live_bytes = segment.stored_bytes;
    segment.record_bytes = segment.live_bytes;
    return segment;
}

void manifest_add_segment(struct manifest *m, const struct segment_id *id,
                          const struct tier_commit *commit, struct buf *out_table)
{
    m->header.log_end = commit->log_end;
    if (!commit->share_count) return;
    sort_shares(commit);
    merge_rows(&(struct merge){m, commit->shares, commit->share_count, id->log_start});
    put_table(m, commit, out_table);
    m->segments = must_realloc(m->segments, (m->segment_count + 1) * sizeof *m->segments);
    m->segments[m->segment_count++] = describe_segment(id, commit, buf_slice(out_table));
}

/* --- A rewritten segment --- */

static const struct tier_share *find_share(const struct tier_commit *commit, struct slice topic,
                                           int64_t queue_id)
{
    static const struct tier_share none;
    struct tier_share key = {topic, (int32_t)queue_id};
    const struct tier_share *share = NULL;
    if (commit->share_count)
        share = bsearch(&key, commit->shares, commit->share_count, sizeof key, compare_shares);
    return share ? share : &none;
}

bool manifest_describe_rewrite(const struct manifest *m, const struct tier_segment *old,
                               struct slice old_table, const struct tier_commit *commit,
                               struct buf *out_table, struct tier_segment *out)
{
    bool has_light_queues = false;
    sort_shares(commit);
    queue_table_put_header(commit, out_table);
    for (size_t i = 0; i < m->topic_count; i++) {
        const struct manifest_topic *topic = &m->topics[i];
        struct slice name = manifest_topic_name(m, topic);
        for (int64_t n = 0; n < topic->queue_count && topic->kept_from < old->log_end; n++) {
            const struct manifest_queue *q = &m->queues[topic->first_queue + n];
            const struct tier_share *share = find_share(commit, name, q->queue_id);
            struct queue_row row;
            if (!queue_table_find(old_table, q->row.serial, &row)) continue;
            int64_t bytes =
                row.segment == old->id.log_start ? row.total_bytes - row.before_bytes : 0;
            if (name_is_lmq(name))
                has_light_queues = true;
            else if (share->bytes != bytes)
                return false;
            row.objects = share->objects;
            queue_row_put(&row, buf_take(out_table, QUEUE_ROW_BYTES));
        }
    }
    sort_table(out_table);
    *out = describe_segment(&old->id, commit, buf_slice(out_table));
    out->first_ms = old->first_ms;
    out->last_ms = old->last_ms;
    out->needs_review = has_light_queues;
    out->was_reviewed = 1;
    return true;
}
