#include "app/launch/launch.h"

#include "app/launch/dev.h"
#include "app/launch/java_environment.h"
#include "app/launch/security.h"
#include "app/launch/shards.h"
#include "app/launch/unknown_keys.h"
#include "os/config_writer.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* What the arguments give, by source. */
struct sources {
    struct settings files, proxy_files, command_line;
    const char *last_file; /* of -c */
    bool has_proxy_file;
};

static void read_argument(struct launch *l, const struct argument *a, struct sources *s)
{
    const char *equals = strchr(a->value, '=');
    switch (a->kind) {
    case ARGUMENT_FILE:
        settings_add_file(&s->files, a->value, false, &l->findings);
        s->last_file = a->value;
        break;
    case ARGUMENT_PROXY_FILE:
        /* skylark server reads both kinds of file alike, in the order given. */
        settings_add_file(l->roles == CONFIG_SERVER ? &s->files : &s->proxy_files, a->value, true,
                          &l->findings);
        s->has_proxy_file = true;
        break;
    case ARGUMENT_KEY:
        settings_add(&s->command_line, slice_text(a->key), slice_text(a->value), NULL);
        break;
    case ARGUMENT_PAIR:
        if (equals)
            settings_add(&s->command_line, slice_of(a->value, (size_t)(equals - a->value)),
                         slice_text(equals + 1), NULL);
        else
            findings_error(&l->findings, err_new(ERR_USAGE, "--set needs KEY=VALUE, not \"%s\"",
                                                 arguments_quotable(a->value)));
        break;
    case ARGUMENT_UNUSED:
        findings_warn(&l->findings, "config.argument_skipped",
                      "the argument %.*s is skipped, as in Apache RocketMQ; to set a key, use "
                      "--set KEY=VALUE",
                      (int)strcspn(a->value, "="), a->value);
        break;
    }
}

static void read_default_proxy_file(struct launch *l, struct sources *s)
{
    const struct setting *named = settings_find(&l->properties, "com.rocketmq.proxy.configPath");
    char *path =
        named ? must_strdup(named->value) : java_find_conf(&l->properties, "rmq-proxy.json");
    if (path) settings_add_file(&s->proxy_files, path, true, &l->findings);
    free(path);
}

/* The proxy's keys decide which roles run. Errors are reported when the roles are configured. */
static void read_proxy_keys(const struct sources *s, struct config *out)
{
    struct findings unused = {0};
    config_init(out, CONFIG_PROXY);
    settings_apply(&s->proxy_files, out, &unused);
    settings_apply(&s->command_line, out, &unused);
    findings_done(&unused);
}

/* Both files know some keys, such as maxMessageSize; those of the proxy's file are the proxy's. As
 * in Apache RocketMQ, its namesrvAddr is the broker's too. So are its first and inner user, unless
 * the broker has its own, because the broker stores the proxy's users. */
static void scope_to_proxy(struct settings *s, const struct settings *of_broker)
{
    for (size_t i = 0; i < s->count; i++) {
        struct setting *one = &s->items[i];
        struct buf key = BUF_EMPTY;
        bool is_shared = !strcmp(one->key, "namesrvAddr") && one->value[0];
        bool is_user = !strcmp(one->key, "initAuthenticationUser") ||
                       !strcmp(one->key, "innerClientAuthenticationCredentials");
        is_shared |= is_user && one->value[0] && !settings_find(of_broker, one->key);
        if (is_shared || !(config_owners(slice_text(one->key)) & CONFIG_PROXY)) continue;
        buf_printf(&key, "proxy.%s", one->key);
        free(one->key);
        one->key = must_dup(buf_slice(&key));
        buf_done(&key);
    }
}

/* `named` is the broker's file as the proxy's keys name it, or NULL. */
static void enter_local_mode(struct launch *l, struct sources *s, const char *named)
{
    char *path = named ? must_strdup(named) : java_find_conf(&l->properties, "broker.conf");
    if (path && (l->roles == CONFIG_PROXY || !s->last_file))
        settings_add_file(&s->files, path, false, &l->findings);
    free(path);
    scope_to_proxy(&s->proxy_files, &s->files);
    l->roles = CONFIG_BROKER | CONFIG_PROXY;
}

static void read_sources(struct launch *l, struct sources *s)
{
    const struct arguments *a = l->arguments;
    for (size_t i = 0; i < a->count; i++) {
        read_argument(l, &a->items[i], s);
    }
    bool is_proxy = a->command == CONFIG_PROXY;
    bool adds_proxy = a->command == CONFIG_BROKER && a->enable_proxy;
    if (is_proxy && s->last_file && !s->has_proxy_file) {
        s->proxy_files = s->files;
        s->files = (struct settings){0};
        s->has_proxy_file = true;
    }
    if (a->java_name && (is_proxy || adds_proxy) && !s->has_proxy_file)
        read_default_proxy_file(l, s);
    struct config proxy;
    read_proxy_keys(s, &proxy);
    if (adds_proxy || (is_proxy && !strcasecmp(proxy.edge.mode, "local")))
        enter_local_mode(l, s, proxy.edge.broker_config_path);
    config_done(&proxy);
}

