/* Records the breaks of all topics at a start, and when the routes come back from another master.
 */
#include "broker/breaks/breaks.h"

#include "broker/breaks/offset_rules.h"
#include "broker/breaks/state.h"
#include "codec/lmq.h"
#include "store/replica.h"

/* Losses take at most half of the file, so that they do not displace the deletions. */
static struct topic_break *add_start(struct broker *b, struct slice topic, enum break_kind kind)
{
    struct breaks *breaks = feature_breaks(b);
    if (kind == BREAK_LOSS && breaks->table.saved_count >= BREAKS_SAVED_MAX / 2) kind = BREAK_CRASH;
    struct topic_break *point = break_table_add(&breaks->table, topic, kind);
    point->log_offset = b->log_max_at_start;
    point->at_ms = point->resumed_ms = tasks_wall_ms(b->tasks);
    return point;
}

static void record_end(void *added, const struct store_queue_end *end)
{
    struct topic_break *point = map_get(added, end->topic);
    if (point) break_set_end(point, end->queue_id, end->next_offset);
}

static void add_start_once(struct broker *b, struct slice topic, struct map *added)
{
    if (topics_find(b->topics, topic) && !map_get(added, topic))
        map_put(added, topic, add_start(b, topic, feature_breaks(b)->start_kind));
}

static void add_starts(struct broker *b)
{
    struct map added = MAP_EMPTY;
    const struct group_offsets *row;
    const struct topic *topic;
    for (size_t at = 0; (row = offsets_next(b->offsets, &at));)
        add_start_once(b, row->topic, &added);
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&feature_breaks(b)->table.broadcasters, &at));)
        add_start_once(b, ((const struct broadcaster *)entry->value)->topic, &added);
    if (feature_breaks(b)->start_kind != BREAK_CLEAN_START) {
        for (size_t at = 0; (topic = topics_next(b->topics, &at));)
            add_start_once(b, topic->config.name, &added);
    }
    store_each_queue_end(b->store, record_end, &added);
    map_done(&added);
}

/* --- earlier starts --- */

/* Marks the breaks that tell more about a reader than the present end of its queue does. */
static void mark_needed(struct broker *b, const struct group_queue *queue,
                        const struct broadcaster *client, int64_t committed)
{
    struct topic_break *point = map_get(&feature_breaks(b)->table.topics, queue->topic);
    int64_t trusted = point ? store_next_offset(b->store, queue->topic, queue->queue_id) : 0;
    for (; point; point = point->newer) {
        if (client && client->since_ms > point->at_ms) continue;
        const struct break_reader *reader =
            map_get(&point->readers, breaks_reader_key(b, queue, client ? client->id : NULL));
        int64_t end = break_end(point, queue->queue_id);
        if (reader && reader->stale_offset) point->is_needed = true;
        if (!offset_rules_start_tells_more(reader, committed, end, trusted)) continue;
        point->is_needed = true;
        trusted = end;
    }
}

static void mark_for_all_readers(struct broker *b)
{
    const struct group_offsets *row;
    for (size_t at = 0; (row = offsets_next(b->offsets, &at));) {
        for (size_t i = 0; i < row->count; i++) {
            struct group_queue queue = {row->group, row->topic, row->queues[i].queue_id};
            if (row->queues[i].committed >= 0)
                mark_needed(b, &queue, NULL, row->queues[i].committed);
        }
    }
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&feature_breaks(b)->table.broadcasters, &at));) {
        const struct broadcaster *client = entry->value;
        for (int32_t id = 0; (size_t)id < client->queues.n; id++) {
            struct group_queue queue = {client->group, client->topic, id};
            if (broadcaster_has_pulled(client, id)) mark_needed(b, &queue, client, -1);
        }
    }
}

/* A restored store does not know the readers that began after its backup. */
static void mark_for_unknown_readers(void *broker, const struct store_queue_end *end)
{
    struct broker *b = broker;
    struct topic_break *point = map_get(&feature_breaks(b)->table.topics, end->topic);
    int64_t oldest_ms = tasks_wall_ms(b->tasks) - BREAK_RETURN_MS;
    while (point && (point->kind != BREAK_CRASH || point->at_ms < oldest_ms))
        point = point->newer;
    if (point && break_end(point, end->queue_id) < end->next_offset) point->is_needed = true;
}

