#include "base/config/config.h"
#include "base/config/config_file.h"
#include "base/config/config_rules.h"
#include "base/config/config_spelling.h"
#include "base/edit_distance.h"
#include "base/log.h"
#include "base/config/properties_file.h"
#include "base/config/secret_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum key_type { TYPE_bool, TYPE_i32, TYPE_i64, TYPE_text, TYPE_flush, TYPE_role, TYPE_consistency, TYPE_mode, TYPE_tls, TYPE_exporter, TYPE_hours };
enum key_when { LIVE, FIXED };

struct key_row {
    const char *name;
    const char *c_name;         /* its unit stands at the end of it */
    const char *meaning;
    size_t at;                  /* in struct config */
    int64_t number;             /* the default, of numbers */
    const char *text;           /* the default, of texts */
    int64_t least, most;
    uint8_t type;
    uint8_t when;
    uint8_t owner;              /* enum config_owner: whom it concerns */
};

enum {
    OWNER_broker = CONFIG_BROKER,
    OWNER_store = CONFIG_BROKER,
    OWNER_netty = CONFIG_SERVER,
    OWNER_security = CONFIG_SERVER,
    OWNER_mqtt = CONFIG_BROKER,
    OWNER_edge = CONFIG_PROXY,
    OWNER_metrics = CONFIG_SERVER,
    OWNER_namesrv = CONFIG_NAMESRV,
    OWNER_proxy = CONFIG_PROXY,
    OWNER_skylark = CONFIG_SERVER,
};

#define DEFAULT_bool(v) .number = v
#define DEFAULT_i32(v) .number = v
#define DEFAULT_i64(v) .number = v
#define DEFAULT_text(v) .text = v
#define DEFAULT_flush(v) .number = v
#define DEFAULT_role(v) .number = v
#define DEFAULT_consistency(v) .number = v
#define DEFAULT_tls(v) .number = v
#define DEFAULT_mode(v) .number = v
#define DEFAULT_exporter(v) .number = v
#define DEFAULT_hours(v) .number = v

