#include "broker/topic_restore/source.h"

#include "base/clamped.h"
#include "broker/breaks/table.h"
#include "broker/delay/timed_move.h"
#include "broker/mirrors/mark.h"
#include "broker/pop/replay.h"
#include "broker/topic_restore/lite_offsets.h"
#include "broker/transaction/transaction.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/stored/timer_order.h"
#include "meta/names.h"

#include <stdlib.h>

/* --- the tables --- */

static struct slice table_text(const struct backup_files *files, enum table_id id)
{
    char name[TABLE_PATH_BYTES];
    return backup_files_get(files, saved_table_path(id, "config", name));
}

/* Reads or skips the value of one member of a table. */
typedef void row_reader(struct restore_source *s, struct slice key, struct json *j);

static err_t read_rows(struct restore_source *s, struct slice text, const char *table,
                       row_reader *read)
{
    struct arena arena = ARENA_EMPTY;
    struct json j;
    if (!text.n) return NULL;
    json_begin(&j, text, &arena);
    for (bool is_object = json_object(&j); is_object && json_next(&j);) {
        if (!slice_eq(json_key(&j), slice_text(table))) {
            json_skip(&j);
            continue;
        }
        for (bool has_rows = json_object(&j); has_rows && json_next(&j);)
            read(s, json_key(&j), &j);
    }
    err_t e = json_end(&j, table);
    arena_done(&arena);
    return e;
}

/* A topic that was itself being restored does not count. */
static void read_topic(struct restore_source *s, struct slice key, struct json *j)
{
    struct topic_config config;
    if (!slice_eq(key, s->topic)) {
        json_skip(j);
        return;
    }
    bean_read(j, &topic_config_bean, &config);
    if (!json_ok(j) || topic_attribute(&config, SLICE(ATTRIBUTE_RESTORING)).p) return;
    s->config = arena_take(&s->arena, sizeof config);
    bean_copy(&topic_config_bean, &config, &s->arena, s->config);
}

static void read_mapping(struct restore_source *s, struct slice key, struct json *j)
{
    s->is_static |= slice_eq(key, s->topic);
    json_skip(j);
}

/* Both forms of the name are "%RETRY%", the group, one character, and the topic. */
static bool is_retry_topic(struct slice name, struct slice group, struct slice topic)
{
    if (!topic_name_is_retry(name) || !group.n) return false;
    struct slice rest = topic_name_group(name);
    return rest.n == group.n + 1 + topic.n && slice_starts(rest, group) &&
           slice_eq(slice_skip(rest, group.n + 1), topic);
}

static bool is_group_or_class(struct slice name, struct slice group)
{
    bool is_class = name.n == group.n + TOKEN_SUFFIX_BYTES &&
                    slice_starts(slice_skip(name, group.n), TOKEN_SEPARATOR);
    return slice_eq(is_class ? class_name_prefix(name) : name, group);
}

static void add_tiered(struct restore_source *s, const char *prefix, struct slice rest)
{
    struct buf text = BUF_EMPTY;
    buf_printf(&text, "%s%.*s", prefix, SLICE_ARG(rest));
    if (!slice_eq(buf_slice(&text), s->topic) && !map_get(&s->tiered_names, buf_slice(&text))) {
        struct slice name = arena_copy(&s->arena, buf_slice(&text));
        map_put(&s->tiered_names, name, s);
        buf_put(&s->tiered, &name, sizeof name);
    }
    buf_done(&text);
}

static void add_consumer(struct restore_source *s, struct slice name)
{
    struct slice group =
        slice_of(name.p, name.n > TOKEN_SUFFIX_BYTES ? name.n - TOKEN_SUFFIX_BYTES : name.n);
    if (!is_group_or_class(name, group)) group = name;
    add_tiered(s, "%RETRY%", group);
    add_tiered(s, "%DLQ%", group);
}

static void add_lite_offset(struct restore_source *s, struct slice key, int64_t offset)
{
    struct slice queue = SLICE(""), group = key;
    slice_split(&group, '@', &queue);
    struct slice name = restored_lite_name(queue, s->topic);
    if (!name.n || !group.n) return;
    add_consumer(s, group);
    restored_lite_add_reader(restored_lite_ensure(&s->lite_topics, &s->arena, name), &s->arena,
                             group, offset);
}

