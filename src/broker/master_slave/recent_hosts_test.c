#include "broker/master_slave/recent_hosts.h"

#include "kit/test.h"

#include <stdio.h>

TEST(recent_hosts, a_full_table_drops_the_host_that_was_silent_for_longest)
{
    struct recent_hosts table = {0};
    struct addr hosts[RECENT_HOSTS_MAX + 1];
    for (int i = 0; i <= RECENT_HOSTS_MAX; i++) {
        char text[ADDR_TEXT_MAX];
        snprintf(text, sizeof text, "10.0.0.%d:1", i + 1);
        EXPECT_OK(addr_parse(slice_text(text), &hosts[i]));
        recent_hosts_note(&table, &hosts[0], i);
        recent_hosts_note(&table, &hosts[i], i);
    }
    for (int i = 0; i <= RECENT_HOSTS_MAX; i++)
        EXPECT_EQ(recent_hosts_has(&table, &hosts[i], RECENT_HOSTS_MAX), i != 1);
}
