#include "broker/breaks/table.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "meta/topics.h"

#include <inttypes.h>
#include <stdlib.h>

static const char *const kind_words[] = {
    [BREAK_DELETION] = "deletion",
    [BREAK_LOSS] = "loss",
    [BREAK_CRASH] = "crash",
    [BREAK_CLEAN_START] = "start",
};

void break_table_init(struct break_table *table)
{
    *table = (struct break_table){0};
    list_init(&table->saved);
}

static void free_chain(void *oldest)
{
    for (struct topic_break *point = oldest, *newer; point; point = newer) {
        newer = point->newer;
        map_done_with(&point->readers, free);
        map_done(&point->former_groups);
        free(point->ends);
        memory_table_free(point);
    }
}

void break_table_done(struct break_table *table)
{
    map_done_with(&table->topics, free_chain);
    map_done_with(&table->broadcasters, broadcaster_free);
    break_table_init(table);
}

static size_t *count_of(struct break_table *table, const struct topic_break *point)
{
    return break_is_certain(point) ? &table->saved_count : &table->start_count;
}

void break_table_remove(struct break_table *table, struct topic_break *point)
{
    struct slice topic = slice_text(point->topic);
    struct topic_break *older = map_get(&table->topics, topic);
    if (older != point) {
        while (older->newer != point)
            older = older->newer;
        older->newer = point->newer;
    } else if (point->newer) {
        map_put(&table->topics, topic, point->newer);
    } else {
        map_remove(&table->topics, topic);
    }
    if (point->is_saved) {
        list_remove(&point->in_saved);
        --*count_of(table, point);
    }
    point->newer = NULL;
    free_chain(point);
}

static void forget_at_limit(struct break_table *table, struct topic_break *point)
{
    log_warn("topic.break_forgotten topic=\"%s\" text=\"too many deletions or losses are "
             "remembered; restart consumers that have not pulled this topic since its oldest one\"",
             point->topic);
    break_table_remove(table, point);
}

static void forget_oldest_certain(struct break_table *table)
{
    LIST_EACH(&table->saved, node) {
        struct topic_break *point = LIST_OWNER(node, struct topic_break, in_saved);
        if (!break_is_certain(point)) continue;
        forget_at_limit(table, point);
        return;
    }
}

/* An ordinary start goes before a loss. The deletion and the newest break stay. */
static struct topic_break *least_useful(struct topic_break *oldest)
{
    for (struct topic_break *point = oldest; point->newer; point = point->newer) {
        if (!break_is_certain(point)) return point;
    }
    return oldest->kind == BREAK_DELETION ? oldest->newer : oldest;
}

struct topic_break *break_table_add(struct break_table *table, struct slice topic,
                                    enum break_kind kind)
{
    struct topic_break *point = memory_table_add(must_zero(sizeof *point + topic.n + 1));
    memcpy(point->topic, topic.p, topic.n);
    point->kind = kind;
    point->is_saved = break_is_certain(point) || table->start_count < BREAKS_SAVED_MAX;
    if (point->is_saved) {
        list_add(&table->saved, &point->in_saved);
        if (++*count_of(table, point) > BREAKS_SAVED_MAX) forget_oldest_certain(table);
    }
    struct topic_break *oldest = map_get(&table->topics, topic), *last = oldest;
    if (!oldest) {
        map_put(&table->topics, topic, point);
        return point;
    }
    int count = 1;
    for (; last->newer; count++)
        last = last->newer;
    last->newer = point;
    if (count >= BREAKS_PER_TOPIC_MAX) forget_at_limit(table, least_useful(oldest));
    return point;
}

void break_set_end(struct topic_break *point, int32_t queue_id, int64_t end)
{
    if (queue_id < 0 || queue_id >= TOPIC_QUEUES_MAX) return;
    if (queue_id >= point->end_count) {
        int32_t count = queue_id + queue_id / 2 + 1;
        int64_t *grown = must_zero((size_t)count * sizeof *grown);
        if (point->ends) memcpy(grown, point->ends, (size_t)point->end_count * sizeof *grown);
        free(point->ends);
        point->ends = grown;
        point->end_count = count;
    }
    point->ends[queue_id] = end;
}