static void read_light_offset(struct restore_source *s, struct slice key, struct json *j)
{
    add_lite_offset(s, key, json_i64(j));
}

/* The classes of a group share its retry topic, in which the slowest one counts. */
static void read_offsets(struct restore_source *s, struct slice key, struct json *j)
{
    struct slice topic = SLICE(""), group = key;
    slice_split(&group, '@', &topic);
    bool is_wanted = true;
    if (slice_eq(topic, s->topic)) {
        add_consumer(s, group);
    } else if (is_retry_topic(topic, group, s->topic)) {
        add_tiered(s, "", topic);
    } else if (topic_name_is_retry(topic) && is_group_or_class(group, topic_name_group(topic))) {
        group = topic_name_group(topic);
    } else {
        is_wanted = false;
    }
    for (bool is_object = json_object(j); is_object && json_next(j);) {
        int32_t id;
        bool is_valid = slice_to_i32(json_key(j), &id) && group.n;
        int64_t offset = json_i64(j);
        struct lease_queue *q =
            is_wanted && is_valid ? leases_queue(&s->committed, topic, group, id, true) : NULL;
        if (q && (q->next < 0 || offset < q->next)) q->next = offset;
        if (slice_eq(group, MOVE_GROUP)) s->moved_timers = offset;
        if (slice_eq(topic, HALF_TOPIC) && slice_eq(group, SLICE("CID_RMQ_SYS_TRANS")))
            s->half_offset = offset;
        if (is_valid) add_lite_offset(s, key, offset);
    }
}

static void read_level(struct restore_source *s, struct slice key, struct json *j)
{
    int64_t offset = json_i64(j), level;
    if (slice_to_i64(key, &level) && level >= 1 && level <= DELAY_LEVELS_MAX)
        s->level_offsets[level - 1] = offset;
}

static err_t read_deletion(const struct backup_files *files, struct slice topic, int64_t *out_ms,
                           int64_t *out_offset)
{
    struct slice text = table_text(files, TABLE_BREAKS);
    struct break_table table;
    break_table_init(&table);
    err_t e = text.n ? break_table_decode(&table, text) : NULL;
    const struct topic_break *oldest = map_get(&table.topics, topic);
    if (oldest && oldest->kind == BREAK_DELETION) {
        *out_ms = oldest->at_ms;
        *out_offset = oldest->log_offset;
    }
    break_table_done(&table);
    return e;
}

/* A group can fail a message without ever committing an offset in its topic. */
static bool may_have_failures(struct restore_source *s, struct slice topic, int32_t queue_id,
                              int64_t end)
{
    if (!topic_name_is_retry(topic)) return topic_name_is_dead_letter(topic);
    const struct lease_queue *q =
        leases_queue(&s->committed, topic, topic_name_group(topic), queue_id, false);
    return !q || q->next < end;
}

static void add_queue(void *ctx, struct slice topic, int32_t queue_id, int64_t end)
{
    struct restore_source *s = ctx;
    if (may_have_failures(s, topic, queue_id, end)) add_tiered(s, "", topic);
    if (!slice_eq(topic, s->topic) || queue_id >= TOPIC_QUEUES_MAX) return;
    if (queue_id >= s->queue_count)
        s->queues = must_realloc(s->queues, ((size_t)queue_id + 1) * sizeof *s->queues);
    while (s->queue_count <= queue_id)
        s->queues[s->queue_count++] = (struct restored_queue){0};
    s->queues[queue_id].source_end = end;
}

static void add_deletion(void *ctx, struct slice name, int64_t log_offset)
{
    struct restore_source *s = ctx;
    struct slice lite = restored_lite_name(name, s->topic);
    if (slice_eq(name, s->topic)) s->queues_offset = log_offset;
    if (lite.n) restored_lite_ensure(&s->lite_topics, &s->arena, lite)->expired_offset = log_offset;
}

/* In `tiered`, each topic precedes those whose records end the wait of its own. */
static err_t read_consumers(struct restore_source *s, const struct backup_files *files)
{
    struct slice offsets = table_text(files, TABLE_LMQ_OFFSETS);
    for (enum copy_place place = COPY_HALF; place < COPY_TOPIC; place++)
        add_tiered(s, "", copy_place_topic(place));
    add_tiered(s, "", OP_TOPIC);
    err_t e = read_rows(s, offsets.n ? offsets : table_text(files, TABLE_OFFSETS), "offsetTable",
                        read_offsets);
    if (!e) e = read_rows(s, offsets, "lmqOffsetTable", read_light_offset);
    return e;
}

