/* Judges the merged configuration and the store before anything is opened or written. */
#include "app/launch/launch.h"

#include "app/hosted_broker.h"
#include "app/launch/dev.h"
#include "app/launch/security.h"
#include "app/launch/shards.h"
#include "app/start_file.h"
#include "server/certificate.h"
#include "base/config/config_rules.h"
#include "base/utf8.h"
#include "console/console.h"
#include "net/client_limits.h"
#include "object_store/object_store.h"
#include "object_store/seal.h"
#include "os/network.h"
#include "os/process.h"
#include "telemetry/pusher.h"
#include "store_tools/store_tools.h"
#include "http_target/curl_client.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

/* Without the key, the broker would miss what the Java broker has kept in RocksDB. */
static err_t advise_conversion(struct slice key, err_t e)
{
    const char *accepted;
    const char *why = config_restriction(CONFIG_BROKER, key, &accepted);
    if (!why || !strstr(why, "RocksDB")) return e;
    err_t advice = err_new(err_code(e),
                           "%s. If a Java broker has run with it, first run 'skylark store "
                           "convert' with the unchanged configuration",
                           err_text(e));
    err_free(e);
    return advice;
}

static void add_verdict(void *ctx, struct slice key, err_t e)
{
    struct launch *l = ctx;
    char name[128];
    if (!e) return;
    e = advise_conversion(key, e);
    snprintf(name, sizeof name, "%.*s", SLICE_ARG(key));
    const struct setting *given = settings_find(&l->settings, name);
    findings_error(&l->findings, given && given->origin ? err_in(e, "%s", given->origin) : e);
}

static void warn_of_superseded_keys(struct launch *l, const struct config *c)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&c->ignored, &at));) {
        const char *why = config_why_superseded(c, entry->key);
        err_t e = config_check_restricted(c->owner, entry->key, slice_text(entry->value));
        if (e && why)
            findings_warn(&l->findings, "config.suspicious", "%.*s has no effect: %s",
                          SLICE_ARG(entry->key), why);
        err_drop(e, "config_check() reports it, unless the key is superseded");
    }
}

static void check_values(struct launch *l, const struct config *c, enum config_owner role)
{
    if (!c) return;
    config_check(c, add_verdict, l);
    warn_of_superseded_keys(l, c);
    struct config of_role = *c; /* borrows the texts */
    of_role.owner = role;
    findings_error(&l->findings, tls_check_config(&of_role));
}

static bool is_foreign_address(const struct addr *address)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_scope_id = address->scope};
    memcpy(&v4.sin_addr, address->ip, sizeof v4.sin_addr);
    memcpy(&v6.sin6_addr, address->ip, sizeof v6.sin6_addr);
    int fd = socket(address->v6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    int failed = address->v6 ? bind(fd, (struct sockaddr *)&v6, sizeof v6)
                             : bind(fd, (struct sockaddr *)&v4, sizeof v4);
    bool is_foreign = failed && errno == EADDRNOTAVAIL;
    close(fd);
    return is_foreign;
}

static err_t check_listen_host(const char *key, const char *host)
{
    struct addr address;
    err_t e = err_in(network_resolve(slice_text(host), 0, &address), "%s", key);
    if (e || !is_foreign_address(&address)) return e;
    return err_new(ERR_CONFIG, "%s: %s is not an address of this machine", key, host);
}

static void check_process(struct launch *l, const struct config *c)
{
    struct findings *f = &l->findings;
    struct client_limits limits;
    struct pusher_target target;
    findings_error(f, check_listen_host("bindAddress", c->netty.bind_address));
    if (c->edge.proxy_address && *c->edge.proxy_address)
        findings_error(f, check_listen_host("proxyBindAddress", c->edge.proxy_address));
    findings_error(f, client_limits_choose(c, machine_memory_bytes(), INT32_MAX, &limits));
    if (c->metrics.exporter == METRICS_PROM && c->metrics.host)
        findings_error(f, check_listen_host("metricsPromExporterHost", c->metrics.host));
    if (c->metrics.exporter == METRICS_OTLP_GRPC && c->metrics.grpc_target)
        findings_error(f, pusher_target_read(c->metrics.grpc_target, &target));
}

