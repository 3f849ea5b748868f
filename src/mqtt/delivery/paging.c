/* paging.c: a run of deliveries becomes a page of level 1, a run of those a page of level 2, and so
 * on. Between two places where a queue is read, the levels rise and then fall, so memory holds at
 * most two runs of each level there.
 *
 * One element of the queue stands for each page, so memory grows with the logarithm of the backlog.
 * Pages hold no QoS 0 message, and cannot move to another log.
 */
#include "mqtt/delivery/paging.h"

#include "mqtt/journal/entries.h"
#include "mqtt/journal/journal.h"
#include "mqtt/journal/reader.h"
#include "mqtt/state/limits.h"

/* The entries of a queue from `first` up to, but without, `end`. */
struct run {
    uint32_t first, end;
};

static uint32_t level_at(const struct queue *queue, uint32_t index)
{
    const struct delivery *entry = queue_at(queue, index);
    return entry->is_page ? entry->page->level : 0;
}

/* Finds the oldest run of one level that fills a page, or that lies between higher levels and so
 * cannot grow. */
static bool find_run_within(const struct queue *queue, struct run part, uint32_t length,
                            struct run *out)
{
    for (uint32_t first = part.first, end = first; first < part.end; first = end) {
        uint32_t level = level_at(queue, first);
        while (end < part.end && end - first < length && level_at(queue, end) == level)
            end++;
        bool is_enclosed = first > part.first && end < part.end &&
                           level_at(queue, first - 1) > level && level_at(queue, end) > level;
        if (end - first < length && !is_enclosed) continue;
        *out = (struct run){first, end};
        return true;
    }
    return false;
}

static int compare_positions(const void *a, const void *b)
{
    const int64_t *left = a, *right = b;
    return (*left > *right) - (*left < *right);
}

/* Lists the ascending log offsets at which members read past refused messages, then INT64_MAX. */
static void list_positions(struct group *group, struct buf *out)
{
    buf_put(out, &(int64_t){INT64_MAX}, sizeof(int64_t));
    if (!group || !group->refused_end) return;
    LIST_EACH(&group->members, node) {
        int64_t position = LIST_OWNER(node, struct subscription, member_node)->refused_end;
        if (position) buf_put(out, &position, sizeof position);
    }
    qsort(out->p, out->n / sizeof(int64_t), sizeof(int64_t), compare_positions);
}

/* An entry that is read next stays in memory. So no page hides a message from a member. */
static bool find_run(const struct queue *queue, const int64_t *positions, uint32_t length,
                     struct run *out)
{
    for (struct run part = {.first = 1}; part.first < queue->deliveries.count;
         part.first = part.end + 1) {
        part.end = mqtt_queue_seek(queue, *positions++);
        if (find_run_within(queue, part, length, out)) return true;
    }
    return false;
}

static void drop_qos_0(struct mqtt_engine *engine, struct queue_owner owner, struct run *run)
{
    struct queue *queue = owner_queue(owner);
    for (uint32_t i = run->end; i > run->first; i--) {
        if (queue_at(queue, i - 1)->qos) continue;
        mqtt_queue_remove(engine, queue, i - 1);
        run->end--;
        mqtt_count_drop(engine, owner.session, MQTT_DROP_QUEUE_FULL);
        mqtt_limit_reached(engine, MQTT_LIMIT_QUEUED,
                           owner.group ? owner.group->filter : owner.session->client_id);
    }
}

static void write_page(struct mqtt_engine *engine, struct queue_owner owner, struct run run)
{
    struct queue *queue = owner_queue(owner);
    struct page page = {.level = level_at(queue, run.first) + 1};
    for (uint32_t i = run.first; i < run.end; i++)
        page.count += delivery_count(queue_at(queue, i));
    page.log_offset = mqtt_append_page(engine, queue, run.first, run.end);
    if (page.log_offset < 0) return;
    struct delivery entry = delivery_of_page(queue_at(queue, run.first)->log_offset, page);
    int64_t last_offset = queue_at(queue, run.end - 1)->log_offset;
    uint64_t id = owner_journal_id(owner);
    if (id) mqtt_note_paged(engine, id, &entry, last_offset);
    mqtt_queue_replace(engine, queue, entry, last_offset);
}

/* It pages twice as fast as the queue has grown, so the work follows that of routing (M10). */
static void shorten(struct mqtt_engine *engine, struct queue_owner owner)
{
    struct queue *queue = owner_queue(owner);
    if (!queue->growth) return;
    uint32_t length = mqtt_queue_page_length(engine), pages = 2 * (queue->growth / length + 1);
    queue->growth = 0;
    struct buf positions = BUF_EMPTY;
    list_positions(owner.group, &positions);
    for (struct run run; pages && !engine->failed && mqtt_queue_is_long(engine, queue); pages--) {
        if (!find_run(queue, (const int64_t *)positions.p, length, &run)) break;
        drop_qos_0(engine, owner, &run);
        if (run.first < run.end) write_page(engine, owner, run);
    }
    buf_done(&positions);
}

void mqtt_page_out(struct mqtt_engine *engine)
{
    for (uint32_t i = 0; i < engine->long_queues.count; i++) {
        const struct long_queue *listed = ring_at(&engine->long_queues, i, sizeof *listed);
        struct queue_owner owner = {0};
        if (listed->is_group) {
            owner.group = slots_get(&engine->group_slots, listed->slot);
        } else {
            owner.session = slots_get(&engine->session_slots, listed->slot);
        }
        if (owner.group || owner.session) shorten(engine, owner);
    }
    ring_done(&engine->long_queues);
}

/* Returns how many messages the record has given back to the queue. */
static int64_t restore_entries(struct mqtt_engine *engine, struct queue_owner owner,
                               struct slice record)
{
    struct reader in = read_page_record(record);
    uint64_t id = owner_journal_id(owner);
    int64_t count = 0;
    while (in.rest.n) {
        struct delivery entry = read_page_entry(&in);
        if (in.failed) {
            delivery_done(&entry);
            break;
        }
        count += delivery_count(&entry);
        if (id) mqtt_note_enqueue(engine, id, &entry);
        mqtt_queue_add(engine, owner_queue(owner), entry);
        mqtt_queue_hold(engine, owner);
    }
    return count;
}

/* A page is younger than its messages, so retention deletes it after them. */
bool mqtt_page_in(struct mqtt_engine *engine, struct queue_owner owner, uint32_t index)
{
    struct queue *queue = owner_queue(owner);
    const struct delivery *entry = queue_at(queue, index);
    struct slice record;
    enum mqtt_read read = engine->host->read_journal(engine->ctx, entry->page->log_offset, &record);
    if (read == MQTT_READ_LATER) return false;
    engine->budget -= PAGE_MAX_ENTRIES + index / 2;
    int64_t missing = entry->page->count;
    uint64_t id = owner_journal_id(owner);
    if (id) mqtt_note_overtaken(engine, id, entry->log_offset);
    mqtt_queue_remove(engine, queue, index);
    if (read == MQTT_READ_READY) missing -= restore_entries(engine, owner, record);
    engine->totals.dropped[MQTT_DROP_DELETED] += missing;
    if (owner.session) owner.session->dropped[MQTT_DROP_DELETED] += missing;
    return true;
}
