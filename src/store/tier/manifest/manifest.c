/* manifest.c: a manifest's memory, and lookups in it. */
#include "store/tier/manifest/manifest.h"

#include <stdlib.h>

struct manifest *manifest_new(void)
{
    struct manifest *m = must_zero(sizeof *m);
    m->refs = 1;
    return m;
}

static void *copy_rows(const void *rows, size_t bytes)
{
    return bytes ? memcpy(must_alloc(bytes), rows, bytes) : NULL;
}

struct manifest *manifest_copy(const struct manifest *m)
{
    struct manifest *copy = manifest_new();
    memcpy(copy, m, offsetof(struct manifest, names));
    copy->segments = copy_rows(m->segments, m->segment_count * sizeof *m->segments);
    copy->topics = copy_rows(m->topics, m->topic_count * sizeof *m->topics);
    copy->queues = copy_rows(m->queues, m->queue_count * sizeof *m->queues);
    buf_put_slice(&copy->names, buf_slice(&m->names));
    return copy;
}

struct manifest *manifest_ref(struct manifest *m)
{
    m->refs++;
    return m;
}

void manifest_unref(struct manifest **m)
{
    struct manifest *released = *m;
    *m = NULL;
    if (!released || --released->refs) return;
    free(released->segments);
    free(released->topics);
    free(released->queues);
    buf_done(&released->names);
    free(released);
}

size_t manifest_memory_bytes(const struct manifest *m)
{
    return sizeof *m + m->segment_count * sizeof *m->segments + m->topic_count * sizeof *m->topics +
           m->queue_count * sizeof *m->queues + m->names.n;
}

struct slice manifest_topic_name(const struct manifest *m, const struct manifest_topic *topic)
{
    return slice_of(m->names.p + topic->name_at, (size_t)topic->name_bytes);
}

struct manifest_topic *manifest_find_topic(const struct manifest *m, struct slice name)
{
    for (size_t low = 0, high = m->topic_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        int order = slice_compare(manifest_topic_name(m, &m->topics[middle]), name);
        if (!order) return &m->topics[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static int compare_queue_id(const void *queue_id, const void *queue)
{
    int64_t a = *(const int32_t *)queue_id, b = ((const struct manifest_queue *)queue)->queue_id;
    return (a > b) - (a < b);
}

struct manifest_queue *manifest_find_queue(const struct manifest *m,
                                           const struct manifest_topic *topic, int32_t queue_id)
{
    return bsearch(&queue_id, m->queues + topic->first_queue, (size_t)topic->queue_count,
                   sizeof *m->queues, compare_queue_id);
}

size_t manifest_seek(const struct manifest *m, int64_t log_offset)
{
    size_t low = 0, high = m->segment_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (m->segments[middle].log_end <= log_offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct tier_segment *manifest_find_segment(const struct manifest *m, const struct segment_id *id)
{
    size_t i = manifest_seek(m, id->log_start);
    if (i == m->segment_count || memcmp(&m->segments[i].id, id, sizeof *id)) return NULL;
    return &m->segments[i];
}

const struct ancestor *manifest_find_ancestor(const struct manifest *m, uint64_t lineage)
{
    for (size_t i = 0; i < m->ancestor_count; i++)
        if (m->ancestors[i].lineage == lineage) return &m->ancestors[i];
    return NULL;
}

bool manifest_owns(const struct manifest *m, const struct segment_id *id)
{
    const struct ancestor *ancestor = manifest_find_ancestor(m, id->lineage);
    return !ancestor || id->number <= ancestor->owned_up_to;
}

size_t manifest_topic_range(const struct manifest *m, const struct manifest_topic *topic,
                            size_t *out_first)
{
    *out_first = manifest_seek(m, topic->kept_from);
    if (topic->last_record < topic->kept_from) return 0;
    size_t end = manifest_seek(m, topic->last_record);
    if (end < m->segment_count && m->segments[end].id.log_start <= topic->last_record) end++;
    return end - *out_first;
}

struct tier_size manifest_topic_size(const struct manifest *m, const struct manifest_topic *topic)
{
    uint64_t bytes = 0, messages = 0;
    for (int64_t i = 0; i < topic->queue_count; i++) {
        const struct manifest_queue *q = &m->queues[topic->first_queue + i];
        bytes += (uint64_t)(q->row.total_bytes - q->expired_bytes);
        messages += (uint64_t)(q->row.end_offset - q->min_offset);
    }
    return (struct tier_size){(int64_t)(bytes & INT64_MAX), (int64_t)(messages & INT64_MAX)};
}

bool tier_segment_has_object(const struct tier_segment *segment, uint32_t object)
{
    if (object >= TIER_TABLE_OBJECT) return object - TIER_TABLE_OBJECT <= segment->index_objects;
    return object < segment->data_objects && object_set_has(&segment->live, object);
}

struct object_set object_set_below(int64_t count)
{
    struct object_set set = {{0}};
    for (uint32_t i = 0; i < count && i < OBJECT_SET_BITS; i++)
        object_set_add(&set, i);
    return set;
}
