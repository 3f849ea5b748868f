/* Keeps the cost of a change independent of the number of topics and groups: in a failover group,
 * the changed row goes into the copy's journal, and the whole table follows later. */
#include "broker/definitions/state.h"

#include "broker/replicated/replicated.h"

/* A table, and one row of it, at one moment. */
struct row {
    struct slice name;
    struct saver *saver;
    int64_t counter; /* of the table's version, which each change raises */
    struct buf text; /* empty: there is no such row */
    /* Followers act on these, and learn of them only with the whole table. */
    bool is_compacted;
    struct retention_rule retention;
};

static struct row read_topic(struct broker *b, struct slice name)
{
    const struct topic *topic = topics_find(b->topics, name);
    struct row row = {name, topics_saver(b->topics), topics_version(b->topics).counter};
    if (topic) bean_encode(&topic_config_bean, &topic->config, JSON_RAW, &row.text);
    row.is_compacted = topic && topic->compacted;
    row.retention = topic ? topic->retention : RETENTION_DEFAULT;
    return row;
}

static struct row read_group(struct broker *b, struct slice name)
{
    const struct group *group = groups_find(b->groups, name);
    struct row row = {name, groups_saver(b->groups), groups_version(b->groups).counter};
    if (group) bean_encode(&group_config_bean, &group->config, JSON_RAW, &row.text);
    return row;
}

/* Takes both rows. */
static void save_change(struct broker_definitions *d, enum copy_entry_type type, struct row before,
                        struct row after)
{
    bool is_only_change = after.counter == before.counter + 1 &&
                          (after.text.n || type == COPY_TOPIC) &&
                          !slice_eq(buf_slice(&before.text), buf_slice(&after.text));
    after.saver->defers = false;
    if (is_only_change && before.is_compacted == after.is_compacted &&
        retention_rule_equals(before.retention, after.retention)) {
        uint8_t key[sizeof(int64_t)];
        put_be64(key, (uint64_t)after.counter);
        struct copy_entry entry = {type, {key, sizeof key}, buf_slice(&after.text)};
        if (!after.text.n) entry = (struct copy_entry){COPY_TOPIC_REMOVED, entry.key, after.name};
        saved_copy_note(d, entry);
    } else if (after.counter != before.counter) {
        saver_mark(after.saver);
    }
    buf_done(&before.text);
    buf_done(&after.text);
}

err_t table_rows_apply(struct broker_definitions *d, const struct definition_kind *kind,
                       const struct definition *record, struct slice before)
{
    struct broker *b = d->broker;
    if (!replicated_is_on(b)) return kind->apply(b, record->name, before, record->spec);
    struct row topic = read_topic(b, record->name), group = read_group(b, record->name);
    topic.saver->defers = group.saver->defers = true;
    err_t e = kind->apply(b, record->name, before, record->spec);
    save_change(d, COPY_TOPIC, topic, read_topic(b, record->name));
    save_change(d, COPY_GROUP, group, read_group(b, record->name));
    return e;
}

void table_rows_remove(struct broker_definitions *d, const struct definition_kind *kind,
                       struct slice name, struct slice before)
{
    struct broker *b = d->broker;
    if (!replicated_is_on(b) || kind != &topic_definitions) {
        kind->remove(b, name, before);
        return;
    }
    struct row topic = read_topic(b, name);
    topic.saver->defers = true;
    kind->remove(b, name, before);
    save_change(d, COPY_TOPIC, topic, read_topic(b, name));
}

void table_rows_fold(struct broker *b)
{
    if (topics_saver(b->topics)->has_deferred) saver_mark(topics_saver(b->topics));
    if (groups_saver(b->groups)->has_deferred) saver_mark(groups_saver(b->groups));
}

static err_t restore_row(struct broker *b, const struct copy_entry *entry)
{
    struct arena arena = ARENA_EMPTY;
    err_t e = NULL;
    if (entry->type == COPY_TOPIC_REMOVED) {
        topics_remove(b->topics, entry->value);
    } else if (entry->type == COPY_TOPIC) {
        struct topic_config topic;
        e = bean_decode(&topic_config_bean, entry->value, &arena, "topic", &topic);
        if (!e) topics_put(b->topics, &topic);
    } else {
        struct group_config group;
        e = bean_decode(&group_config_bean, entry->value, &arena, "group", &group);
        if (!e) groups_put(b->groups, &group);
    }
    arena_done(&arena);
    return e;
}

err_t table_rows_restore(struct broker *b, struct slice entries)
{
    int64_t topics = topics_version(b->topics).counter, groups = groups_version(b->groups).counter;
    err_t e = NULL;
    for (struct copy_entry entry; !e && copy_next_entry(&entries, &entry);) {
        bool is_topic = entry.type == COPY_TOPIC || entry.type == COPY_TOPIC_REMOVED;
        if (!is_topic && entry.type != COPY_GROUP) continue;
        int64_t counter = entry.key.n == sizeof counter ? (int64_t)get_be64(entry.key.p) : 0;
        if (counter > (is_topic ? topics : groups)) e = restore_row(b, &entry);
    }
    return e;
}
