/* Settings of brokers and name servers: getBrokerConfig, updateBrokerConfig, getNamesrvConfig, updateNamesrvConfig, the key-value table,
 * broker config get | set | diff. */
#include "admin/broker/broker.h"
#include "admin/loss/loss.h"
#include "admin/rollout.h"
#include "base/config/secret_keys.h"

#include "base/config/properties_file.h"

#include <stdlib.h>

static const struct column config_columns[] = {{"brokerAddr", CELL_TEXT}, {"key", CELL_TEXT}, {"value", CELL_TEXT}};
static const struct column names_columns[] = {{"namesrvAddr", CELL_TEXT}, {"key", CELL_TEXT}, {"value", CELL_TEXT}};

/* --- get --- */

static void keep_key(struct table *t, struct slice key)
{
    size_t n = 0;
    for (size_t row = 0; row < table_rows(t); row++) {
        if (!slice_eq(t->cells.items[row * t->width + 1].text, key)) continue;
        memmove(&t->cells.items[n++ * t->width], &t->cells.items[row * t->width], t->width * sizeof *t->cells.items);
    }
    t->cells.count = n * t->width;
}

/* Keeps those keys of which two brokers have different values, or one has none. Rows are sorted by key and value. */
static void keep_different(struct table *t, size_t brokers)
{
    size_t rows = table_rows(t), n = 0;
    for (size_t from = 0, to; from < rows; from = to) {
        bool same = true;
        const struct cell *first = &t->cells.items[from * t->width];
        for (to = from; to < rows && slice_eq(t->cells.items[to * t->width + 1].text, first[1].text); to++)
            same &= slice_eq(t->cells.items[to * t->width + 2].text, first[2].text);
        if (same && to - from == brokers) continue;
        memmove(&t->cells.items[n * t->width], first, (to - from) * t->width * sizeof *first);
        n += to - from;
    }
    t->cells.count = n * t->width;
}

static int by_key(const void *a, const void *b)
{
    const struct cell *x = a, *y = b;
    int order = slice_compare(x[1].text, y[1].text);
    return order ? order : slice_compare(x[0].text, y[0].text);
}

/* What a broker has of its own by its nature. */
static bool is_its_own(struct slice key)
{
    static const char *const own[] = {"brokerName", "brokerId", "brokerIP1", "brokerIP2", "brokerZone", "listenPort", "haListenPort", "storePathRootDir",
                                      "storePathCommitLog", "brokerConfigPath", "bindAddress", "metricsPromExporterPort",
                                      "dataFolder", "consoleAllowedHosts"};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        if (slice_eq(key, slice_text(own[i]))) return true;
    return false;
}

static void drop_own(struct table *t)
{
    size_t n = 0;
    for (size_t row = 0; row < table_rows(t); row++) {
        if (is_its_own(t->cells.items[row * t->width + 1].text)) continue;
        memmove(&t->cells.items[n++ * t->width], &t->cells.items[row * t->width], t->width * sizeof *t->cells.items);
    }
    t->cells.count = n * t->width;
}

static struct table *read_configs(struct job *j)
{
    struct table *t = OUTCOME_TABLE(&j->outcome, "config", config_columns);
    for (size_t i = 0; i < j->replies.list.count; i++)
        if (job_good(j, j->replies.list.items[i]))
            broker_put_properties(j, t, j->replies.list.items[i]->broker.address, j->replies.list.items[i]->body);
    return t;
}

static void on_config(struct job *j)
{
    struct slice key = slice_trim(job_param(j, "key"));
    struct table *t = read_configs(j);
    if (key.n) keep_key(t, key);
    table_sort(t, 2);
    if (param_has(j->params, "describe")) broker_describe_config(j, t);
    if (key.n && !table_rows(t) && !j->failures.list.count) {
        job_fail(j, err_new(ERR_NOT_FOUND,
            "no broker has a key \"%.*s\"; 'skylark admin broker config get' lists the keys",
                            SLICE_ARG(key)));
        return;
    }
    job_end_with(j, &j->replies);
}

