/* Chooses between a plain broker, a replica of a failover group, and one under a controller. */
#include "app/hosted_broker.h"

#include "etcd/etcd.h"
#include "failover/controller/controlled.h"
#include "failover/failover.h"
#include "os/random.h"
#include "server/certificate.h"
#include "server/tls_settings.h"

#include <stdlib.h>

/* Exactly one of `broker`, `replica` and `controlled` is set. */
struct hosted_broker {
    struct broker *broker;
    struct failover *replica;
    struct controlled *controlled;
    struct certificate *etcd_tls;
};

static bool is_set(const char *text)
{
    return text && *text;
}

static err_t open_etcd_tls(const struct broker_options *options, struct certificate **out)
{
    if (!is_set(options->config->store.etcd_ca)) return NULL;
    struct tls_client_settings settings = tls_settings_for_etcd(options->config);
    struct certificate_options o = {.config = options->config, .tasks = &options->loop->tasks};
    return certificate_new_client(&o, &settings, out);
}

err_t hosted_broker_check(const struct config *config)
{
    if (!failover_is_configured(config)) {
        return is_set(config->store.root) ? failover_check_alone(config, fs_real()) : NULL;
    }
    struct tls *tls = NULL;
    struct tls_client_settings settings = tls_settings_for_etcd(config);
    err_t e = etcd_check_endpoints(slice_text(config->store.etcd_endpoints));
    if (!e && is_set(config->store.etcd_ca)) e = tls_settings_load_client(&settings, &tls);
    tls_free(tls);
    return e;
}

static err_t start_replica(struct hosted_broker *hosted, const struct broker_options *options)
{
    err_t e = open_etcd_tls(options, &hosted->etcd_tls);
    struct failover_options more = {.etcd_tls = certificate_tls(hosted->etcd_tls),
                                    .secure_random = random_seed};
    return e ? e : failover_new(options, &more, &hosted->replica);
}

static err_t start_broker(struct hosted_broker *hosted, const struct broker_options *options)
{
    err_t e = failover_check_alone(options->config, options->fs);
    if (e) return e;
    if (options->config->broker.controller_mode)
        return controlled_new(options, &hosted->controlled);
    return broker_new(options, &hosted->broker);
}

err_t hosted_broker_new(const struct broker_options *options, struct hosted_broker **out)
{
    struct hosted_broker *hosted = must_zero(sizeof *hosted);
    err_t e = failover_is_configured(options->config) ? start_replica(hosted, options)
                                                      : start_broker(hosted, options);
    if (e)
        err_drop(hosted_broker_free(hosted), "nothing was started");
    else
        *out = hosted;
    return e;
}

void hosted_broker_stop(struct hosted_broker *hosted, void (*done)(void *ctx), void *ctx)
{
    if (hosted->replica)
        failover_stop(hosted->replica, done, ctx);
    else if (hosted->controlled)
        controlled_stop(hosted->controlled, done, ctx);
    else
        broker_stop(hosted->broker, done, ctx);
}

void hosted_broker_hurry(struct hosted_broker *hosted)
{
    if (hosted->replica) failover_hurry(hosted->replica);
}

err_t hosted_broker_free(struct hosted_broker *hosted)
{
    if (!hosted) return NULL;
    err_t e = hosted->replica ? failover_free(hosted->replica) : broker_free(hosted->broker);
    if (hosted->controlled) e = controlled_free(hosted->controlled);
    certificate_free(hosted->etcd_tls);
    free(hosted);
    return e;
}

void hosted_broker_scrape(struct hosted_broker *hosted, struct scrape *scrape)
{
    if (hosted->replica)
        failover_scrape(hosted->replica, scrape);
    else if (hosted->controlled)
        controlled_scrape(hosted->controlled, scrape);
    else
        broker_scrape(hosted->broker, scrape);
}

void hosted_broker_health(struct hosted_broker *hosted, struct health *out)
{
    if (hosted->replica)
        failover_health(hosted->replica, out);
    else if (hosted->controlled)
        controlled_health(hosted->controlled, out);
    else
        broker_health(hosted->broker, out);
}

struct addr hosted_broker_address(const struct hosted_broker *hosted)
{
    if (hosted->controlled) return controlled_address(hosted->controlled);
    return hosted->replica ? failover_address(hosted->replica) : broker_address(hosted->broker);
}

struct local_port *hosted_broker_local_port(const struct hosted_broker *hosted)
{
    if (hosted->replica) return failover_local_port(hosted->replica);
    if (hosted->controlled) return controlled_local_port(hosted->controlled);
    return broker_local_port(hosted->broker);
}
