/* What a slave, which has no classes, knows of those on its master. */
#include "broker/classes/classes.h"
#include "flow/replication/pair_kit.h"

TEST(slave_classes, a_slave_takes_a_group_in_mode_share_for_divided_while_its_members_differ)
{
    struct pair_world *w = pair_new();
    pair_start(w, 1, "");
    struct flow *slave = pair_start(w, 0, AS_SLAVE);
    struct caller *second = caller_open(w->sim, w->client_loop, flow_host, FLOW_PORT);
    flow_subscribe(slave, slave->caller, "first", "G", "T", "x", 1);
    for (int differs = 1; differs >= 0; differs--) {
        flow_subscribe(slave, second, "second", "G", "T", differs ? "y" : "x", 2 - differs);
        EXPECT_EQ(classes_is_isolated(slave->broker, SLICE("G")), differs);
    }
    caller_close(second);
    pair_free(w);
}