#define HELP(s, field, text)                                                                       \
    static const char help_##s##_##field[] = text;                                                 \
    _Static_assert(offsetof(struct config_##s, field) < sizeof(struct config_##s), "no such key");
#include "base/units.h"
#include "catalog/config_help.def"
#undef HELP

static const struct key_row rows[] = {
#define SECTION(s)
#define KEY(s, field, name_, type_, default_value, least_, most_, when_)                                                  \
    {.name = name_, .c_name = #field, .meaning = help_##s##_##field, \
     .at = offsetof(struct config, s) + offsetof(struct config_##s, field),            \
     DEFAULT_##type_(default_value), .least = least_, .most = most_, .type = TYPE_##type_, .when = when_, .owner = OWNER_##s},
#define END(s)
#include "catalog/config.def"
#undef SECTION
#undef KEY
#undef END
};
enum { ROWS = sizeof rows / sizeof *rows };

static const struct {
    const char *name;
    enum config_owner owner;
} ignored_rows[] = {
#define IGNORED(whose, name) {name, CONFIG_##whose},
#include "catalog/config_ignored.def"
#undef IGNORED
};
enum { IGNORED_ROWS = sizeof ignored_rows / sizeof *ignored_rows };

static const char *const flush_names[] = {"ASYNC_FLUSH", "SYNC_FLUSH", NULL};
static const char *const role_names[] = {"ASYNC_MASTER", "SYNC_MASTER", "SLAVE", NULL};

static const char *const consistency_names[] = {"warn", "reject", "isolate", "share", NULL};
static const char *const tls_names[] = {"disabled", "permissive", "enforcing", NULL};

static const char *const exporter_names[] = {"DISABLE", "OTLP_GRPC", "PROM", "LOG", NULL};
static const char *const mode_names[] = {"PULL", "POP", NULL};

static const char *const *choices(const struct key_row *row)
{
    switch (row->type) {
    case TYPE_flush: return flush_names;
    case TYPE_role: return role_names;
    case TYPE_mode: return mode_names;
    case TYPE_tls: return tls_names;
    case TYPE_exporter: return exporter_names;
    default: return consistency_names;
    }
}

static void *member(struct config *c, const struct key_row *row) { return (uint8_t *)c + row->at; }
static const void *member_const(const struct config *c, const struct key_row *row) { return (const uint8_t *)c + row->at; }

static void store_number(struct config *c, const struct key_row *row, int64_t v)
{
    void *m = member(c, row);
    if (row->type == TYPE_bool) *(bool *)m = v;
    else if (row->type == TYPE_i64) *(int64_t *)m = v;
    else *(int32_t *)m = (int32_t)v;
}

static void store_text(struct config *c, const struct key_row *row, char *text)
{
    char **m = member(c, row);
    free(*m);
    *m = text;
}

void config_init(struct config *c, enum config_owner owner)
{
    *c = (struct config){.owner = owner, .ignored = MAP_EMPTY, .changed = MAP_EMPTY};
    c->inner_secret = must_zero(sizeof *c->inner_secret);
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].type != TYPE_text) store_number(c, &rows[i], rows[i].number);
        else if (rows[i].text) store_text(c, &rows[i], must_strdup(rows[i].text));
    }
}

void config_done(struct config *c)
{
    for (size_t i = 0; i < ROWS; i++)
        if (rows[i].type == TYPE_text) store_text(c, &rows[i], NULL);
    map_done_with(&c->ignored, free);
    map_done_with(&c->changed, free);
    map_done_with(&c->overridden, free);
    map_done_with(&c->arguments, free);
    free(c->changes_path);
    c->changes_path = NULL;
    for (struct rotated_secret *s; c->inner_secret && (s = *c->inner_secret); free(s))
        *c->inner_secret = s->older;
    free((void *)c->inner_secret);
    c->inner_secret = NULL;
}

/* The proxy of release 5.0.0 had other names for its TLS keys. */
static struct slice current_name(struct slice key)
{
    if (slice_eq(key, SLICE("grpcTlsCertPath"))) return SLICE("tlsCertPath");
    if (slice_eq(key, SLICE("grpcTlsKeyPath"))) return SLICE("tlsKeyPath");
    return slice_eq(key, SLICE("grpcTlsTestModeEnable")) ? SLICE("tlsTestModeEnable") : key;
}

static const struct key_row *find(struct slice key, enum config_owner owner)
{
    key = current_name(key);
    for (size_t i = 0; i < ROWS; i++)
        if (rows[i].owner & owner && slice_eq(key, slice_text(rows[i].name))) return &rows[i];
    return NULL;
}

static bool is_ignored(struct slice key, enum config_owner owner)
{
    for (size_t i = 0; i < IGNORED_ROWS; i++)
        if (ignored_rows[i].owner & owner && slice_eq(key, slice_text(ignored_rows[i].name))) return true;
    return false;
}

enum config_owner config_owners(struct slice key)
{
    int owners = 0;
    for (int role = CONFIG_BROKER; role <= CONFIG_PROXY; role <<= 1)
        if (find(key, role) || is_ignored(key, role)) owners |= role;
    return owners;
}

/* --- the nearest known name --- */

const char *config_nearest(struct slice key, enum config_owner owner)
{
    struct nearest_name nearest = {.given = key};
    for (size_t i = 0; i < ROWS; i++)
        if (rows[i].owner & owner) nearest_name_offer(&nearest, rows[i].name);
    for (size_t i = 0; i < IGNORED_ROWS; i++)
        if (ignored_rows[i].owner & owner) nearest_name_offer(&nearest, ignored_rows[i].name);
    return nearest.name;
}

static const struct {
    const char *name, *owners;
} attributes[] = {
#define OWNERS_TOPIC "topics"
#define OWNERS_GROUP "consumer groups"
#define ATTRIBUTE(owner, name, ...) {name, OWNERS_##owner},
#include "catalog/attributes.def"
#undef ATTRIBUTE
};

static err_t unknown(struct slice key, enum config_owner owner)
{
    for (size_t i = 0; i < sizeof attributes / sizeof *attributes; i++)
        if (slice_eq(key, slice_text(attributes[i].name)))
            return err_new(ERR_CONFIG, "unknown key %s; it is an attribute of %s", attributes[i].name, attributes[i].owners);
    struct slice secret_key = secret_key_at_start(key);
    if (secret_key.p && secret_key.n < key.n)
        return err_new(ERR_CONFIG, "unknown key %.*s...; did you mean %.*s=VALUE?",
                       SLICE_ARG(secret_key), SLICE_ARG(secret_key));
    const char *nearest = config_nearest(key, owner);
    if (nearest) return err_new(ERR_CONFIG, "unknown key %.*s; did you mean %s?", SLICE_ARG(key), nearest);
    return err_new(ERR_CONFIG, "unknown key %.*s", SLICE_ARG(key));
}

/* --- values --- */

static const char *unit_of(const struct key_row *row);

static enum amount_unit amount_unit_of(const struct key_row *row)
{
    enum amount_unit unit = amount_unit_named(unit_of(row));
    return unit == UNIT_NONE && strstr(row->c_name, "_bytes_") ? UNIT_BYTES : unit;   /* a rate */
}

struct slice config_plain_value(struct slice key, struct slice value, struct arena *arena)
{
    const struct key_row *row = find(key, CONFIG_SERVER);
    uint8_t digits[I64_TEXT_MAX];
    int64_t number;
    bool is_on;
    if (!row) return value;
    if (row->type == TYPE_bool && boolean_parse(value, &is_on)) return slice_text(is_on ? "true" : "false");
    if ((row->type != TYPE_i32 && row->type != TYPE_i64) || !amount_parse(value, amount_unit_of(row), &number)) return value;
    struct slice plain = arena_copy(arena, slice_of(digits, (size_t)(put_i64_text(digits, number) - digits)));
    return plain.p ? plain : value;
}

static err_t parse_number(const struct key_row *row, struct slice value, int64_t *out)
{
    if (!amount_parse(value, amount_unit_of(row), out))
        return err_new(ERR_CONFIG, "%s must be %s, not \"%.*s\"", row->name, amount_syntax(amount_unit_of(row)), SLICE_ARG(value));
    if (*out >= row->least && *out <= row->most) return NULL;
    return err_new(ERR_CONFIG, "%s must be between %lld and %lld, not %.*s", row->name, (long long)row->least,
                   (long long)row->most, SLICE_ARG(value));
}

/* "A, B or C" */
static void list_choices(const char *const *names, char *out, size_t size)
{
    size_t n = 0;
    for (int i = 0; names[i]; i++) n += (size_t)snprintf(out + n, size - n, "%s%s", !i ? "" : names[i + 1] ? ", " : " or ", names[i]);
}

static err_t parse_choice(const struct key_row *row, struct slice value, int64_t *out)
{
    const char *const *names = choices(row);
    for (*out = 0; names[*out]; ++*out)
        if (slice_eq(value, slice_text(names[*out]))) return NULL;
    char all[128];
    list_choices(names, all, sizeof all);
    return err_new(ERR_CONFIG, "%s must be %s, not \"%.*s\"", row->name, all, SLICE_ARG(value));
}

static err_t parse_bool(const struct key_row *row, struct slice value, int64_t *out)
{
    bool is_on;
    if (boolean_parse(value, &is_on)) {
        *out = is_on;
        return NULL;
    }
    return err_new(ERR_CONFIG, "%s must be true or false, not \"%.*s\"", row->name, SLICE_ARG(value));
}

/* "04;16" */
static err_t parse_hours(const struct key_row *row, struct slice value, int64_t *out)
{
    struct slice rest = value, part;
    int64_t hour;
    *out = 0;
    while (rest.n && slice_split(&rest, ';', &part)) {
        if (!slice_to_i64(slice_trim(part), &hour) || hour < 0 || hour > 23)
            return err_new(ERR_CONFIG, "%s must be hours of the day, 0 to 23, separated by ;, not \"%.*s\"", row->name, SLICE_ARG(value));
        *out |= (int64_t)1 << hour;
    }
    return NULL;
}

static void put_hours(int32_t hours, struct buf *out)
{
    const char *mark = "";
    for (int hour = 0; hour < 24; hour++) {
        if (!(hours >> hour & 1)) continue;
        buf_printf(out, "%s%02d", mark, hour);
        mark = ";";
    }
}

/* Errors and dumps quote the values of other keys. */
static err_t check_no_secret_inside(struct slice key, struct slice value)
{
    if (config_is_secret(key) || !secret_key_is_inside(value)) return NULL;
    return err_new(ERR_CONFIG, "the value of %.*s contains a key with a secret: give each key a "
                   "line of its own, without a backslash at the end", SLICE_ARG(key));
}

/* Checks the value; c NULL: nothing else. */
static err_t set_row(struct config *c, const struct key_row *row, struct slice value)
{
    int64_t number = 0;
    err_t e = NULL;
    value = slice_trim(value);
    switch (row->type) {
    case TYPE_text:
        if (!value.n) e = config_check_text(slice_text(row->name), value);
        /* Java writes a key that is not set with an empty value. */
        if (!e && c) store_text(c, row, value.n || row->text ? must_dup(value) : NULL);
        return e;
    case TYPE_hours: e = parse_hours(row, value, &number); break;
    case TYPE_bool: e = parse_bool(row, value, &number); break;
    case TYPE_flush:
    case TYPE_role:
    case TYPE_mode:
    case TYPE_tls:
    case TYPE_exporter:
    case TYPE_consistency: e = parse_choice(row, value, &number); break;
    default: e = parse_number(row, value, &number); break;
    }
    if (!e && c) store_number(c, row, number);
    return e;
}

void config_ignore(struct config *c, struct slice key, struct slice value)
{
    free(map_put(&c->ignored, key, must_dup(value)));
}

/* "namesrv.listenPort": one side's key of a process that has both. */
static enum config_owner narrow(struct slice *key, enum config_owner owner)
{
    struct slice name = *key;
    if (slice_starts(name, SLICE("namesrv."))) *key = slice_skip(name, 8), owner &= CONFIG_NAMESRV;
    else if (slice_starts(name, SLICE("broker."))) *key = slice_skip(name, 7), owner &= CONFIG_BROKER;
    else if (slice_starts(name, SLICE("proxy."))) *key = slice_skip(name, 6), owner &= CONFIG_PROXY;
    return owner;
}

err_t config_set(struct config *c, struct slice key, struct slice value)
{
    enum config_owner owner = narrow(&key, c->owner);
    const struct key_row *row = find(key, owner);
    if (!row && !is_ignored(key, owner)) return unknown(key, owner);
    err_t e = check_no_secret_inside(key, value);
    if (e) return e;
    if (row) return set_row(c, row, value);
    config_ignore(c, key, value);
    return NULL;
}

static err_t load_entry(void *config, struct slice key, struct slice value, int line)
{
    (void)line;
    return config_set(config, key, value);
}

err_t config_load(struct config *c, struct slice text, const char *from)
{
    return config_file_read(text, config_file_format(text), from, load_entry, c);
}

void config_check(const struct config *c, config_verdict_fn *each, void *ctx)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->ignored, &at));)
        if (!config_why_superseded(c, e->key))
            each(ctx, e->key, config_check_restricted(c->owner, e->key, slice_text(e->value)));
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].type != TYPE_text || !(rows[i].owner & c->owner)) continue;
        struct slice key = slice_text(rows[i].name);
        const char *text = *(char *const *)member_const(c, &rows[i]);
        if (text) each(ctx, key, config_check_text(key, slice_text(text)));
    }
}

