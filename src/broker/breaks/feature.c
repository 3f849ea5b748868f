/* Creates, saves and expires the breaks. */
#include "broker/breaks/breaks.h"

#include "base/log.h"
#include "broker/breaks/state.h"
#include "broker/handlers.h"
#include "broker/replicated/table.h"
#include "meta/names.h"
#include "store/hold.h"

#include <stdlib.h>

enum { LOOKUPS_KEPT_MS = 60000, SAVE_DELAY_MS = 1000 };

static void save_now(void *broker)
{
    saver_mark(&feature_breaks(broker)->saver);
}

void breaks_save_soon(struct broker *b)
{
    struct breaks *breaks = feature_breaks(b);
    if (b->stopping)
        save_now(b);
    else if (!breaks->save.armed)
        timer_start(b->tasks, &breaks->save, SAVE_DELAY_MS);
}

struct slice breaks_reader_key(struct broker *b, const struct group_queue *queue,
                               const char *client_id)
{
    struct buf *key = &feature_breaks(b)->key;
    buf_clear(key);
    buf_put_i64_text(key, queue->queue_id);
    buf_put_u8(key, ' ');
    buf_put_slice(key, queue->group);
    if (client_id) {
        buf_put_u8(key, ' ');
        buf_put_slice(key, slice_text(client_id));
    }
    return buf_slice(key);
}

void breaks_set_reader(struct broker *b, const struct topic_break *point,
                       struct break_reader *reader, int64_t stale_offset, bool is_verified)
{
    if (reader->stale_offset == stale_offset && reader->is_verified == is_verified) return;
    reader->stale_offset = stale_offset;
    reader->is_verified = is_verified;
    if (break_is_certain(point))
        save_now(b);
    else if (point->is_saved)
        breaks_save_soon(b);
}

void breaks_note_stale_offset(struct broker *b, struct topic_break *point,
                              const struct group_queue *queue, int64_t offset)
{
    if (offset <= 0) return;
    struct break_reader *reader = break_ensure_reader(point, breaks_reader_key(b, queue, NULL));
    if (offset > reader->stale_offset) reader->stale_offset = offset;
}

struct topic_break *breaks_newest(const struct broker *b, struct slice topic)
{
    struct topic_break *point = map_get(&feature_breaks(b)->table.topics, topic);
    while (point && point->newer)
        point = point->newer;
    return point;
}

/* --- deletions --- */

static void note_former_group(void *broker, const struct group_offsets *row)
{
    if (group_name_is_system(row->group) || slice_eq(row->group, SLICE("TOOLS_CONSUMER"))) return;
    struct topic_break *point = breaks_newest(broker, row->topic);
    map_put(&point->former_groups, row->group, point);
    for (size_t i = 0; i < row->count; i++) {
        const struct queue_offsets *known = &row->queues[i];
        struct group_queue queue = {row->group, row->topic, known->queue_id};
        breaks_note_stale_offset(broker, point, &queue, known->committed);
        breaks_note_stale_offset(broker, point, &queue, known->pulled);
    }
}

/* A consumer may not have pulled since the earlier break. */
static void inherit_readers(struct topic_break *point, const struct topic_break *earlier)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&earlier->former_groups, &at));)
        map_put(&point->former_groups, entry->key, point);
    for (size_t at = 0; (entry = map_next(&earlier->readers, &at));) {
        const struct break_reader *reader = entry->value;
        if (reader->stale_offset)
            break_ensure_reader(point, entry->key)->stale_offset = reader->stale_offset;
    }
}

void breaks_note_deletion(struct broker *b, struct slice topic)
{
    if (breaks_is_slave(b) || memchr(topic.p, 0, topic.n)) return;
    struct breaks *breaks = feature_breaks(b);
    struct topic_break *point = break_table_add(&breaks->table, topic, BREAK_DELETION), *earlier;
    point->log_offset = store_log_max(b->store);
    point->at_ms = tasks_wall_ms(b->tasks);
    while ((earlier = map_get(&breaks->table.topics, topic)) != point) {
        inherit_readers(point, earlier);
        break_table_remove(&breaks->table, earlier);
    }
    offsets_each_of_topic(b->offsets, topic, note_former_group, b);
    broadcasters_reset_topic(b, topic);
    saver_mark(&breaks->saver);
}

bool breaks_began_deleted(const struct broker *b, struct slice topic, int32_t queue_id)
{
    return breaks_deleted_ms(b, topic) && !break_end(breaks_newest(b, topic), queue_id);
}