struct break_reader *break_ensure_reader(struct topic_break *point, struct slice key)
{
    struct break_reader *reader = map_get(&point->readers, key);
    if (reader) return reader;
    reader = must_zero(sizeof *reader);
    map_put(&point->readers, key, reader);
    return reader;
}

struct broadcaster *break_table_add_broadcaster(struct break_table *table, struct slice key,
                                                int64_t since_ms)
{
    struct slice id = key, topic, group;
    if (!slice_split(&id, '@', &topic) || !slice_split(&id, '@', &group) || !id.n ||
        map_get(&table->broadcasters, key))
        return NULL;
    if (table->broadcasters.count >= BROADCASTERS_MAX) {
        log_warn(
            "topic.broadcaster_untracked topic=\"%.*s\" group=\"%.*s\" text=\"too many "
            "broadcasting clients are remembered; add queues only while this one is connected\"",
            SLICE_ARG(topic), SLICE_ARG(group));
        return NULL;
    }
    struct broadcaster *client = memory_table_add(must_zero(sizeof *client + key.n + 1));
    memcpy(client->key, key.p, key.n);
    client->since_ms = client->seen_ms = since_ms;
    client->topic = slice_of(client->key, topic.n);
    client->group = slice_of(client->key + topic.n + 1, group.n);
    client->id = client->key + key.n - id.n;
    map_put(&table->broadcasters, key, client);
    return client;
}

void broadcaster_free(void *client)
{
    buf_done(&((struct broadcaster *)client)->queues);
    memory_table_free(client);
}

/* --- the text --- */

/* Offsets can be stored under names that no consumer can use. */
static bool fits_line(struct slice name)
{
    return name.n && !memchr(name.p, '\n', name.n) && !memchr(name.p, 0, name.n);
}

static void encode_break(const struct topic_break *point, struct buf *out)
{
    buf_printf(out, "%s %" PRId64 " %" PRId64 " %" PRId64 " %s\n", kind_words[point->kind],
               point->log_offset, point->at_ms, point->resumed_ms, point->topic);
    for (int32_t id = 0; id < point->end_count; id++) {
        if (point->ends[id]) buf_printf(out, "queue %d %" PRId64 "\n", id, point->ends[id]);
    }
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&point->former_groups, &at));) {
        if (fits_line(entry->key)) buf_printf(out, "group %.*s\n", SLICE_ARG(entry->key));
    }
    for (size_t at = 0; (entry = map_next(&point->readers, &at));) {
        const struct break_reader *reader = entry->value;
        if (!fits_line(entry->key)) continue;
        buf_printf(out, "reader %" PRId64 " %d %.*s\n", reader->stale_offset, reader->is_verified,
                   SLICE_ARG(entry->key));
    }
}

void break_table_encode(const struct break_table *table, struct buf *out)
{
    if (table->is_of_slave) buf_put_slice(out, SLICE("slave\n"));
    if (table->has_second_master) buf_put_slice(out, SLICE("second-master\n"));
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&table->broadcasters, &at));) {
        const struct broadcaster *client = entry->value;
        struct slice queues = client->queues.n ? buf_slice(&client->queues) : SLICE("-");
        if (!fits_line(entry->key)) continue;
        buf_printf(out, "broadcaster %" PRId64 " %" PRId64 " %.*s %s\n", client->since_ms,
                   client->seen_ms, SLICE_ARG(queues), client->key);
    }
    LIST_EACH(&table->saved, node) {
        const struct topic_break *point = LIST_OWNER(node, struct topic_break, in_saved);
        if (fits_line(slice_text(point->topic))) encode_break(point, out);
    }
    buf_put_slice(out, SLICE("end\n"));
}

