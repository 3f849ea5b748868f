#include "app/launch/security.h"

#include "auth/guard.h"
#include "base/config/properties_file.h"
#include "base/units.h"
#include "os/file.h"
#include "os/saved_table.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { VARIABLE_TEXT = 96, ACCOUNTS_FILE_MAX_BYTES = 1 << 30 };

static const char *const keys[] = {
#define KEY(section, field, name, type, default_value, least, most, when) name,
#include "catalog/config_security.def"
#undef KEY
};

/* --- where the keys come from --- */

bool security_has_key(const char *key)
{
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (!strcmp(key, keys[i])) return true;
    }
    return false;
}

/* A process has one audit log. */
bool security_is_per_role(const char *key)
{
    return security_has_key(key) && !slice_starts(slice_text(key), SLICE("auditLog"));
}

static void name_variable(const char *key, char out[static VARIABLE_TEXT])
{
    size_t length = (size_t)snprintf(out, VARIABLE_TEXT, "SKYLARK_");
    for (const char *p = key; *p && length + 2 < VARIABLE_TEXT; p++) {
        if (isupper((uint8_t)*p)) out[length++] = '_';
        out[length++] = (char)toupper((uint8_t)*p);
    }
    out[length] = 0;
}

/* An empty variable counts as not set, because deployment templates produce such. */
void security_add_environment(struct settings *out)
{
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        char variable[VARIABLE_TEXT];
        name_variable(keys[i], variable);
        const char *value = getenv(variable);
        if (value && *value) settings_add(out, slice_text(keys[i]), slice_text(value), variable);
    }
}

static bool is_true(struct slice value)
{
    bool is_on;
    return boolean_parse(value, &is_on) && is_on;
}

bool security_decides_access(const char *key)
{
    return security_has_key(key) || !strncmp(key, "tls", 3) || !strncmp(key, "grpcTls", 7) ||
           !strcmp(key, "useTLS") || !strcmp(key, "authClusterName") ||
           !strcmp(key, "haAllowedHosts");
}

static void report_skipped_change(struct launch *l, const struct config *c, const char *path,
                                  const char *key, struct slice value)
{
    bool is_off = (!strcmp(key, "authenticationEnabled") && !c->security.authentication) ||
                  (!strcmp(key, "authorizationEnabled") && !c->security.authorization);
    if (is_off && is_true(value)) {
        findings_error(&l->findings,
                       err_new(ERR_CONFIG,
                               "%s: %s=true has no effect in this file: move the line to the "
                               "configuration file",
                               path, key));
        return;
    }
    findings_warn(&l->findings, "config.change_skipped",
                  "%s: %s is skipped, because security keys count only in the configuration; "
                  "remove the line",
                  path, key);
}

/* Earlier releases stored some of these keys on request, because they had no effect then. */
void security_filter_changes(struct launch *l, const struct config *c, const char *path,
                             struct slice text, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct properties reader;
    struct slice key, value;
    properties_file_begin(&reader, text);
    while (properties_file_next(&reader, &arena, &key, &value)) {
        char *name = must_dup(key);
        if (security_decides_access(name))
            report_skipped_change(l, c, path, name, value);
        else
            properties_file_put(out, key, value);
        free(name);
    }
    arena_done(&arena);
}

/* --- one role --- */

static bool has_credentials(const struct config *c)
{
    return c->security.first_user || c->security.inner_user;
}

/* A file that cannot be read is reported when the broker opens it. */
static bool has_stored_users(const struct config *c)
{
    char path[PATH_MAX];
    struct buf text = BUF_EMPTY;
    snprintf(path, sizeof path, "%s/config/%s", c->store.root ? c->store.root : "",
             saved_tables[TABLE_ACCOUNTS].file);
    err_t e = fs_read_file(fs_real(), path, ACCOUNTS_FILE_MAX_BYTES, &text);
    struct slice field = SLICE("\"username\"");
    bool has_users =
        e ? err_code(e) != ERR_NOT_FOUND : text.n && memmem(text.p, text.n, field.p, field.n);
    err_free(e);
    buf_done(&text);
    return has_users;
}

static bool lists(const char *list, struct slice wanted)
{
    for (struct slice rest = slice_text(list), item; rest.n && slice_split(&rest, ',', &item);) {
        if (slice_eq(slice_trim(item), wanted)) return true;
    }
    return false;
}

/* An unsigned request has no user whose ACL could be asked; its AccessKey is only a claim. */
static err_t check_whitelists(const struct config_security *config)
{
    struct slice rest = slice_text(config->authentication_whitelist), item;
    while (config->authorization && rest.n && slice_split(&rest, ',', &item)) {
        item = slice_trim(item);
        if (!item.n || lists(config->authorization_whitelist, item)) continue;
        return err_new(ERR_CONFIG,
                       "authenticationWhitelist names %.*s, but an unsigned request has no user to "
                       "authorize: remove it, or add it to authorizationWhitelist",
                       SLICE_ARG(item));
    }
    return NULL;
}

