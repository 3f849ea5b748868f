/* MQTT sessions whose queued messages have moved to the tier. */
#include "flow/mqtt/mqtt_kit.h"
#include "flow/storage/tier_kit.h"

TEST(mqtt_tier, a_session_waits_out_an_outage_while_others_go_on)
{
    static const char *const settings[] = {TIER_SETTINGS, NULL};
    tiered_begin();
    struct site *site = site_new(managed_new(1, 1, settings));
    struct flow *f = managed_flow(site->cluster, A);
    struct device *absent = device_new(site, "absent", "t/#");
    struct device *present = device_new(site, "present", "t/new");
    device_leave(absent);
    device_publish(present, "t/old", "old");
    sim_fs_set_used(f->disk, 86); /* Otherwise the session holds the log. */
    tiered_push_out(f);
    tiered_link.is_down = true;
    device_resume(absent);
    device_publish(present, "t/new", "new");
    sim_run_for(f->sim, 3000);
    device_expect(present, "new ");
    device_expect(absent, "");
    tiered_link.is_down = false;
    sim_run_for(f->sim, 5000);
    device_expect(absent, "old new ");
    site_free(site);
    tiered_end();
}
