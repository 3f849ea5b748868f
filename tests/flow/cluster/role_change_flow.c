/* The entry of a replica at the name servers follows its role, also while one of them is frozen. */
#include "flow/definitions/managed_kit.h"

#include <stdio.h>

enum { NAMESRV_PORT = 9876, PERIOD_MS = 10000, STEP_MS = 500 };

#define FROZEN_IP "10.0.0.6"

struct cluster {
    struct managed *managed;
    struct sim_process *frozen;
    struct rpc_listener *port;
};

static void refuse(void *ctx, struct call *call)
{
    (void)ctx;
    call_fail(call, err_new(ERR_NOT_AVAILABLE, "not a real name server"));
}

/* Starts one group, and freezes the second of its name servers. */
static struct cluster start(void)
{
    static const char *const settings[] = {
        ("namesrvAddr=" MANAGED_NAMESRV_IP ":9876;" FROZEN_IP ":9876"),
        "registerNameServerPeriod=10000", NULL};
    struct cluster c = {.managed = managed_new(0, 3, settings)};
    struct rpc_service service = {.handle = refuse};
    struct rpc_options options = rpc_options_default();
    struct addr any = {.port = NAMESRV_PORT};
    c.frozen = sim_process_new(c.managed->sim, FROZEN_IP);
    EXPECT_OK(rpc_listen(sim_loop_new(c.frozen), &any, 0, &service, &options, &c.port));
    managed_start(c.managed, 0);
    managed_settle(c.managed);
    sim_process_freeze(c.frozen, true);
    return c;
}

static void stop(struct cluster *c)
{
    sim_process_freeze(c->frozen, false);
    rpc_listener_close(c->port);
    managed_free(c->managed);
}

static bool is_listed(struct managed_replica *r)
{
    managed_do(r->cluster, MANAGED_NAMESRV, REQUEST_GET_BROKER_CLUSTER_INFO, "", NULL);
    return strstr(r->cluster->body, r->ip);
}

static bool is_master(struct managed_replica *r)
{
    char entry[32];
    snprintf(entry, sizeof entry, "{0:\"%s:", r->ip);
    return is_listed(r) && strstr(r->cluster->body, entry);
}

TEST(role_change, a_new_leader_keeps_its_entry_while_a_name_server_is_frozen)
{
    struct cluster c = start();
    managed_kill_replica(managed_leader(c.managed, 0));
    struct managed_replica *leader = managed_leader(c.managed, 0);
    EXPECT(is_master(leader));
    for (int64_t ms = 0; ms < 4 * PERIOD_MS; ms += STEP_MS) {
        sim_run_for(c.managed->sim, STEP_MS);
        EXPECT(is_master(leader));
    }
    stop(&c);
}

TEST(role_change, a_deposed_leader_registers_as_follower_while_a_name_server_is_frozen)
{
    struct cluster c = start();
    managed_fail_over(c.managed, 0);
    struct managed_replica *deposed = managed_leader(c.managed, 0);
    sim_process_freeze(deposed->flow.process, true);
    sim_run_for(c.managed->sim, 3000);
    sim_process_freeze(deposed->flow.process, false);
    managed_settle(c.managed);
    EXPECT(managed_leader(c.managed, 0) != deposed);
    EXPECT(is_listed(deposed) && !is_master(deposed));
    stop(&c);
}

/* A name server that thaws reads its connections in any order. */
TEST(role_change, a_late_request_of_the_former_role_is_soon_corrected)
{
    struct cluster c = start();
    char fields[200];
    managed_kill_replica(managed_leader(c.managed, 0));
    struct managed_replica *leader = managed_leader(c.managed, 0);
    snprintf(fields, sizeof fields,
             "brokerName=broker-a;clusterName=DefaultCluster;brokerId=9;brokerAddr=%s:%d;"
             "haServerAddr=%s:1;compressed=false",
             leader->ip, FLOW_PORT, leader->ip);
    managed_do(c.managed, MANAGED_NAMESRV, REQUEST_REGISTER_BROKER, fields, NULL);
    EXPECT(!is_master(leader));
    sim_run_for(c.managed->sim, 1500);
    EXPECT(is_master(leader));
    stop(&c);
}
