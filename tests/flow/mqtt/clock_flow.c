/* MQTT sessions under a step of the system clock. */
#include "flow/mqtt/mqtt_kit.h"
#include "kit/sim_clock.h"

TEST(mqtt_clock, a_session_does_not_expire_by_a_step)
{
    static const char *const settings[] = {"mqttMaxSessionExpirySeconds=60", NULL};
    struct managed *m = managed_new(1, 1, settings);
    kinds_put_topic(m, A, "t", 1, FOR_CLUSTER);
    struct site *site = site_new(m);
    struct device *device = device_new(site, "offline", "t/#");
    sim_step_clock(managed_flow(m, A)->loop, -8 * INT64_C(3600000));
    device_leave(device);
    site_produce(site, A, "kept");
    sim_run_for(m->sim, 5000);
    sim_step_clock(managed_flow(m, A)->loop, 8 * INT64_C(3600000));
    sim_run_for(m->sim, 5000);
    managed_kill(m, A);
    managed_start(m, A);
    device_resume(device);
    device_expect(device, "kept ");
    site_free(site);
}

/* The first leader runs behind. With one replica, it sees the correction and restarts. */
static void change_leader_after_gap(int replicas, int64_t gap_ms)
{
    static const char *const settings[] = {"mqttMaxSessionExpirySeconds=100", NULL};
    struct managed *m = managed_new(1, replicas, settings);
    kinds_put_topic(m, A, "t", 1, FOR_CLUSTER);
    struct site *site = site_new(m);
    struct device *timely = device_new(site, "timely", "t/#");
    struct device *late = device_new(site, "late", "t/#");
    sim_process_set_clock(managed_flow(m, A)->process, -gap_ms);
    device_leave(timely);
    device_leave(late);
    site_produce(site, A, "kept");
    if (replicas == 1) sim_step_clock(managed_flow(m, A)->loop, gap_ms);
    sim_run_for(m->sim, 11000);
    /* The second change must not extend the sessions again. */
    for (int i = 0; i < 2; i++) {
        if (replicas == 1) {
            managed_kill(m, A);
            managed_start(m, A);
        } else {
            managed_fail_over(m, A);
        }
        if (i == 0) sim_run_for(m->sim, 50000);
    }
    device_resume(timely);
    device_expect(timely, "kept ");
    sim_run_for(m->sim, 55000);
    device_connect(late);
    EXPECT(!late->has_session);
    site_free(site);
}

TEST(mqtt_clock, a_session_counts_again_from_the_start_that_accepts_a_step)
{
    change_leader_after_gap(1, 65000);
    change_leader_after_gap(1, 720 * INT64_C(3600000));
}

TEST(mqtt_clock, a_session_survives_a_failover_to_a_leader_that_is_far_ahead)
{
    change_leader_after_gap(3, 8 * INT64_C(3600000));
}
