#include "app/shard.h"

#include "app/private_files.h"
#include "base/log.h"
#include "base/log_tag.h"
#include "net/loop.h"
#include "os/network.h"
#include "os/process.h"
#include "os/random.h"
#include "http_target/curl_client.h"
#include "net/loop_meter.h"
#include "os/saved_table.h"
#include "server/recovery_status.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { ACCOUNTS_FILE_MAX_BYTES = 1 << 30 };

static bool is_set(const char *text)
{
    return text && *text;
}

static bool is_alone(const struct shard *shard)
{
    return shard->options.first_config->broker.shards == 1;
}

/* --- addresses --- */

static bool is_literal(const char *host)
{
    struct addr parsed;
    char text[HOST_NAME_MAX_TEXT + 16];
    snprintf(text, sizeof text, strchr(host, ':') && host[0] != '[' ? "[%s]:1" : "%s:1", host);
    err_t e = addr_parse(slice_text(text), &parsed);
    bool is_parsed = !e;
    err_free(e);
    return is_parsed;
}

/* Debian's /etc/hosts gives the machine's own name this address, which no client can use. */
static bool is_debian_host_address(const struct addr *address)
{
    char text[ADDR_TEXT_MAX];
    return !strcmp(addr_format_ip(address, text), "127.0.1.1");
}

/* brokerIP1 need only be resolvable by clients: a container often cannot resolve its own name. */
static void choose_advertised(const struct config *c, const struct addr *bound,
                              struct broker_options *o)
{
    const char *host = c->broker.ip1;
    o->advertised = o->default_advertised = network_reachable_address(bound);
    if (!is_set(host)) return;
    if (!is_literal(host)) o->advertised_host = host;
    err_t e = network_resolve(slice_text(host), bound->port, &o->advertised);
    if (e)
        log_warn("broker.host_unresolved why=\"%s\" text=\"routes carry brokerIP1, but message ids "
                 "carry an address of this machine\"",
                 err_text(e));
    else if (network_is_loopback(bound) && !network_is_loopback(&o->advertised))
        log_warn("broker.advertised_not_bound brokerIP1=%s bindAddress=%s text=\"clients reach "
                 "the broker only if something forwards that address\"",
                 host, c->netty.bind_address);
    if (o->advertised_host && is_debian_host_address(&o->advertised))
        o->advertised = o->default_advertised;
    err_free(e);
}

/* Behind onePort, the broker listens on a free port that only this machine reaches. */
static err_t choose_addresses(const struct shard *shard, struct broker_options *o)
{
    const struct config *c = shard->options.config;
    uint16_t shared_port = shard->options.shared_port;
    uint16_t port = shared_port ? shared_port : (uint16_t)c->broker.listen_port;
    err_t e = network_resolve(slice_text(c->netty.bind_address), port, &o->listen);
    if (e) return err_in(e, "bindAddress");
    choose_advertised(c, &o->listen, o);
    if (shared_port) o->listen = (struct addr){.ip = {127, 0, 0, 1}};
    return NULL;
}

static void record_addresses(struct shard *shard, const struct broker_options *o)
{
    char text[ADDR_TEXT_MAX];
    struct addr at = o->advertised;
    shard->bound = hosted_broker_address(shard->broker);
    shard->has_vip_port = o->listen.port > 2;
    shard->has_configured_host = is_set(o->config->broker.ip1);
    shard->local_port = hosted_broker_local_port(shard->broker);
    if (!at.port) at.port = shard->bound.port;
    if (o->advertised_host)
        snprintf(shard->address, sizeof shard->address, "%.300s:%u", o->advertised_host,
                 (unsigned)at.port);
    else
        snprintf(shard->address, sizeof shard->address, "%s", addr_format(&at, text));
}

/* Thread: the shard's loop. */
static void on_address_changed(void *ctx, const char *address)
{
    struct shard *shard = ctx;
    size_t size = sizeof *shard->changed_addresses;
    pthread_mutex_lock(&shard->address_lock);
    memmove(shard->changed_addresses[1], shard->changed_addresses[0],
            (SHARD_CHANGED_ADDRESSES - 1) * size);
    snprintf(shard->changed_addresses[0], size, "%s", address);
    pthread_mutex_unlock(&shard->address_lock);
}

/* Earlier addresses count too, because cached routes still carry them. */
bool shard_has_address(struct shard *shard, struct slice address)
{
    if (slice_eq(address, slice_text(shard->address))) return true;
    bool found = false;
    pthread_mutex_lock(&shard->address_lock);
    for (size_t i = 0; i < SHARD_CHANGED_ADDRESSES; i++) {
        found |= address.n && slice_eq(address, slice_text(shard->changed_addresses[i]));
    }
    pthread_mutex_unlock(&shard->address_lock);
    return found;
}

/* --- start --- */

