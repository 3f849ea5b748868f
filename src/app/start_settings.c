#include "app/start_settings.h"

#include "base/config/properties_file.h"
#include "base/log.h"
#include "meta/retention.h"
#include "os/config_writer.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

static bool is_replicated(const struct config *config)
{
    return config->store.etcd_endpoints || config->broker.controller_mode;
}

/* Only a running broker can count what a retention costs, or check a size against its records. */
static bool needs_request(const struct config *config, struct slice key, struct slice line)
{
    struct buf now = BUF_EMPTY;
    config_write(config, CONFIG_BROKER, &now);
    bool keeps_less = retention_settings_keep_less(buf_slice(&now), line);
    buf_done(&now);
    return keeps_less || slice_eq(key, SLICE("maxMessageSize"));
}

/* A saved value is set again, because the command line has overridden it. */
static void restore_setting(struct config *config, struct slice key, struct slice in_file)
{
    struct buf line = BUF_EMPTY;
    struct slice saved = slice_text(map_get(&config->changed, key));
    properties_file_put(&line, key, saved.p ? saved : in_file);
    if (slice_eq(saved, in_file) || !needs_request(config, key, buf_slice(&line))) {
        err_t e = config_check_update(config, buf_slice(&line), CONFIG_BROKER);
        if (!e) e = config_restore(config, buf_slice(&line), CONFIG_BROKER);
        err_drop(e, "the apply that follows reports the difference");
    }
    buf_done(&line);
}

void start_settings_restore(struct config *config, struct slice settings)
{
    char path[PATH_MAX];
    if (!settings.n || is_replicated(config)) return;
    snprintf(path, sizeof path, "%s/config/changed.conf", config->store.root);
    if (!config->changes_path) config->changes_path = must_strdup(path);
    snprintf(path, sizeof path, "%s/lock", config->store.root);
    if (access(path, F_OK)) return; /* A new store gets the whole file by request. */

    struct arena arena = ARENA_EMPTY;
    struct properties lines;
    struct slice key, value;
    properties_file_begin(&lines, settings);
    while (properties_file_next(&lines, &arena, &key, &value)) {
        restore_setting(config, key, value);
    }
    arena_done(&arena);
}

void start_settings_save(const struct config *config)
{
    struct buf text = BUF_EMPTY;
    if (!config->changes_path || !config->changed.count || is_replicated(config)) return;
    config_write_changes(config, &text);
    err_t e = config_writer_replace(fs_real(), config->changes_path, buf_slice(&text));
    if (e) log_error("config.not_saved path=%s error=\"%s\"", config->changes_path, err_text(e));
    err_free(e);
    buf_done(&text);
}