static void check_console(struct launch *l, const struct config *c)
{
    if (slice_text(c->skylark.console_address).n)
        findings_error(&l->findings,
                       check_listen_host("consoleBindAddress", c->skylark.console_address));
    findings_error(&l->findings,
                   err_in(console_check_hosts(c->skylark.console_hosts), "consoleAllowedHosts"));
    findings_error(&l->findings,
                   err_in(console_check_prefix(c->skylark.console_prefix), "consolePathPrefix"));
}

enum { PORTS_MAX = 3 * SHARDS_MAX + 7 };

struct ports {
    struct {
        char key[64];
        int32_t number;
    } items[PORTS_MAX];
    size_t count;
};

/* A number of 0 or less means no port, or any free one. `owner` follows the key in errors. */
static void claim_port(struct launch *l, struct ports *ports, const char *key, const char *owner,
                       int32_t number)
{
    char *name = ports->items[ports->count].key;
    if (number <= 0) return;
    snprintf(name, sizeof ports->items->key, "%s%s", key, owner);
    if (number > UINT16_MAX)
        findings_error(&l->findings,
                       err_new(ERR_CONFIG, "%s would be %d, above 65535: lower it or shardPortStep",
                               name, number));
    for (size_t i = 0; i < ports->count; i++) {
        if (ports->items[i].number != number) continue;
        findings_error(&l->findings, err_new(ERR_CONFIG, "%s and %s are both port %d",
                                             ports->items[i].key, name, number));
    }
    ports->items[ports->count++].number = number;
}

/* A single master that needs no replica runs even if its replication port is taken. */
static void claim_shard_ports(struct launch *l, struct ports *ports, size_t index)
{
    char owner[32] = "";
    const struct config *c = l->shards[index];
    const struct config_store *store = &c->store;
    bool needs_replicas =
        store->role != SLAVE && (store->in_sync_replicas > 1 || store->min_in_sync_replicas > 1);
    needs_replicas = c->broker.listen_port && (needs_replicas || c->broker.controller_mode);
    if (index) snprintf(owner, sizeof owner, " of shard %zu", index);
    claim_port(l, ports, "listenPort", index ? owner : " of the broker", c->broker.listen_port);
    claim_port(l, ports, "the VIP channel (listenPort - 2)", owner, c->broker.listen_port - 2);
    if (needs_replicas || l->shard_count > 1)
        claim_port(l, ports, "haListenPort", owner, store->ha_port);
}

static void check_ports_differ(struct launch *l)
{
    const struct config *main = launch_main_config(l);
    int32_t one_port = l->proxy ? l->proxy->edge.one_port : 0;
    struct ports ports = {0};
    claim_port(l, &ports, "onePort", "", one_port);
    for (size_t i = 0; !one_port && i < l->shard_count; i++) {
        claim_shard_ports(l, &ports, i);
    }
    if (l->namesrv && !one_port)
        claim_port(l, &ports, "listenPort", " of the name server", l->namesrv->namesrv.listen_port);
    if (l->proxy && !one_port) {
        claim_port(l, &ports, "grpcServerPort", "", l->proxy->edge.grpc_port);
        claim_port(l, &ports, "remotingListenPort", "", l->proxy->edge.remoting_port);
    }
    if (l->proxy && l->proxy->edge.mqtt_enabled)
        claim_port(l, &ports, "mqttListenPort", "", l->proxy->edge.mqtt_port);
    if (main->metrics.exporter == METRICS_PROM && !main->metrics.host)
        claim_port(l, &ports, "metricsPromExporterPort", "", main->metrics.port);
    if (l->console && !main->skylark.console_address &&
        settings_find(&l->settings, "consoleListenPort"))
        claim_port(l, &ports, "consoleListenPort", "", main->skylark.console_port);
}