err_t restore_source_load(struct restore_source *s, const struct backup_files *files)
{
    struct slice leases = table_text(files, TABLE_POP);
    restore_source_done(s);
    *s = (struct restore_source){s->topic, s->revive_topic, ARENA_EMPTY, .waiting_from = INT64_MAX};
    err_t e = read_deletion(files, s->topic, &s->deleted_ms, &s->deleted_offset);
    if (!e) e = read_rows(s, table_text(files, TABLE_TOPICS), "topicConfigTable", read_topic);
    if (e || !s->config) return e;
    if (table_text(files, TABLE_TIMER).n)
        timer_check_decode(table_text(files, TABLE_TIMER), &s->timers);
    e = read_rows(s, table_text(files, TABLE_MAPPINGS), "topicQueueMappingInfoMap", read_mapping);
    if (!e && s->is_static)
        e = err_new(ERR_REFUSED, "a static topic can only be restored with the whole store");
    if (!e) e = read_consumers(s, files);
    if (!e) e = read_rows(s, table_text(files, TABLE_DELAY_OFFSETS), "offsetTable", read_level);
    if (!e && leases.n) e = pop_replay_snapshot(leases, &s->leases, &s->leases_offset);
    if (e) return e;
    e = described_topic_read(backup_files_get(files, BACKUP_DESCRIPTION),
                             &(struct topic_visitor){add_queue, add_deletion, s}, &s->delay_levels);
    buf_put(&s->tiered, &s->topic, sizeof s->topic);
    return e;
}

err_t restore_source_peek(struct restore_source *s, const struct backup_files *files)
{
    return read_deletion(files, s->topic, &s->later_deleted_ms, &s->later_deleted_offset);
}

void restore_source_extend(struct restore_source *s, int64_t log_end)
{
    const struct topic_config *c = s->config;
    int32_t count = c->read_queues > c->write_queues ? c->read_queues : c->write_queues;
    if (count > s->queue_count) add_queue(s, s->topic, count - 1, 0);
    s->is_extended = true;
    s->extension_start = log_end;
    s->extension_end = s->later_deleted_offset > log_end ? s->later_deleted_offset : log_end;
}

void restore_source_done(struct restore_source *s)
{
    for (int32_t i = 0; i < s->queue_count; i++)
        buf_done(&s->queues[i].runs);
    free(s->queues);
    leases_done(&s->leases);
    leases_done(&s->committed);
    map_done_with(&s->delayed, free);
    map_done_with(&s->recalls, free);
    map_done_with(&s->halves, free);
    map_done(&s->lite_topics);
    map_done(&s->tiered_names);
    buf_done(&s->tiered);
    arena_done(&s->arena);
}

/* --- the records --- */

/* It is the same for a delayed or half message, its later copies, and its delivery. */
struct delay_key {
    uint64_t id_hash;
    int64_t slot_ms; /* A recall has only the members up to here. */
    int64_t born_ms, body_crc, queue_id, attempt;
    uint64_t destination_hash;
};

enum { RECALL_KEY_BYTES = offsetof(struct delay_key, born_ms) };

static struct delay_key key_of(const struct restore_source *s, const struct message *m)
{
    struct slice id = SLICE("");
    properties_find(m->properties,
                    copy_is_recall(m) ? SLICE("TIMER_DEL_UNIQKEY") : SLICE("UNIQ_KEY"), &id);
    if (id.n > s->topic.n && slice_starts(id, s->topic) && id.p[s->topic.n] == '+')
        id = slice_skip(id, s->topic.n + 1);
    bool waits = copy_place_of(m->topic, s->topic) < COPY_TOPIC;
    bool is_commit = !waits && !properties_get(m->properties, HALF_REAL_QUEUE).n &&
                     m->sys_flag & SYS_FLAG_TRANSACTION_COMMIT;
    return (struct delay_key){map_hash(id),
                              copy_number(m, "TIMER_OUT_MS"),
                              m->born_ms,
                              m->body_crc,
                              is_commit ? m->queue_id : copy_number(m, "REAL_QID"),
                              m->reconsume_times,
                              map_hash(copy_destination(m))};
}