void config_report_ignored(const struct config *c)
{
    struct buf names = BUF_EMPTY;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->ignored, &at));) buf_printf(&names, "%s%.*s", names.n ? "," : "", SLICE_ARG(e->key));
    if (names.n) log_info("config.no_effect keys=%.*s", SLICE_ARG(buf_slice(&names)));
    buf_done(&names);
}

/* --- changes while running --- */

static bool is_listed(const char *list, struct slice key)
{
    struct slice rest = slice_text(list), part;
    while (list && slice_split(&rest, ';', &part))
        if (slice_eq(slice_trim(part), key)) return true;
    return false;
}

static bool is_black(const struct config *c, enum config_owner whose, struct slice key)
{
    if (whose == CONFIG_NAMESRV)
        return is_listed("configBlackList;configStorePath;kvConfigPath;rocketmqHome", key) ||
               is_listed(c->namesrv.config_black_list, key);
    return is_listed("configBlackList;brokerConfigPath;rocketmqHome", key) || is_listed(c->broker.config_black_list, key);
}

static bool same_value(const struct config *c, const struct key_row *row, struct slice value);
static void put_value(const struct config *c, const struct key_row *row, struct buf *out);

/* Releases that wrote values unescaped must be able to read the file too. */
static err_t check_kept(struct slice key, struct slice value)
{
    for (size_t i = 0; i < value.n; i++)
        if (strchr("\\\r\n", value.p[i])) return err_new(ERR_CONFIG, "%.*s must be one line without a backslash", SLICE_ARG(key));
    return NULL;
}

