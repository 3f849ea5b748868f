#include "app/hosted_console.h"

#include "app/app.h"
#include "app/host.h"
#include "base/log.h"
#include "console/console.h"
#include "net/loop.h"
#include "net/loop_meter.h"
#include "os/network.h"
#include "server/certificate.h"
#include "server/tls_settings.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

struct hosted_console {
    struct loop *loop;
    pthread_t thread;
    bool runs;
    struct console *console; /* Belongs to the loop. */
    struct mail stop;
    struct addr bound;
    char *prefix;
    struct certificate *certificate; /* NULL: the port has no TLS. */
    struct certificate *outgoing;    /* NULL: the cluster is called in plaintext. */
    struct tls_endpoint tls;
    bool verifies_clients;
    bool has_client_certificate;
};

static bool is_locked(const struct hosted_console_options *o)
{
    const struct config_security *security = &o->config->security;
    return !o->is_alone && security->authentication && !security->report_only;
}

static err_t choose_address(const struct hosted_console_options *o, struct addr *out)
{
    const struct config *c = o->config;
    uint16_t port = (uint16_t)c->skylark.console_port;
    struct slice given = slice_text(c->skylark.console_address);
    if (given.n) return err_in(network_resolve(given, port, out), "consoleBindAddress");
    err_t e = network_resolve(slice_text(c->netty.bind_address), port, out);
    if (!e && !is_locked(o) && !network_is_loopback(out))
        *out = (struct addr){.ip = {127, 0, 0, 1}, .port = port};
    return err_in(e, "bindAddress");
}

/* A client certificate admits its holder to servers that demand one. The console presents it only
 * if its own port makes the same demand of every visitor (CN4). */
static err_t open_outgoing(struct hosted_console *h, const struct certificate_options *options)
{
    struct tls_client_settings settings;
    err_t e = tls_settings_for_calls(options->config, &settings);
    if (e) return e;
    if (settings.paths[TLS_FILE_CERTIFICATE] && !h->verifies_clients) {
        settings.paths[TLS_FILE_CERTIFICATE] = settings.paths[TLS_FILE_KEY] = NULL;
        log_info("console.certificate_withheld text=\"the console presents tls.client.certPath "
                 "only if its own port requires and verifies client certificates\"");
    }
    h->has_client_certificate = settings.paths[TLS_FILE_CERTIFICATE] != NULL;
    return certificate_new_client(options, &settings, &h->outgoing);
}

static err_t open_tls(struct hosted_console *h, const struct hosted_console_options *o)
{
    struct certificate_options options = {.config = o->config,
                                          .server = o->is_alone ? CONFIG_PROXY : CONFIG_BROKER,
                                          .keep_generated = o->keep_generated,
                                          .has_own_mode = true,
                                          .without_h2 = true,
                                          .tasks = &h->loop->tasks};
    struct tls_modes modes;
    err_t e = tls_settings_modes(o->config, &modes);
    if (!e && modes.console != TLS_DISABLED) e = certificate_new(&options, &h->certificate);
    if (e) return e;
    h->tls = (struct tls_endpoint){.server = certificate_tls(h->certificate),
                                   .mode = modes.console,
                                   .mode_key = "tls.console.mode"};
    h->verifies_clients =
        modes.console == TLS_ENFORCING && certificate_authenticates_clients(h->certificate);
    return modes.calls_use_tls ? open_outgoing(h, &options) : NULL;
}

static char *list_hosts(const struct config *c)
{
    char own_name[HOST_NAME_MAX_TEXT];
    const char *names[] = {network_host_name(own_name), c->broker.ip1, c->skylark.console_address,
                           c->skylark.console_hosts};
    struct buf list = BUF_EMPTY;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (names[i]) buf_printf(&list, "%s,", names[i]);
    }
    buf_put_u8(&list, 0);
    return (char *)list.p;
}

static err_t open_console(struct hosted_console *h, const struct hosted_console_options *o)
{
    const struct config *c = o->config;
    char *hosts = list_hosts(c);
    struct console_options options = {
        .loop = h->loop,
        .port_tls = &h->tls,
        .hosts = hosts,
        .path_prefix = c->skylark.console_prefix,
        .version = SKYLARK_VERSION,
        .cluster = {.namesrv = o->is_alone ? c->edge.namesrv_addr : c->broker.namesrv_addr,
                    .tls = certificate_tls(h->outgoing),
                    .has_client_certificate = h->has_client_certificate,
                    .own_broker = o->is_alone ? NULL : c->broker.name,
                    .is_own_broker_locked = is_locked(o)},
    };
    err_t e = choose_address(o, &options.at);
    if (!e) e = console_new(&options, &h->console);
    if (!e) h->bound = console_addr(h->console);
    if (!e) h->prefix = must_strdup(console_prefix(h->console));
    free(hosts);
    return e;
}

err_t hosted_console_new(const struct hosted_console_options *options, struct hosted_console **out)
{
    struct hosted_console *h = must_zero(sizeof *h);
    err_t e = real_loop_new(&h->loop);
    if (!e) real_loop_measure(h->loop, "console");
    if (!e) e = open_tls(h, options);
    if (!e) e = open_console(h, options);
    if (e)
        hosted_console_free(h);
    else
        *out = h;
    return e;
}

static void *run_loop(void *loop)
{
    real_loop_run(loop);
    return NULL;
}

err_t hosted_console_run(struct hosted_console *h)
{
    h->runs = !pthread_create(&h->thread, NULL, run_loop, h->loop);
    if (h->runs) return NULL;
    return err_new(ERR_IO, "cannot start the console's thread; check the task and memory limits");
}

static void close_console(struct mail *mail)
{
    struct hosted_console *h = LIST_OWNER(mail, struct hosted_console, stop);
    console_free(h->console);
    h->console = NULL;
}

void hosted_console_stop(struct hosted_console *h)
{
    if (!h) return;
    h->stop.deliver = close_console;
    tasks_post(&h->loop->tasks, &h->stop);
}

void hosted_console_free(struct hosted_console *h)
{
    if (!h) return;
    if (h->runs) {
        real_loop_stop(h->loop);
        pthread_join(h->thread, NULL);
        real_loop_adopt(h->loop);
    }
    close_console(&h->stop);
    certificate_free(h->certificate);
    certificate_free(h->outgoing);
    real_loop_free(h->loop);
    free(h->prefix);
    free(h);
}

struct addr hosted_console_addr(const struct hosted_console *h)
{
    return h->bound;
}

static void scrape_nothing(void *ctx, struct scrape *scrape)
{
    (void)ctx;
    scrape_done(scrape);
}

/* The console is most useful while the cluster is in trouble, so it is ready without brokers. */
static void report_health(void *ctx, struct health *out)
{
    (void)ctx;
    out->ready = true;
}

struct ops_source hosted_console_ops_source(struct hosted_console *h)
{
    return (struct ops_source){"console", &h->loop->tasks, scrape_nothing, report_health, h};
}

bool hosted_console_verifies_clients(const struct hosted_console *h)
{
    return h->verifies_clients;
}

void hosted_console_print(const struct hosted_console *h)
{
    char text[ADDR_TEXT_MAX];
    const char *reach = network_is_loopback(&h->bound)   ? ", from this machine only"
                        : network_is_wildcard(&h->bound) ? ", and on all other addresses"
                                                         : "";
    printf("  console      %s://%s%s/ (HTTP API: %s/api/v1)%s\n",
           h->tls.mode == TLS_ENFORCING ? "https" : "http", host_format_local(h->bound, text),
           h->prefix, h->prefix, reach);
}