static void raise_value(struct restore_source *s, struct map *map, struct slice key, int64_t value)
{
    int64_t *known = map_get(map, key);
    s->has_too_many_waiting |= !known && s->delayed.count + s->recalls.count >= RESTORE_WAITING_MAX;
    if (s->has_too_many_waiting) return;
    if (!known) {
        known = must_zero(sizeof *known);
        map_put(map, key, known);
    }
    if (value > *known) *known = value;
}

static bool is_of_earlier_topic(const struct restore_source *s, const struct message *m)
{
    return m->log_offset < s->deleted_offset && m->store_ms <= s->deleted_ms;
}

/* The offsets also leave out what a drain has moved to other groups. */
static bool is_delayed(const struct restore_source *s, const struct message *m)
{
    enum copy_place place = copy_place_of(m->topic, s->topic);
    if (place == COPY_HALF) return m->queue_offset >= s->half_offset;
    if (place != COPY_WHEEL && place != COPY_LEVEL) return false;
    if (place == COPY_WHEEL) {
        bool is_delivered = m->queue_offset < s->timers.master_queue_offset &&
                            copy_number(m, "TIMER_OUT_MS") < s->timers.read_ms;
        return !is_delivered && (m->queue_offset >= s->moved_timers || copy_is_recall(m));
    }
    return m->queue_id >= 0 && m->queue_id < DELAY_LEVELS_MAX &&
           m->queue_offset >= s->level_offsets[m->queue_id];
}

static void note_delayed(struct restore_source *s, const struct message *m)
{
    struct delay_key key = key_of(s, m);
    if (copy_is_recall(m)) {
        raise_value(s, &s->recalls, slice_of(&key, RECALL_KEY_BYTES), timer_order(m));
    } else {
        raise_value(s, &s->delayed, slice_of(&key, sizeof key), m->log_offset);
    }
    struct half_facts half;
    if (s->has_too_many_waiting || !half_facts_read(m, &half)) return;
    struct slice first = slice_of(&half.first_offset, sizeof half.first_offset);
    if (!map_get(&s->halves, first))
        map_put(&s->halves, first, memcpy(must_alloc(sizeof key), &key, sizeof key));
}

static void end_transaction(void *ctx, int64_t offset)
{
    struct restore_source *s = ctx;
    struct delay_key *key = map_remove(&s->halves, slice_of(&offset, sizeof offset));
    if (key) free(map_remove(&s->delayed, slice_of(key, sizeof *key)));
    free(key);
}

/* The tier is not read in log order, so the record may precede the one that waits. */
static void note_delivered(struct restore_source *s, const struct message *m)
{
    struct delay_key key = key_of(s, m);
    const int64_t *newest = map_get(&s->delayed, slice_of(&key, sizeof key));
    if (newest && *newest < m->log_offset)
        free(map_remove(&s->delayed, slice_of(&key, sizeof key)));
}

struct slice restore_pop_group(const struct message *m, struct slice topic)
{
    struct slice name = copy_destination(m);
    if (!topic_name_is_retry(name)) return SLICE("");
    struct slice rest = topic_name_group(name);
    struct slice group = slice_of(rest.p, rest.n > topic.n ? rest.n - topic.n - 1 : 0);
    bool is_groups = is_group_or_class(group, properties_get(m->properties, SLICE("ORIGIN_GROUP")));
    return is_groups && is_retry_topic(name, group, topic) ? group : SLICE("");
}

struct slice restore_failed_group(const struct message *m, struct slice topic)
{
    struct slice name = copy_destination(m);
    if (!topic_name_is_retry(name) && !topic_name_is_dead_letter(name)) return SLICE("");
    struct slice group = topic_name_group(name);
    struct slice origin = properties_get(m->properties, SLICE("RETRY_TOPIC"));
    return slice_eq(origin, topic) || is_retry_topic(origin, group, topic) ? group : SLICE("");
}

bool restore_is_for_topic(const struct message *m, struct slice topic)
{
    return slice_eq(copy_destination(m), topic) || restore_pop_group(m, topic).n ||
           restore_failed_group(m, topic).n;
}

static bool is_after_deletion(const struct restore_source *s, const struct message *m)
{
    return s->is_extended && m->log_offset >= s->extension_end;
}

