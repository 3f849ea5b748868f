#include "broker/advertised.h"

#include "base/log.h"
#include "broker/feature.h"
#include "broker/lookup.h"
#include "broker/state.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum { HOST_MAX_BYTES = 253 }; /* of a DNS name (RFC 1035, 2.3.4) */

struct advertiser {
    struct broker *broker;
    char *host_name;     /* NULL: routes carry the IP address */
    int32_t listen_port; /* the value of the key that was last followed */
    uint16_t bound_port;
    struct lookup *lookup;
};

/* host:port as it is told to others; host NULL: the IP address of `a`. */
static void put_address(struct addr a, const char *host, int32_t port,
                        char out[static BROKER_ADDRESS_MAX])
{
    char text[ADDR_TEXT_MAX];
    a.port = (uint16_t)port;
    if (host)
        snprintf(out, BROKER_ADDRESS_MAX,
                 strchr(host, ':') && host[0] != '[' ? "[%.255s]:%d" : "%.255s:%d", host, port);
    else
        snprintf(out, BROKER_ADDRESS_MAX, "%s", addr_format(&a, text));
}

void broker_format_addresses(const struct broker_options *o, struct addr advertised,
                             char address[static BROKER_ADDRESS_MAX],
                             char ha[static BROKER_ADDRESS_MAX])
{
    const char *ha_host = o->config->broker.ip2;
    if (!ha_host || !*ha_host) ha_host = o->advertised_host;
    put_address(advertised, o->advertised_host, advertised.port, address);
    put_address(advertised, ha_host, o->config->store.ha_port, ha);
}

void broker_addresses(const struct broker *b, char address[static BROKER_ADDRESS_MAX],
                      char ha[static BROKER_ADDRESS_MAX])
{
    struct broker_options now = b->options;
    now.advertised_host = feature_advertiser(b)->host_name;
    broker_format_addresses(&now, b->advertised, address, ha);
}

static bool parse_ip(struct slice host, struct addr *out)
{
    char text[HOST_MAX_BYTES + 8];
    if (host.n > HOST_MAX_BYTES) return false;
    snprintf(text, sizeof text, "%.*s:0", SLICE_ARG(host));
    err_t e = addr_parse(slice_text(text), out);
    bool is_ip = !e;
    err_free(e);
    return is_ip;
}

static bool is_host_name(struct slice host)
{
    for (size_t i = 0; i < host.n; i++) {
        uint8_t c = host.p[i];
        if (!isalnum(c) && c != '.' && c != '-' && c != '_') return false;
    }
    return host.n <= HOST_MAX_BYTES;
}

err_t advertiser_check_value(struct slice key, struct slice value)
{
    struct addr ip;
    if (!slice_eq(key, SLICE("brokerIP1")) && !slice_eq(key, SLICE("brokerIP2"))) return NULL;
    value = slice_trim(value);
    if (is_host_name(value) || parse_ip(value, &ip)) return NULL;
    if (value.n > HOST_MAX_BYTES)
        return err_new(ERR_CONFIG, "%.*s is longer than %d bytes", SLICE_ARG(key), HOST_MAX_BYTES);
    return err_new(ERR_CONFIG,
                   "%.*s must be one IP address or host name, without a port, not \"%.*s\"",
                   SLICE_ARG(key), SLICE_ARG(value));
}

static bool is_advertised_host(const struct broker *b, struct slice host)
{
    struct addr ip;
    if (!parse_ip(host, &ip))
        return host.n && slice_eq(host, slice_text(b->options.advertised_host));
    ip.port = b->advertised.port;
    return !b->options.advertised_host && addr_eq(&ip, &b->advertised);
}

static bool is_number(struct slice value, int64_t expected)
{
    int64_t number;
    return slice_to_i64(value, &number) && number == expected;
}