void breaks_when_saved(struct broker *b, struct saver_waiter *waiter)
{
    if (feature_breaks(b)) {
        saver_wait(&feature_breaks(b)->saver, waiter);
    } else {
        waiter->done(waiter, NULL); /* The topics close later, and then run their waiters. */
    }
}

/* --- events --- */

static void forget_group(struct broker *b, struct slice group)
{
    bool has_changed = false;
    if (!breaks_is_slave(b)) broadcasters_forget(b, group);
    LIST_EACH(&feature_breaks(b)->table.saved, node) {
        struct topic_break *point = LIST_OWNER(node, struct topic_break, in_saved);
        if (map_remove(&point->former_groups, group)) has_changed = true;
    }
    if (has_changed) saver_mark(&feature_breaks(b)->saver);
}

static void accept_reset(struct broker *b, struct slice topic, struct slice group, int32_t queue_id,
                         int64_t queue_offset)
{
    (void)queue_offset;
    for (struct topic_break *point = breaks_of_topic(b, topic); point; point = point->newer) {
        struct slice key =
            breaks_reader_key(b, &(struct group_queue){group, topic, queue_id}, NULL);
        breaks_set_reader(b, point, break_ensure_reader(point, key), 0, true);
    }
}

void breaks_rotate_lookups(struct broker *b)
{
    struct breaks *breaks = feature_breaks(b);
    map_done(&breaks->lookups[1]);
    breaks->lookups[1] = breaks->lookups[0];
    breaks->lookups[0] = MAP_EMPTY;
    breaks->lookups_since_ms = tasks_mono_ms(b->tasks);
}

static bool has_expired(struct broker *b, const struct topic_break *point)
{
    if ((tasks_wall_ms(b->tasks) - point->at_ms) / BREAK_DAY_MS < BREAK_KEPT_DAYS) return false;
    return point->kind != BREAK_DELETION || point->log_offset <= store_waiting_log_min(b->store);
}

static void expire_breaks(struct broker *b)
{
    struct breaks *breaks = feature_breaks(b);
    if (breaks_is_slave(b) || tasks_mono_ms(b->tasks) - breaks->lookups_since_ms < LOOKUPS_KEPT_MS)
        return;
    breaks_rotate_lookups(b);
    broadcasters_forget(b, SLICE(""));
    LIST_EACH(&breaks->table.saved, node) {
        struct topic_break *point = LIST_OWNER(node, struct topic_break, in_saved);
        if (!has_expired(b, point)) continue;
        break_table_remove(&breaks->table, point);
        breaks_save_soon(b);
    }
}

/* --- the file --- */

static void encode_file(void *broker, struct buf *out)
{
    break_table_encode(&feature_breaks(broker)->table, out);
}

static err_t decode_file(void *broker, struct slice text)
{
    struct break_table *table = &feature_breaks(broker)->table;
    err_t e = break_table_decode(table, text);
    table->is_of_slave |= breaks_is_slave(broker);
    return e;
}

void handle_get_topic_breaks(struct broker *b, struct call *call)
{
    struct buf text = BUF_EMPTY;
    encode_file(b, &text);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&text));
    buf_done(&text);
}

static void warn_not_copied(const char *why)
{
    log_warn("slave.breaks_not_copied why=\"%s\" text=\"the last list of deleted topics stays; "
             "check that the inner credentials are those of a super user\"",
             why);
}

static err_t open_breaks(struct broker *b)
{
    static const struct table_format format = {TABLE_BREAKS, encode_file, decode_file,
                                               .warn_not_copied = warn_not_copied};
    struct breaks *breaks = feature_breaks(b);
    break_table_init(&breaks->table);
    timer_init(&breaks->save, save_now, b);
    return replicated_open_table(b, &breaks->saver, &format, b);
}

static void stop_breaks(struct broker *b)
{
    if (!feature_breaks(b)->save.armed) return;
    timer_stop(b->tasks, &feature_breaks(b)->save);
    save_now(b);
}

static err_t close_breaks(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    struct breaks *breaks = feature_breaks(b);
    stop_breaks(b); /* A start can fail before features are stopped. */
    err_t e = saver_done(&breaks->saver);
    break_table_done(&breaks->table);
    map_done(&breaks->lookups[0]);
    map_done(&breaks->lookups[1]);
    buf_done(&breaks->key);
    return e;
}

const struct feature breaks_feature = {
    .state_bytes = sizeof(struct breaks),
    .open = open_breaks,
    .stop = stop_breaks,
    .close = close_breaks,
    .tick = expire_breaks,
    .group_deleted = forget_group,
    .offset_reset = accept_reset,
};