static void table_path(const struct config *c, enum table_id id, char out[static PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/config/%s", c->store.root, saved_tables[id].file);
}

/* Sets `path` to the store's accounts file, or to its backup if a crash has left only that. Returns
 * whether the file exists. */
static bool find_accounts(const struct config *c, char path[static PATH_MAX])
{
    table_path(c, TABLE_ACCOUNTS, path);
    if (!access(path, F_OK)) return true;
    snprintf(path, PATH_MAX, "%s/config/%s.bak", c->store.root, saved_tables[TABLE_ACCOUNTS].file);
    return !access(path, F_OK);
}

/* Without this copy, a shard that is added to a locked server would refuse all its users. */
static err_t inherit_accounts(const struct shard *shard)
{
    const struct config *c = shard->options.config;
    char from[PATH_MAX], to[PATH_MAX];
    struct buf text = BUF_EMPTY;
    if (find_accounts(c, to) || !find_accounts(shard->options.first_config, from)) return NULL;
    snprintf(to, sizeof to, "%s/config", c->store.root);
    err_t e = fs_make_durable_folder(fs_real(), to);
    table_path(c, TABLE_ACCOUNTS, to);
    if (!e) e = fs_read_file(fs_real(), from, ACCOUNTS_FILE_MAX_BYTES, &text);
    if (!e) e = fs_replace_secret_file(fs_real(), to, buf_slice(&text));
    if (!e) log_info("shard.accounts_copied from=%s", from);
    buf_done(&text);
    return err_in(e, "copy the users of shard 0");
}

/* Without this copy, rules and webhooks would not serve the queues of a shard that is added. */
static err_t inherit_bridges(const struct shard *shard)
{
    const char *root = shard->options.config->store.root;
    char from[PATH_MAX], to[PATH_MAX];
    struct buf text = BUF_EMPTY;
    table_path(shard->options.first_config, TABLE_BRIDGES, from);
    snprintf(to, sizeof to, "%s/config", root);
    if (!access(to, F_OK) || access(from, F_OK)) return NULL;
    err_t e = fs_read_file(fs_real(), from, ACCOUNTS_FILE_MAX_BYTES, &text);
    if (!e) e = fs_make_durable_folder(fs_real(), to);
    table_path(shard->options.config, TABLE_BRIDGES, to);
    if (!e) e = fs_replace_secret_file(fs_real(), to, buf_slice(&text));
    if (!e) log_info("shard.bridges_copied from=%s", from);
    buf_wipe(&text);
    return err_in(e, "copy the mirrors, rules and webhooks of shard 0");
}

static err_t open_tls(struct shard *shard)
{
    struct certificate_options options = {
        .config = shard->options.config,
        .server = CONFIG_BROKER,
        .keep_generated = shard->options.keep_generated,
        .tasks = &shard->loop->tasks,
    };
    return server_tls_open(&shard->tls, &options);
}

static err_t open_webhooks(struct shard *shard)
{
    const struct config *c = shard->options.config;
    struct curl_client_options options = {.tasks = &shard->loop->tasks,
                                          .allowed_hosts = c->broker.rule_allowed_hosts,
                                          .trust_path = c->broker.rule_trust_path};
    return curl_client_new(&options, &shard->webhooks);
}

static void report_registered(struct mail *mail)
{
    const struct shard *shard = LIST_OWNER(mail, struct shard, registered);
    shard->options.registered(shard->options.ctx);
}

/* Thread: the shard's loop. */
static void on_first_registration(void *ctx)
{
    struct shard *shard = ctx;
    shard->registered.deliver = report_registered;
    tasks_post(shard->options.host_tasks, &shard->registered);
}

static err_t open_broker(struct shard *shard)
{
    struct config *c = shard->options.config;
    size_t index = shard->options.index;
    struct broker_options o = {
        .loop = shard->loop,
        .fs = fs_real(),
        .config = c,
        .resolve = network_resolve_all,
        .server_tls = certificate_tls(shard->tls.certificate),
        .client_tls = shard->tls.client,
        .replication_tls = &shard->tls.replication,
        .webhooks = shard->webhooks,
        .local_namesrv = shard->options.local_namesrv,
        .local_namesrv_at = shard->options.local_namesrv_at,
        .first_registration_done = on_first_registration,
        .address_changed = on_address_changed,
        .events_ctx = shard,
        .shard_index = index,
        .seed = random_seed(),
        .mono_us = process_mono_us,
        .recovery_progress = recovery_status_report,
        .inspect = inspect_host,
        .inspect_ctx = &shard->inspector,
        .definitions =
            shard_definitions_home(shard->options.definitions, index, &shard->loop->tasks),
    };
    bool inherits = index && !shard_definitions_include(shard->options.definitions, index);
    err_t e = choose_addresses(shard, &o);
    if (!e && inherits) e = inherit_bridges(shard); /* First: it looks for config/. */
    if (!e && inherits) e = inherit_accounts(shard);
    if (!e) e = hosted_broker_new(&o, &shard->broker);
    if (e) return e;
    private_files_protect(c);
    record_addresses(shard, &o);
    return NULL;
}

static void name_shard(struct shard *shard)
{
    struct buf label = BUF_EMPTY;
    buf_put_text(&label, "broker");
    if (!is_alone(shard)) {
        buf_printf(&label, " %s", shard->options.config->broker.name);
        snprintf(shard->log_tag, sizeof shard->log_tag, " shard=%zu", shard->options.index);
    }
    shard->label = must_dup(buf_slice(&label));
    buf_done(&label);
}

err_t shard_open(struct shard *shard, const struct shard_options *options)
{
    const struct config *c = options->config;
    shard->options = *options;
    pthread_mutex_init(&shard->address_lock, NULL);
    name_shard(shard);
    if (is_set(c->broker.namesrv_addr)) shard->namesrv_addr = must_strdup(c->broker.namesrv_addr);
    snprintf(shard->inspector.store, sizeof shard->inspector.store, "%s", c->store.root);
    snprintf(shard->inspector.loop, sizeof shard->inspector.loop, "%s", shard->label);
    shard->inspector.is_first_shard = !options->index;
    log_tag_thread(shard->log_tag);
    err_t e = real_loop_new(&shard->loop);
    if (!e) real_loop_measure(shard->loop, shard->label);
    if (!e) real_loop_spin(shard->loop, c->broker.spin_us);
    if (!e) e = open_tls(shard);
    if (!e) e = open_webhooks(shard);
    if (!e) e = open_broker(shard);
    log_tag_thread(NULL);
    return is_alone(shard) ? e : err_in(e, "shard %zu", options->index);
}

static void free_broker(struct shard *shard)
{
    if (!shard->broker) return;
    shard->close_error = hosted_broker_free(shard->broker);
    shard->broker = NULL;
}

/* A shard that has stopped flushes and closes its store at once, whatever the others wait for. */
static void *run_thread(void *arg)
{
    struct shard *shard = arg;
    log_tag_thread(shard->log_tag);
    real_loop_run(shard->loop);
    if (shard->has_stopped) free_broker(shard);
    return NULL;
}

err_t shard_run(struct shard *shard)
{
    shard->has_thread = !pthread_create(&shard->thread, NULL, run_thread, shard);
    if (shard->has_thread) return NULL;
    return err_new(ERR_IO, "cannot start the broker's thread; check the task and memory limits");
}

/* --- metrics and health. Thread: the shard's loop --- */

static void scrape_shard(void *ctx, struct scrape *scrape)
{
    const struct shard *shard = ctx;
    hosted_broker_scrape(shard->broker, scrape);
}

static void check_health(void *ctx, struct health *out)
{
    const struct shard *shard = ctx;
    hosted_broker_health(shard->broker, out);
    if (out->ready || is_alone(shard)) return;
    struct health own = *out;
    snprintf(out->why, sizeof out->why, "shard %u: %.230s", (unsigned)shard->options.index,
             own.why);
}

struct ops_source shard_ops_source(struct shard *shard)
{
    return (struct ops_source){shard->label, &shard->loop->tasks, scrape_shard, check_health,
                               shard};
}

/* --- stop --- */

static void report_stopped(struct mail *mail)
{
    const struct shard *shard = LIST_OWNER(mail, struct shard, stopped);
    shard->options.stopped(shard->options.ctx);
}

/* Thread: the shard's loop. */
static void on_broker_stopped(void *ctx)
{
    struct shard *shard = ctx;
    shard->has_stopped = true;
    shard->stopped.deliver = report_stopped;
    tasks_post(shard->options.host_tasks, &shard->stopped);
    real_loop_stop(shard->loop);
}

/* Thread: the shard's loop. */
static void stop_broker(struct mail *mail)
{
    struct shard *shard = LIST_OWNER(mail, struct shard, stop);
    hosted_broker_stop(shard->broker, on_broker_stopped, shard);
}

void shard_stop(struct shard *shard)
{
    shard->stop.deliver = stop_broker;
    tasks_post(&shard->loop->tasks, &shard->stop);
}

/* Thread: the shard's loop, or main while it frees that loop. */
static void hurry_broker(struct mail *mail)
{
    const struct shard *shard = LIST_OWNER(mail, struct shard, hurry);
    if (shard->broker) hosted_broker_hurry(shard->broker);
}

void shard_hurry(struct shard *shard)
{
    shard->hurry.deliver = hurry_broker;
    tasks_post(&shard->loop->tasks, &shard->hurry);
}

void shard_join(struct shard *shard, bool at_once)
{
    if (!shard->has_thread) return;
    if (at_once) real_loop_stop(shard->loop);
    pthread_join(shard->thread, NULL);
    real_loop_adopt(shard->loop);
    shard->has_thread = false;
}

err_t shard_close(struct shard *shard)
{
    log_tag_thread(shard->log_tag);
    free_broker(shard);
    curl_client_free(shard->webhooks);
    server_tls_close(&shard->tls);
    real_loop_free(shard->loop);
    log_tag_thread(NULL);
    pthread_mutex_destroy(&shard->address_lock);
    free(shard->namesrv_addr);
    free(shard->label);
    return is_alone(shard) ? shard->close_error
                           : err_in(shard->close_error, "shard %zu", shard->options.index);
}