static err_t check_roles(const struct launch *l)
{
    const struct config *c = launch_main_config(l);
    if (c->edge.one_port && l->roles != CONFIG_SERVER)
        return err_new(
            ERR_CONFIG,
            "onePort needs a name server and a broker in one process: use skylark server");
    if (c->edge.one_port && !l->proxy)
        return err_new(ERR_CONFIG, "onePort and proxyEnable=false contradict each other: the proxy "
                                   "has that port");
    if (c->edge.mqtt_enabled && l->broker && !l->proxy)
        return err_new(ERR_CONFIG,
                       "mqttEnable needs the proxy, which has the MQTT port: use skylark server "
                       "without proxyEnable=false, or skylark proxy");
    return NULL;
}

static void skip_controller_key(struct launch *l, const char *key, bool *value)
{
    if (*value)
        findings_warn(&l->findings, "config.corrected",
                      "%s has no effect without enableControllerMode", key);
    *value = false;
}

static void skip_copies_key(struct launch *l, const char *key, int32_t *copies)
{
    if (*copies <= 1) return;
    findings_warn(&l->findings, "config.corrected",
                  "%s has no effect with brokerRole=ASYNC_MASTER, which waits for no slave", key);
    *copies = 1;
}

/* A template for all replicas leaves keys in a file that Java does not read in that role. */
static void skip_keys_of_other_replicas(struct launch *l, struct config *c)
{
    if (c->broker.controller_mode) return;
    skip_controller_key(l, "allAckInSyncStateSet", &c->broker.controller_all_ack);
    if (c->store.etcd_endpoints) return;
    skip_controller_key(l, "asyncLearner", &c->broker.controller_learner);
    if (c->store.role == ASYNC_MASTER) {
        skip_copies_key(l, "inSyncReplicas", &c->store.in_sync_replicas);
        skip_copies_key(l, "minInSyncReplicas", &c->store.min_in_sync_replicas);
    }
    if (c->store.role == SLAVE || c->broker.id || !c->store.ha_master_address) return;
    findings_warn(&l->findings, "config.corrected", "haMasterAddress has no effect on a master");
    launch_derive(l, c, "haMasterAddress", "%s", "");
}

static err_t check_object_store(const struct config *c)
{
    struct object_store_options objects = object_store_options_of(c);
    struct seal_keys keys;
    objects.home = c->store.root;
    err_t e = object_store_check(&objects, fs_real());
    if (e || !c->store.backup_key_file) return e;
    if (!object_store_is_configured(&objects))
        return err_new(ERR_CONFIG, "backupKeyFile needs tieredStoreFilePath, or "
                                   "objectStoreEndpoint and objectStoreBucket");
    e = seal_keys_load(fs_real(), c->store.backup_key_file, &keys);
    seal_keys_wipe(&keys);
    return e;
}

static void check_broker(struct launch *l, struct config *c)
{
    struct findings *f = &l->findings;
    if (l->arguments->java_name) skip_keys_of_other_replicas(l, c);
    findings_error(f, broker_check_config(c));
    findings_error(f, hosted_broker_check(c));
    struct curl_client_options webhooks = {.allowed_hosts = c->broker.rule_allowed_hosts,
                                           .trust_path = c->broker.rule_trust_path};
    findings_error(f, curl_client_check(&webhooks));
    findings_error(f, check_object_store(c));
    if (c->store.backup_key_file) settings_warn_if_exposed(c->store.backup_key_file, f);
    bool has_ha_port = c->store.ha_port && (settings_find(&l->settings, "haListenPort") ||
                                            map_get(&c->changed, SLICE("haListenPort")));
    if (!has_ha_port && c->broker.listen_port > 0 && c->broker.listen_port < UINT16_MAX)
        c->store.ha_port = c->broker.listen_port + 1;
    c->store.min_in_sync_replicas = config_min_in_sync_replicas(c);
    if (c->broker.controller_mode) return; /* The controller assigns the role and the id. */
    if (c->store.role == SYNC_MASTER && c->store.in_sync_replicas == 1 &&
        c->store.min_in_sync_replicas == 1 && !c->store.etcd_endpoints)
        findings_warn(f, "broker.no_replicas role=SYNC_MASTER",
                      "brokerRole=SYNC_MASTER waits for no slave while inSyncReplicas is 1: set "
                      "inSyncReplicas=2");
    if (c->store.etcd_endpoints && !c->broker.name)
        findings_warn(f, "config.suspicious",
                      "etcdEndpoints is set without brokerName, so this broker forms a group named "
                      "after its host: give all replicas the same brokerName");
    if (c->store.etcd_endpoints && l->namesrv && !slice_text(c->broker.namesrv_addr).n)
        findings_warn(f, "config.suspicious",
                      "etcdEndpoints is set without namesrvAddr, so this server's clients find no "
                      "topics while another replica leads: list all servers in namesrvAddr");
    if (c->store.role == SLAVE || !c->broker.id) return;
    findings_warn(f, "config.corrected",
                  "brokerId=%" PRId64 " is replaced by 0, the id of every master (brokerRole)",
                  c->broker.id);
    c->broker.id = 0;
}

