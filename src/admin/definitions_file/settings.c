/* settings.c: the configuration keys that a definitions file may set. */
#include "admin/definitions_file/file.h"

#include "base/config/config_rules.h"
#include "base/config/config_spelling.h"
#include "base/config/properties_file.h"
#include "base/config/secret_keys.h"

void decl_list_settings(struct arena *arena, struct decl_set *out)
{
    struct config_key key;
    for (size_t at = 0; config_next_key(&at, &key);) {
        struct slice name = slice_text(key.name);
        if (!(key.owner & CONFIG_BROKER) || !(key.live || key.ignored)) continue;
        if (config_is_of_machine(name, true) || secret_key_is_likely(name)) continue;
        struct decl *setting = decl_add(out, DECL_SETTING, name, arena);
        setting->values[0] = decl_quote(slice_text(key.default_text), arena);
        setting->is_unlisted = key.ignored;
    }
    decl_sort(out);
}

static err_t refuse_key(struct slice key)
{
    if (secret_key_is_likely(key))
        return err_new(ERR_CONFIG, "a setting with a secret belongs in the server's configuration");
    if (config_owners(key))
        return err_new(ERR_CONFIG,
                       "%.*s belongs in the server's configuration: this file takes only keys that "
                       "all brokers share and can change while running",
                       SLICE_ARG(key));
    const char *nearest = config_nearest(key, CONFIG_BROKER);
    if (nearest) return err_new(ERR_CONFIG, "unknown setting; did you mean %s?", nearest);
    return err_new(ERR_CONFIG, "unknown setting; 'skylark config list' lists the keys");
}

err_t decl_check_setting(const struct decl_set *known, struct pair setting, struct arena *arena,
                         struct slice *out)
{
    struct buf line = BUF_EMPTY;
    struct config trial;
    if (!decl_find(known, DECL_SETTING, setting.key)) return refuse_key(setting.key);
    properties_file_put(&line, setting.key, config_plain_value(setting.key, setting.value, arena));
    config_init(&trial, CONFIG_BROKER);
    err_t e = config_restore(&trial, buf_slice(&line), CONFIG_BROKER);
    if (!e) *out = decl_quote(slice_text(map_get(&trial.changed, setting.key)), arena);
    config_done(&trial);
    buf_done(&line);
    return e;
}