static void check_role(struct launch *l, const struct config *c, enum config_owner role)
{
    if (!c) return;
    findings_error(&l->findings, guard_check_config(&c->security));
    findings_error(&l->findings, check_whitelists(&c->security));
    if (role == CONFIG_BROKER || l->broker || !c->security.authentication || has_credentials(c))
        return;
    findings_error(&l->findings,
                   err_new(ERR_CONFIG,
                           "authenticationEnabled=true needs credentials with which the %s reads "
                           "the users from a broker: set initAuthenticationUser or "
                           "innerClientAuthenticationCredentials, as on the brokers",
                           role == CONFIG_PROXY ? "proxy" : "name server"));
}

static bool authenticates(const struct config *c)
{
    return c && c->security.authentication;
}

static void check_broker_users(struct launch *l, const struct config *c)
{
    bool needs_users = authenticates(c) || authenticates(l->proxy) || authenticates(l->namesrv);
    if (!needs_users || has_credentials(c)) return;
    bool forwards = c->store.etcd_endpoints || c->broker.controller_mode;
    bool judges_origin = c->security.authorization || c->security.by_certificate;
    if (!has_stored_users(c)) {
        findings_error(&l->findings,
                       err_new(ERR_CONFIG,
                               "authenticationEnabled=true would lock everybody out, because the "
                               "broker has no user: set initAuthenticationUser="
                               "{\"username\":\"NAME\",\"password\":\"SECRET\"}"));
    } else if (forwards && (judges_origin || l->proxy)) {
        findings_error(&l->findings,
                       err_new(ERR_CONFIG, "a replica needs credentials with which it forwards "
                                           "to the leader: set initAuthenticationUser or "
                                           "innerClientAuthenticationCredentials"));
    } else if (forwards || !l->namesrv || l->shard_count > 1) {
        findings_warn(&l->findings, "config.no_credentials",
                      "this broker cannot sign its requests to other servers: set "
                      "initAuthenticationUser or innerClientAuthenticationCredentials");
    }
}

/* --- the roles of one process --- */

/* A broker believes the proxy of its process, so that proxy must check all that the broker would.
 */
static err_t check_proxy_is_as_strict(const struct config_security *proxy,
                                      const struct config_security *broker)
{
    const char *key = NULL;
    if (!broker->authentication) return NULL;
    if (proxy->report_only && !broker->report_only) key = "securityReportOnly";
    if (!proxy->authorization && broker->authorization) key = "authorizationEnabled";
    if (!proxy->authentication) key = "authenticationEnabled";
    if (!key) return NULL;
    return err_new(ERR_CONFIG,
                   "%s differs between broker and proxy, so clients could avoid the broker's "
                   "checks through the proxy: give both the same value",
                   key);
}

static void warn_of_weaker_role(struct launch *l, const struct config *c, const char *role)
{
    const struct config *const all[] = {l->broker, l->namesrv, l->proxy};
    const char *setting = NULL;
    for (size_t i = 0; c && i < sizeof all / sizeof *all; i++) {
        if (!authenticates(all[i])) continue;
        const struct config_security *other = &all[i]->security;
        if (c->security.report_only && !other->report_only) setting = "securityReportOnly=true";
        if (!c->security.authorization && other->authorization)
            setting = "authorizationEnabled=false";
        if (!c->security.authentication) setting = "authenticationEnabled=false";
    }
    if (!setting) return;
    findings_warn(&l->findings, "config.partly_open",
                  "the %s has %s, unlike another server of this process, and does not protect its "
                  "ports as that one does",
                  role, setting);
}

static void warn_if_switched_off(struct launch *l, const char *key)
{
    const struct setting *on = NULL, *last = NULL;
    for (size_t i = 0; i < l->settings.count; i++) {
        if (strcmp(l->settings.items[i].key, key) != 0) continue;
        last = &l->settings.items[i];
        if (is_true(slice_text(last->value))) on = last;
    }
    if (!on || on == last) return;
    findings_warn(&l->findings, "config.security_overridden", "%s=true (%s) is switched off by %s",
                  key, on->origin ? on->origin : "command line",
                  last->origin ? last->origin : "the command line");
}

static err_t check_rpc_hook(const struct config *proxy)
{
    const char *wanted = map_get(&proxy->ignored, SLICE("enableAclRpcHookForClusterMode"));
    if (!is_true(slice_text(wanted)) || has_credentials(proxy)) return NULL;
    return err_new(ERR_CONFIG, "enableAclRpcHookForClusterMode=true needs "
                               "innerClientAuthenticationCredentials: conf/tools.yml is not read");
}

void security_preflight(struct launch *l)
{
    if (l->proxy && !l->broker) findings_error(&l->findings, check_rpc_hook(l->proxy));
    check_role(l, l->broker, CONFIG_BROKER);
    check_role(l, l->namesrv, CONFIG_NAMESRV);
    check_role(l, l->proxy, CONFIG_PROXY);
    if (l->broker) check_broker_users(l, l->broker);
    if (l->broker && l->proxy)
        findings_error(&l->findings,
                       check_proxy_is_as_strict(&l->proxy->security, &l->broker->security));
    warn_of_weaker_role(l, l->broker, "broker");
    warn_of_weaker_role(l, l->namesrv, "name server");
    warn_of_weaker_role(l, l->proxy, "proxy");
    warn_if_switched_off(l, "authenticationEnabled");
    warn_if_switched_off(l, "authorizationEnabled");
}