static int64_t whole_entries(int64_t bytes)
{
    enum { QUEUE_ENTRY_BYTES = 20 };
    return (bytes + QUEUE_ENTRY_BYTES - 1) / QUEUE_ENTRY_BYTES * QUEUE_ENTRY_BYTES;
}

/* Releases up to 4.5.1 spelled the size keys with one p; later ones skip that spelling. The files
 * of the store tell which kind of release wrote them. */
static void adopt_legacy_size(struct launch *l, const char *legacy_key, const char *key,
                              int64_t found_bytes, int64_t *configured_bytes)
{
    const struct setting *legacy = settings_find(&l->settings, legacy_key);
    int64_t bytes = 0;
    if (!legacy || settings_find(&l->settings, key) || found_bytes == *configured_bytes) return;
    if (!slice_to_i64(slice_trim(slice_text(legacy->value)), &bytes)) return;
    if (bytes <= 0 || bytes > INT32_MAX) return;
    if (found_bytes != bytes && found_bytes != whole_entries(bytes)) return;
    *configured_bytes = found_bytes;
    findings_warn(&l->findings, "config.corrected",
                  "%s applies as %s, because the files of the store have that size", legacy_key,
                  key);
}

/* A crash can leave the newest file short; recovery repairs that. */
static void check_file_size(struct launch *l, const char *root, const struct store_survey *survey,
                            const char *key, int64_t found_bytes, int64_t configured_bytes)
{
    if (!found_bytes || found_bytes == configured_bytes) return;
    if (survey->was_killed && found_bytes < configured_bytes) return;
    findings_error(&l->findings,
                   err_new(ERR_CONFIG,
                           "the store in %s has files of %" PRId64 " bytes, but files of %" PRId64
                           " bytes are configured: set %s=%" PRId64,
                           root, found_bytes, configured_bytes, key, found_bytes));
}

/* Without this the start would delete the consume queues, which point into a log it cannot see. */
static err_t check_log_is_present(const struct config *c, const struct store_survey *survey)
{
    if (survey->has_log || !survey->queue_file_bytes || !survey->has_checkpoint) return NULL;
    return err_new(ERR_CONFIG,
                   "the store in %s has consume queues, but no commit log: set storePathCommitLog, "
                   "and check that its disk is mounted (RocketMQ before 4.9.4 kept the log in "
                   "~/store/commitlog, whatever storePathRootDir said). To start without the "
                   "messages, remove the file checkpoint",
                   c->store.root);
}

/* Java reads a properties file as ISO 8859-1, so it gave a UTF-8 path another name on disk. */
static err_t check_path_encoding(const char *root)
{
    char as_java[PATH_MAX];
    size_t length = 0;
    for (const char *p = root; *p && length + UTF8_MAX_BYTES < sizeof as_java; p++) {
        length += utf8_encode((uint8_t)*p, (uint8_t *)as_java + length);
    }
    as_java[length] = 0;
    if (!strcmp(as_java, root) || access(as_java, F_OK)) return NULL;
    return err_new(ERR_CONFIG,
                   "storePathRootDir=%s holds no store, but %s exists: Java reads the file as "
                   "ISO 8859-1. Rename that directory",
                   root, as_java);
}

