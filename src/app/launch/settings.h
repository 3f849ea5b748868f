/* settings.h: the keys that an operator gave, each with its origin, before they become a
 * configuration. A later setting wins over an earlier one. Thread: main. */
#ifndef SKYLARK_APP_LAUNCH_SETTINGS_H
#define SKYLARK_APP_LAUNCH_SETTINGS_H

#include "app/launch/findings.h"
#include "base/config/config.h"
#include "base/config/config_file.h"

struct setting {
    char *key, *value;
    char *origin; /* "broker.conf, line 3"; NULL: the command line */
    bool is_json;
};

struct settings {
    struct setting *items;
    size_t count;
};

void settings_add(struct settings *s, struct slice key, struct slice value, const char *origin);
/* Adds the keys of a file, read as JSON if `force_json` is set or it looks like JSON. */
void settings_add_file(struct settings *s, const char *path, bool force_json, struct findings *f);
/* Copies the settings of `from` to the end of `to`. */
void settings_append(struct settings *to, const struct settings *from);
void settings_done(struct settings *s);

/* Returns the key without the prefix "broker.", "namesrv." or "proxy.". */
const char *settings_without_role(const char *key);
/* Returns the last setting of the key, with or without the prefix of a role; NULL if none. */
const struct setting *settings_find(const struct settings *s, const char *key);

/* Sets every key in `c`. A key of another role in a file counts as having no effect, since Apache
 * RocketMQ lets roles share a file. */
void settings_apply(const struct settings *s, struct config *c, struct findings *f);

/* Warns if every user may read this file, which holds a secret. */
void settings_warn_if_exposed(const char *path, struct findings *f);

#endif
