/* references.c: lists the records of the commit log that a checkpoint would refer to. */
#include "mqtt/state/flights.h"
#include "mqtt/state/queue.h"

enum { SEEN_BITS = 16 };

struct listing {
    int64_t from, end; /* `end` falls when more than `max_count` offsets lie below it. */
    size_t count, max_count;
    int64_t seen[1 << SEEN_BITS]; /* Offsets plus 1, by a hash: many queues hold the same ones. */
    int64_t offsets[];            /* Room for twice `max_count`. */
};

static int compare_offsets(const void *a, const void *b)
{
    int64_t first = *(const int64_t *)a, second = *(const int64_t *)b;
    return (first > second) - (first < second);
}

static void keep_lowest(struct listing *listing)
{
    int64_t *offsets = listing->offsets;
    size_t kept = 0;
    qsort(offsets, listing->count, sizeof *offsets, compare_offsets);
    for (size_t i = 0; i < listing->count && kept < listing->max_count; i++) {
        if (!kept || offsets[i] != offsets[kept - 1]) offsets[kept++] = offsets[i];
    }
    listing->count = kept;
    if (kept == listing->max_count) listing->end = offsets[kept - 1];
}

static void add_offset(struct listing *listing, int64_t log_offset)
{
    int64_t *seen =
        &listing->seen[(uint64_t)log_offset * 0x9E3779B97F4A7C15ULL >> (64 - SEEN_BITS)];
    if (log_offset < listing->from || log_offset >= listing->end || *seen == log_offset + 1) return;
    *seen = log_offset + 1;
    listing->offsets[listing->count++] = log_offset;
    if (listing->count == 2 * listing->max_count) keep_lowest(listing);
}

static void add_queue(struct listing *listing, const struct queue *queue)
{
    uint32_t first = 0, count = queue->deliveries.count;
    for (uint32_t end = count; first < end;) {
        uint32_t middle = first + (end - first) / 2;
        if (queue_at(queue, middle)->log_offset < listing->from)
            first = middle + 1;
        else
            end = middle;
    }
    for (uint32_t i = first; i < count && queue_at(queue, i)->log_offset < listing->end; i++) {
        if (queue_at(queue, i)->qos) add_offset(listing, queue_at(queue, i)->log_offset);
    }
}

static void add_session(struct listing *listing, const struct session *session)
{
    if (session_is_durable(session)) add_queue(listing, &session->queue);
    for (uint32_t i = 0; i < session->flights.count; i++) {
        const struct flight *flight = flight_at(session, i);
        if (flight_is_journaled(session, flight)) add_offset(listing, flight->delivery.log_offset);
    }
}

static void add_retained(struct listing *listing, const struct retained_set *set)
{
    struct retained_scan scan;
    struct retained *retained;
    size_t budget = SIZE_MAX;
    retained_scan_init(&scan, SLICE(""), SLICE(""));
    while (retained_scan_next(&scan, set, &budget, &retained) == RETAINED_FOUND)
        add_offset(listing, retained->log_offset);
    retained_scan_done(&scan);
}

struct slice mqtt_engine_find_paged(const struct mqtt_engine *engine)
{
    for (uint32_t i = 0; engine->page_count && i < slots_end(&engine->session_slots); i++) {
        const struct session *session = slots_get(&engine->session_slots, i);
        if (session && session->queue.page_count && session_is_durable(session))
            return session->client_id;
    }
    for (uint32_t i = 0; engine->page_count && i < slots_end(&engine->group_slots); i++) {
        const struct group *group = slots_get(&engine->group_slots, i);
        if (group && group->queue.page_count) return group->filter;
    }
    return SLICE("");
}

size_t mqtt_engine_list_references(const struct mqtt_engine *engine, int64_t from, int64_t end,
                                   size_t max_count, struct buf *out)
{
    struct listing *listing = must_zero(sizeof *listing + 2 * max_count * sizeof(int64_t));
    listing->from = from;
    listing->end = end;
    listing->max_count = max_count;
    for (uint32_t i = 0; i < slots_end(&engine->session_slots); i++) {
        const struct session *session = slots_get(&engine->session_slots, i);
        if (session) add_session(listing, session);
    }
    for (uint32_t i = 0; i < slots_end(&engine->group_slots); i++) {
        const struct group *group = slots_get(&engine->group_slots, i);
        if (group) add_queue(listing, &group->queue);
    }
    add_retained(listing, engine->retained);
    keep_lowest(listing);
    size_t count = listing->count;
    buf_put(out, listing->offsets, count * sizeof(int64_t));
    free(listing);
    return count;
}