static err_t check_role_change(const struct config *c, int32_t role)
{
    bool is_elected = c->store.etcd_endpoints || c->broker.controller_mode;
    if (role == c->store.role || (!is_elected && role != SLAVE && c->store.role != SLAVE)) return NULL;
    return err_new(ERR_CONFIG, "brokerRole cannot be changed at run time, except between "
                   "ASYNC_MASTER and SYNC_MASTER without automatic failover");
}

/* Judges the replication keys as they would be after the whole request, as the next start will. */
static err_t check_combination(const struct config *c, struct slice text, struct arena *arena)
{
    struct config changed = *c; /* borrows the texts */
    struct properties p;
    struct slice key, value;
    char *controllers = NULL;
    err_t e = NULL;
    properties_file_begin(&p, text);
    while (!e && properties_file_next(&p, arena, &key, &value)) {
        const struct key_row *row = find(key, CONFIG_BROKER);
        if (row && row->type != TYPE_text) e = set_row(&changed, row, value);
        if (!slice_eq(key, SLICE("controllerAddr"))) continue;
        free(controllers);
        changed.broker.controller_addr = controllers = must_dup(value);
    }
    if (!e) e = check_role_change(c, changed.store.role);
    if (!e) e = config_check_replication(&changed);
    free(controllers);
    return e;
}

