/* Decides which databases count. Java leaves old databases and files in place when its layout
 * changes, so only its configuration can tell. */
#include "store_tools/convert/conversion.h"

#include <strings.h>

bool java_layout_has_setting(const struct conversion *c, const char *key, const char *value)
{
    struct slice given =
        slice_trim(slice_text(map_get(&c->options->config->ignored, slice_text(key))));
    return given.n == strlen(value) && !strncasecmp((const char *)given.p, value, given.n);
}

enum database {
    QUEUES,
    SEPARATE_QUEUES,
    TOPICS,
    GROUPS,
    OFFSETS,
    SINGLE,
    V2,
    MESSAGES,
    POPS,
    DATABASES
};

static const struct {
    const char *name;
    const char *settings; /* Those that make Java use it. */
} databases[DATABASES] = {
    [QUEUES] = {"consumequeue", "storeType or rocksdbCQDoubleWriteEnable"},
    [SEPARATE_QUEUES] = {"consumequeue_rocksdb", "storeType and useSeparateStorePathForRocksdbCQ"},
    [TOPICS] = {"config/topics", "storeType"},
    [GROUPS] = {"config/subscriptionGroups", "storeType"},
    [OFFSETS] = {"config/consumerOffsets", "storeType"},
    [SINGLE] = {"config/metadata", "storeType and useSingleRocksDBForAllConfigs"},
    [V2] = {"config/rdb", "configManagerVersion"},
    [MESSAGES] = {"rocksdbstore", NULL},
    [POPS] = {"kvStore", NULL},
};

struct presence {
    bool exists, has_data;
};

static err_t inspect_database(const struct conversion *c, enum database id, struct presence *out)
{
    char name[64], path[PATH_BYTES];
    enum path_kind kind = PATH_ABSENT;
    snprintf(name, sizeof name, "%s/CURRENT", databases[id].name);
    view_path(&c->v, databases[id].name, path);
    err_t e = conversion_inspect(c, name, &kind);
    if (!e) e = survey_find_rocksdb_data(c->v.fs, path, &out->has_data);
    if (e) return e;
    out->has_data |= id <= SEPARATE_QUEUES && kind == PATH_FILE;
    out->exists = out->has_data || kind == PATH_FILE;
    return NULL;
}

static struct java_layout configured_layout(const struct conversion *c)
{
    bool is_rocksdb = java_layout_has_setting(c, "storeType", "defaultRocksDB");
    bool is_separate = java_layout_has_setting(c, "useSeparateStorePathForRocksdbCQ", "true");
    bool is_single = java_layout_has_setting(c, "useSingleRocksDBForAllConfigs", "true");
    struct java_layout layout = {.has_queue_files = !is_rocksdb};
    if (is_rocksdb || java_layout_has_setting(c, "rocksdbCQDoubleWriteEnable", "true")) {
        layout.queue_database = databases[is_separate ? SEPARATE_QUEUES : QUEUES].name;
        layout.has_queue_files &=
            !java_layout_has_setting(c, "combineCQLoadingCQTypes", "defaultRocksDB");
    }
    if (is_rocksdb) layout.config = is_single ? CONFIG_IN_SINGLE : CONFIG_IN_V1;
    if (java_layout_has_setting(c, "configManagerVersion", "v2")) layout.config = CONFIG_IN_V2;
    return layout;
}

static err_t check_database(const struct java_layout *layout, enum database id,
                            struct presence found)
{
    unsigned config = id == V2 ? CONFIG_IN_V2 : id == SINGLE ? CONFIG_IN_SINGLE : CONFIG_IN_V1;
    bool is_queues = id <= SEPARATE_QUEUES;
    bool is_used =
        is_queues ? layout->queue_database == databases[id].name : layout->config == config;
    bool is_superseded = !is_queues && layout->config > config;
    if (is_used && !found.exists)
        return err_new(ERR_REFUSED,
                       "the configuration (%s) uses a RocksDB database in %s, but there is none: "
                       "give the file that the Java broker last ran with",
                       databases[id].settings, databases[id].name);
    if (is_used || is_superseded || !found.has_data) return NULL;
    return err_new(
        ERR_REFUSED,
        "%s has a RocksDB database that the configuration (%s) does not use: give the file that "
        "the Java broker last ran with, or move the files of an outdated database out of the store",
        databases[id].name, databases[id].settings);
}

err_t java_layout_find(struct conversion *c, bool *out_found)
{
    struct presence found[DATABASES] = {0};
    bool has_any = false;
    err_t e = NULL;
    for (enum database id = QUEUES; !e && id < DATABASES; id++) {
        e = inspect_database(c, id, &found[id]);
        has_any |= found[id].has_data;
    }
    /* A killed broker may have written nothing of this database yet. */
    has_any |=
        found[MESSAGES].exists && (java_layout_has_setting(c, "timerRocksDBEnable", "true") ||
                                   java_layout_has_setting(c, "transRocksDBEnable", "true") ||
                                   java_layout_has_setting(c, "indexRocksDBEnable", "true"));
    c->layout = configured_layout(c);
    c->layout.has_message_database = found[MESSAGES].exists;
    c->layout.has_pop_database = found[POPS].has_data;
    for (enum database id = QUEUES; !e && has_any && id <= V2; id++) {
        e = check_database(&c->layout, id, found[id]);
    }
    if (!e) *out_found = has_any;
    return e;
}

void java_layout_list_obsolete_keys(const struct conversion *c, struct buf *out)
{
    static const char *const settings[][2] = {
        {"storeType", "defaultRocksDB"},
        {"configManagerVersion", "v2"},
        {"useSingleRocksDBForAllConfigs", "true"},
        {"useSeparateStorePathForRocksdbCQ", "true"},
        {"rocksdbCQDoubleWriteEnable", "true"},
        {"rocksdbCQSelectiveDoubleWriteEnable", "true"},
        {"combineCQUseRocksdbForLmq", "true"},
        {"transferMetadataJsonToRocksdb", "true"},
        {"transferOffsetJsonToRocksdb", "true"},
        {"popConsumerKVServiceInit", "true"},
        {"popConsumerKVServiceEnable", "true"},
        {"timerRocksDBEnable", "true"},
        {"indexRocksDBEnable", "true"},
        {"indexFileWriteEnable", "false"},
        {"indexFileReadEnable", "false"},
        {"transRocksDBEnable", "true"},
        {"transWriteOriginTransHalfEnable", "false"},
    };
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (java_layout_has_setting(c, settings[i][0], settings[i][1]))
            buf_printf(out, "%s\n", settings[i][0]);
    }
    /* Java sets it when it switches to the RocksDB timers. */
    if (c->options->config->store.timer_stop_enqueue) buf_put_text(out, "timerStopEnqueue\n");
}