static void on_diff(struct job *j)
{
    struct table *t = read_configs(j);
    drop_own(t);
    if (t->cells.count) qsort(t->cells.items, table_rows(t), t->width * sizeof *t->cells.items, by_key);
    keep_different(t, j->replies.list.count - j->failures.list.count);
    j->bad = table_rows(t) > 0;
    if (!j->bad) outcome_line(&j->outcome, "%zu brokers have the same settings", j->replies.list.count - j->failures.list.count);
    job_end_with(j, &j->replies);
}

static void ask_config(struct job *j)
{
    struct request r = {.code = REQUEST_GET_BROKER_CONFIG};
    job_ask_all(j, &r, on_config);
}

static void ask_diff(struct job *j)
{
    struct request r = {.code = REQUEST_GET_BROKER_CONFIG};
    job_ask_all(j, &r, on_diff);
}

static void get_config(struct job *j) { job_replicas(j, ask_config); }
static void diff_config(struct job *j) { job_replicas(j, ask_diff); }

static const struct param get_params[] = {BROKER_OR_CLUSTER, {.name = NULL}};
static const struct param short_get_params[] = {
    {"key", NULL, PARAM_MORE, "KEY", NULL},
    {"describe", NULL, PARAM_SWITCH, NULL,
     "Add each key's default, its meaning, and whether it can change while running."},
    {"cluster", NULL, PARAM_VALUE, "CLUSTER", "Only the brokers of this cluster."},
    {.name = NULL},
};
static const struct param diff_params[] = {{"cluster", NULL, PARAM_VALUE, "CLUSTER",
    "Only the brokers of this cluster."}, {.name = NULL}};

/* --- set --- */

/* The body of a successful reply is a warning. */
static void on_set(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        if (r->code || !r->body.n) continue;
        char *warning = must_dup(r->body);
        loss_note(j, warning);
        free(warning);
    }
    broker_end_changes(j, "configuration updated");
}

static void send_set(struct job *j)
{
    struct request r = {.code = REQUEST_UPDATE_BROKER_CONFIG, .body = broker_property_line(j)};
    rollout_ask_all(j, &r, on_set);
}

static void ask_set(struct job *j)
{
    loss_add_change(j, (struct loss_change){.settings = broker_property_line(j)});
    loss_check(j, send_set);
}

static void set_config(struct job *j)
{
    struct rollout_choice choice = {.key = slice_trim(job_param(j, "key"))};
    err_t e = param_bool(j->params, "updateAllBroker", false, &choice.with_slaves);
    if (e) job_fail(j, e);
    else rollout_find(j, choice, ask_set);
}

/* A Java broker would ignore the field and report success, so each writer is asked for its mode. */
static void ask_unset(struct job *j)
{
    struct frame_field *unset = job_take(j, sizeof *unset);
    *unset = (struct frame_field){UNSET_FIELD, slice_trim(job_param(j, "key"))};
    struct request request = {.code = REQUEST_UPDATE_BROKER_CONFIG, .extra = unset, .extra_count = 1};
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        struct definitions_report report;
        if (rollout_read_report(j, r, &report) ? !definitions_report_is_managed(&report)
                                               : r->code == ERR_NOT_SUPPORTED) {
            r->code = ERR_REFUSED;
            r->text = SLICE("it keeps its own settings; set the key to the value that you want");
        }
        if (job_good(j, r)) rollout_ask(j, &r->broker, &request, NULL);
    }
    if (j->asked.list.count) rollout_wait(j, on_set);
    else job_end_with(j, &j->replies);
}

static void ask_modes(struct job *j)
{
    for (size_t i = 0; i < j->brokers.list.count; i++)
        rollout_ask_report(j, &j->brokers.list.items[i].broker, false, NULL);
    job_wait(j, ask_unset);
}

static void check_unset(struct job *j)
{
    loss_add_change(j, (struct loss_change){.unset_keys = slice_trim(job_param(j, "key"))});
    loss_check(j, ask_modes);
}

