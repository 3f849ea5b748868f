/* Starts and stops a replica under a controller, runs its step, and takes its own requests. */
#include "failover/controller/controlled_state.h"

#include "broker/cluster_addresses.h"
#include "codec/remoting/request_facts.h"
#include "codec/remoting/requests.h"
#include "failover/front.h"
#include "cluster_client/signing.h"

#include <stdlib.h>

enum { CALM_STEP_MS = 50, BUSY_STEP_MS = 10 };

void controlled_wake(struct controlled *node)
{
    timer_start(node->tasks, &node->step, 0);
}

static void step(void *ctx)
{
    struct controlled *node = ctx;
    bool is_busy = node->phase == CONTROLLED_PROMOTING || (node->view_is_due && node->has_view);
    timer_start(node->tasks, &node->step, is_busy ? BUSY_STEP_MS : CALM_STEP_MS);
    roles_step(node);
    controller_requests_step(node);
}

/* --- requests that are not forwarded --- */

static bool answer_without_broker(struct controlled *node, struct call *call)
{
    if (!replication_is_query(call->code)) return false;
    if (!replica_front_admit(node->front, call)) return true;
    struct arena arena = ARENA_EMPTY;
    struct replication_status status;
    controlled_status(node, &arena, &status);
    replication_answer(node->cfg, &status, call);
    arena_done(&arena);
    return true;
}

/* Anybody can send the controller's notice, so it only prompts a reading of the view (CT5). */
static bool take_call(void *ctx, struct call *call)
{
    struct controlled *node = ctx;
    if (call->code == REQUEST_NOTIFY_BROKER_ROLE_CHANGED) {
        node->view_is_due = true;
        controlled_wake(node);
        call_reply_ok(call);
    } else if (call->code == REQUEST_UPDATE_BROKER_CONFIG) {
        if (!replica_front_admit(node->front, call)) return true;
        call_fail(call, err_new(ERR_REFUSED, "this broker is not the master, and changes no keys "
                                             "while it runs; edit its file and restart it"));
    } else if (!node->broker) {
        return answer_without_broker(node, call);
    } else if (request_facts(call->code)->role == SERVED_BY_EACH) {
        struct rpc_service service = broker_service(node->broker);
        service.handle(service.ctx, call);
    } else {
        return false;
    }
    return true;
}

static void refuse_replica_command(void *ctx, struct call *call)
{
    (void)ctx;
    call_fail(call, err_new(ERR_REFUSED, "a RocketMQ controller manages this group; use "
                                         "electMaster or cleanBrokerMetadata"));
}

/* --- life --- */

static void on_first_registration(void *ctx)
{
    struct controlled *node = ctx;
    if (node->has_announced || !node->owner.first_registration_done) return;
    node->has_announced = true;
    node->owner.first_registration_done(node->owner.events_ctx);
}

static void on_address_changed(void *ctx, const char *address)
{
    const struct broker_options *owner = &((struct controlled *)ctx)->owner;
    if (owner->address_changed) owner->address_changed(owner->events_ctx, address);
}

static char *choose_path(const char *configured, const char *root, const char *name)
{
    if (configured && *configured) return must_strdup(configured);
    struct buf text = BUF_EMPTY;
    buf_printf(&text, "%s/%s", root, name);
    char *path = must_dup(buf_slice(&text));
    buf_done(&text);
    return path;
}

static struct controlled *controlled_alloc(const struct broker_options *broker)
{
    struct controlled *node = must_zero(sizeof *node);
    struct config *cfg = broker->config;
    node->cfg = cfg;
    node->owner = node->options = *broker;
    node->options.role = &node->role;
    node->options.no_listeners = true;
    node->options.first_registration_done = on_first_registration;
    node->options.address_changed = on_address_changed;
    node->options.replication_status = controlled_status;
    node->options.replica_command = refuse_replica_command;
    node->options.events_ctx = node->options.replication_ctx = node;
    node->tasks = rpc_tasks(broker->loop);
    node->identity.cluster = slice_text(cfg->broker.cluster);
    node->identity.name = slice_text(cfg->broker.name);
    node->identity_path =
        choose_path(cfg->broker.controller_identity_file, cfg->store.root, "brokerIdentity");
    node->epochs_path =
        choose_path(cfg->broker.controller_epoch_file, cfg->store.root, "epochFileCheckpoint");
    node->view.master_id = node->truncate_to = -1;
    random_init(&node->random, broker->seed);
    node->signer = signer_new(broker->config);
    timer_init(&node->step, step, node);
    return node;
}

static err_t open_front(struct controlled *node)
{
    struct replica_front_options front = {&node->options, take_call, node};
    struct addr *advertised = &node->options.advertised;
    err_t e = replica_front_new(&front, &node->front);
    if (!e && !advertised->port) advertised->port = replica_front_address(node->front).port;
    if (!e) broker_format_addresses(&node->options, *advertised, node->address, node->ha_address);
    return e;
}

err_t controlled_new(const struct broker_options *broker, struct controlled **out)
{
    err_t e = broker_check_config(broker->config);
    if (e) return e;
    struct controlled *node = controlled_alloc(broker);
    broker_apply_group_settings(&node->options);
    e = broker_identity_load(broker->fs, node->identity_path, &node->identity);
    if (!e) e = roles_open_store(node);
    if (!e) e = cluster_addresses_check(node->cfg, node->store, (struct store_cluster){0});
    if (!e) e = epochs_load(broker->fs, node->epochs_path, &node->epochs);
    if (!e) e = open_front(node);
    if (!e) e = elected_master_check_port(node);
    if (e) {
        err_drop(controlled_free(node), "only the first error is reported");
        return e;
    }
    controller_link_init(node);
    controlled_wake(node);
    *out = node;
    return NULL;
}

static void drain(void *ctx)
{
    struct controlled *node = ctx;
    if (node->broker) broker_end_waits(node->broker);
    replica_front_stop(node->front, node->stopped, node->stopped_ctx);
}

void controlled_stop(struct controlled *node, void (*done)(void *ctx), void *ctx)
{
    node->stopped = done;
    node->stopped_ctx = ctx;
    if (node->broker)
        broker_stop(node->broker, drain, node);
    else
        drain(node);
}

/* The heartbeats end first, so that the election need not wait for the store to close. */
err_t controlled_free(struct controlled *node)
{
    if (!node) return NULL;
    node->has_announced = true;
    controller_link_done(node);
    err_t e = roles_done(node);
    replica_front_free(node->front);
    timer_stop(node->tasks, &node->step);
    epochs_done(&node->epochs);
    free(node->identity_path);
    free(node->epochs_path);
    signer_free(node->signer);
    free(node);
    return e;
}

struct addr controlled_address(const struct controlled *node)
{
    return replica_front_address(node->front);
}

struct local_port *controlled_local_port(const struct controlled *node)
{
    return replica_front_local_port(node->front);
}
