#include "broker/group_settings.h"

#include "base/config/config_rules.h"
#include "base/log.h"
#include "base/config/properties_file.h"
#include "broker/replica.h"
#include "os/saved_table.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS_MAX = 2048 };

#define LOCAL_PREFIX "local."

struct setting {
    bool is_local; /* The broker's own configuration decides, until the master's value changes. */
    char value[];
};

struct group_settings {
    const struct broker_options *options;
    struct map keys; /* name -> struct setting */
    struct saver saver;
    bool is_complete; /* The last adopted text began with GROUP_SETTINGS_COMPLETE. */
};

bool group_settings_shares(const struct broker_options *o, struct slice key)
{
    return !config_is_of_machine(key, o->role != NULL);
}

static bool is_fixed_slave(const struct group_settings *settings)
{
    return !settings->options->role && settings->options->config->store.role == SLAVE;
}

static void put_setting(struct group_settings *settings, struct slice key, struct slice value,
                        bool is_local)
{
    if (settings->keys.count >= KEYS_MAX && !map_get(&settings->keys, key)) return;
    struct setting *setting = must_zero(sizeof *setting + value.n + 1);
    setting->is_local = is_local && !settings->options->role;
    if (value.n) memcpy(setting->value, value.p, value.n);
    free(map_put(&settings->keys, key, setting));
}

/* --- the configuration --- */

/* The result lies in the arena. */
static struct slice configured_value(const struct config *config, struct slice name,
                                     struct arena *arena)
{
    struct buf text = BUF_EMPTY;
    struct arena scratch = ARENA_EMPTY;
    struct properties lines;
    struct slice key, value, found = SLICE("");
    config_write(config, CONFIG_BROKER, &text);
    properties_file_begin(&lines, buf_slice(&text));
    while (properties_file_next(&lines, &scratch, &key, &value)) {
        if (value.n && slice_eq(key, name)) found = arena_copy(arena, value);
    }
    arena_done(&scratch);
    buf_done(&text);
    return found;
}

void group_settings_report_refusal(struct slice key, err_t e)
{
    log_warn("config.group_setting_refused key=\"%.*s\" why=\"%s\" text=\"this replica keeps "
             "its own value\"",
             SLICE_ARG(key), err_text(e));
    err_free(e);
}

static err_t apply_setting(struct config *config, struct slice key, struct slice value,
                           struct arena *arena)
{
    struct buf line = BUF_EMPTY;
    struct slice own = configured_value(config, key, arena);
    if (slice_eq(own, value)) return NULL;
    properties_file_put(&line, key, value);
    err_t e = config_override(config, buf_slice(&line));
    if (!e) {
        log_info("config.group_setting key=%.*s was=\"%.*s\" text=\"the broker group's value "
                 "overrides this replica's; change it with 'skylark admin broker config set'\"",
                 SLICE_ARG(key), SLICE_ARG(own));
    }
    buf_done(&line);
    return e;
}

/* A value may be valid only together with a later one, so refused keys get a second try. */
static void apply_settings(struct config *config, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct buf refused = BUF_EMPTY;
    struct properties lines;
    struct slice key, value;
    properties_file_begin(&lines, text);
    while (properties_file_next(&lines, &arena, &key, &value)) {
        err_t e = apply_setting(config, key, value, &arena);
        if (e) properties_file_put(&refused, key, value);
        err_drop(e, "the key is tried again");
    }
    properties_file_begin(&lines, buf_slice(&refused));
    while (properties_file_next(&lines, &arena, &key, &value)) {
        err_t e = apply_setting(config, key, value, &arena);
        if (e) group_settings_report_refusal(key, e);
    }
    buf_done(&refused);
    arena_done(&arena);
}

static void remove_unlisted(struct group_settings *settings, struct slice text, struct buf *changes)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&settings->keys, &at));) {
        if (properties_file_has(text, entry->key)) continue;
        log_info("config.unset key=\"%.*s\" text=\"this replica's own value holds again\"",
                 SLICE_ARG(entry->key));
        config_revert(settings->options->config, entry->key);
        properties_file_put(changes, entry->key, SLICE(""));
        free(map_remove(&settings->keys, entry->key));
    }
}