static void unset_config(struct job *j) { rollout_find_writers(j, check_unset); }

static const struct param unset_params[] = {
    {"key", NULL, PARAM_WORD, "KEY", NULL},
    {"cluster", NULL, PARAM_VALUE, "CLUSTER", "Only this cluster (default: all)."},
    PARAM_DRY_RUN,
    {.name = NULL},
};
static const struct param set_params[] = {
    BROKER_OR_CLUSTER,
    {"updateAllBroker", "a", PARAM_VALUE, "BOOL", "With -c, also update slaves."},
    {"key", "k", PARAM_NEEDED, "KEY", "Configuration key."},
    {"value", "v", PARAM_NEEDED, "VALUE", "New value."},
    {.name = NULL},
};
static const struct param short_set_params[] = {
    {"key", NULL, PARAM_WORD, "KEY", NULL},
    {"value", NULL, PARAM_WORD, "VALUE", NULL},
    {"cluster", NULL, PARAM_VALUE, "CLUSTER",
     "Only the masters of this cluster (default: all masters)."},
    PARAM_DRY_RUN,
    {.name = NULL},
};

/* --- name servers --- */

static void on_names_config(struct job *j)
{
    struct table *t = OUTCOME_TABLE(&j->outcome, "config", names_columns);
    for (size_t i = 0; i < j->replies.list.count; i++)
        if (job_good(j, j->replies.list.items[i]))
            broker_put_properties(j, t, j->replies.list.items[i]->broker.address, j->replies.list.items[i]->body);
    table_sort(t, 2);
    job_end_with(j, &j->replies);
}

static void get_names_config(struct job *j)
{
    struct request r = {.code = REQUEST_GET_NAMESRV_CONFIG};
    job_ask_names(j, &r);
    job_wait(j, on_names_config);
}

static const struct column told_columns[] = {{"namesrvAddr", CELL_TEXT}};

static void on_names_told(struct job *j)
{
    struct replies all = j->replies;
    struct table *t = OUTCOME_TABLE(&j->outcome, "nameServers", told_columns);
    for (size_t i = 0; i < all.list.count; i++)
        if (job_good(j, all.list.items[i])) row_text(t, all.list.items[i]->broker.address);
    job_end_with(j, &all);
}

static void ask_names(struct job *j, const struct request *r)
{
    job_ask_names(j, r);
    job_wait(j, on_names_told);
}

static void set_names_config(struct job *j)
{
    struct request r = {.code = REQUEST_UPDATE_NAMESRV_CONFIG, .body = broker_property_line(j)};
    ask_names(j, &r);
}

static void put_kv(struct job *j)
{
    struct put_kv_header *h = job_take(j, sizeof *h);
    *h = (struct put_kv_header){.key = slice_trim(job_param(j, "key")), .namespace = slice_trim(job_param(j, "namespace")), .value = slice_trim(job_param(j, "value"))};
    struct request r = {.code = REQUEST_PUT_KV_CONFIG, .kind = &put_kv_kind, .header = h};
    ask_names(j, &r);
}

static void delete_kv(struct job *j)
{
    struct delete_kv_header *h = job_take(j, sizeof *h);
    *h = (struct delete_kv_header){.key = slice_trim(job_param(j, "key")), .namespace = slice_trim(job_param(j, "namespace"))};
    struct request r = {.code = REQUEST_DELETE_KV_CONFIG, .kind = &delete_kv_kind, .header = h};
    ask_names(j, &r);
}

static const struct param names_set_params[] = {
    {"key", "k", PARAM_NEEDED, "KEY", "Configuration key."},
    {"value", "v", PARAM_NEEDED, "VALUE", "New value."},
    {.name = NULL},
};
static const struct param kv_params[] = {
    {"namespace", "s", PARAM_NEEDED, "NAMESPACE", "Namespace of the key."},
    {"key", "k", PARAM_NEEDED, "KEY", "Key name."},
    {"value", "v", PARAM_NEEDED, "VALUE", "New value."},
    {.name = NULL},
};
static const struct param delete_kv_params[] = {
    {"namespace", "s", PARAM_NEEDED, "NAMESPACE", "Namespace of the key."},
    {"key", "k", PARAM_NEEDED, "KEY", "Key name."},
    {.name = NULL},
};