static bool take_number(struct slice *line, int64_t *out)
{
    struct slice digits;
    return slice_split(line, ' ', &digits) && slice_to_i64(digits, out) && *out >= 0;
}

static struct topic_break *decode_break(struct break_table *table, enum break_kind kind,
                                        struct slice line)
{
    int64_t log_offset, at_ms, resumed_ms;
    if (!take_number(&line, &log_offset) || !take_number(&line, &at_ms) ||
        !take_number(&line, &resumed_ms) || !fits_line(line))
        return NULL;
    struct topic_break *point = break_table_add(table, line, kind);
    point->log_offset = log_offset;
    point->at_ms = at_ms;
    point->resumed_ms = resumed_ms;
    return point;
}

static bool decode_queue(struct topic_break *point, struct slice line)
{
    int64_t id, end;
    if (!take_number(&line, &id) || id >= TOPIC_QUEUES_MAX || !take_number(&line, &end))
        return false;
    break_set_end(point, (int32_t)id, end);
    return true;
}

static bool decode_reader(struct topic_break *point, struct slice line)
{
    int64_t stale_offset, is_verified;
    if (!take_number(&line, &stale_offset) || !take_number(&line, &is_verified) || !fits_line(line))
        return false;
    *break_ensure_reader(point, line) = (struct break_reader){stale_offset, is_verified != 0};
    return true;
}

static bool decode_broadcaster(struct break_table *table, struct slice line)
{
    int64_t since_ms, seen_ms;
    struct slice queues;
    if (!take_number(&line, &since_ms) || !take_number(&line, &seen_ms) ||
        !slice_split(&line, ' ', &queues) || !fits_line(queues) || !fits_line(line))
        return false;
    struct broadcaster *client = break_table_add_broadcaster(table, line, since_ms);
    if (!client) return false;
    client->seen_ms = seen_ms;
    if (!slice_eq(queues, SLICE("-"))) buf_put_slice(&client->queues, queues);
    return true;
}

/* `*point` is the break that the lines describe. Unknown words are left to later releases. */
static bool decode_line(struct break_table *table, struct slice line, struct topic_break **point)
{
    struct slice word = line;
    slice_split(&line, ' ', &word);
    for (enum break_kind kind = BREAK_DELETION; kind <= BREAK_CLEAN_START; kind++) {
        if (!slice_eq(word, slice_text(kind_words[kind]))) continue;
        *point = decode_break(table, kind, line);
        return *point;
    }
    if (slice_eq(word, SLICE("broadcaster"))) return decode_broadcaster(table, line);
    if (slice_eq(word, SLICE("queue"))) return *point && decode_queue(*point, line);
    if (slice_eq(word, SLICE("reader"))) return *point && decode_reader(*point, line);
    if (slice_eq(word, SLICE("group"))) {
        if (!*point || !fits_line(line)) return false;
        map_put(&(*point)->former_groups, line, *point);
    }
    table->has_second_master |= slice_eq(word, SLICE("second-master"));
    table->is_of_slave |= slice_eq(word, SLICE("slave"));
    return true;
}

static err_t decode_lines(struct break_table *table, struct slice text)
{
    struct topic_break *point = NULL;
    struct slice line;
    for (size_t number = 1; slice_split(&text, '\n', &line); number++) {
        if (slice_eq(line, SLICE("end"))) return NULL;
        if (!decode_line(table, line, &point))
            return err_new(ERR_CORRUPT, "line %zu of the topic breaks is malformed", number);
    }
    return err_new(ERR_CORRUPT, "the topic breaks are truncated");
}

err_t break_table_decode(struct break_table *table, struct slice text)
{
    struct break_table loaded;
    break_table_init(&loaded);
    err_t e = decode_lines(&loaded, text);
    break_table_done(e ? &loaded : table);
    if (e) return e;
    *table = loaded;
    list_move(&loaded.saved, &table->saved);
    return NULL;
}