bool advertiser_would_change(const struct broker *b, struct slice key, struct slice value)
{
    const struct config_broker *cfg = &b->cfg->broker;
    value = slice_trim(value);
    if (slice_eq(key, SLICE("listenPort"))) return !is_number(value, cfg->listen_port);
    if (slice_eq(key, SLICE("haListenPort"))) return !is_number(value, b->cfg->store.ha_port);
    bool is_first = slice_eq(key, SLICE("brokerIP1"));
    if (!is_first && !slice_eq(key, SLICE("brokerIP2"))) return false;
    struct slice current = slice_text(is_first ? cfg->ip1 : cfg->ip2);
    return !slice_eq(value, current) && (current.n || !is_advertised_host(b, value));
}

static void set_ip(struct broker *b, struct addr ip)
{
    ip.port = b->advertised.port;
    b->advertised = ip;
    store_set_host(b->store, &b->advertised);
}

static void on_resolved(void *ctx, err_t e, struct slice addresses)
{
    struct advertiser *a = ctx;
    struct slice first;
    struct addr ip;
    if (!e && slice_split(&addresses, ';', &first)) {
        e = addr_parse(first, &ip);
        if (!e) set_ip(a->broker, ip);
    }
    if (e)
        log_warn("broker.host_unresolved why=\"%s\" text=\"routes carry brokerIP1, but message "
                 "ids keep the previous IP address\"",
                 err_text(e));
    err_free(e);
}

static void announce(const struct broker *b)
{
    char address[BROKER_ADDRESS_MAX];
    char ha_address[BROKER_ADDRESS_MAX];
    broker_addresses(b, address, ha_address);
    log_info("broker.advertising address=%s", address);
    if (b->options.address_changed) b->options.address_changed(b->options.events_ctx, address);
}

void advertiser_follow_host(struct advertiser *a)
{
    struct broker *b = a->broker;
    struct slice host = slice_text(b->cfg->broker.ip1);
    struct addr ip = b->options.default_advertised;
    free(a->host_name);
    a->host_name = NULL;
    if (!host.n || parse_ip(host, &ip)) {
        lookup_cancel(a->lookup);
        set_ip(b, ip);
    } else {
        char entry[HOST_MAX_BYTES + 8];
        a->host_name = must_dup(host);
        snprintf(entry, sizeof entry, "%s:0", a->host_name);
        lookup_start(a->lookup, entry);
    }
    announce(b);
}

void advertiser_follow_port(struct advertiser *a)
{
    struct broker *b = a->broker;
    int32_t port = b->cfg->broker.listen_port;
    if (port == a->listen_port) return;
    a->listen_port = port;
    b->advertised.port = port ? (uint16_t)port : a->bound_port;
    set_ip(b, b->advertised);
    if (port != a->bound_port)
        log_warn("broker.port_changed advertised=%u listening=%u text=\"the broker advertises the "
                 "new port but keeps listening on the old one; if the change is persisted, the "
                 "next start listens on the new listenPort\"",
                 (unsigned)b->advertised.port, (unsigned)a->bound_port);
    announce(b);
}

/* Starts with the address in the broker's options. */
static err_t advertiser_start(struct broker *b)
{
    struct advertiser *a = must_zero(sizeof *a);
    a->broker = b;
    if (b->options.advertised_host) a->host_name = must_strdup(b->options.advertised_host);
    a->listen_port = b->cfg->broker.listen_port;
    a->bound_port = b->ports.main ? rpc_listener_addr(b->ports.main).port : b->advertised.port;
    a->lookup = lookup_new(&b->options, on_resolved, a);
    feature_set_advertiser(b, a);
    return NULL;
}

/* */
static err_t advertiser_free(struct broker *b, bool offsets_saved)
{
    struct advertiser *a = feature_advertiser(b);
    (void)offsets_saved;
    lookup_free(a->lookup);
    free(a->host_name);
    free(a);
    return NULL;
}

const struct feature advertiser_feature = {.start = advertiser_start, .close = advertiser_free};