static void check_java_users(struct launch *l, const struct config *c)
{
    char marker[PATH_MAX];
    snprintf(marker, sizeof marker, "%s/config/users.imported", c->store.root);
    if (!access(marker, F_OK)) return;
    err_t e = err_new(ERR_CONFIG,
                      "%s/config/users holds users in RocksDB, which a broker does not read: "
                      "import them with 'skylark admin acl import' and its options --rocksdb and "
                      "--store, or move that directory out of the store",
                      c->store.root);
    if (!c->security.authentication) {
        findings_warn(&l->findings, "config.users_not_read", "%s", err_text(e));
        err_free(e);
        return;
    }
    findings_error(&l->findings, e);
}

/* skylark.service keeps its store in DIR/store, and skylark@broker in DIR/broker/store. */
static void warn_of_other_unit(struct launch *l, const char *root)
{
    const char *own = l->namesrv ? "/store" : "/broker/store";
    const char *other = l->namesrv ? "/broker/store" : "/store";
    int length = (int)strlen(root) - (int)strlen(own);
    char log[PATH_MAX];
    if (length < 0 || strcmp(root + length, own) != 0) return;
    snprintf(log, sizeof log, "%.*s%s/commitlog", length, root, other);
    if (access(log, F_OK)) return;
    findings_warn(&l->findings, "config.suspicious",
                  "the store in %s is empty, and another lies beside it: to keep its messages and "
                  "topics, stop its server and set storePathRootDir=%.*s%s",
                  root, length, root, other);
}

static void check_store(struct launch *l, struct config *c)
{
    struct store_survey survey;
    struct tools_options options = {
        .fs = fs_real(),
        .folder = c->store.root,
        .log_folder = c->store.log_folder,
        .read_only_folders = c->store.read_only_folders,
    };
    err_t e = tools_survey(&options, &survey);
    if (err_code(e) == ERR_IO)
        e = err_in(e, "cannot read the store (another directory: storePathRootDir or --data DIR)");
    bool failed = e;
    findings_error(&l->findings, e);
    if (failed) return;
    findings_error(&l->findings, check_log_is_present(c, &survey));
    if (!survey.has_log) findings_error(&l->findings, check_path_encoding(c->store.root));
    if (!survey.has_log) warn_of_other_unit(l, c->store.root);
    if (survey.has_rocksdb_users) check_java_users(l, c);
    dev_fit_store(l, c, survey.log_file_bytes);
    adopt_legacy_size(l, "mapedFileSizeCommitLog", "mappedFileSizeCommitLog", survey.log_file_bytes,
                      &c->store.log_file_bytes);
    adopt_legacy_size(l, "mapedFileSizeConsumeQueue", "mappedFileSizeConsumeQueue",
                      survey.queue_file_bytes, &c->store.queue_file_bytes);
    check_file_size(l, c->store.root, &survey, "mappedFileSizeCommitLog", survey.log_file_bytes,
                    c->store.log_file_bytes);
    check_file_size(l, c->store.root, &survey, "mappedFileSizeConsumeQueue",
                    survey.queue_file_bytes, whole_entries(c->store.queue_file_bytes));
}

static err_t check_definitions_file(const struct launch *l)
{
    if (!l->broker || !l->broker->skylark.definitions_file) return NULL;
    if (!l->namesrv && !l->broker->broker.namesrv_addr)
        return err_new(ERR_CONFIG, "definitionsFile needs namesrvAddr");
    return start_file_check(l->broker->skylark.definitions_file);
}

void launch_preflight(struct launch *l)
{
    for (size_t i = 0; i < l->shard_count; i++) {
        check_values(l, l->shards[i], CONFIG_BROKER);
    }
    check_values(l, l->namesrv, CONFIG_NAMESRV);
    check_values(l, l->proxy, CONFIG_PROXY);
    findings_error(&l->findings, check_roles(l));
    shards_preflight(l);
    for (size_t i = 0; i < l->shard_count; i++) {
        check_broker(l, l->shards[i]);
    }
    security_preflight(l);
    findings_error(&l->findings, check_definitions_file(l));
    check_ports_differ(l);
    check_process(l, launch_main_config(l));
    if (l->console) check_console(l, l->console);
    for (size_t i = 0; i < l->shard_count; i++) {
        if (l->shards[i]->store.root) check_store(l, l->shards[i]);
    }
}

void launch_preflight_console(struct launch *l)
{
    check_values(l, l->console, CONFIG_PROXY);
    check_console(l, l->console);
}