static err_t check_update(const struct config *c, enum config_owner whose, bool running,
                          struct slice key, struct slice value)
{
    const struct key_row *row = find(key, whose);
    if (is_black(c, whose, key)) return err_new(ERR_NO_PERMISSION, "Can not update config in black list.");
    if (!row && !is_ignored(key, whose)) return NULL;
    err_t e = check_no_secret_inside(key, value);
    if (!e) e = row ? set_row(NULL, row, value) : config_check_restricted(whose, key, value);
    if (!row) return e ? e : check_kept(key, value);
    if (!e && row->when == LIVE) e = check_kept(key, value);
    if (!e && row->when == LIVE && row->type == TYPE_text) e = config_check_text(key, value);
    /* Accepting the current value of a secret would confirm a guess. */
    if (!e && running && row->when == FIXED &&
        (config_is_secret(key) || !same_value(c, row, value)))
        e = err_new(ERR_CONFIG, "%s cannot be changed at run time: edit the configuration file and "
                    "restart", row->name);
    return e;
}

static err_t change_row(struct config *c, const struct key_row *row, struct slice value)
{
    struct buf now = BUF_EMPTY;
    err_t e = set_row(c, row, value);
    put_value(c, row, &now);
    free(map_put(&c->changed, slice_text(row->name), must_dup(buf_slice(&now))));
    buf_done(&now);
    return e;
}

static void change_ignored(struct config *c, struct slice key, struct slice value)
{
    config_ignore(c, key, value);
    if (!config_is_secret(key)) free(map_put(&c->changed, key, must_dup(value)));
}

static err_t check_changes(const struct config *c, struct slice text, enum config_owner whose, bool running)
{
    struct arena arena = ARENA_EMPTY;
    struct properties p;
    struct slice key, value;
    err_t e = NULL;
    properties_file_begin(&p, text);
    while (!e && properties_file_next(&p, &arena, &key, &value)) e = check_update(c, whose, running, key, value);
    if (!e && running && whose == CONFIG_BROKER) e = check_combination(c, text, &arena);
    arena_done(&arena);
    return e;
}

/* A key that had no effect in the release that stored it may be read at the start only today. */
static err_t apply_changes(struct config *c, struct slice text, enum config_owner whose, bool running)
{
    struct arena arena = ARENA_EMPTY;
    struct properties p;
    struct slice key, value;
    err_t e = NULL;
    properties_file_begin(&p, text);
    while (!e && properties_file_next(&p, &arena, &key, &value)) {
        const struct key_row *row = find(key, whose);
        /* Only the file makes and promotes a slave, whatever role a request has saved. */
        if (slice_eq(key, SLICE("brokerRole")) && c->store.role == SLAVE) continue;
        if (row && (row->when == LIVE || !running)) e = change_row(c, row, value);
        else if (!row && is_ignored(key, whose)) change_ignored(c, key, value);
        free(map_remove(&c->overridden, key));
    }
    arena_done(&arena);
    return e;
}

