/* Reads the three layouts of Java's configuration, and writes the files of topics and groups. */
#include "store_tools/convert/conversion.h"

#include "codec/body/body_group_config.h"
#include "os/saved_table.h"

#include <stdlib.h>

static void add_row(struct conversion *c, struct json_table *table, struct slice name,
                    struct slice json)
{
    free(map_put(&table->rows, name, must_dup(json)));
    /* The text of the file holds the row once more. */
    c->memory_bytes += (int64_t)(MAP_ENTRY_BYTES + 2 * (name.n + json.n));
}

static err_t take_topic(void *ctx, struct slice name, struct slice json)
{
    struct conversion *c = ctx;
    struct arena arena = ARENA_EMPTY;
    struct topic_config topic;
    err_t e = bean_decode(&topic_config_bean, json, &arena, "its settings", &topic);
    if (!e && !c->layout.has_queue_files &&
        slice_eq(topic_attribute(&topic, SLICE("queue.type")), SLICE("BatchCQ")))
        e = err_new(ERR_REFUSED, "RocksDB has no batch queues (queue.type=BatchCQ) to carry over: "
                                 "consume or mirror the topic, and delete it on the Java broker");
    if (!e) add_row(c, &c->topics, name, json);
    arena_done(&arena);
    return err_in(e, "topic %.*s", SLICE_ARG(name));
}

static err_t take_group(void *ctx, struct slice name, struct slice json)
{
    struct conversion *c = ctx;
    struct arena arena = ARENA_EMPTY;
    struct group_config group;
    err_t e = bean_decode(&group_config_bean, json, &arena, "its settings", &group);
    if (!e) add_row(c, &c->groups, name, json);
    arena_done(&arena);
    return err_in(e, "group %.*s", SLICE_ARG(name));
}

/* Java writes null when a group's last restriction is lifted. */
static err_t take_forbidden(void *ctx, struct slice group, struct slice json)
{
    struct conversion *c = ctx;
    struct arena arena = ARENA_EMPTY;
    struct json j;
    json_begin(&j, json, &arena);
    bool is_object = json_object(&j);
    while (is_object && json_next(&j)) {
        json_key(&j);
        json_i32(&j);
    }
    err_t e = json_end(&j, "forbidden topics");
    if (!e && is_object) add_row(c, &c->forbidden, group, json);
    arena_done(&arena);
    return e;
}

static err_t take_version(void *ctx, struct slice key, struct slice json)
{
    return slice_eq(key, SLICE("kvDataVersionKey")) ? data_version_decode(json, ctx)
                                                    : conversion_unknown_entry();
}

static err_t read_v1(struct conversion *c)
{
    const struct {
        const char *database, *family, *single_family;
        tools_rocksdb_entry *take;
        void *ctx;
    } parts[] = {
        {"config/topics", "default", "topic", take_topic, c},
        {"config/topics", "kvDataVersion", "topicVersion", take_version, &c->topics.version},
        {"config/subscriptionGroups", "default", "subscriptionGroup", take_group, c},
        {"config/subscriptionGroups", "forbidden", "forbidden", take_forbidden, c},
        {"config/subscriptionGroups", "kvDataVersion", "subscriptionGroupVersion", take_version,
         &c->groups.version},
        {"config/consumerOffsets", "default", "consumerOffset", convert_offsets_take_entry, c},
        {"config/consumerOffsets", "kvDataVersion", "consumerOffsetVersion", take_version,
         &c->offsets.version},
    };
    bool is_single = c->layout.config == CONFIG_IN_SINGLE;
    err_t e = NULL;
    for (size_t i = 0; !e && i < sizeof parts / sizeof *parts; i++) {
        e = conversion_read(c, is_single ? "config/metadata" : parts[i].database,
                            is_single ? parts[i].single_family : parts[i].family, parts[i].take,
                            parts[i].ctx);
    }
    return e;
}

static err_t take_v2(void *ctx, struct slice key, struct slice value)
{
    struct conversion *c = ctx;
    struct java_v2_entry entry;
    if (!java_v2_decode(key, value, &entry)) return conversion_unknown_entry();
    if (entry.is_version) {
        if (entry.table == V2_TOPICS) c->topics.version = entry.version;
        if (entry.table == V2_GROUPS) c->groups.version = entry.version;
        if (entry.table == V2_COMMITTED) c->offsets.version = entry.version;
        return NULL;
    }
    if (entry.table == V2_TOPICS) return take_topic(c, entry.name, entry.json);
    if (entry.table == V2_GROUPS) return take_group(c, entry.name, entry.json);
    struct consumer_offset *offset = convert_offset_of(c, entry.topic, entry.name, entry.queue_id);
    *(entry.table == V2_PULLED ? &offset->pulled : &offset->committed) = entry.queue_offset;
    return NULL;
}

err_t convert_metadata_read(struct conversion *c)
{
    if (c->layout.config == CONFIG_IN_FILES) return convert_offsets_read_file(c);
    if (c->layout.config == CONFIG_IN_V2)
        return conversion_read(c, "config/rdb", "default", take_v2, c);
    return read_v1(c);
}

static void put_rows(struct json_out *w, const char *name, const struct json_table *table)
{
    const struct map_entry *row;
    json_put_key(w, slice_text(name));
    json_put_object(w);
    for (size_t at = 0; (row = map_next(&table->rows, &at));) {
        json_put_key(w, row->key);
        json_put_source(w, slice_text(row->value));
    }
    json_put_object_end(w);
}

static err_t write_table(const struct conversion *c, enum table_id id, const char *name,
                         const struct json_table *table)
{
    struct buf text = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &text, JSON_PRETTY);
    json_put_object(&w);
    json_put_key(&w, SLICE("dataVersion"));
    bean_write(&w, &data_version_bean, &table->version);
    if (id == TABLE_GROUPS) put_rows(&w, "forbiddenTable", &c->forbidden);
    put_rows(&w, name, table);
    json_put_object_end(&w);
    return conversion_write_config(c, saved_tables[id].file, &text);
}

err_t convert_metadata_write(const struct conversion *c)
{
    if (c->layout.config == CONFIG_IN_FILES)
        return c->layout.has_pop_database ? convert_offsets_write(c) : NULL;
    err_t e = write_table(c, TABLE_TOPICS, "topicConfigTable", &c->topics);
    if (!e) e = write_table(c, TABLE_GROUPS, "subscriptionGroupTable", &c->groups);
    return e ? e : convert_offsets_write(c);
}
