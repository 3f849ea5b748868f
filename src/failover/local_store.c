/* Opens, closes and truncates the replica's store. */
#include "failover/node.h"

#include "base/log.h"
#include "failover/front.h"
#include "failover/repair.h"
#include "store/replica.h"

#include <inttypes.h>
#include <stdlib.h>

/* Tells the node that a closed store has no job left. It can outlive the node. */
struct store_watch {
    struct failover *node;
};

static void on_released(void *ctx)
{
    struct store_watch *watch = ctx;
    if (watch->node) {
        watch->node->watch = NULL;
        node_wake(watch->node);
    }
    free(watch);
}

static struct store_options options_of(const struct failover *node)
{
    struct store_options options = broker_store_options(&node->options);
    options.replication = STORE_FAILOVER;
    options.is_replica = true;
    options.replica_timeout_ms = node->cfg->store.slave_timeout_ms;
    return options;
}

err_t local_store_open(struct failover *node)
{
    struct store_watch *watch = must_zero(sizeof *watch);
    struct store_options options = options_of(node);
    /* A retry creates the directories again, in case they are what was missing. */
    options.is_reopening = node->led_until_ms >= 0 && !*node->trouble;
    options.released = on_released;
    options.released_ctx = watch;
    err_t e = store_open(&options, node->options.fs, node->tasks, &node->store);
    if (e) {
        free(watch);
        return e;
    }
    watch->node = node;
    node->watch = watch;
    repair_begin(node);
    node->mirror = state_mirror_new(&node->options, node->store);
    node->phase = PHASE_FOLLOWING;
    return NULL;
}

err_t local_store_close(struct failover *node)
{
    struct broker *broker = node->broker;
    struct store *store = node->store;
    node->broker = NULL;
    node->store = NULL;
    node->phase = PHASE_CLOSED;
    if (broker) {
        replica_front_release_broker(node->front);
    } else {
        state_mirror_free(node->mirror);
        node->mirror = NULL;
    }
    err_t e = broker ? broker_free(broker) : store_close(store);
    tasks_refresh(node->tasks);
    return e;
}

static err_t truncate_log(struct failover *node)
{
    struct store_options options = options_of(node);
    err_t e = restored_store_forget(node);
    if (!e) e = store_truncate(&options, node->options.fs, node->truncate_to);
    if (!e && node->is_starting_over) e = membership_forget(node);
    if (e) return err_in(e, "truncate the commit log at offset %" PRId64, node->truncate_to);
    node->truncate_to = -1;
    node->truncations++;
    return NULL;
}

void local_store_step(struct failover *node)
{
    if (node->watch || node_now(node) < node->retry_ms) return;
    err_t e = node->truncate_to >= 0 ? truncate_log(node) : NULL;
    if (!e) e = local_store_open(node);
    tasks_refresh(node->tasks);
    if (e)
        node_failed(node, e);
    else
        node->trouble[0] = 0;
}

void local_store_abandon(struct failover *node)
{
    if (node->watch) node->watch->node = NULL;
    node->watch = NULL;
}