/* A queue that starts again shows a further deletion, which no point has recorded. */
static void extend_queue(struct restore_source *s, const struct message *m)
{
    if (!s->is_extended || m->log_offset < s->extension_start || is_after_deletion(s, m)) return;
    if (!slice_eq(m->topic, s->topic) || m->sys_flag & SYS_FLAG_TRANSACTION_PREPARED) return;
    if (m->queue_id < 0 || m->queue_id >= s->queue_count) {
        s->lacks_end = true;
    } else if (m->queue_offset < s->queues[m->queue_id].source_end) {
        s->lacks_end = true;
        s->extension_end = m->log_offset;
    } else {
        s->queues[m->queue_id].source_end = clamped_plus(m->queue_offset, record_offset_count(m));
    }
}

bool restore_source_scan(struct restore_source *s, const struct message *m)
{
    extend_queue(s, m);
    if (is_after_deletion(s, m)) return false;
    if (m->log_offset >= s->leases_offset &&
        pop_replay_record(&s->leases, s->revive_topic, SLICE(""), m))
        return false;
    if (s->halves.count && slice_eq(m->topic, OP_TOPIC)) ops_read(m->body, end_transaction, s);
    if (is_of_earlier_topic(s, m) || !restore_is_for_topic(m, s->topic)) return false;
    enum copy_place place = copy_place_of(m->topic, s->topic);
    s->dead_letters += place == COPY_DEAD;
    s->given_up += place == COPY_DISCARDED;
    if (is_delayed(s, m)) note_delayed(s, m);
    if (place >= COPY_TOPIC && s->delayed.count) note_delivered(s, m);
    if (place == COPY_RETRY && m->log_offset < s->waiting_from) s->waiting_from = m->log_offset;
    return place == COPY_TOPIC && m->log_offset >= s->queues_offset && m->queue_id >= 0 &&
           m->queue_id < s->queue_count && m->queue_offset < s->queues[m->queue_id].source_end &&
           !(m->sys_flag & SYS_FLAG_TRANSACTION_PREPARED) && record_body_intact(m);
}

static void move_to_first_lease(struct lease_queue *q)
{
    LIST_EACH(&q->points, node) {
        const struct check_point *point = LIST_OWNER(node, struct check_point, in_queue);
        for (size_t i = 0; i < point->count; i++) {
            if (leases_is_out(point, i) && leases_offset(point, i) < q->next)
                q->next = leases_offset(point, i);
        }
    }
}

void restore_source_settle(struct restore_source *s)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&s->committed.queues, &at));) {
        const struct lease_queue *saved = entry->value;
        struct lease_queue *q =
            leases_queue(&s->leases, saved->topic, saved->group, saved->queue_id, true);
        if (q->next < 0 || (!q->moved && saved->next > q->next)) q->next = saved->next;
    }
    for (size_t at = 0; (entry = map_next(&s->leases.queues, &at));)
        move_to_first_lease(entry->value);
    for (size_t at = 0; (entry = map_next(&s->delayed, &at));) {
        const int64_t *log_offset = entry->value;
        if (*log_offset < s->waiting_from) s->waiting_from = *log_offset;
    }
}

bool restore_source_is_waiting(struct restore_source *s, const struct message *m)
{
    if (is_after_deletion(s, m)) return false;
    if (is_of_earlier_topic(s, m) || !restore_is_for_topic(m, s->topic)) return false;
    if (copy_place_of(copy_destination(m), s->topic) == COPY_DEAD) return false;
    if (copy_place_of(m->topic, s->topic) == COPY_RETRY) {
        struct slice group = restore_pop_group(m, s->topic);
        if (!group.n) group = topic_name_group(m->topic);
        const struct lease_queue *q = leases_queue(&s->leases, m->topic, group, m->queue_id, false);
        return !q || m->queue_offset >= q->next;
    }
    if (!is_delayed(s, m) || copy_is_recall(m)) return false;
    struct delay_key key = key_of(s, m);
    const int64_t *newest = map_get(&s->delayed, slice_of(&key, sizeof key));
    const int64_t *recall = map_get(&s->recalls, slice_of(&key, RECALL_KEY_BYTES));
    return newest && *newest == m->log_offset && !(recall && *recall > timer_order(m));
}