static const char *conceal_secret(const struct admin_value *values, size_t count,
                                  struct slice value)
{
    bool is_secret = secret_key_is_inside(value);
    for (size_t i = 0; i < count; i++) {
        is_secret |= !strcmp(values[i].name, "key") && secret_key_is_likely(values[i].value);
    }
    return is_secret ? "\"${SECRET:?}\"" : NULL;
}

const struct command broker_config_commands[] = {
    {.name = "broker config get", .params = short_get_params, .start = get_config,
     .summary = "Show the brokers' configuration, or one key.",
     .result = "config:[brokerAddr key! value live:bool default help]!",
     .routes =
         API_ROUTES({"GET", "/brokers/{brokerAddr}/config", "getBrokerConfig",
                     API_PARAMS(API_BROKER), .list = "config",
                     .summary = "Show a broker's configuration.", .fixed_option = "describe"})},
    {.name = "broker config set", .params = short_set_params, .start = set_config,
     .summary = "Set a configuration key on all masters.",
     .help = "Set a configuration key on all masters, on those of one cluster, or with -b on\n"
             "one broker. Keys that need a restart are refused.\n\n"
             "Example:\n"
             "  skylark admin broker config set fileReservedTime 48\n",
     .result = SHAPE_CHANGED SHAPE_LOSSES,
     .routes =
         API_ROUTES({"PATCH", "/brokers/{brokerAddr}/config", "setBrokerConfig",
                     API_PARAMS(API_BROKER,
                                {"key", .pattern = "^[A-Za-z][A-Za-z0-9._-]*$", .max = 255,
                                 .is_required = true, .help = "Configuration key."},
                                {"value", .max = 4096, .is_required = true, .may_be_empty = true,
                                 .conceal = conceal_secret, .help = "New value."},
                                API_DRY_RUN),
                     .summary = "Set a configuration key on one broker."})},
    {.name = "broker config unset", .params = unset_params, .start = unset_config,
     .summary = "Remove a key from the settings of a managed cluster.",
     .help = "Remove the cluster's value of a key and all groups' overrides, so that each\n"
             "broker's file applies again. With -b, remove only that group's override.\n\n"
             "Example:\n"
             "  skylark admin broker config unset fileReservedTime\n",
     .result = SHAPE_CHANGED SHAPE_LOSSES},
    {.name = "broker config diff", .params = diff_params, .start = diff_config,
     .summary = "Show keys that differ between brokers; exit status 1 if any do.",
     .result = "message config:[brokerAddr key value]"},
    {.name = "getBrokerConfig", .params = get_params, .one_of = "brokerAddr|clusterName", .start = get_config,
     .summary = "Show the configuration of brokers.", .result = "config:[brokerAddr key value]"},
    {.name = "updateBrokerConfig", .params = set_params, .one_of = "brokerAddr|clusterName", .start = set_config,
     .summary = "Set a configuration key on brokers.", .result = SHAPE_CHANGED SHAPE_LOSSES},
    {.name = "getNamesrvConfig", .start = get_names_config,
     .summary = "Show the configuration of the name servers.",
     .result = "config:[namesrvAddr key value]"},
    {.name = "updateNamesrvConfig", .params = names_set_params, .start = set_names_config,
     .summary = "Set a configuration key on the name servers.",
     .result = "nameServers:[namesrvAddr]"},
    {.name = "updateKvConfig", .params = kv_params, .start = put_kv,
     .summary = "Create or update a key-value entry on the name servers.",
     .result = "nameServers:[namesrvAddr]"},
    {.name = "deleteKvConfig", .params = delete_kv_params, .start = delete_kv,
     .summary = "Delete a key-value entry from the name servers.",
     .result = "nameServers:[namesrvAddr]"},
    {.name = NULL},
};