bool group_settings_adopt(struct group_settings *settings, struct slice text, struct buf *out_keys)
{
    struct arena arena = ARENA_EMPTY;
    struct buf changes = BUF_EMPTY;
    struct properties lines;
    struct slice key, value;
    settings->is_complete = slice_starts(text, SLICE(GROUP_SETTINGS_COMPLETE));
    if (settings->is_complete) remove_unlisted(settings, text, &changes);
    size_t removed_bytes = changes.n;
    properties_file_begin(&lines, text);
    while (properties_file_next(&lines, &arena, &key, &value)) {
        if (!key.n || !group_settings_shares(settings->options, key)) continue;
        const struct setting *known = map_get(&settings->keys, key);
        bool is_same = known && slice_eq(slice_text(known->value), value);
        if (is_same && !(known->is_local && settings->is_complete && !is_fixed_slave(settings)))
            continue;
        put_setting(settings, key, value, false);
        properties_file_put(&changes, key, value);
    }
    bool has_news = changes.n;
    if (has_news) {
        apply_settings(settings->options->config, slice_skip(buf_slice(&changes), removed_bytes));
        saver_mark(&settings->saver);
        if (out_keys) buf_put_slice(out_keys, buf_slice(&changes));
    }
    buf_done(&changes);
    arena_done(&arena);
    return has_news;
}

bool group_settings_note(struct group_settings *settings, struct slice request)
{
    const struct config *config = settings->options->config;
    struct arena arena = ARENA_EMPTY;
    struct properties lines;
    struct slice key, value;
    bool is_shared = false;
    properties_file_begin(&lines, request);
    while (properties_file_next(&lines, &arena, &key, &value)) {
        const char *changed = key.n ? map_get(&config->changed, key) : NULL;
        if (!changed || !group_settings_shares(settings->options, key)) continue;
        struct setting *known = map_get(&settings->keys, key);
        if (known && is_fixed_slave(settings)) {
            known->is_local = true;
        } else {
            put_setting(settings, key, slice_text(changed), true);
        }
        is_shared = true;
    }
    arena_done(&arena);
    if (is_shared) saver_mark(&settings->saver);
    return is_shared;
}

void group_settings_encode(const struct group_settings *settings, struct buf *out)
{
    const struct map_entry *entry;
    if (settings->is_complete) buf_put_text(out, GROUP_SETTINGS_COMPLETE);
    for (size_t at = 0; (entry = map_next(&settings->keys, &at));) {
        const struct setting *setting = entry->value;
        properties_file_put(out, entry->key, slice_text(setting->value));
    }
}

/* --- the file --- */

static void encode_file(void *ctx, struct buf *out)
{
    const struct group_settings *settings = ctx;
    const struct map_entry *entry;
    buf_put_text(out, "# Keys that were set by request for all replicas of this broker.\n");
    for (size_t at = 0; (entry = map_next(&settings->keys, &at));) {
        const struct setting *setting = entry->value;
        if (setting->is_local) buf_put_text(out, LOCAL_PREFIX);
        properties_file_put(out, entry->key, slice_text(setting->value));
    }
}

static err_t decode_file(void *ctx, struct slice text)
{
    struct group_settings *settings = ctx;
    struct config *config = settings->options->config;
    struct buf overrides = BUF_EMPTY;
    struct arena arena = ARENA_EMPTY;
    struct properties lines;
    struct slice key, value;
    properties_file_begin(&lines, text);
    while (properties_file_next(&lines, &arena, &key, &value)) {
        bool is_local = slice_starts(key, SLICE(LOCAL_PREFIX));
        if (is_local) key = slice_skip(key, strlen(LOCAL_PREFIX));
        if (!key.n || !group_settings_shares(settings->options, key)) continue;
        if (is_local && !is_fixed_slave(settings)) value = configured_value(config, key, &arena);
        put_setting(settings, key, value, is_local);
        if (!is_local) properties_file_put(&overrides, key, value);
    }
    apply_settings(config, buf_slice(&overrides));
    buf_done(&overrides);
    arena_done(&arena);
    return NULL;
}

struct group_settings *group_settings_open(const struct broker_options *o)
{
    static const struct table_format format = {TABLE_SETTINGS, encode_file, decode_file};
    char directory[TABLE_PATH_BYTES];
    struct group_settings *settings = must_zero(sizeof *settings);
    settings->options = o;
    snprintf(directory, sizeof directory, "%s/config", o->config->store.root);
    saved_table_init(&settings->saver, &format, settings, directory, o->fs, rpc_tasks(o->loop));
    err_t e = saved_table_load(&settings->saver);
    if (e) {
        log_error("config.group_settings_not_read why=\"%s\" text=\"this replica uses its own "
                  "configuration until it gets the group's settings again\"",
                  err_text(e));
    }
    err_free(e);
    return settings;
}

err_t group_settings_close(struct group_settings *settings)
{
    err_t e = saver_done(&settings->saver);
    map_done_with(&settings->keys, free);
    free(settings);
    return e;
}

void group_settings_when_saved(struct group_settings *settings, struct saver_waiter *waiter)
{
    saver_wait(&settings->saver, waiter);
}

void broker_apply_group_settings(const struct broker_options *o)
{
    err_drop(group_settings_close(group_settings_open(o)), "nothing has changed");
}