static void merge_sources(struct launch *l, const struct sources *s)
{
    const char *name_servers = getenv("NAMESRV_ADDR");
    dev_add_defaults(l);
    if (l->arguments->java_name)
        java_add_settings(&l->properties, l->roles, &l->settings, &l->findings);
    settings_append(&l->settings, &s->files);
    settings_append(&l->settings, &s->proxy_files);
    if (l->arguments->java_name) unknown_keys_skip(&l->settings, &l->findings);
    const struct setting *given = settings_find(&l->settings, "namesrvAddr");
    if (!(l->roles & CONFIG_NAMESRV) && name_servers && !(given && given->value[0]))
        settings_add(&l->settings, SLICE("namesrvAddr"), slice_text(name_servers), "NAMESRV_ADDR");
    const char *zone = getenv("ROCKETMQ_ZONE");
    if (l->roles & CONFIG_BROKER && zone && *zone && !settings_find(&l->settings, "brokerZone"))
        settings_add(&l->settings, SLICE("brokerZone"), slice_text(zone), "ROCKETMQ_ZONE");
    security_add_environment(&l->settings);
    settings_append(&l->settings, &s->command_line);
}

void launch_derive(struct launch *l, struct config *c, const char *key, const char *format, ...)
{
    char value[PATH_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(value, sizeof value, format, arguments);
    va_end(arguments);
    findings_error(&l->findings, config_set(c, slice_text(key), slice_text(value)));
}

/* Returns whether a security key has the prefix of one of `roles`. */
static bool is_security_key_of(const char *key, unsigned roles)
{
    unsigned named = !strncmp(key, "proxy.", 6)     ? CONFIG_PROXY
                     : !strncmp(key, "broker.", 7)  ? CONFIG_BROKER
                     : !strncmp(key, "namesrv.", 8) ? CONFIG_NAMESRV
                                                    : 0;
    return named & roles && security_is_per_role(strchr(key, '.') + 1);
}

/* TLS and security keys are common to all roles, but one with the prefix of a role is for that role
 * alone. A security key for a role that is not in the process stays, and is an error. */
static void select_for_role(const struct launch *l, const struct settings *all,
                            enum config_owner role, struct settings *out)
{
    for (size_t i = 0; i < all->count; i++) {
        const char *key = all->items[i].key;
        bool is_for_another = (role != CONFIG_PROXY && !strncmp(key, "proxy.tls", 9)) ||
                              (role != CONFIG_BROKER && !strncmp(key, "broker.tls", 10)) ||
                              (role != CONFIG_NAMESRV && !strncmp(key, "namesrv.tls", 11));
        is_for_another |= is_security_key_of(key, l->roles & ~role);
        if (!is_for_another) settings_append(out, &(struct settings){&all->items[i], 1});
    }
}

static void apply_for_role(struct launch *l, const struct settings *all, struct config *c,
                           enum config_owner role)
{
    struct settings selected = {0};
    select_for_role(l, all, role, &selected);
    settings_apply(&selected, c, &l->findings);
    settings_done(&selected);
}

/* Whether changes by request go into the file of -c, as in Apache RocketMQ. */
static bool keeps_changes_in_file(struct launch *l, const struct sources *s, struct config *c,
                                  enum config_owner role)
{
    if (role == CONFIG_PROXY) return false;
    bool is_broker = role == CONFIG_BROKER;
    if (is_broker && c->broker.shards > 1) return false; /* All shards read that file. */
    char *const *path = is_broker ? &c->broker.config_path : &c->namesrv.config_path;
    bool is_json = s->files.count && s->files.items[s->files.count - 1].is_json;
    /* A file that a Java server has written names itself, and may have been copied since. */
    if (l->roles == role && s->last_file && !is_json && (!*path || l->arguments->java_name))
        launch_derive(l, c, is_broker ? "brokerConfigPath" : "configStorePath", "%s", s->last_file);
    return *path && config_writer_can_merge(*path);
}

static void note_broker_arguments(const struct settings *command_line, struct config *c)
{
    for (size_t i = 0; i < command_line->count; i++) {
        struct slice key = slice_text(command_line->items[i].key);
        if (slice_starts(key, SLICE("broker."))) key = slice_skip(key, strlen("broker."));
        free(map_remove(&c->arguments, key));
        map_put(&c->arguments, key, must_strdup(command_line->items[i].value));
    }
}

/* Once changed.conf exists it is the file that is written, or it would hide later changes. */
static void restore_changes(struct launch *l, const struct sources *s, struct config *c,
                            enum config_owner role)
{
    char path[PATH_MAX];
    struct buf text = BUF_EMPTY, allowed = BUF_EMPTY;
    if (role == CONFIG_BROKER)
        snprintf(path, sizeof path, "%s/config/changed.conf", c->store.root);
    else
        snprintf(path, sizeof path, "%s/%s/changed.conf", c->skylark.data_folder,
                 role == CONFIG_NAMESRV ? "namesrv" : "proxy");
    if (role == CONFIG_BROKER) note_broker_arguments(&s->command_line, c);
    bool exists = !access(path, F_OK);
    if (!keeps_changes_in_file(l, s, c, role) || exists) c->changes_path = must_strdup(path);
    if (!exists) return;
    err_t e = fs_read_file(fs_real(), path, CONFIG_FILE_MAX_BYTES, &text);
    if (!e) security_filter_changes(l, c, path, buf_slice(&text), &allowed);
    if (!e) e = err_in(config_restore(c, buf_slice(&allowed), role), "%s", path);
    buf_done(&allowed);
    findings_error(&l->findings, e);
    buf_done(&text);
    apply_for_role(l, &s->command_line, c, role);
}

/* Returns the role's keys without the changes by request. */
static struct config *apply_settings(struct launch *l, enum config_owner role)
{
    struct config *c = must_alloc(sizeof *c);
    config_init(c, l->roles);
    apply_for_role(l, &l->settings, c, role);
    launch_choose_paths(l, c, role);
    return c;
}

static struct config *configure_role(struct launch *l, const struct sources *s,
                                     enum config_owner role)
{
    if (!(l->roles & role)) return NULL;
    struct config *c = apply_settings(l, role);
    restore_changes(l, s, c, role);
    return c;
}

static void free_config(struct config **c)
{
    if (*c) config_done(*c);
    free(*c);
    *c = NULL;
}

/* The derived keys are set twice: the shard's changes lie in its own store, and restoring them
 * applies the command line again, which has the values of shard 0. */
static void configure_shards(struct launch *l, const struct sources *s)
{
    if (!l->broker) return;
    l->shards[l->shard_count++] = l->broker;
    if (l->broker->broker.shards == 1 || !l->broker->store.root) return;
    struct config *base = apply_settings(l, CONFIG_BROKER);
    for (; l->shard_count < (size_t)l->broker->broker.shards; l->shard_count++) {
        struct config *c = apply_settings(l, CONFIG_BROKER);
        c->broker.shards = l->broker->broker.shards;
        shards_derive(base, l->shard_count, c);
        restore_changes(l, s, c, CONFIG_BROKER);
        shards_derive(base, l->shard_count, c);
        l->shards[l->shard_count] = c;
    }
    free_config(&base);
}

/* The console alone reads the keys of a proxy, which is a client of the cluster too. */
static void prepare_console(struct launch *l)
{
    struct sources sources = {0};
    for (size_t i = 0; i < l->arguments->count; i++) {
        read_argument(l, &l->arguments->items[i], &sources);
    }
    merge_sources(l, &sources);
    l->console = apply_settings(l, CONFIG_PROXY);
    launch_preflight_console(l);
    settings_done(&sources.files);
    settings_done(&sources.command_line);
}

void launch_prepare(const struct arguments *arguments, struct launch *out)
{
    struct sources sources = {0};
    *out = (struct launch){.arguments = arguments, .roles = arguments->command};
    if (arguments->is_console) {
        prepare_console(out);
        return;
    }
    if (arguments->java_name) java_read_properties(&out->properties);
    out->home = java_user_home(&out->properties);
    read_sources(out, &sources);
    merge_sources(out, &sources);
    out->broker = configure_role(out, &sources, CONFIG_BROKER);
    configure_shards(out, &sources);
    launch_fit_mqtt_queues(out);
    out->namesrv = configure_role(out, &sources, CONFIG_NAMESRV);
    out->proxy = configure_role(out, &sources, CONFIG_PROXY);
    if (out->broker && out->proxy && !out->proxy->edge.enabled) free_config(&out->proxy);
    if (out->roles == CONFIG_SERVER && out->broker && out->broker->skylark.console_enabled)
        out->console = out->broker;
    launch_preflight(out);
    settings_done(&sources.files);
    settings_done(&sources.proxy_files);
    settings_done(&sources.command_line);
}

struct config *launch_main_config(const struct launch *l)
{
    return l->broker ? l->broker : l->namesrv ? l->namesrv : l->proxy ? l->proxy : l->console;
}

void launch_done(struct launch *l)
{
    for (size_t i = 1; i < l->shard_count; i++) {
        free_config(&l->shards[i]);
    }
    if (l->console != l->broker) free_config(&l->console);
    free_config(&l->broker);
    free_config(&l->namesrv);
    free_config(&l->proxy);
    settings_done(&l->properties);
    settings_done(&l->settings);
    findings_done(&l->findings);
}