err_t config_restore(struct config *c, struct slice text, enum config_owner whose)
{
    err_t e = check_changes(c, text, whose, false);
    return e ? e : apply_changes(c, text, whose, false);
}

static const char *role_name(enum config_owner owners)
{
    return owners & CONFIG_BROKER ? "broker" : owners & CONFIG_PROXY ? "proxy" : "name server";
}

static err_t not_a_key_of(enum config_owner whose, struct slice key)
{
    enum config_owner owners = config_owners(key);
    if (!owners) return unknown(key, whose);
    const char *port = owners & CONFIG_BROKER  ? "listenPort, default 10911"
                       : owners & CONFIG_PROXY ? "remotingListenPort, default 8080"
                                               : "listenPort, default 9876";
    return err_new(ERR_CONFIG, "%.*s is not a key of the %s: send the change to the %s (%s)",
                   SLICE_ARG(key), role_name(whose), role_name(owners), port);
}

/* Refuses a request that would be reported as done though a key of it went nowhere. */
static err_t check_addressee(const struct config *c, struct slice text, enum config_owner whose)
{
    struct arena arena = ARENA_EMPTY;
    struct properties p;
    struct slice key, value, first_unknown = {NULL, 0};
    bool any_known = false;
    err_t e = NULL;
    properties_file_begin(&p, text);
    while (!e && properties_file_next(&p, &arena, &key, &value)) {
        if (config_owners(key) & whose || is_black(c, whose, key)) any_known = true;
        else if (find(key, CONFIG_SERVER)) e = not_a_key_of(whose, key);
        else if (!first_unknown.p) first_unknown = key;
    }
    if (!e && !any_known && first_unknown.p) e = not_a_key_of(whose, first_unknown);
    arena_done(&arena);
    return e;
}

/* Returns the size of the saved changes as they would be after the request. */
static size_t measure_changes(const struct config *c, struct slice text, enum config_owner whose)
{
    struct config after = {.changed = MAP_EMPTY};
    struct arena arena = ARENA_EMPTY;
    struct buf kept = BUF_EMPTY;
    struct properties p;
    struct slice key, value;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->changed, &at));)
        map_put(&after.changed, e->key, must_strdup(e->value));
    properties_file_begin(&p, text);
    while (properties_file_next(&p, &arena, &key, &value)) {
        const struct key_row *row = find(key, whose);
        if (row ? row->when == LIVE : is_ignored(key, whose))
            free(map_put(&after.changed, current_name(key), must_dup(value)));
    }
    config_write_changes(&after, &kept);
    size_t bytes = kept.n;
    buf_done(&kept);
    arena_done(&arena);
    map_done_with(&after.changed, free);
    return bytes;
}

/* The next start must be able to read what is kept. A file that is too large already may shrink. */
static err_t check_size(const struct config *c, struct slice text, enum config_owner whose)
{
    enum { REQUEST_MAX_BYTES = 64 << 10, KEPT_MAX_BYTES = 128 << 10 };
    size_t bytes = text.n <= REQUEST_MAX_BYTES ? measure_changes(c, text, whose) : SIZE_MAX;
    bool fits = bytes <= KEPT_MAX_BYTES || bytes <= measure_changes(c, SLICE(""), whose);
    if (fits) return NULL;
    return err_new(ERR_CONFIG, "the change is too large: the limit is %d bytes per request, and "
                   "%d bytes for all changed keys together", REQUEST_MAX_BYTES, KEPT_MAX_BYTES);
}

/* Logs the parsed entries: the raw text has line ends, which the log shows as '?'. An unknown key
 * changes nothing, and may be a misspelt secret. */