static void drop_settled_starts(struct broker *b)
{
    struct break_table *table = &feature_breaks(b)->table;
    if (!table->start_count) return;
    mark_for_all_readers(b);
    store_each_queue_end(b->store, mark_for_unknown_readers, b);
    LIST_EACH(&table->saved, node) {
        struct topic_break *point = LIST_OWNER(node, struct topic_break, in_saved);
        if (!break_is_certain(point) && !point->is_needed) break_table_remove(table, point);
    }
}

/* --- another master --- */

/* It is unknown where the two logs diverge, so the queues' ends stay 0. Each group gets a reader,
 * because an offset beyond the end would otherwise count as newer than the break. */
static void add_takeover(struct broker *b)
{
    const struct topic *topic;
    const struct group_offsets *row;
    for (size_t at = 0; (topic = topics_next(b->topics, &at));)
        add_start(b, topic->config.name, BREAK_LOSS);
    for (size_t at = 0; (row = offsets_next(b->offsets, &at));) {
        if (!topics_find(b->topics, row->topic) || name_is_lmq(row->group)) continue;
        struct topic_break *point = breaks_newest(b, row->topic);
        for (size_t i = 0; point && i < row->count; i++) {
            struct group_queue queue = {row->group, row->topic, row->queues[i].queue_id};
            if (row->queues[i].committed >= 0)
                break_ensure_reader(point, breaks_reader_key(b, &queue, NULL));
        }
    }
}

void breaks_note_takeover(struct broker *b)
{
    add_takeover(b);
    saver_mark(&feature_breaks(b)->saver);
}

void breaks_note_second_master(struct broker *b, bool exists)
{
    struct breaks *breaks = feature_breaks(b);
    if (breaks->table.has_second_master == exists) return;
    breaks->table.has_second_master = exists;
    saver_mark(&breaks->saver);
}

/* --- this start --- */

/* New records must not count as older than a deletion. Returns whether the log was longer. */
static bool fit_to_log(struct broker *b)
{
    bool was_longer = false;
    LIST_EACH(&feature_breaks(b)->table.saved, node) {
        struct topic_break *point = LIST_OWNER(node, struct topic_break, in_saved);
        if (point->log_offset <= b->log_max_at_start) continue;
        point->log_offset = b->log_max_at_start;
        was_longer = true;
    }
    return was_longer;
}

err_t breaks_note_start(struct broker *b, bool is_shortened)
{
    struct breaks *breaks = feature_breaks(b);
    bool was_slave = breaks->table.is_of_slave;
    breaks->table.is_of_slave = breaks_is_slave(b);
    breaks->start_kind = BREAK_CLEAN_START;
    if (breaks_is_slave(b)) return saver_write_now(&breaks->saver);
    bool had_second_master = breaks->table.has_second_master;
    bool was_longer = fit_to_log(b);
    breaks->start_kind = offset_rules_classify_start((struct start_facts){
        .has_crashed = store_ended_badly(b->store),
        .is_shortened = is_shortened || was_longer,
        .was_slave = was_slave,
    });
    drop_settled_starts(b);
    if (had_second_master) add_takeover(b);
    breaks->table.has_second_master = false;
    add_starts(b);
    if (breaks->start_kind == BREAK_LOSS) return saver_write_now(&breaks->saver);
    /* An ordinary start must also succeed on a full disk. */
    if (had_second_master || breaks->table.start_count) saver_mark(&breaks->saver);
    return NULL;
}

void breaks_note_moved_back(struct broker *b, const struct group_queue *queue, int64_t offset)
{
    struct topic_break *point = breaks_is_slave(b) ? NULL : breaks_newest(b, queue->topic);
    if (!point) return;
    breaks_note_stale_offset(b, point, queue, offset);
    saver_mark(&feature_breaks(b)->saver);
}

struct topic_break *breaks_of_topic(struct broker *b, struct slice topic)
{
    if (breaks_is_slave(b)) return NULL;
    struct breaks *breaks = feature_breaks(b);
    struct topic_break *oldest = map_get(&breaks->table.topics, topic);
    if (oldest || breaks->start_kind == BREAK_CLEAN_START) return oldest;
    /* The topic itself may have been lost, and created again since the start. */
    bool is_recent = tasks_wall_ms(b->tasks) - b->start_ms < BREAK_RETURN_MS;
    if (!is_recent || name_is_lmq(topic) || !topics_find(b->topics, topic)) return NULL;
    return add_start(b, topic, breaks->start_kind);
}