static void log_update(struct slice text, enum config_owner whose)
{
    struct arena arena = ARENA_EMPTY;
    struct buf entries = BUF_EMPTY;
    struct properties p;
    struct slice key, value;
    properties_file_begin(&p, text);
    while (properties_file_next(&p, &arena, &key, &value)) {
        if (!(config_owners(key) & whose)) continue;
        if (config_is_secret(key)) value = SLICE("******");
        buf_printf(&entries, "%s%.*s=%.*s", entries.n ? ", " : "", SLICE_ARG(key),
                   SLICE_ARG(value));
    }
    if (entries.n) log_info("config.changed keys=\"%.*s\"", SLICE_ARG(buf_slice(&entries)));
    buf_done(&entries);
    arena_done(&arena);
}

err_t config_check_update(const struct config *c, struct slice text, enum config_owner whose)
{
    err_t e = check_size(c, text, whose);
    if (!e) e = check_addressee(c, text, whose);
    return e ? e : check_changes(c, text, whose, true);
}

err_t config_update(struct config *c, struct slice text, enum config_owner whose)
{
    err_t e = config_check_update(c, text, whose);
    if (!e) e = apply_changes(c, text, whose, true);
    if (!e) log_update(text, whose);
    return e;
}

bool config_is_changeable(struct slice key, enum config_owner whose)
{
    const struct key_row *row = find(key, whose);
    return row ? row->when == LIVE : is_ignored(key, whose);
}

static void remember_own_value(struct config *c, struct slice key)
{
    if (map_get(&c->overridden, key)) return;
    const struct key_row *row = find(key, CONFIG_BROKER);
    const char *ignored = map_get(&c->ignored, key);
    struct buf own = BUF_EMPTY;
    if (row) put_value(c, row, &own);
    else if (ignored) buf_put_text(&own, ignored);
    map_put(&c->overridden, key, must_dup(buf_slice(&own)));
    buf_done(&own);
}

err_t config_override(struct config *c, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct properties p;
    struct slice key, value;
    err_t e = config_check_update(c, text, CONFIG_BROKER);
    properties_file_begin(&p, text);
    while (!e && properties_file_next(&p, &arena, &key, &value)) {
        if (!config_is_changeable(key, CONFIG_BROKER)) continue;
        const struct key_row *row = find(key, CONFIG_BROKER);
        remember_own_value(c, key);
        if (row) e = set_row(c, row, value);
        else config_ignore(c, key, value);
    }
    if (!e) log_update(text, CONFIG_BROKER);
    arena_done(&arena);
    return e;
}

void config_revert(struct config *c, struct slice key)
{
    char *own = map_remove(&c->overridden, key);
    if (!own) return;
    const struct key_row *row = find(key, CONFIG_BROKER);
    int64_t number;
    /* A default may lie outside the range that can be set. */
    if (row && (row->type == TYPE_i32 || row->type == TYPE_i64) && slice_to_i64(slice_text(own), &number))
        store_number(c, row, number);
    else if (row) err_drop(set_row(c, row, slice_text(own)), "the key has had this value");
    else if (*own) config_ignore(c, key, slice_text(own));
    else free(map_remove(&c->ignored, key));
    free(own);
}

/* --- as text --- */

static void put_value(const struct config *c, const struct key_row *row, struct buf *out)
{
    const void *m = member_const(c, row);
    switch (row->type) {
    case TYPE_bool: buf_put_text(out, *(const bool *)m ? "true" : "false"); break;
    case TYPE_i32: buf_put_i64_text(out, *(const int32_t *)m); break;
    case TYPE_i64: buf_put_i64_text(out, *(const int64_t *)m); break;
    case TYPE_text: buf_put_text(out, *(char *const *)m ? *(char *const *)m : ""); break;
    case TYPE_hours: put_hours(*(const int32_t *)m, out); break;
    default: buf_put_text(out, choices(row)[*(const int32_t *)m]); break;
    }
}

static bool same_value(const struct config *c, const struct key_row *row, struct slice value)
{
    struct buf now = BUF_EMPTY;
    put_value(c, row, &now);
    bool same = slice_eq(buf_slice(&now), slice_trim(value));
    buf_done(&now);
    return same;
}

static int by_text(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

static void add_line(struct buf *lines, struct slice key, struct slice value)
{
    struct buf line = BUF_EMPTY;
    if (config_is_secret(key)) return;
    properties_file_put(&line, key, value);
    line.p[line.n - 1] = 0;
    buf_put(lines, &line.p, sizeof line.p);
}

void config_write(const struct config *c, enum config_owner whose, struct buf *out)
{
    struct buf lines = BUF_EMPTY;   /* of char * */
    struct map_entry *e;
    for (size_t i = 0; i < ROWS; i++) {
        if (!(rows[i].owner & whose)) continue;
        if (rows[i].type == TYPE_text && !*(char *const *)member_const(c, &rows[i])) continue;
        struct buf value = BUF_EMPTY;
        put_value(c, &rows[i], &value);
        add_line(&lines, slice_text(rows[i].name), buf_slice(&value));
        buf_done(&value);
    }
    for (size_t at = 0; (e = map_next(&c->ignored, &at));)
        if (is_ignored(e->key, whose)) add_line(&lines, e->key, slice_text(e->value));
    char **all = (char **)(void *)lines.p;
    size_t n = lines.n / sizeof *all;
    if (n) qsort(all, n, sizeof *all, by_text);
    for (size_t i = 0; i < n; i++) {
        buf_printf(out, "%s\n", all[i]);
        free(all[i]);
    }
    buf_done(&lines);
}

void config_write_changes(const struct config *c, struct buf *out)
{
    struct map_entry *e;
    buf_put_text(out, "# Keys that were changed by request. They override configuration files; "
                      "the command line overrides them.\n"
                      "# To undo: stop the server, remove a line or this file, start it.\n");
    for (size_t at = 0; (e = map_next(&c->changed, &at));) properties_file_put(out, e->key, slice_text(e->value));
}

void config_list_changes(const struct config *c, enum config_owner whose, struct buf *out)
{
    struct map_entry *e;
    const char *mark = "";
    for (size_t at = 0; (e = map_next(&c->changed, &at));) {
        const struct key_row *row = find(e->key, whose);
        if (!row || !same_value(c, row, slice_text(e->value))) continue;
        buf_printf(out, "%s%s=%s", mark, row->name,
                   config_is_secret(e->key) ? "******" : (char *)e->value);
        mark = ", ";
    }
}

/* --- the list --- */

static const char *unit_of(const struct key_row *row)
{
    static const char *const units[][2] = {{"_ms", "ms"}, {"_s", "s"}, {"_seconds", "s"}, {"_bytes", "bytes"}, {"_percent", "percent"}, {"_hours", "hours"}};
    size_t n = strlen(row->c_name);
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        size_t m = strlen(units[i][0]);
        if (n > m && !strcmp(row->c_name + n - m, units[i][0])) return units[i][1];
    }
    return "";
}

static const char *type_name(const struct key_row *row)
{
    switch (row->type) {
    case TYPE_bool: return "bool";
    case TYPE_i32: case TYPE_i64: return "number";
    case TYPE_text: return "text";
    case TYPE_hours: return "hours of the day";
    default: return "choice";
    }
}

static void describe_row(const struct key_row *row, struct config_key *out)
{
    struct config c;
    struct buf text = BUF_EMPTY;
    config_init(&c, CONFIG_SERVER);
    put_value(&c, row, &text);
    config_done(&c);
    *out = (struct config_key){.name = row->name, .type = type_name(row), .unit = unit_of(row), .meaning = row->meaning, .least = row->least,
                               .most = row->most, .is_number = row->type == TYPE_i32 || row->type == TYPE_i64, .live = row->when == LIVE, .owner = row->owner};
    snprintf(out->default_text, sizeof out->default_text, "%.*s", (int)text.n, (const char *)text.p);
    if (!strcmp(out->type, "choice")) list_choices(choices(row), out->choices, sizeof out->choices);
    buf_done(&text);
}

bool config_next_key(size_t *at, struct config_key *out)
{
    size_t i = (*at)++;
    if (i < ROWS) {
        describe_row(&rows[i], out);
        return true;
    }
    if (i >= ROWS + IGNORED_ROWS) return false;
    *out = (struct config_key){.name = ignored_rows[i - ROWS].name, .ignored = true, .owner = ignored_rows[i - ROWS].owner,
                               .type = "", .unit = "",
                               .meaning = "A key of Apache RocketMQ that is accepted and "
                                          "has no effect in Skylark."};
    return true;
}
